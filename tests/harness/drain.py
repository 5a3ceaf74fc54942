"""Keeps a member in its drain after SIGTERM, and detects that the drain has begun."""
import socket

from harness.cluster import PATIENCE_SECONDS


def begin_request(address, head, body_bytes):
    """Returns a socket on which the server has read a request's head, and waits for the body."""
    client = socket.create_connection(address.split(":"), timeout=PATIENCE_SECONDS)
    client.sendall(f"{head}\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: {body_bytes}\r\n\r\n".encode())
    assert b"100 Continue" in client.recv(100)
    return client


def is_closed(address):
    host, port = address.split(":")
    with socket.socket() as probe:
        return probe.connect_ex((host, int(port))) != 0
