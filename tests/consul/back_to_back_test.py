#!/usr/bin/env python3
"""Sends the same requests to Quorate and to Consul 1.8.7, and prints each kind of difference once, with a minimized sequence.

sequences.py and corner_cases.py define the requests, comparison.py defines equality, and intended_differences.py lists the exceptions.
"""
import argparse
import contextlib
import re
import sys
import time

from harness.cluster import PATIENCE_SECONDS
from harness.consul.servers import REAL, Consul, datacenter, needs_consul, run
from harness.suite import named_cases
import corner_cases
from comparison import Pair
from sequences import THEMES, guarded_sequence, sequence, shrink

NO_UPDATE_DELAY = {"check_update_interval": "0s"}  # Otherwise a check's output takes minutes to reach Consul's catalog.
shown = set()


@contextlib.contextmanager
def side_by_side(size=1, acl=None):
    flags = [] if REAL or size == 1 else ["--election-timeout", "4s"]
    with Consul(1, NO_UPDATE_DELAY, acl=acl) as reference, datacenter(size, NO_UPDATE_DELAY if REAL else {}, flags=flags, acl=acl) as tested:
        yield Pair(reference, tested, options.patience)


def minimize(pair, steps, difference, until=float("inf")):
    """Returns a shorter sequence that still shows this kind of difference, and all differences of that sequence."""
    def fails(fewer):
        nonlocal found
        others = pair.differences(fewer) if time.monotonic() < until else []
        if any(other.kind == difference.kind for other in others):
            found = others
        return found is others
    found = [difference]
    return shrink(steps[:difference.step + 1], fails), found


def show(title, steps, differences):
    print(f"---- {title}", *steps, sep="\n    ")
    for difference in differences:
        if difference.kind not in shown:
            shown.add(difference.kind)
            print(f"  ! {difference.kind}\n      {difference.details}".rstrip(), flush=True)


def compare(pair, draw, share, fixed=()):
    samples = [(difference, "a corner", [steps[difference.step]]) for steps in fixed for difference in pair.differences(steps, to_the_end=True)]
    for seed in range(options.seed, options.seed + round(options.sequences * share)):
        steps = draw(seed)
        samples += [(difference, f"--seed {seed}", steps) for difference in pair.differences(steps)]
    print(f"      {pair.tally.total()} answers of {len(pair.tally)} kinds", sorted(pair.tally.items()) if options.tally else "")
    until = time.monotonic() + options.shrink
    for difference, title, steps in sorted(samples, key=lambda sample: 0 if len(sample[2]) == 1 else sample[0].step):
        if difference.kind not in shown:
            fewer, found = minimize(pair, steps, difference, until)
            show(title, fewer, found + [other for other, _, other_steps in samples if other_steps is steps and other.step == difference.step])
    assert not samples, f"{len({difference.kind for difference, *_ in samples})} kinds of difference"


@needs_consul
def one_member():
    with side_by_side() as pair:
        compare(pair, lambda seed: sequence(seed, options.theme or list(THEMES)), 1, () if options.theme else corner_cases.OPEN)


@needs_consul
def three_members():
    with side_by_side(3) as pair:  # Quorate's catalog has two more nodes than Consul's.
        compare(pair, lambda seed: sequence(seed, ["keys", "locks", "checked", "queries"]), 0.3)


@needs_consul
def responses_match_consul_when_acls_deny_by_default():
    with side_by_side(acl="deny") as pair:
        compare(pair, guarded_sequence, 0.4, corner_cases.GUARDED)


@needs_consul
def responses_match_consul_when_acls_allow_by_default():
    with side_by_side(acl="allow") as pair:
        compare(pair, guarded_sequence, 0.2)


def in_body(pattern, replacement):
    return lambda answer: answer._replace(body=re.sub(pattern, replacement, answer.body))


def in_header(name, change):
    return lambda answer: answer._replace(headers={key: change(value) if key == name else value for key, value in answer.headers.items()})


INJECTED = [
    ("in place of 404", lambda answer: answer._replace(code=200) if answer.code == 404 else answer),
    ("Value is", in_body(b'"Value":null', b'"Value":""')),
    ("What is", in_body(b"is stale", b"is old")),
    ("CreateIndex is", in_body(rb'"CreateIndex":\d+,"ModifyIndex":(\d+)', rb'"CreateIndex":\1,"ModifyIndex":\1')),
    ("knownleader", in_header("x-consul-knownleader", str.title)),
    ("changes and the index stands", in_header("x-consul-index", lambda _: "1")),
    ("slept through", in_header("x-consul-index", lambda index: index + "000")),
    ("LockIndex is", in_body(b'"LockIndex":1', b'"LockIndex":0')),
]


@needs_consul
def injected_differences_are_detected_and_minimized():
    with side_by_side() as pair:
        for kind, pair.distort in INJECTED:
            pair.timeout = 0 if "slept" in kind else options.patience
            drawn = (sequence(seed, ["locks"]) for seed in range(30))
            sample = next(((steps, one) for steps in drawn for one in pair.differences(steps) if kind in one.kind), None)
            assert sample, f"not noticed: {kind}"
        steps, _ = minimize(pair, *sample)
        assert len(steps) <= 3, steps


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--slow", action="store_true", help="all tests")
    parser.add_argument("--seed", type=int, default=0, help="the first")
    parser.add_argument("--sequences", type=int, default=21, help="of the first test; the others take a share of it")
    parser.add_argument("--theme", action="append", choices=THEMES, help="only these, in the first test")
    parser.add_argument("--shrink", type=float, default=60, help="seconds that a test may spend on making sequences short")
    parser.add_argument("--patience", type=float, default=PATIENCE_SECONDS, help="seconds after which a blocked query counts as asleep")
    parser.add_argument("--tally", action="store_true", help="print how often each outcome was compared")
    options, sys.argv[1:] = parser.parse_known_args()
    more = [three_members, responses_match_consul_when_acls_allow_by_default, injected_differences_are_detected_and_minimized]
    run([one_member, responses_match_consul_when_acls_deny_by_default, *(more if options.slow or named_cases() else [])])
