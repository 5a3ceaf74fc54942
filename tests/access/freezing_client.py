#!/usr/bin/python3
"""Sends large writes, and transactions with large responses, on one connection, and then stops itself with SIGSTOP.

Usage: freezing_client.py ADDRESS HEADERS_AS_JSON. It sends once it has read a line. After SIGCONT, it checks the order of its writes.
"""
import json
import os
import signal
import sys
import threading
import time

import grpc

from harness.cluster import PATIENCE_SECONDS
from harness.etcd.messages import rpc

headers = list(json.loads(sys.argv[2]).items())

with grpc.insecure_channel(sys.argv[1], [("grpc.enable_http_proxy", 0)]) as channel:
    def start(method, request, response_type):
        call = channel.unary_unary(f"/etcdserverpb.KV/{method}", response_deserializer=response_type.FromString)
        return call.future(request.SerializeToString(), PATIENCE_SECONDS, headers)

    def send_put(request):
        """Starts a put, and returns its future once gRPC has sent the request."""
        sent = threading.Event()

        def messages():
            yield request.SerializeToString()
            sent.set()

        call = channel.stream_unary("/etcdserverpb.KV/Put").future(messages(), PATIENCE_SECONDS, headers)
        assert sent.wait(PATIENCE_SECONDS)
        return call

    large_put = rpc.PutRequest(key=b"/large", value=b"v" * 1_000_000)
    start("Put", large_put, rpc.PutResponse).result()
    print("ready", flush=True)
    sys.stdin.readline()

    # gRPC lets a new call overtake those that wait for the connection's window. So the puts must have left, and a
    # round trip must have reopened the window, before the calls whose order matters begin.
    puts = [send_put(large_put) for _ in range(6)]
    assert start("NoSuchMethod", rpc.PutRequest(), rpc.PutResponse).code() == grpc.StatusCode.UNIMPLEMENTED

    txn = rpc.TxnRequest(success=[{"request_put": {"key": b"/small"}}, {"request_range": {"key": b"/large"}}])
    ordered = [start("Txn", txn, rpc.TxnResponse) for _ in range(40)] + [start("Put", rpc.PutRequest(key=b"/last"), rpc.PutResponse)]
    time.sleep(0.5)  # Lets gRPC's thread send them.
    os.kill(os.getpid(), signal.SIGSTOP)

    revisions = [call.result().header.revision for call in ordered]
    assert all(put.result() for put in puts) and revisions == sorted(revisions), revisions
