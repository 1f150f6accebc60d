"""Processes, ports, files and waiting. Nothing here knows the product."""
