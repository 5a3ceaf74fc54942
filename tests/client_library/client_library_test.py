#!/usr/bin/env python3
"""Builds programs that use the C++ client library as clients/cpp/README.md describes, and runs them against a three-node cluster.

The README's example programs use the library from `cmake --install`. Another program fetches the library from a git URL, and must survive
the failure of its node. Each program is built from scratch in a fixed directory, so that ccache can reuse earlier results. The
Python and JavaScript examples of docs/guide/clients.md are run too.
"""
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys

from harness import npm
from harness.cluster import PATIENCE_SECONDS, QUORATE, ROOT, Cluster, Skipped, run, wait_for

HERE = pathlib.Path(__file__).resolve().parent

BUILD = pathlib.Path(os.environ.get("QUORATE_BUILD", pathlib.Path(QUORATE).parent))
WORK = ROOT / "build/client_library"
BUILD_SECONDS = 1800  # Allows for a busy machine.


def code_blocks(language, page="clients/cpp/README.md"):
    """Returns the page's code blocks in the given language, in order."""
    return re.findall(rf"^```{language}\n(.*?)^```$", (ROOT / page).read_text(), re.MULTILINE | re.DOTALL)


def run_checked(*command, **options):
    result = subprocess.run([str(word) for word in command], capture_output=True, text=True, timeout=BUILD_SECONDS, **options)
    assert result.returncode == 0, f"{' '.join(map(str, command))}\n{result.stdout[-6000:]}{result.stderr[-6000:]}"
    return result.stdout


def project(name, rules, source):
    folder = WORK / name
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    (folder / "CMakeLists.txt").write_text(f"cmake_minimum_required(VERSION 4.4)\nproject({name} LANGUAGES CXX)\n{rules}")
    (folder / "main.cc").write_text(source)
    return folder


def build(folder, *options):
    """Builds the project in `folder`, and returns the path of the target of its last add_executable."""
    launcher = [f"-DCMAKE_CXX_COMPILER_LAUNCHER={ccache}"] if (ccache := shutil.which("ccache")) else []
    run_checked("cmake", "-G", "Ninja", "-S", folder, "-B", folder / "build", "-DCMAKE_CXX_FLAGS=-Wall -Wextra -Werror", *launcher, *options)
    run_checked("cmake", "--build", folder / "build")
    return folder / "build" / re.findall(r"add_executable\((\w+)", (folder / "CMakeLists.txt").read_text())[-1]


def guide_cpp_examples_run_with_the_installed_library():
    prefix = WORK / "prefix"
    shutil.rmtree(prefix, ignore_errors=True)
    run_checked("cmake", "--install", BUILD, "--component", "development", "--prefix", prefix)
    program = build(project("installed", code_blocks("cmake")[0], code_blocks("cpp")[0]), f"-DCMAKE_PREFIX_PATH={prefix}")
    locks = build(project("locks", code_blocks("cmake")[0], code_blocks("cpp")[1]), f"-DCMAKE_PREFIX_PATH={prefix}")
    cross_space = build(project("across", code_blocks("cmake")[0], code_blocks("cpp")[2]), f"-DCMAKE_PREFIX_PATH={prefix}")
    with Cluster(3) as cluster:
        assert run_checked(program, cluster.endpoints) == code_blocks("text")[0]
        cluster.wait_for_locks()
        assert run_checked(locks, cluster.endpoints) == code_blocks("text")[1]
        for space in ("eu", "us"):
            run_checked(QUORATE, "space", "create", space, "--endpoints", cluster.endpoints, "--timeout", "60")
            ready = [QUORATE, "locks", "run", "ready", "--space", space, "--endpoints", cluster.endpoints, "--", "true"]
            wait_for("its first leader", lambda: subprocess.run(ready, capture_output=True, check=True, timeout=PATIENCE_SECONDS))
        assert run_checked(cross_space, cluster.endpoints) == code_blocks("text")[2]


def program_built_with_the_fetched_library_survives_a_node_failure():
    origin = WORK / "origin"
    shutil.rmtree(origin, ignore_errors=True)
    # Copy from the working tree, so that uncommitted changes are tested. The library needs only these parts.
    for part in ("CMakeLists.txt", "include", "src/base", "src/client", "src/env", "src/net", "src/txn"):
        (origin / part).parent.mkdir(parents=True, exist_ok=True)
        (shutil.copytree if (ROOT / part).is_dir() else shutil.copy)(ROOT / part, origin / part)
    git = ("git", "-C", origin, "-c", "user.name=test", "-c", "user.email=test@localhost", "-c", "init.defaultBranch=main")
    run_checked(*git, "init", "--quiet")
    run_checked(*git, "add", "--all")
    run_checked(*git, "commit", "--quiet", "--message", "as it is")
    rules, found = re.subn(r"GIT_REPOSITORY \S+ GIT_TAG \w[\w.]*", f"GIT_REPOSITORY file://{origin} GIT_TAG main", code_blocks("cmake")[1])
    assert found == 1
    program = build(project("fetched", rules, (HERE / "node_failure.cc").read_text()),
                    f"-DCMAKE_PREFIX_PATH={ROOT}/build/deps/usr")  # This project keeps Boost's headers here.
    with Cluster(3) as cluster:
        process = subprocess.Popen([program, cluster.endpoints], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        try:
            assert process.stdout.readline() == "half\n"
            cluster.members[0].kill(signal.SIGKILL)  # The first endpoint in the program's list.
            output, _ = process.communicate("\n", timeout=PATIENCE_SECONDS)
        finally:
            process.kill()
        assert output == "all, and the lock went from the first to the second\n", output


def run_script(interpreter, language):
    with Cluster(3) as cluster:
        script = code_blocks(language, "docs/guide/clients.md")[0]
        for port, member in zip((2379, 2479, 2579), cluster.members):
            script = script.replace(f"127.0.0.1:{port}", member.etcd)
        assert run_checked(interpreter, "-", input=script, env={**os.environ, "NODE_PATH": str(npm.INSTALLED / "node_modules")}) == "hello\n"


def guide_python_example_runs():
    run_script(sys.executable, "python")


def guide_javascript_example_runs():
    if not npm.install():
        raise Skipped("there is no node, or no registry")
    run_script("node", "js")


if __name__ == "__main__":
    run([guide_cpp_examples_run_with_the_installed_library, guide_python_example_runs, guide_javascript_example_runs],
        slow=[program_built_with_the_fetched_library_survives_a_node_failure])
