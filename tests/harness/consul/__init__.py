"""Starts Consul or Quorate datacenters, and provides minimal HTTP and DNS clients."""
