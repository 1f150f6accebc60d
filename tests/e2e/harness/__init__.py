"""What the end-to-end tests are made of: real etcd processes, real agents, a network that fails. Begin with site.py.
Each package says in its __init__.py what it has.

Nothing here reaches beyond this machine, and every process that it starts is ended by its own process
id. Hosts on a wire (network/netns.py) need root; all the rest needs the loopback interface only."""

# Seconds after which a test gives up on something that has to happen eventually. It only ends a test that would hang,
# and is generous enough for a busy machine. A test names another time only if that time is what it tests.
EVENTUALLY = 240
