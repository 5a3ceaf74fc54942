"""Runs requests in the background of a case, and proves that they made progress."""
import concurrent.futures
import contextlib
import threading

from harness.cluster import wait_for


@contextlib.contextmanager
def background_load(*steps, tolerated=(), pause_seconds=0):
    """Calls each of `steps` again and again on a thread of its own, for the duration of the block.

    Each step must succeed before the block begins, and again after it has ended. An exception fails the case, unless its type is in
    `tolerated`.
    """
    stop = threading.Event()
    successes = [0] * len(steps)

    def repeat(index):
        while not stop.wait(pause_seconds):
            with contextlib.suppress(*tolerated):
                steps[index]()
                successes[index] += 1

    def wait_for_progress():
        before = list(successes)
        wait_for("the background load to make progress",
                 lambda: any(thread.done() for thread in threads) or all(now > then for now, then in zip(successes, before)))
        for thread in threads:
            if thread.done():
                thread.result()

    with concurrent.futures.ThreadPoolExecutor(len(steps)) as pool:
        threads = [pool.submit(repeat, index) for index in range(len(steps))]
        try:
            wait_for_progress()
            yield
            wait_for_progress()
        finally:
            stop.set()
    for thread in threads:
        thread.result()
