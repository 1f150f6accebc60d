"""Fault scenarios: the load that runs meanwhile, the faults, and the checks of the outcome."""
