#!/usr/bin/env python3
"""Checks the manual (README.md and docs/) against the product: links resolve, commands print the documented output, and the documented
error messages exist.

Usage: pages_test.py [case...]. QUORATE_PAGES=README.md,docs/guide/operate.md runs only the commands of those pages.

The language tag of a code block determines how it is checked:
- `console` blocks are run. All blocks of a page share one bash in an empty folder, with `quorate` and etcdctl in PATH and a three-node
  cluster like that of `make run`. A line `$ COMMAND` is executed, and a trailing backslash or a here-document continues it.
  The lines below it are the expected output, in which `...` matches any text, or any number of lines if it stands alone.
  127.0.0.1:PORT is mapped to a port that the test owns, and PID-OF-n1 is replaced by that node's process id.
  Standard output and standard error are merged, and consecutive blanks count as one.
  Each command runs once, right after the previous one, so a page must do its own waiting.
- `sh` blocks are not run, because they need root, other machines or Ctrl-C. Each `quorate` flag and make target in them must exist.

The first column of docs/guide/troubleshoot.md lists error messages, with `...` for the variable parts. The fixed parts of each message must
appear in the sources.
"""
import contextlib
import functools
import os
import pathlib
import re
import shlex
import signal
import subprocess
import threading
import tomllib

from harness.cluster import ETCDCTL, PATIENCE_SECONDS, QUORATE, ROOT, Cluster, free_ports, run
from harness.crashes import expect_exit

PAGES = [page for pattern in ("*.md", "docs/**/*.md", "clients/*.md", "clients/*/README.md", "src/**/*.md", "tests/*.md", "tests/scenarios/*.md")
         for page in sorted(ROOT.glob(pattern))]


def blocks(page, language):
    """Yields (first line number, lines) for each code block with the given language tag."""
    lines, begun = [], None
    for number, line in enumerate(page.read_text().splitlines(), 1):
        if begun is None and line == "```" + language:
            lines, begun = [], number + 1
        elif begun is not None and line == "```":
            yield begun, lines
            begun = None
        elif begun is not None:
            lines.append(line)


def can_mount():
    return subprocess.run("unshare -rm mount -t tmpfs none /tmp", shell=True, capture_output=True).returncode == 0


def is_unfinished(command):
    return command.endswith("\\") or ("<<'EOF'" in command and not command.endswith("\nEOF"))


def commands(page, language):
    """Yields (location, command, expected output) for each line that starts with `$ `. In a block without one, every line is a command."""
    for first, lines in blocks(page, language):
        typed = any(line.startswith("$ ") for line in lines)
        if any(line.startswith("$ unshare") for line in lines) and not can_mount():
            print(f"      {page.relative_to(ROOT)}:{first}: cannot mount a small file system here: not run")
            continue
        found = []
        for number, line in enumerate(lines, first):
            if found and is_unfinished(found[-1][1]) and not found[-1][2]:
                found[-1][1] += "\n" + line
            elif line.startswith("$ ") or (not typed and line.strip()):
                found.append([f"{page.relative_to(ROOT)}:{number}", line.removeprefix("$ "), []])
            elif found:
                found[-1][2].append(line)
        yield from found


# ---- links

def anchors(page):
    """Returns the anchors that GitHub generates for the page's headings."""
    text = re.sub(r"^```.*?^```$", "", page.read_text(), flags=re.MULTILINE | re.DOTALL)
    names = []
    for title in re.findall(r"^#+ +(.*?) *$", text, re.MULTILINE):
        title = re.sub(r"\[([^]]*)\]\([^)]*\)", r"\1", title)
        name = re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-")
        names.append(f"{name}-{names.count(name)}" if name in names else name)
    return names


def every_link_resolves_and_every_page_is_linked():
    wrong, linked = [], {ROOT / "README.md"}
    for page in PAGES:
        text = re.sub(r"^```.*?^```$|`[^`\n]*`", "", page.read_text(), flags=re.MULTILINE | re.DOTALL)
        for link in re.findall(r"\]\(([^)\s]+)\)", text):
            path, _, anchor = link.partition("#")
            if re.match(r"[a-z]+:", link):
                continue
            target = (page.parent / path).resolve() if path else page
            linked.add(target)
            if not target.exists():
                wrong.append(f"{page.relative_to(ROOT)}: there is no {link}")
            elif anchor and anchor not in anchors(target):
                wrong.append(f"{page.relative_to(ROOT)}: {link}: no heading has this name")
    wrong += [f"{page.relative_to(ROOT)}: no page links to it" for page in PAGES if page not in linked]
    assert not wrong, "\n" + "\n".join(wrong)


def pages_named_in_source_files_exist():
    named = subprocess.run(["git", "grep", "-IhoE", r"docs/[A-Za-z0-9/_-]+\.(md|txt)", "--", ":!docs"], cwd=ROOT, capture_output=True, text=True)
    wrong = sorted({name for name in named.stdout.split() if not (ROOT / name).exists()})
    assert not wrong, wrong


def documented_folder_dependencies_match_check_layers():
    """The table of folders in docs/dev/architecture.md lists the dependencies that tools/check_layers allows for each folder."""
    checked = re.findall(r'^    "(\w+)": (set\(\)|\{[^}]*\})', (ROOT / "tools/check_layers").read_text(), re.MULTILINE)
    documented = dict(re.findall(r"^\| `src/(\w+)` \| .* \| ([^|]*) \|$", (ROOT / "docs/dev/architecture.md").read_text(), re.MULTILINE))
    folders = {folder for folder, _ in checked}
    for folder, names in checked:
        allowed = "nothing" if names == "set()" else " ".join(n for n in re.findall(r"\w+", names) if n in folders)
        assert set(documented.get(folder, "").partition(",")[0].split()) == set(allowed.split()), \
            f"src/{folder}: {documented.get(folder)}, checked is {allowed}"


# ---- commands that are not run

@functools.cache
def help_of(*subcommand):
    """Returns the subcommand's help text, or an empty string if the subcommand does not exist."""
    done = subprocess.run([QUORATE, *subcommand, "--help"], capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    return done.stdout if done.returncode == 0 else ""


def flags_of(*subcommand):
    return set(re.findall(r"--?[a-z][a-z0-9-]*", help_of(*subcommand)))


def subcommand_of(words):
    """Returns the longest prefix of `words` that is a command, or None if the words name an unknown command."""
    named = [word for word in words[:2] if re.fullmatch(r"[a-z][a-z-]*", word)]
    if len(named) == 2 and help_of(*named):
        return named
    known = named and help_of(named[0])
    return named[:1] if known and (len(named) == 1 or "SUBCOMMAND" not in known) else None


def problems_of(command):
    """Returns a message for each unknown `quorate` command, `quorate` flag or make target in the command line."""
    words = shlex.split(command.replace("\\\n", " "), comments=True)
    while words and (re.fullmatch(r"[A-Z_]+=.*", words[0]) or words[0] == "sudo"):
        words = words[1:]
    if words[:1] == ["make"]:
        targets = re.findall(r"^([a-z-]+):", (ROOT / "Makefile").read_text(), re.MULTILINE)
        return [f"make has no {word}" for word in words[1:] if re.fullmatch(r"[a-z-]+", word) and word not in targets]
    if not words or pathlib.Path(words[0]).name != "quorate":
        return []
    command_words = subcommand_of(words[1:])
    if command_words is None:
        return [] if words[1:2] in (["--version"], ["--help"]) else [f"there is no such command: {' '.join(words[:3])}"]
    own = words[1:words.index("--")] if "--" in words else words[1:]
    own = own[:next((at for at, word in enumerate(own) if word in ("|", ">", "2>", "&", "&&", ";")), len(own))]
    flags = [word.partition("=")[0] for word in own if re.match(r"--[a-z]", word)]
    return [f"{' '.join(command_words)} has no {flag}" for flag in flags if flag not in flags_of(*command_words)]


def named_in_text(page):
    """Yields (location, text) for each inline code span outside of code blocks."""
    text = re.sub(r"^```.*?^```$", lambda block: "\n" * block[0].count("\n"), page.read_text(), flags=re.MULTILINE | re.DOTALL)
    for number, line in enumerate(text.splitlines(), 1):
        yield from ((f"{page.relative_to(ROOT)}:{number}", code) for code in re.findall(r"`([^`]+)`", line))


def commands_that_are_not_run_exist():
    typed = [(place, command) for page in PAGES for place, command, _ in commands(page, "sh")]
    typed += [(place, code) for page in PAGES for place, code in named_in_text(page) if re.match(r"(quorate|make) [a-z-]+", code)]
    wrong = [f"{place}: {problem}" for place, command in typed for problem in problems_of(command)]
    assert not wrong, "\n" + "\n".join(wrong)


def the_install_guides_settings_are_those_of_the_checklist():
    (_, command, _), = commands(ROOT / "docs/guide/checklist.md", "sh")
    flags = {name: value or True for name, value in re.findall(r"--([a-z-]+)(?: ([^-\\\s]\S*))?", command)}
    (_, lines), = blocks(ROOT / "docs/guide/install.md", "toml")
    assert tomllib.loads("\n".join(lines)) == flags


# ---- commands that are run

class Shell:
    """The bash process that runs the commands of one page. close() also kills the processes that it started."""

    def __init__(self, directory, environment):
        self.process = subprocess.Popen(["bash", "--noprofile", "--norc"], cwd=directory, env=environment, stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, start_new_session=True)

    def type(self, command):
        """Runs a command, and returns its output and exit status."""
        self.process.stdin.write(f"{command}\nprintf '\\036%s\\n' $?\n")
        self.process.stdin.flush()
        watchdog = threading.Timer(PATIENCE_SECONDS, self.close)  # Some examples loop until a condition holds.
        watchdog.start()
        output = ""
        while "\036" not in output and (line := self.process.stdout.readline()):
            output += line
        watchdog.cancel()
        assert "\036" in output, f"{command}\nhung, or ended the shell: {output}"
        output, _, status = output.rpartition("\036")
        return output, int(status)

    def close(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


def matches(expected, output):
    """Whether a command printed what the page shows."""
    def plain(text):
        return re.sub(r"[ \t]+", " ", text).strip()

    pattern = ""
    for line in expected:
        pattern += "(?:.*\n)*" if line.strip() == "..." else ".*".join(re.escape(plain(part)) for part in line.split("...")) + " ?\n"
    lines = [line for line in output.splitlines() if not line.endswith(" s so far")]  # A busy machine shows progress for quick commands too.
    return re.fullmatch(pattern, "".join(plain(line) + "\n" for line in lines)) is not None


def run_page(page):
    typed = list(commands(page, "console"))
    if not typed:
        return
    # The long timeouts keep a busy machine from causing elections and errors.
    with Cluster(3, start=False, flags=("--journal", "all", "--election-timeout", "1s")) as cluster:
        ports = {}
        for at, member in enumerate(cluster.members):
            for offset, address in enumerate((member.etcd, member.peer, member.admin)):
                ports[str(2379 + 100 * at + offset)] = address.rpartition(":")[2]

        def port(named):
            if named[0] not in ports:
                ports[named[0]] = str(free_ports(1)[0])
            return ports[named[0]]

        def localize(text):
            text = re.sub(r"PID-OF-n(\d)", lambda match: str(cluster.members[int(match[1]) - 1].process.pid), text)
            return re.sub(r"(?:(?<=127\.0\.0\.1:)|(?<=localhost:))\d+", port, text)

        for at, member in enumerate(cluster.members):
            member.start(*localize(f"--listen-zookeeper 127.0.0.1:{2181 + 10 * at} --listen-consul 127.0.0.1:{8500 + 10 * at}").split())
        cluster.wait_for_locks()
        subprocess.run([QUORATE, "upgrade", "check", "--wait", "2m", "--endpoints", cluster.members[0].etcd], check=True, capture_output=True)

        folder, programs = cluster.directory / "page", cluster.directory / "programs"
        folder.mkdir()
        programs.mkdir()
        (folder / "quorate.local").symlink_to(cluster.directory)
        (folder / "clients").symlink_to(ROOT / "clients")
        (programs / "quorate").symlink_to(pathlib.Path(QUORATE).resolve())
        # etcdctl refuses a flag whose variable is set as well.
        (programs / "etcdctl").write_text(f'''#!/bin/sh
case "$*" in *--endpoints*) ;; *) export ETCDCTL_ENDPOINTS="${{ETCDCTL_ENDPOINTS:-{cluster.members[0].etcd}}}" ;; esac
exec {pathlib.Path(ETCDCTL).resolve()} "$@"
''')
        (programs / "etcdctl").chmod(0o755)
        kept = {name: value for name, value in os.environ.items() if not name.startswith(("QUORATE_", "ETCD"))}
        shell = Shell(folder, {**kept, "PATH": f"{programs}:{kept['PATH']}", "ETCDCTL_API": "3", "QUORATE_ENDPOINTS": cluster.members[0].etcd,
                               "QUORATE_COMMAND_TIMEOUT": "30s"})
        try:
            for place, command, expected in typed:
                if "kill -9" in command:  # The page chooses the node, for example the leader.
                    for member in cluster.members:
                        expect_exit(member.process, -signal.SIGKILL)
                wanted = localize("\n".join(expected)).splitlines()
                output, status = shell.type(localize(command))
                good = matches(wanted, output) and (status == 0 or expected)
                assert good, f"{place}: {command}\nprints (exit status {status})\n{output}instead of\n" + "\n".join(wanted)
        finally:
            shell.close()


def console_blocks_print_the_documented_output():
    named = os.environ.get("QUORATE_PAGES")
    wrong = []
    for page in [ROOT / name for name in named.split(",")] if named else PAGES:
        try:
            run_page(page)
        except AssertionError as error:
            wrong.append(str(error))
    assert not wrong, "\n" + "\n\n".join(wrong)


# ---- messages

def texts_of_the_sources():
    """Returns all string literals of the product, separated by NUL characters. Adjacent literals are concatenated."""
    found = []
    for path in (ROOT / "src").rglob("*.*"):
        if path.suffix in (".cc", ".h", ".in") and not path.name.endswith("_test.cc"):
            for run_of_literals in re.findall(r'(?:"(?:[^"\\\n]|\\.)*"\s*)+', path.read_text()):
                parts = re.findall(r'"((?:[^"\\\n]|\\.)*)"', run_of_literals)
                found.append("".join(parts).replace('\\"', '"'))
    return "\0".join(found)


def every_message_that_is_explained_exists():
    texts, wrong, count = texts_of_the_sources(), [], 0
    for line in (ROOT / "docs/guide/troubleshoot.md").read_text().splitlines():
        if not line.startswith("| `"):
            continue
        for message in re.findall(r"`([^`]+)`", line.split(" | ")[0]):
            parts = [part.strip() for part in message.split("...") if part.strip()]
            count += 1
            if not parts or max(map(len, parts)) < 8 or any(part not in texts for part in parts):
                wrong.append(message)
    assert count > 20, "the page has lost its tables"
    assert not wrong, "no source says\n" + "\n".join(wrong)


def every_metric_that_is_named_exists():
    texts = texts_of_the_sources()
    wrong = []
    for page in PAGES:
        absent = page.read_text().partition("| Absent metric |")[2].partition("\n\n")[0]  # compat.etcd_version checks this table.
        for place, code in named_in_text(page):
            for name in re.findall(r"\b(?:quorate|etcd|process|grpc)_[a-z_]+[a-z]\b(?![*{.(])", code):
                if re.search(r"_(total|bytes|seconds|fds|leader|index)$", name) and name not in texts and name not in absent:
                    wrong.append(f"{place}: there is no metric {name}")
    assert not wrong, "\n" + "\n".join(wrong)


run([every_link_resolves_and_every_page_is_linked, pages_named_in_source_files_exist, documented_folder_dependencies_match_check_layers,
     commands_that_are_not_run_exist, console_blocks_print_the_documented_output, every_message_that_is_explained_exists,
     every_metric_that_is_named_exists, the_install_guides_settings_are_those_of_the_checklist])
