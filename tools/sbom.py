#!/usr/bin/env python3
"""Prints a software bill of materials in the CycloneDX format. tools/make-packages runs this script, and tools/make-image imports it.

    tools/sbom.py BUILD-FOLDER NAME VERSION [PACKAGE...]

It lists the given Debian packages, or else those that are linked into the programs (packaging/linked.txt), with the versions that the build
has used. The output depends only on those versions, so it is reproducible.
"""
import email.parser
import fnmatch
import json
import pathlib
import re
import sys
import urllib.parse
from collections.abc import Iterable

sys.dont_write_bytecode = True
from target_system import ROOT, TargetSystem  # noqa: E402

Packages = dict[str, dict[str, str]]  # The control fields of each package.


def linked_packages() -> list[str]:
    return [line.split()[0] for line in (ROOT / "packaging/linked.txt").read_text().splitlines() if line and not line.startswith("#")]


def read_packages(*files: pathlib.Path) -> Packages:
    """Reads a status file of dpkg, or the control files that tools/install-packages keeps of unpacked packages."""
    paragraphs = [dict(email.parser.HeaderParser().parsestr(text)) for file in files for text in file.read_text().split("\n\n") if text.strip()]
    return {fields["Package"]: fields for fields in paragraphs if fields.get("Status", " installed").endswith(" installed")}


def available_packages(target: TargetSystem) -> Packages:
    unpacked = read_packages(*(ROOT / "build/deps").glob(".*"), *(ROOT / "build/image").glob(".*"))
    installed = read_packages(target.file("/var/lib/dpkg/status"))
    packages = unpacked | installed if target.is_cross else installed | unpacked
    if target.is_cross:  # The cross compiler has its own copies of the C and C++ runtimes.
        packages |= {name.removesuffix("-arm64-cross"): fields for name, fields in read_packages(pathlib.Path("/var/lib/dpkg/status")).items()
                     if name.endswith("-dev-arm64-cross")}
    return packages


def component_of(fields: dict[str, str]) -> dict[str, object]:
    name, version = fields["Package"], fields["Version"]
    # Scanners look up vulnerabilities by the source package. Its field is "NAME" or "NAME (VERSION)".
    source = re.sub(r" \((.*)\)", r"@\1", fields.get("Source", name))
    qualifiers = urllib.parse.urlencode({"arch": fields["Architecture"], "distro": "debian-12", "upstream": source})
    purl = f"pkg:deb/debian/{urllib.parse.quote(name)}@{urllib.parse.quote(version)}?{qualifiers}"
    return {"type": "library", "bom-ref": purl, "name": name, "version": version, "purl": purl, "supplier": {"name": "Debian"}}


def runtime_component(name: str, version: str) -> dict[str, object]:
    purl = f"pkg:generic/gcc@{version}#{urllib.parse.quote(name)}"
    return {"type": "library", "bom-ref": purl, "name": name, "version": version, "purl": purl, "supplier": {"name": "GNU"}}


def bill_of_materials(target: TargetSystem, name: str, version: str, patterns: Iterable[str]) -> str:
    packages, names = available_packages(target), set()
    runtimes = []
    for pattern in sorted(patterns):
        if "*" in pattern and not target.is_cross:  # These come with the compiler, which is not Debian's.
            runtimes.append(runtime_component(pattern.removesuffix("-*-dev"), target.compiler_version()))
            continue
        found = [package for package in fnmatch.filter(packages, pattern) if "*" not in pattern or re.search(r"-\d+-dev$", package)]
        if not found:
            sys.exit(f"sbom: the version of {pattern} is unknown: run tools/install-packages")
        names.update(found)
    components = [component_of(packages[package]) for package in sorted(names)] + runtimes
    return json.dumps({
        "bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1,
        "metadata": {"component": {"type": "application", "bom-ref": name, "name": name, "version": version,
                                   "licenses": [{"license": {"id": "Apache-2.0"}}]}},
        "components": components,
        "dependencies": [{"ref": name, "dependsOn": [component["bom-ref"] for component in components]}],
    }, indent=1) + "\n"


if __name__ == "__main__":
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    print(bill_of_materials(TargetSystem(pathlib.Path(sys.argv[1])), sys.argv[2], sys.argv[3], sys.argv[4:] or linked_packages()), end="")
