#!/usr/bin/env python3
"""Installs each library into an empty project outside the checkout, from its package and from a git URL, and runs its README's example.

Nothing uses the network. Needs `tools/install-packages client-packages`.
"""
import atexit
import contextlib
import functools
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

from harness.cluster import ROOT, Cluster, run

EXAMPLE_URL = "https://git.example.com/quorate"
WORK = pathlib.Path(tempfile.mkdtemp(prefix="quorate-test-"))
RESOURCES = contextlib.ExitStack()
atexit.register(RESOURCES.close)
RESOURCES.callback(shutil.rmtree, WORK)


def shell(script, folder, **variables):
    # Debian's own Python and Go come first. HOME keeps the caches of pip and Go, and git's settings, inside the test's folder.
    variables = {"PATH": "/usr/bin:" + os.environ["PATH"], "HOME": str(WORK), "GOCACHE": str(ROOT / "build/go-cache"), **variables}
    done = subprocess.run(["bash", "-ec", script], cwd=folder, env=variables, capture_output=True, text=True, timeout=1800)
    assert done.returncode == 0, f"{script}\n{done.stdout[-3000:]}{done.stderr[-3000:]}"
    return done.stdout


def blocks(language, tag):
    return re.findall(rf"^```{tag}\n(.*?)^```$", (ROOT / "clients" / language / "README.md").read_text(), re.MULTILINE | re.DOTALL)


@functools.cache
def cluster():
    started = RESOURCES.enter_context(Cluster(3))
    started.wait_for_locks()
    return started


@functools.cache
def sources():
    """Builds the packages in WORK/packages, and makes the READMEs' git URL lead to a repository with the working tree's libraries."""
    shell(f"{ROOT}/tools/make-client-packages {WORK}/packages", WORK)
    shutil.copytree(ROOT / "clients", WORK / "quorate.git/clients")
    shell(f"git config --global url.file://{WORK}/quorate.git.insteadOf {EXAMPLE_URL}.git\n"
          f"git config --global --add url.file://{WORK}/quorate.git.insteadOf {EXAMPLE_URL}\n"
          "git init -qb main && git add . && git -c user.name=test -c user.email=test@localhost commit -qm libraries", WORK / "quorate.git")


def install_and_run(language, source, file, before, after, **variables):
    """Runs the README's commands for the source, with `before` and `after` around them."""
    sources()
    project = WORK / f"{language}-{source}"
    (project / file).parent.mkdir(parents=True)
    (project / file).write_text(blocks(language, language)[0].replace("127.0.0.1:2379,127.0.0.1:2479,127.0.0.1:2579", cluster().endpoints))
    commands = blocks(language, "sh")[("git", "package").index(source)].replace("/path/to/packages", f"{WORK}/packages")
    printed = shell(f"{{\n{before}\n{commands}\n}} >&2\n{after}", project, **variables)
    assert printed == blocks(language, "text")[0], printed


def python_library_installs_from_git_and_from_its_wheel():
    for source in ("git", "package"):
        install_and_run("python", source, "main.py", "python3 -m venv --system-site-packages venv; . venv/bin/activate",
                        "python main.py; mypy --strict --python-executable python main.py >&2", PIP_NO_INDEX="1", PIP_NO_BUILD_ISOLATION="0")


def go_library_installs_from_git_and_from_its_proxy():
    for source in ("git", "package"):
        install_and_run("go", source, "main.go", "go mod init example", "go run .", GOPROXY="off", GOFLAGS="-modcacherw")


def java_library_installs_from_git_and_from_its_jar():
    for source in ("git", "package"):
        # The project takes the README's dependency, and the plugin versions that Debian has.
        project = re.sub(r"(?s)<dependency>.*</dependency>", blocks("java", "xml")[0], (ROOT / "clients/java/pom.xml").read_text())
        (WORK / "pom.xml").write_text(project.replace("quorate-client", "example", 1))
        repository = WORK / f"repository-{source}"
        maven = (f"mvn() {{ command mvn -B -o -s {ROOT}/clients/java/debian-settings.xml -Daether.offline.protocols=file "
                 f'-Dmaven.repo.local={repository} "$@"; }}')
        jars = f"$(find {repository}/quorate {repository}/com/google/code/gson -name '*.jar' | paste -sd:)"
        install_and_run("java", source, "src/main/java/Main.java", maven, f"cp ../pom.xml .; mvn compile >&2; java -cp target/classes:{jars} Main")


if __name__ == "__main__":
    run([python_library_installs_from_git_and_from_its_wheel, go_library_installs_from_git_and_from_its_proxy,
         java_library_installs_from_git_and_from_its_jar])
