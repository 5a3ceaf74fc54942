#!/usr/bin/env python3
"""Tests the harness itself: a crash, a dead thread or a sanitizer's report fails a suite, and so does a skip that is not allowed."""
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

import careless_suite
from harness.cluster import PATIENCE_SECONDS, ROOT, run

FAULTY_PROGRAM = """
#include <climits>
int main(int count, char** words) {
  int* numbers = new int[1]{INT_MAX};
  if (words[1][0] == 'o') numbers[0] += count;
  delete[] numbers;
  return words[1][0] == 'f' ? numbers[0] : 0;
}
"""
# Ignores the program's exit status and output, as a test does that expects a process to die.
CARELESS_SUITE = """
import subprocess
from harness.cluster import QUORATE, run
def fault(kind):
    subprocess.run([QUORATE, kind], capture_output=True)
def case():
    fault({in_case!r})
fault({before!r})
{ending}
"""
ENVIRONMENT = {**os.environ, "PYTHONPATH": str(pathlib.Path(__file__).resolve().parent)}


def execute(*command, **variables):
    return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_SECONDS, env={**ENVIRONMENT, **variables})


def a_report_fails_a_suite_that_ignores_the_process():
    presets = json.loads((ROOT / "CMakePresets.json").read_text())["configurePresets"]
    settings = next(preset["cacheVariables"] for preset in presets if preset["name"] == "asan")
    with tempfile.TemporaryDirectory(prefix="quorate-test-") as folder:
        program = pathlib.Path(folder, "quorate")
        program.with_name("CMakeCache.txt").write_text("".join(f"{name}:STRING={value}\n" for name, value in settings.items()))
        flags = f"{settings['CMAKE_CXX_FLAGS']} {settings['CMAKE_EXE_LINKER_FLAGS']} -O0".split()
        subprocess.run(["g++", *flags, "-x", "c++", "-", "-o", program], input=FAULTY_PROGRAM, text=True, check=True)
        for in_case, before, ending, status, message in (("none", "none", "run([case])", 0, "1 passed"),
                                                         ("overflow", "none", "run([case])", 1, "signed integer overflow"),
                                                         ("free", "none", "run([case])", 1, "heap-use-after-free"),
                                                         ("none", "free", "", 1, "heap-use-after-free")):
            # Leak detection needs ptrace, which a container may forbid.
            done = execute(sys.executable, "-c", CARELESS_SUITE.format(in_case=in_case, before=before, ending=ending),
                           QUORATE_BINARY=str(program), ASAN_OPTIONS="detect_leaks=0")
            assert done.returncode == status and message in done.stdout, done


def only_listed_skips_are_allowed():
    skips_a_case = "from harness import cluster\ndef case(): raise cluster.Skipped('no node')\ncluster.run([case])"
    for name, code, allowed in (("a", "print('ok')", True), ("packaging.image", "exit(77)", True), ("a", "exit(77)", False),
                                ("packaging.image", skips_a_case, True), ("a", "print('ok\\n' * 9000)\n" + skips_a_case, False),
                                ("env", "print('[  SKIPPED ] TcpTransportTest.LinksWorkOverIpv6 (0 ms)')", True),
                                ("env", "print('[  SKIPPED ] All/Some.Other/0 (0 ms)')", False)):
        with tempfile.TemporaryDirectory(prefix="quorate-test-") as folder:
            pathlib.Path(folder, "CTestTestfile.cmake").write_text(f"add_test({name} {sys.executable} -c [[{code}]])\n"
                                                                   f"set_tests_properties({name} PROPERTIES SKIP_RETURN_CODE 77)\n")
            results = f"{folder}/results.xml"
            assert execute("ctest", "--test-dir", folder, "--output-junit", results, "--test-output-size-passed", "100000000").returncode == 0
            done = execute(ROOT / "tools/check_skips", results)
            assert (done.returncode, "FAIL" in done.stdout) == (0 if allowed else 1, not allowed), (name, code, done)


def each_kind_of_unnoticed_failure_fails_its_case_and_keeps_the_logs():
    done = execute(sys.executable, careless_suite.__file__, "--tb=no", "-rN")
    results = dict(re.findall(r"^(?:ok|FAIL) +(\w+)(.*?)(?=^ok  |^FAIL  |\Z)", done.stdout, re.MULTILINE | re.DOTALL))
    assert done.returncode == 1
    for case in careless_suite.CASES:
        if case.__doc__:
            assert case.__doc__ in results[case.__name__], case.__name__
        else:
            assert f"ok    {case.__name__}" in done.stdout, results[case.__name__]

    kept = pathlib.Path(re.search(r"the whole logs are in (.*/server_crashes_and_is_restarted)", done.stdout)[1])
    log, = kept.glob("*n1.log")
    assert log.read_text().count("is serving") == 2
    shutil.rmtree(kept.parent)


def pytest_selects_a_case_by_name_and_ends_it_at_its_time_limit():
    done = execute(sys.executable, "-m", "pytest", careless_suite.__file__, "--slow", "-k", "never", "--timeout", "0.5")
    assert done.returncode == 1
    assert "Timeout" in done.stdout and "1 failed" in done.stdout


if __name__ == "__main__":
    run([a_report_fails_a_suite_that_ignores_the_process, only_listed_skips_are_allowed,
         pytest_selects_a_case_by_name_and_ends_it_at_its_time_limit, each_kind_of_unnoticed_failure_fails_its_case_and_keeps_the_logs])
