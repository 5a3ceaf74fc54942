"""Starts the servers that the benchmarks measure, and holds the measurements of tools/run-bench."""
