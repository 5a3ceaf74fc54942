#!/usr/bin/env python3
"""Checks that docs/reference/commands.md matches the program's help. With QUORATE_WRITE_DOCS=1, rewrites the page instead.

The page is a conversion of `quorate man`, which has the same texts as --help.
"""
import os
import re
import subprocess

from harness.cluster import PATIENCE_SECONDS, QUORATE, ROOT, run

PAGE = ROOT / "docs/reference/commands.md"
MARKER = "<!-- tests/docs/commands_page_test.py generates the rest of this page. Run it with QUORATE_WRITE_DOCS=1. -->\n"


def plain(roff):
    return re.sub(r"\\f[BIR]|\\&", "", roff).replace("\\-", "-").replace("\\e", "\\")


def markdown(roff):
    """Escapes the text outside of code spans, so that it stays text in a table."""
    parts = re.split(r"(`[^`]*`)", " ".join(plain(roff).split()))
    return "".join(part if part.startswith("`") else re.sub(r"([*<\[]|\b_)", r"\\\1", part) for part in parts).replace("|", "\\|")


def convert(body, heading="Flag or argument"):
    """Converts the paragraphs of one section. `.TP` starts a flag, and `.PP` anything else."""
    introduction, *pieces = re.split(r"^\.(TP|PP)\n", body, flags=re.MULTILINE)
    blocks = [markdown(introduction)] if introduction else []
    for kind, text in zip(pieces[::2], pieces[1::2]):
        first, _, rest = text.partition("\n")
        if kind == "TP" and plain(first) == "-h, --help":
            continue
        if kind == "TP":
            if not blocks or not blocks[-1].startswith("| "):
                blocks.append(f"| {heading} | Meaning |\n|---|---|")
            blocks[-1] += f"\n| {markdown(f'`{first}`')} | {markdown(rest)} |"
        elif first == ".nf":
            blocks.append("```text\n" + plain(rest).removesuffix(".fi\n") + "```")
        elif first.startswith("\\fI"):
            blocks.append(f"**{markdown(first)}**")
        elif first.startswith("\\fB") and first.endswith("\\fR"):
            blocks.append(f"```text\n{plain(first)}\n```")
        else:
            blocks.append(markdown(text))
    return blocks


def render(manual):
    sections = dict(re.findall(r"^\.SH ([A-Z ]+)\n(.*?)(?=^\.SH |\Z)", manual, re.MULTILINE | re.DOTALL))
    commands = {plain(name): body for name, body in re.findall(r'^\.SS "(.*?)"\n(.*?)(?=^\.SS |\Z)', sections["COMMANDS"], re.MULTILINE | re.DOTALL)}
    top_level = [name for name in commands if name.count(" ") == 1]

    rows = [f"| [{name.split()[1]}](#{name.replace(' ', '-')}) | {convert(commands[name])[0]} |" for name in sorted(top_level)]
    blocks = ["\n".join(["| Command | Purpose |", "|---|---|", *rows])]
    blocks += ["## Connection", *convert(sections["CONNECTION"], "Flag"), "## Exit status", *convert(sections["EXIT STATUS"], "Status")]
    for name, body in commands.items():
        converted = convert(body)
        if name == "quorate serve":
            converted[2:] = ["[Configure](configure.md) lists its flags."]
        blocks += [f"{'##' if name in top_level else '###'} {name}", *converted]
    return "\n" + "\n\n".join(blocks) + "\n"


def the_command_reference_matches_the_help():
    manual = subprocess.run([QUORATE, "man"], check=True, capture_output=True, text=True, timeout=PATIENCE_SECONDS, env={}).stdout
    page = PAGE.read_text()
    wanted = page[:page.index(MARKER) + len(MARKER)] + render(manual)
    if os.environ.get("QUORATE_WRITE_DOCS"):
        PAGE.write_text(wanted)
    else:
        assert page == wanted, f"run this test with QUORATE_WRITE_DOCS=1; these lines differ: {set(page.splitlines()) ^ set(wanted.splitlines())}"


run([the_command_reference_matches_the_help])
