"""Records the responses that clients got from one space during its lifetime, and checks that one order of writes explains them."""
import bisect
import collections
import itertools
import threading

REGISTERS = [b"r%d" % number for number in range(4)]  # These keys are written but never deleted.


def unpadded(value):
    """Removes the dots that pad a value, so that hours of history fit into memory."""
    return value and value.rstrip(b".")


class History:
    """The history of one space. Any thread may record responses.

    The checks assume that each revision is one put or the expiry of leases, and that no value is written twice.
    """

    def __init__(self, name, id, base=1, registers=()):
        """If the space was restored, `registers` holds its key-value pairs at revision `base`."""
        self.name, self.id, self.base = name, id, base
        self.lock = threading.Lock()
        self.newest = base  # The highest revision in any response so far. Every later request must see it.
        self.watched = base
        self.changes = {kv.mod_revision: (kv.key, unpadded(kv.value)) for kv in registers}  # A deletion has the value None.
        self.reads = []
        self.swaps = []  # For each successful compare-and-swap: its key, the revision that it expected, and its own revision.
        self.refused = set()  # Values that were certainly not written.
        self.leases = {}  # Maps each lease that must not expire to its key.
        self.abandoned = []  # The keys of leases that are left to expire.

    def __str__(self):
        return f"{self.name} ({self.id:x})"

    def record_change(self, revision, key, value):
        value = unpadded(value)
        known = self.changes.setdefault(revision, (key, value))
        assert known == (key, value), f"{self}: revision {revision} is {known} and {(key, value)}"
        assert value is None or value.startswith(self.name.encode() + b" "), f"{self} has {value} of another space"

    def record_write(self, floor, revision, key, value):
        """Records an acknowledged write. `floor` is the value of `newest` before the request was sent."""
        with self.lock:
            assert revision > floor, f"{self}: a write got revision {revision} after {floor} was reported"
            self.record_change(revision, key, value)
            self.newest = max(self.newest, revision)

    def record_swap(self, key, expected, revision):
        with self.lock:
            self.swaps.append((key, expected, revision))

    def record_refusal(self, value):
        with self.lock:
            self.refused.add(unpadded(value))

    def record_read(self, floor, revision, registers):
        with self.lock:
            assert revision >= floor, f"{self}: a read of revision {revision} after {floor} was reported"
            for kv in registers:
                self.record_change(kv.mod_revision, kv.key, kv.value)
            self.reads.append((revision, {kv.key: kv.mod_revision for kv in registers}))
            self.newest = max(self.newest, revision)

    def record_events(self, events):
        """Records events from the space's only watch, which covers all keys and so must skip no revision."""
        with self.lock:
            for revision, same in itertools.groupby(events, lambda event: event.kv.mod_revision):
                assert revision == self.watched + 1, f"{self}: its watch went from revision {self.watched} to {revision}"
                first, *others = same
                assert not others or all(event.type == event.DELETE for event in (first, *others)), f"{self}: {first} and {others}"
                self.record_change(revision, first.kv.key, None if first.type == first.DELETE else first.kv.value)
                self.watched, self.newest = revision, max(self.newest, revision)

    def check(self):
        """Checks all reads against the writes that are known so far."""
        with self.lock:
            changes, reads, swaps, refused = dict(self.changes), list(self.reads), list(self.swaps), set(self.refused)
        written = collections.defaultdict(list)
        for revision, (key, _) in sorted(changes.items()):
            written[key].append(revision)
        for revision, found in reads:
            for key in REGISTERS:
                before = bisect.bisect_right(written[key], revision)
                last = written[key][before - 1] if before else None
                assert found.get(key) == last, f"{self}: at revision {revision}, {key} was read as of {found.get(key)}, and written at {last}"
        for key, expected, revision in swaps:
            last = written[key][bisect.bisect_left(written[key], revision) - 1]
            assert last == expected, f"{self}: the swap of {key} at revision {revision} expected {expected}, and replaced {last}"
        values = collections.Counter(value for _, value in changes.values() if value)
        assert not (twice := [value for value, times in values.items() if times > 1]), f"{self}: written twice: {twice}"
        assert not refused & values.keys(), f"{self}: refused, and written: {refused & values.keys()}"

    def forget(self):
        """Frees what `check` has checked. Responses that arrive later are checked against each other."""
        with self.lock:
            self.changes, self.reads, self.swaps, self.refused = {}, [], [], set()
