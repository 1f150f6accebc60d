"""The programs that take confluent's place: a fed one (standin.py), and one that follows (follower.py)."""
