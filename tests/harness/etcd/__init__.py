"""Runs the real etcd beside Quorate, and provides etcd's protobuf messages and a WebSocket client."""
