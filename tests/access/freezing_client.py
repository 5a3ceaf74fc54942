#!/usr/bin/python3
"""Sends large writes, and transactions with large responses, on one connection, and then stops itself with SIGSTOP.

Usage: freezing_client.py ADDRESS HEADERS_AS_JSON. It sends once it has read a line. After SIGCONT, it checks the order of its writes.
"""
import json
import os
import signal
import sys
import time

import grpc

from harness.cluster import PATIENCE_SECONDS
from harness.etcd.messages import rpc

with grpc.insecure_channel(sys.argv[1], [("grpc.enable_http_proxy", 0)]) as channel:
    def start(method, request, response_type):
        call = channel.unary_unary(f"/etcdserverpb.KV/{method}", response_deserializer=response_type.FromString)
        return call.future(request.SerializeToString(), PATIENCE_SECONDS, list(json.loads(sys.argv[2]).items()))

    large_put = rpc.PutRequest(key=b"/large", value=b"v" * 1_000_000)
    start("Put", large_put, rpc.PutResponse).result()
    print("ready", flush=True)
    sys.stdin.readline()

    puts = [start("Put", large_put, rpc.PutResponse) for _ in range(6)]
    txn = rpc.TxnRequest(success=[{"request_put": {"key": b"/small"}}, {"request_range": {"key": b"/large"}}])
    ordered = [start("Txn", txn, rpc.TxnResponse) for _ in range(40)] + [start("Put", rpc.PutRequest(key=b"/last"), rpc.PutResponse)]
    time.sleep(0.5)  # Lets gRPC's thread send them.
    os.kill(os.getpid(), signal.SIGSTOP)

    revisions = [call.result().header.revision for call in ordered]
    assert all(put.result() for put in puts) and revisions == sorted(revisions), revisions
