"""Measures the CPU time of the Python library and of python3-etcd3. bench/libraries.py runs it.

    libraries_python.py quorate|etcd ENDPOINT CASE COUNT

It has the cases and the output of libraries_go/main.go. A library on PYTHONPATH takes precedence over the checkout's.
"""
import base64
import itertools
import json
import os
import pathlib
import sys
import time
import urllib.request
from collections.abc import Callable

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / "clients/python/src"))

SMALL_VALUE_BYTES, LARGE_VALUE_BYTES = 100, 1_000_000
LISTED_KEYS = 10_000
KEYS_PER_TRANSACTION = 100
WARM_UP_SHARE = 10  # The warm-up has this fraction of the measured operations.


class QuorateLibrary:
    """The reads return the number of bytes in their values."""

    def __init__(self, endpoint: str) -> None:
        import quorate
        self.client = quorate.Client(endpoint, timeout=60)

    def put(self, key: str, value: bytes) -> int:
        return int(self.client.put(key, value))

    def get(self, key: str) -> int:
        return len(self.client.get(key).value)

    def list(self, prefix: str) -> int:
        return sum(len(item.value) for item in self.client.get_prefix(prefix).items)

    def watch(self, prefix: str, from_revision: int, count: int) -> int:
        with self.client.watch(prefix, prefix=True, from_revision=from_revision) as events:
            return sum(len(event.value) for event in itertools.islice(events, count))


class EtcdLibrary:
    def __init__(self, endpoint: str) -> None:
        import etcd3
        self.client = etcd3.client(*endpoint.split(":"), timeout=60)

    def put(self, key: str, value: bytes) -> int:
        return int(self.client.put(key, value).header.revision)

    def get(self, key: str) -> int:
        return len(self.client.get(key)[0])

    def list(self, prefix: str) -> int:
        return sum(len(value) for value, _ in self.client.get_prefix(prefix))

    def watch(self, prefix: str, from_revision: int, count: int) -> int:
        events, cancel = self.client.watch_prefix(prefix, start_revision=from_revision)
        size = sum(len(event.value) for event in itertools.islice(events, count))
        cancel()
        return size


def fill(endpoint: str, prefix: str, value: bytes, count: int) -> None:
    """Bypasses both libraries, so that they read the same data."""
    for first in range(0, count, KEYS_PER_TRANSACTION):
        keys = [f"{prefix}{number:08}".encode() for number in range(first, min(count, first + KEYS_PER_TRANSACTION))]
        puts = [{"request_put": {"key": base64.b64encode(key).decode(), "value": base64.b64encode(value).decode()}} for key in keys]
        urllib.request.urlopen(f"http://{endpoint}/v3/kv/txn", json.dumps({"success": puts}).encode()).close()


def prepare(library: QuorateLibrary | EtcdLibrary, endpoint: str, case: str, count: int) -> Callable[[int], int]:
    """Writes the case's keys. The result processes at least a given number of items, and returns how many it has processed."""
    def get(items: int) -> int:
        return sum(library.get(prefix) for _ in range(items)) // len(value)

    def put(items: int) -> int:
        return len({library.put(prefix, value) for _ in range(items)})

    def list_keys(items: int) -> int:
        return sum(library.list(prefix) for _ in range(0, items, LISTED_KEYS)) // len(value)

    def watch(items: int) -> int:
        return library.watch(prefix, revision + 1, items) // len(value)

    prefix = f"bench/python/{os.getpid()}/"
    value = os.urandom(LARGE_VALUE_BYTES if case == "get-large" else SMALL_VALUE_BYTES)
    revision = library.put(prefix, value)
    fill(endpoint, prefix, value, {"list-large": LISTED_KEYS, "watch-events": count}.get(case, 0))
    return {"get-small": get, "put-small": put, "get-large": get, "list-large": list_keys, "watch-events": watch}[case]


def main() -> None:
    name, endpoint, case = sys.argv[1:4]
    count = int(sys.argv[4])
    library: QuorateLibrary | EtcdLibrary = QuorateLibrary(endpoint) if name == "quorate" else EtcdLibrary(endpoint)
    process = prepare(library, endpoint, case, count)
    process(count // WARM_UP_SHARE + 1)

    started_at = time.process_time()
    items = process(count)
    seconds = time.process_time() - started_at
    assert items >= count, f"only {items} of {count} items have arrived"
    print(f"{1e6 * seconds / items:.3f}")


if __name__ == "__main__":
    main()
