"""Finds, injects and tests the faults of tools/mutants."""
