"""Declares the cases of a suite, and hands them to pytest (pytest_plugin.py).

A suite is a script that ends with `run([case, ...])`. pytest collects it by executing it as `__main__`, with rewritten assertions, until it
calls `run`. If the script is started directly, `run` starts pytest, which then does the same. So a script must start nothing before it
calls `run`. Servers that its cases share belong in `setup`.

    SUITE_test.py               runs the cases
    SUITE_test.py --slow        runs the slow cases instead
    SUITE_test.py CASE...       runs the named cases
    SUITE_test.py --list        lists the cases
    SUITE_test.py -k WORD -x    passes all arguments from the first option on to pytest
"""
import contextlib
import functools
import importlib.util
import itertools
import os
import pathlib
import sys

TESTS = pathlib.Path(__file__).resolve().parent.parent
SYSTEM_PYTHON = "/usr/bin/python3"
COMMAND_LINE = list(sys.argv)  # A suite removes its own arguments from sys.argv.
SKIPPED_STATUS = 77  # Tells ctest that a whole suite was skipped.
CASE_SECONDS_MAX = 900
SLOW_CASE_SECONDS_MAX = 3400  # ctest ends a suite after an hour, and without a stack trace.

collecting = False  # True while pytest executes a suite's script.


class Skipped(Exception):
    """Ends a test that cannot run on this machine. `make test` fails unless tests/allowed_skips.txt names the test."""


class Declaration(BaseException):
    """Carries a suite's cases from `run` to the collector, and ends the script."""

    def __init__(self, cases, setup, seconds_max):
        super().__init__()
        self.cases, self.setup, self.seconds_max = cases, setup, seconds_max


def named_case(name, function, *arguments):
    """Returns a case that calls `function` with `arguments`."""
    case = functools.partial(function, *arguments)
    case.__name__ = name
    return case


def select(tests, slow):
    """Returns the tests that the command line may name. The tests in `slow` run only if they are named, or with --slow."""
    if "--slow" in sys.argv:
        sys.argv.remove("--slow")
        return slow
    return [*tests, *slow] if named_cases() else tests


def named_cases():
    return list(itertools.takewhile(lambda word: not word.startswith("-"), sys.argv[1:]))


def run(tests, slow=(), setup=contextlib.nullcontext, seconds_max=None):
    """Runs the cases that the command line selects, and exits. `setup` returns a context manager that surrounds all of them."""
    tests = select(tests, slow)
    known = [test.__name__ for test in tests]
    if sys.argv[1:] == ["--list"]:
        print(*(f"case {name}" for name in known), sep="\n")
        sys.exit(0)

    names = named_cases()
    if unknown := [name for name in names if name not in known]:
        sys.exit("\n  ".join([f"no test is called {unknown[0]}; there are:", *known]))

    declaration = Declaration([test for test in tests if not names or test.__name__ in names], setup, seconds_max)
    if collecting:
        raise declaration
    sys.exit(start_pytest(declaration, sys.argv[1 + len(names):]))


def start_pytest(declaration, options):
    if not all(importlib.util.find_spec(name) for name in ("pytest", "pytest_timeout")):
        if sys.executable == SYSTEM_PYTHON:
            sys.exit("the suites need pytest and pytest-timeout (tools/install-packages test)")
        # The first Python on the PATH may be a private one, which does not see the system's packages.
        sys.stdout.flush()
        os.execv(SYSTEM_PYTHON, [SYSTEM_PYTHON, *sys.orig_argv[1:]])

    # The benchmarks and tools use the harness without pytest.
    from harness import pytest_plugin
    return pytest_plugin.run_script(declaration, options)
