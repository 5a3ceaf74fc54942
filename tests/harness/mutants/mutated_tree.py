"""Writes and builds a mutated copy of the sources in build/mutants/tree. The original sources are never modified."""
from __future__ import annotations

import pathlib
import re
import shutil
import subprocess

from harness.mutants import mutations

ROOT = pathlib.Path(__file__).resolve().parents[3]
WORK = ROOT / "build/mutants"
TREE = WORK / "tree"
BUILD = TREE / "build/release"
UNCOMPILABLE = WORK / "does-not-compile.txt"
OWN = {"src/base/mutant_switch.h": "switch.h", "src/base/mutant_switch.cc": "switch.cc"}
ERROR = re.compile(r"(?:^|/)src/([\w/.]+):(\d+):(\d+): error:", re.MULTILINE)
ROUNDS_MAX = 15
LOWEST = 19
priority = LOWEST


def _write(path: pathlib.Path, text: bytes) -> None:
    """Writes the file only if its content differs, so that ninja does not rebuild it needlessly."""
    if not path.is_file() or path.read_bytes() != text:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(text)


def with_priority(command: tuple[str, ...]) -> tuple[str, ...]:
    """Wraps `command` so that it runs at the configured nice level.

    At the lowest priority it also lowers the session's autogroup, because the kernel first divides CPU time among sessions.
    """
    lower_autogroup = "echo 19 2>/dev/null >/proc/self/autogroup; " if priority == LOWEST else ""
    return ("nice", "-n", str(priority), "sh", "-c", f'{lower_autogroup}exec "$@"', "sh", *command)


def _faults_to_blame(output: str, mutated: dict[str, mutations.MutatedSource], faults: dict[int, mutations.Fault]) -> set[int]:
    """Returns the faults to blame for the compiler errors in `output`.

    For each error it takes the first of these that exists: the fault at the error's column, the faults on its line, the faults that start
    up to 14 lines above it, and all faults in the file.
    """
    found: set[int] = set()
    for file, line, column in {(m[1], int(m[2]), int(m[3])) for m in ERROR.finditer(output)}:
        if file not in mutated:
            continue
        on_line = [span for span in mutated[file].spans if span[0] == line]
        exact = {number for _, first, last, number in on_line if first <= column < last}
        near = {number for _, _, _, number in on_line}
        around = {number for number, fault in faults.items() if fault.file == file and 0 <= line - fault.line < 15}
        found |= next((some & set(faults) for some in (exact, near, around) if some & set(faults)), {n for n, f in faults.items() if f.file == file})
    return found


class Tree:
    """Holds a snapshot of the sources. Edits made during a run take effect in the next run."""

    def __init__(self) -> None:
        self.sources = {path.relative_to(ROOT).as_posix(): path.read_bytes() for path in sorted((ROOT / "src").rglob("*")) if path.is_file()}
        self.configured = False

    def build(self, faults: dict[int, mutations.Fault], targets: list[str]) -> dict[int, mutations.Fault]:
        """Builds `targets` with `faults` injected. Drops the faults that do not compile, and returns the rest."""
        log, known = WORK / "build.log", set(UNCOMPILABLE.read_text().splitlines()) if UNCOMPILABLE.exists() else set()
        faults = {number: fault for number, fault in faults.items() if fault.name not in known}
        for _ in range(ROUNDS_MAX):
            mutated = self._write(faults)
            if not self.configured:
                done = subprocess.run(["cmake", "--preset", "release"], cwd=TREE, capture_output=True, text=True)
                if done.returncode:
                    raise SystemExit(f"mutants: {done.stdout[-2000:]}{done.stderr[-2000:]}")
                self.configured = True
            done = subprocess.run(with_priority(("ninja", "-k", "0", "-C", str(BUILD), *targets)), capture_output=True, text=True,
                                  start_new_session=True)
            log.write_text(done.stdout)
            if done.returncode == 0:
                return faults
            blamed = _faults_to_blame(done.stdout, mutated, faults)
            if not blamed:
                break
            print(f"{len(blamed)} faults do not compile and are left out", flush=True)
            with UNCOMPILABLE.open("a") as refused:
                for number in blamed:
                    refused.write(faults.pop(number).name + "\n")
        raise SystemExit(f"mutants: it does not build; see {log}")

    def _write(self, faults: dict[int, mutations.Fault]) -> dict[str, mutations.MutatedSource]:
        """Writes the mutated copy of src/. Everything else in the tree is a symbolic link to the original."""
        TREE.joinpath("build").mkdir(parents=True, exist_ok=True)
        links = [path for path in ROOT.iterdir() if path.name not in ("src", "build") and path.name[0] != "."]
        links += [ROOT / "build/deps", ROOT / "build/peers"]
        for path in links:
            link = TREE / path.relative_to(ROOT)
            if path.exists() and not link.is_symlink():
                link.symlink_to(path)
        by_file: dict[str, dict[int, mutations.Fault]] = {}
        for number, fault in faults.items():
            by_file.setdefault(f"src/{fault.file}", {})[number] = fault
        mutated = {file: mutations.inject(self.sources[file].decode(), of) for file, of in by_file.items()}
        for name, text in self.sources.items():
            _write(TREE / name, mutated[name].text.encode() if name in mutated else text)
        for name, file in OWN.items():
            _write(TREE / name, (ROOT / "tests/mutants" / file).read_bytes())
        for path in list((TREE / "src").rglob("*")):
            if path.is_file() and path.relative_to(TREE).as_posix() not in self.sources.keys() | OWN.keys():
                path.unlink()
        return {file.removeprefix("src/"): one for file, one in mutated.items()}


def clean() -> None:
    """Removes the temporary files that a killed run has left behind."""
    for path in [*WORK.glob("try-*"), *WORK.glob("reached-*")]:
        if path.is_dir():
            shutil.rmtree(path, ignore_errors=True)
        else:
            path.unlink()
