"""Provides a gRPC etcd client for one space, and other helpers that the tests of spaces share."""
import contextlib
import os
import pathlib
import queue
import sys

import grpc
from fleet import PATIENCE_SECONDS, CommandFailed, Fleet, wait_for

sys.path += [str(pathlib.Path(__file__).resolve().parent.parent / folder) for folder in ("compat", "compat/kube", "consul")]
from apiserver import rpc  # noqa: E402

WORKERS = int(os.environ.get("QUORATE_REACTORS", "2"))
EDGES = ("--reactors", str(WORKERS), "--home-connections", "0")
NO_EDGES = ("--reactors", "0")


@contextlib.contextmanager
def for_all_cases(fleet):
    """Keeps one cluster up around `run`. `run` always raises SystemExit, so a zero exit status must not count as a failure."""
    with fleet:
        try:
            yield fleet
        except SystemExit as end:
            if end.code:  # Only a failure should print the nodes' logs.
                raise


@contextlib.contextmanager
def three_nodes(*flags, prepare=lambda fleet: None):
    """Starts three nodes, of which n2 serves all clients on worker threads.

    The election timeout is long, so that a busy machine causes no election.
    """
    with for_all_cases(Fleet(3, start=False, flags=("--bcrypt-cost", "4", "--election-timeout", "2000", *flags))) as fleet:
        prepare(fleet)
        for member in fleet.members:
            member.start(*(EDGES if member.name == "n2" else NO_EDGES))
        fleet.wait_healthy()
        yield fleet


def settle_in(fleet, name):
    """Waits until the space has the feature level that alarms, locks and users need, and writes its name to the key `whose`.

    A new space accepts puts shortly before it reaches that level.
    """
    wait_for("its level", lambda: fleet.call("maintenance/alarm", {"action": "DEACTIVATE", "alarm": "NOSPACE"}, name))
    fleet.put(name, "whose", name)


def refused(words, call, *arguments, **options):
    try:
        answer = call(*arguments, **options)
    except CommandFailed as error:
        assert words in str(error), str(error)
    else:
        raise AssertionError(f"not refused with '{words}': {answer}")


class Tenant:
    def __init__(self, address, space=None, credentials=None, server_name=None, patience=PATIENCE_SECONDS):
        options = [("grpc.max_receive_message_length", -1), ("grpc.use_local_subchannel_pool", 1), ("grpc.http2.bdp_probe", 0),
                   ("grpc.enable_http_proxy", 0), ("grpc.max_reconnect_backoff_ms", 1000),
                   *([("grpc.ssl_target_name_override", server_name)] if server_name else [])]
        self.channel = grpc.secure_channel(address, credentials, options) if credentials else grpc.insecure_channel(address, options)
        self.metadata = [] if space is None else [("quorate-space", space)]
        self.patience = patience

    def begin(self, method, message=None, **fields):
        message = message or method.split("/")[1]
        stub = self.channel.unary_unary(f"/etcdserverpb.{method}", None, getattr(rpc, message + "Response").FromString)
        return stub.future(getattr(rpc, message + "Request")(**fields).SerializeToString(), self.patience, self.metadata)

    def call(self, method, message=None, **fields):
        try:
            return self.begin(method, message, **fields).result()
        except grpc.RpcError as error:
            raise CommandFailed(f"{error.code().name}: {error.details()}") from None

    def put(self, key, value=b""):
        """Writes a key, retries until the write is acknowledged, and returns its revision."""
        return wait_for("a put", lambda: self.call("KV/Put", key=key, value=value)).header.revision

    def get(self, key):
        return next((kv.value for kv in self.call("KV/Range", key=key).kvs), None)

    def enable_users(self, password):
        self.call("Auth/UserAdd", "AuthUserAdd", name="root", password=password)
        self.call("Auth/UserGrantRole", "AuthUserGrantRole", user="root", role="root")
        self.call("Auth/AuthEnable")
        return self.call("Auth/Authenticate", name="root", password=password).token

    def showing(self, token):
        self.metadata.append(("token", token))
        return self


class Watch:
    """One watch stream. It is read only on demand, and never reconnects."""

    def __init__(self, tenant, needs_leader=True, **fields):
        self.tenant, self.requests = tenant, queue.Queue()
        stub = tenant.channel.stream_stream("/etcdserverpb.Watch/Watch", rpc.WatchRequest.SerializeToString, rpc.WatchResponse.FromString)
        self.answers = stub(iter(self.requests.get, None), 5 * PATIENCE_SECONDS, [*tenant.metadata, ("hasleader", str(needs_leader).lower())])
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
