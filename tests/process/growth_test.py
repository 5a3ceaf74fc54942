#!/usr/bin/python3
"""Runs each kind of request at two sizes, and fails if its work grows faster than the request and its answer. It counts work, never time."""
import contextlib

from harness.cluster import SANITIZER_FLAGS, run
from harness.sized_requests import REQUESTS, Growth, measure_requests
from harness.suite import Skipped, named_case

SMALL, LARGE = 12_000, 60_000  # Both are more than one slice.
# The spare amounts cover the work that a server does meanwhile, such as its periodic measurements.
SPARE = {"allocations": 5_000, "allocated_bytes": 4 << 20, "read_bytes": 1 << 20}
# Only the larger size may have to read its entries back from the disk.
SPARE_PER_ENTRY = {"allocations": 2, "allocated_bytes": 500, "read_bytes": 100}
TURN_HEAP_OPERATIONS_MAX = 50_000  # Fewer than LARGE, so no turn may allocate or free once for each entry.
small_work, large_work = {}, {}


@contextlib.contextmanager
def measurements():
    if SANITIZER_FLAGS:
        raise Skipped("a sanitizer has its own allocator")
    small_work.update(measure_requests(SMALL, counts_heap=True))
    large_work.update(measure_requests(LARGE, counts_heap=True))
    yield


def check_growth(request):
    small, large = small_work[request], large_work[request]
    factor, entries = (2, 0) if request.growth is Growth.FLAT else (2 * LARGE // SMALL, LARGE)

    assert large.allocations > 0, "the meter counts nothing"
    for counter, spare in SPARE.items():
        allowed = factor * getattr(small, counter) + spare + entries * SPARE_PER_ENTRY[counter]
        assert getattr(large, counter) <= allowed, f"{counter}: {small}, then {large}"
    assert large.turn_heap_operations <= TURN_HEAP_OPERATIONS_MAX, large


if __name__ == "__main__":
    run([named_case(request.name.replace(" ", "_").replace("'", "").lower(), check_growth, request) for request in REQUESTS], setup=measurements)
