"""Writes and reads every kind of state, for tools/make_golden and the format tests."""
