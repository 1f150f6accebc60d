"""A confluent beside an agent (following.py), and the real one (real.py)."""
