"""Provides a gRPC etcd client for one space, and other helpers that the tests of spaces share."""
import contextlib
import os
import queue

import grpc

from harness.cluster import PATIENCE_SECONDS, CommandFailed, wait_for
from harness.etcd.messages import rpc
from harness.spaces import SpacesCluster

WORKERS = int(os.environ.get("QUORATE_REACTORS", "2"))
WITH_WORKERS = ("--reactors", str(WORKERS), "--home-connections", "0")
NO_WORKERS = ("--reactors", "0")


@contextlib.contextmanager
def three_nodes(*flags, prepare=lambda cluster: None):
    """Starts three nodes, of which n2 serves all clients on worker threads.

    The election timeout is long, so that a busy machine causes no election.
    """
    with SpacesCluster(3, start=False, flags=("--bcrypt-cost", "4", "--election-timeout", "2000", *flags)) as cluster:
        prepare(cluster)
        for member in cluster.members:
            member.start(*(WITH_WORKERS if member.name == "n2" else NO_WORKERS))
        cluster.wait_healthy()
        yield cluster


def initialize_space(cluster, name):
    """Waits until the space has a leader, and writes its name to the key `whose`."""
    wait_for("its first leader", lambda: cluster.call("maintenance/alarm", {"action": "DEACTIVATE", "alarm": "NOSPACE"}, name))
    cluster.put(name, "whose", name)


def refused(message, call, *arguments, **options):
    try:
        answer = call(*arguments, **options)
    except CommandFailed as error:
        assert message in str(error), str(error)
    else:
        raise AssertionError(f"not refused with '{message}': {answer}")


class SpaceClient:
    def __init__(self, address, space=None, credentials=None, server_name=None, timeout=PATIENCE_SECONDS):
        options = [("grpc.max_receive_message_length", -1), ("grpc.use_local_subchannel_pool", 1), ("grpc.http2.bdp_probe", 0),
                   ("grpc.enable_http_proxy", 0), ("grpc.max_reconnect_backoff_ms", 1000),
                   *([("grpc.ssl_target_name_override", server_name)] if server_name else [])]
        self.channel = grpc.secure_channel(address, credentials, options) if credentials else grpc.insecure_channel(address, options)
        self.metadata = [] if space is None else [("quorate-space", space)]
        self.timeout = timeout

    def call_async(self, method, message=None, **fields):
        message = message or method.split("/")[1]
        stub = self.channel.unary_unary(f"/etcdserverpb.{method}", None, getattr(rpc, message + "Response").FromString)
        return stub.future(getattr(rpc, message + "Request")(**fields).SerializeToString(), self.timeout, self.metadata)

    def call(self, method, message=None, **fields):
        try:
            return self.call_async(method, message, **fields).result()
        except grpc.RpcError as error:
            raise CommandFailed(f"{error.code().name}: {error.details()}") from None

    def put(self, key, value=b""):
        """Writes a key, retries until the write is acknowledged, and returns its revision."""
        return wait_for("a put", lambda: self.call("KV/Put", key=key, value=value)).header.revision

    def get(self, key):
        return next((kv.value for kv in self.call("KV/Range", key=key).kvs), None)

    def enable_auth(self, password):
        self.call("Auth/UserAdd", "AuthUserAdd", name="root", password=password)
        self.call("Auth/UserGrantRole", "AuthUserGrantRole", user="root", role="root")
        self.call("Auth/AuthEnable")
        return self.call("Auth/Authenticate", name="root", password=password).token

    def with_token(self, token):
        self.metadata.append(("token", token))
        return self


class Watch:
    """One watch stream. It is read only on demand, and never reconnects."""

    def __init__(self, client, needs_leader=True, **fields):
        self.client, self.requests = client, queue.Queue()
        stub = client.channel.stream_stream("/etcdserverpb.Watch/Watch", rpc.WatchRequest.SerializeToString, rpc.WatchResponse.FromString)
        self.answers = stub(iter(self.requests.get, None), 5 * PATIENCE_SECONDS, [*client.metadata, ("hasleader", str(needs_leader).lower())])
        self.requests.put(rpc.WatchRequest(create_request=fields))
        self.created = self.next()

    def next(self):
        try:
            return next(self.answers)
        except grpc.RpcError as error:
            raise CommandFailed(error.details()) from None

    def revisions_until(self, last):
        seen = []
        while not seen or seen[-1] < last:
            answer = self.next()
            assert not answer.canceled, answer
            seen += [event.kv.mod_revision for event in answer.events]
        return seen

    def progress(self):
        self.requests.put(rpc.WatchRequest(progress_request={}))
        return self.next().header.revision

    def close(self):
        self.answers.cancel()
        self.requests.put(None)


def open_watch(client, **fields):
    """Returns a Watch that requires a leader. A node refuses it until the node has heard of a leader that other nodes may already know."""
    return wait_for("a watch", lambda: Watch(client, **fields))
