"""Starts ZooKeeper or Quorate ensembles, speaks ZooKeeper's wire protocol, and builds its data files."""
