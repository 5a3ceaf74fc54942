#!/usr/bin/env python3
"""Checks the manual (README.md and docs/) against the product: links resolve, commands print the documented output, and the documented
error messages exist.

Usage: pages_test.py [case...]. QUORATE_PAGES=README.md,docs/guide/operate.md runs only the commands of those pages.

The language tag of a code block determines how it is checked:
- `console` blocks are run on a cluster like that of `make run`, as examples.py describes.
- `sh` blocks are not run, because they need root, other machines or Ctrl-C. Each `quorate` flag and make target in them must exist.

The first column of docs/guide/troubleshoot.md lists error messages, with `...` for the variable parts. The fixed parts of each message must
appear in the sources.
"""
import functools
import os
import pathlib
import re
import shlex
import subprocess

from examples import commands, open_cluster
from harness.cluster import PATIENCE_SECONDS, QUORATE, ROOT, run

PAGES = [page for pattern in ("*.md", "docs/**/*.md", "clients/*.md", "clients/*/README.md", "src/**/*.md", "tests/*.md", "tests/scenarios/*.md")
         for page in sorted(ROOT.glob(pattern))]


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


# ---- commands that are run

def run_page(page):
    if any(commands(page, "console", "console open")):
        with open_cluster() as reader:
            reader.follow(page)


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
     every_metric_that_is_named_exists])
