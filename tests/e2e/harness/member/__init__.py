"""One agent (agent.py): its socket, commands, files, clock and findings."""
