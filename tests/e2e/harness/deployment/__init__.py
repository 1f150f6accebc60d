"""Nodes that install themselves, simulated or with confluent's own scripts, and the sites that deploy them."""
