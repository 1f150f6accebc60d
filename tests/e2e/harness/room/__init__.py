"""The machine room: a booted site (site.py), what happens to it (events.py), what its users do (use.py), the work
that has to last (work.py), and an administrator who does what the status says (administrator.py). rounds.py draws
events, and judges the claims."""
