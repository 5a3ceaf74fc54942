#!/usr/bin/env python3
"""Sends the same random requests to Quorate and to Debian's ZooKeeper 3.8, or to 3.9. If the replies differ, prints a minimized sequence.

sequences.py defines the requests, and comparison.py defines equality. QUORATE_SECONDS (default 60) is the time budget for all tests.
"""
import argparse
import contextlib
import itertools
import os
import sys
import time

from harness.cluster import PATIENCE_SECONDS
from harness.zookeeper import wire as zk
from harness.zookeeper.servers import REAL, ZooKeeper, ensemble, run
from comparison import TIMEOUT_MS, Answer, Pair
from sequences import FAMILIES, SUPER, root_steps, sequence, shrink

SECONDS = float(os.environ.get("QUORATE_SECONDS", 60))
SEQUENCE_SECONDS, SEQUENCES_MIN = 0.25, 10
# With these settings, no session expires and no znode is reaped during a test.
SETTINGS = {"DigestAuthenticationProvider.superDigest": zk.digest(SUPER), "maxSessionTimeout": TIMEOUT_MS, "znode.container.checkIntervalMs": 2**30}


@contextlib.contextmanager
def side_by_side(size=1, **settings):
    flags = [] if REAL or size == 1 else ["--election-timeout", "4s"]
    settings = SETTINGS | settings | {"existsChecksAcl": options.version != "3.8"}
    with ZooKeeper(1, settings, version=options.version) as reference, ensemble(size, settings, flags=flags) as tested:
        yield Pair(reference, tested, options.patience)


def minimize(pair, steps, difference, distort=list):
    """Returns a shorter sequence that still shows this kind of difference, and that difference."""
    def fails(fewer):
        nonlocal difference
        found = pair.first_difference(fewer, distort)
        if found and found.kind == difference.kind:
            difference = found
        return difference is found
    steps = shrink(steps[:difference.step + 1], fails)
    return steps[:difference.step + 1], difference


def show(title, steps, difference):
    print(f"---- {title}: {difference.kind}", *steps, sep="\n    ")
    for name, messages in (("ZooKeeper", difference.expected), ("Quorate", difference.got)):
        print(f"  {name} tells {'ABC'[difference.session]}:", *(one for one in messages if one[0] != "fence" or "fence" in difference.kind),
              sep="\n    ", flush=True)


def compare(pair, share):
    """Compares random sequences for the given share of SECONDS. The rate is limited, so that a faster machine does not reach new seeds."""
    begun, kinds = time.monotonic(), set()
    for count, seed in enumerate(itertools.count(options.seed), 1):
        steps = sequence(seed, options.without, options.version)
        difference = pair.first_difference(steps)
        if difference and difference.kind not in kinds:
            kinds.add(difference.kind)
            show(f"--seed {seed}", *minimize(pair, steps, difference))
            assert options.go_on, difference.kind
        if not options.unpaced:
            time.sleep(max(0, begun + count * SEQUENCE_SECONDS - time.monotonic()))
        if count >= SEQUENCES_MIN and time.monotonic() > begun + SECONDS * share:
            break
    equal = {kind: number for kind, number in sorted(pair.tally.items()) if not kind.startswith("fence")}
    print(f"      {count} sequences; {sum(equal.values())} equal replies and events of {len(equal)} kinds", equal if options.tally else "")
    assert not kinds, f"{len(kinds)} kinds of difference"


def initial_tree_matches_zookeeper():
    with side_by_side() as pair:
        steps = root_steps()
        differences = list(pair.differences(steps))
        for difference in differences:
            show(f"step {difference.step}", [steps[difference.step]], difference)
        assert not differences, f"{len(differences)} differences"


def single_node_matches_zookeeper_with_ttl_nodes_and_hard_quotas():
    with side_by_side(extendedTypesEnabled=True, enforceQuota=True) as pair:
        compare(pair, 0.6)


def three_nodes_match_zookeeper_with_default_settings():
    with side_by_side(3) as pair:
        compare(pair, 0.3)


def each(kind, change):
    """Returns a function that applies `change` to every value of type `kind`, at any depth."""
    def distort(value):
        if isinstance(value, kind):
            return change(value)
        return getattr(value, "_make", type(value))(map(distort, value)) if isinstance(value, (list, tuple)) else value
    return distort


INJECTED = [
    ("Stat: cversion", each(zk.Stat, lambda stat: stat._replace(cversion=stat.children))),
    ("Stat: pzxid", each(zk.Stat, lambda stat: stat._replace(pzxid=max(stat.pzxid, stat.mzxid)))),
    ("Stat: owner", each(zk.Stat, lambda stat: stat._replace(owner=0))),
    ("Stat: a time", each(zk.Stat, lambda stat: stat._replace(mtime=stat.mtime // 1000))),
    ("below its Stat's", each(Answer, lambda answer: answer._replace(zxid=min(answer.zxid, 1)))),
    ("zxid falls", each(Answer, lambda answer: answer._replace(zxid=0) if answer.error == zk.Error.NODE_EXISTS else answer)),
    ("in place of delete NOT_EMPTY", each(zk.Error, lambda error: zk.Error.BAD_VERSION if error == zk.Error.NOT_EMPTY else error)),
    ("multi: result", each(zk.Error, lambda error: zk.Error.OK if error == zk.Error.RUNTIME_INCONSISTENCY else error)),
    ("null or not", each(bytes, lambda data: data or None)),
    ("the fields of event", each(zk.Event, lambda event: event._replace(state=7))),
    ("missing or late", lambda received: sorted(received, key=lambda one: isinstance(one, zk.Event))),
    ("DELETED", lambda received: [one for one in received if one[0] != zk.Change.DELETED]),
]
INJECTED_EVENT_ZXID = ("the zxid of an event", each(zk.Event, lambda event: event._replace(zxid=event.zxid + 1)))


def injected_differences_are_detected_and_minimized():
    with side_by_side() as pair:
        for kind, distort in INJECTED if options.version == "3.8" else [INJECTED_EVENT_ZXID, *INJECTED]:
            for steps in (sequence(seed, version=options.version) for seed in range(50)):
                if (difference := pair.first_difference(steps, distort)) and kind in difference.kind:
                    break
            else:
                raise AssertionError(f"not noticed: {kind}")
        steps, difference = minimize(pair, steps, difference, distort)
        assert sum(len(step.requests) for step in steps) <= 6, steps
        assert pair.first_difference(steps, distort) and not pair.first_difference(steps), steps


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--version", default="3.8", choices=["3.8", "3.9"], help="the ZooKeeper to compare with")
    parser.add_argument("--seed", type=int, default=0, help="the first")
    parser.add_argument("--go-on", action="store_true", help="show a sample of each kind of difference")
    parser.add_argument("--unpaced", action="store_true", help="as many sequences as the machine can do")
    parser.add_argument("--without", action="append", default=[], choices=FAMILIES, help="leave a family of calls out")
    parser.add_argument("--patience", type=float, default=PATIENCE_SECONDS, help="seconds after which a reply counts as missing")
    parser.add_argument("--tally", action="store_true", help="print how often each outcome was compared")
    options, sys.argv[1:] = parser.parse_known_args()
    run([initial_tree_matches_zookeeper, single_node_matches_zookeeper_with_ttl_nodes_and_hard_quotas,
         three_nodes_match_zookeeper_with_default_settings, injected_differences_are_detected_and_minimized])
