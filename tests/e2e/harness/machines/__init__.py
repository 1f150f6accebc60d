"""Machines that are booted with systemd (machine.py), and what is installed on them."""
