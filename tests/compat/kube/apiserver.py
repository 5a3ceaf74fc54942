"""The requests that Kubernetes' API server sends to its storage, with gRPC's Python client; every answer goes into a transcript.

Bodies and order are those of its etcd3 store: optimistic transactions on mod revisions, lists in pages at a pinned revision, watches
from a list's revision with previous values, progress on demand, and the compaction that several servers compete for.
"""
import queue
import threading
import time

import grpc

from harness.etcd.messages import rpc

PATIENCE_SECONDS = 120
UNARY = {"Range": "KV", "Put": "KV", "DeleteRange": "KV", "Txn": "KV", "Compact": "KV", "LeaseGrant": "Lease", "LeaseRevoke": "Lease",
         "LeaseTimeToLive": "Lease", "Status": "Maintenance"}
ANSWERS = {"Compact": "CompactionResponse"}


def prefix_end(prefix):
    end = bytearray(prefix)
    while end and end[-1] == 0xFF:
        end.pop()
    if not end:
        return b"\0"
    end[-1] += 1
    return bytes(end)


def short(data):
    return repr(bytes(data))[1:] if len(data) < 60 else f"{len(data)} bytes"


class ApiServer:
    """One of them, with a connection to every member; each request goes to the next one."""

    def __init__(self, endpoints, transcript):
        # As it connects: pings after 30 s, which the server must bear.
        options = [("grpc.keepalive_time_ms", 30000), ("grpc.keepalive_timeout_ms", 10000), ("grpc.max_receive_message_length", -1),
                   ("grpc.max_send_message_length", 2 << 20)]
        self.channels = [grpc.insecure_channel(endpoint, options) for endpoint in endpoints.split(",")]
        self.transcript, self.turn, self.leases = transcript, 0, {}

    def close(self):
        for channel in self.channels:
            channel.close()

    def say(self, text):
        self.transcript.append(text)

    def lease_name(self, lease):
        return self.leases.setdefault(lease, f"lease {len(self.leases) + 1}") if lease else ""

    def kv(self, kv):
        lease = self.lease_name(kv.lease)
        return (f"{short(kv.key)}={short(kv.value)} create {kv.create_revision} mod {kv.mod_revision} version {kv.version}" +
                (f" {lease}" if lease else ""))

    def call(self, method, request, member=None):
        """(answer, None) or (None, error)"""
        if member is None:
            self.turn += 1
            member = self.turn
        channel = self.channels[member % len(self.channels)]
        answer = getattr(rpc, ANSWERS.get(method, method + "Response"))
        stub = channel.unary_unary(f"/etcdserverpb.{UNARY[method]}/{method}", type(request).SerializeToString, answer.FromString)
        try:
            return stub(request, timeout=PATIENCE_SECONDS, wait_for_ready=True), None
        except grpc.RpcError as error:
            return None, error

    def show(self, what, answer, error):
        if error is not None:
            self.say(f"{what}: {error.code().name} {error.details()}")
        elif isinstance(answer, rpc.RangeResponse):
            self.say(f"{what}: revision {answer.header.revision} count {answer.count} more {answer.more}")
            for kv in answer.kvs:
                self.say("  " + self.kv(kv))
        elif isinstance(answer, rpc.TxnResponse):
            self.say(f"{what}: revision {answer.header.revision} succeeded {answer.succeeded}")
            for op in answer.responses:
                self.show_op(op)
        else:
            self.say(f"{what}: revision {answer.header.revision}")
        return answer

    def show_op(self, op):
        kind = op.WhichOneof("response")
        inner = getattr(op, kind)
        said = f"  {kind} revision {inner.header.revision}"
        if kind == "response_range":
            said += f" count {inner.count}" + "".join(f"\n    {self.kv(kv)}" for kv in inner.kvs)
        elif kind == "response_delete_range":
            said += f" deleted {inner.deleted}" + "".join(f"\n    {self.kv(kv)}" for kv in inner.prev_kvs)
        self.say(said)

    def ask(self, what, method, request, member=None):
        return self.show(what, *self.call(method, request, member))

    # The storage interface.
    def get(self, key, revision=0):
        return self.ask(f"get {short(key)} at {revision}", "Range", rpc.RangeRequest(key=key, limit=1, revision=revision))

    def list(self, prefix, limit=0, revision=0, start=None):
        request = rpc.RangeRequest(key=start or prefix, range_end=prefix_end(prefix), limit=limit, revision=revision)
        return self.ask(f"list {short(start or prefix)} limit {limit} at {revision}", "Range", request)

    def count(self, prefix):
        return self.ask(f"count {short(prefix)}", "Range", rpc.RangeRequest(key=prefix, range_end=prefix_end(prefix), count_only=True))

    def keys(self, prefix):
        return self.ask(f"keys {short(prefix)}", "Range", rpc.RangeRequest(key=prefix, range_end=prefix_end(prefix), keys_only=True))

    def txn(self, what, key, mod_revision, then, otherwise=()):
        compare = rpc.Compare(key=key, target=rpc.Compare.MOD, result=rpc.Compare.EQUAL, mod_revision=mod_revision)
        return self.ask(what, "Txn", rpc.TxnRequest(compare=[compare], success=then, failure=otherwise))

    def create(self, key, value, lease=0):
        put = rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=value, lease=lease))
        return self.txn(f"create {short(key)}", key, 0, [put])

    def update(self, key, value, mod_revision, lease=0):
        put = rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=value, lease=lease))
        return self.txn(f"update {short(key)} of {mod_revision}", key, mod_revision, [put], [self.get_op(key)])

    def delete(self, key, mod_revision):
        delete = rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=key))
        return self.txn(f"delete {short(key)} of {mod_revision}", key, mod_revision, [delete], [self.get_op(key)])

    def delete_unconditionally(self, key):
        """As older releases do: no compare, read and delete in one."""
        delete = rpc.RequestOp(request_delete_range=rpc.DeleteRangeRequest(key=key))
        return self.ask(f"delete {short(key)}", "Txn", rpc.TxnRequest(success=[self.get_op(key), delete]))

    @staticmethod
    def get_op(key):
        return rpc.RequestOp(request_range=rpc.RangeRequest(key=key))

    def compact(self, revision):
        return self.ask(f"compact {revision}", "Compact", rpc.CompactionRequest(revision=revision))

    def compete_to_compact(self, version, revision):
        """compact_rev_key's step: who has its version right writes the revision and compacts to the one it wrote last."""
        key = b"compact_rev_key"
        compare = rpc.Compare(key=key, target=rpc.Compare.VERSION, result=rpc.Compare.EQUAL, version=version)
        put = rpc.RequestOp(request_put=rpc.PutRequest(key=key, value=str(revision).encode()))
        return self.ask(f"compact_rev_key of version {version}", "Txn", rpc.TxnRequest(compare=[compare], success=[put], failure=[self.get_op(key)]))

    def grant(self, ttl):
        answer, error = self.call("LeaseGrant", rpc.LeaseGrantRequest(TTL=ttl))
        assert error is None, error
        self.say(f"{self.lease_name(answer.ID)} of {answer.TTL} s")
        return answer.ID

    def revision(self):
        answer, error = self.call("Range", rpc.RangeRequest(key=b"no such key"))
        assert error is None, error
        return answer.header.revision

    def watch(self, prefix, revision, member=None):
        return Watch(self, prefix, revision, member)


class Watch:
    """One watch on a stream of its own, as the API server opens them: previous values, and a leader required."""

    def __init__(self, server, prefix, revision, member=None):
        self.server, self.requests, self.answers = server, queue.Queue(), queue.Queue()
        create = rpc.WatchCreateRequest(key=prefix, range_end=prefix_end(prefix), start_revision=revision, prev_kv=True, progress_notify=True)
        self.requests.put(rpc.WatchRequest(create_request=create))
        server.turn += 1
        channel = server.channels[(server.turn if member is None else member) % len(server.channels)]
        stub = channel.stream_stream("/etcdserverpb.Watch/Watch", rpc.WatchRequest.SerializeToString, rpc.WatchResponse.FromString)
        self.call = stub(iter(self.requests.get, None), metadata=(("hasleader", "true"),), wait_for_ready=True)
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self):
        try:
            for answer in self.call:
                self.answers.put(answer)
        except grpc.RpcError as error:
            self.answers.put(error)
        self.answers.put(None)

    def next(self, timeout=PATIENCE_SECONDS):
        return self.answers.get(timeout=timeout)

    def created(self):
        answer = self.next()
        assert isinstance(answer, rpc.WatchResponse) and answer.created, answer
        return answer

    def ask_progress(self):
        self.requests.put(rpc.WatchRequest(progress_request=rpc.WatchProgressRequest()))

    def show_events(self, count):
        """Until so many have come; how they are cut into answers is the server's choice, but a revision is never cut."""
        seen = 0
        last = 0
        while seen < count:
            answer = self.next()
            if not isinstance(answer, rpc.WatchResponse) or answer.canceled:
                self.server.say(f"  the watch ends: {show_end(answer)}")
                return
            if answer.events and answer.events[0].kv.mod_revision == last:
                self.server.say("  a revision came in two answers")
            for event in answer.events:
                seen += 1
                last = event.kv.mod_revision
                before = f" before: {self.server.kv(event.prev_kv)}" if event.HasField("prev_kv") else ""
                kind = "DELETE" if event.type else ("CREATE" if event.kv.create_revision == event.kv.mod_revision else "UPDATE")
                self.server.say(f"  {kind} {self.server.kv(event.kv)}{before}")

    def end(self):
        self.requests.put(None)
        self.call.cancel()
        self.reader.join(timeout=PATIENCE_SECONDS)


def show_end(answer):
    if answer is None or isinstance(answer, Exception):
        return repr(answer)
    return f"canceled {answer.canceled} compact_revision {answer.compact_revision} reason {answer.cancel_reason!r}"


def wait_until(condition):
    end = time.monotonic() + PATIENCE_SECONDS
    while not condition():
        assert time.monotonic() < end, "gave up waiting"
        time.sleep(0.02)
