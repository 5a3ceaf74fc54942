"""The parts of bench/discovery.py, and the servers, catalog and load generator that they share."""
