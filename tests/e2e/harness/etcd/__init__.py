"""Real etcd processes, built in (own.py) or external (cluster.py), and what tests read from them."""
