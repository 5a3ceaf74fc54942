#!/usr/bin/env python3
"""Runs the cross-built arm64 program under qemu-user: in a cluster with this machine's build, and from its packages.

Usage: arm64_test.py cluster [case...] | golden. `golden` runs tests/formats/golden_test.py with the arm64 program. Both need the target
quorate_installed of the preset `arm64`.
"""
import gzip
import io
import json
import os
import pathlib
import re
import subprocess
import sys
import tarfile
import tempfile

from harness.catch_up import FLAGS, leave_behind
from harness.cluster import QUORATE, ROOT, run, wait_for
from harness.spaces import SpacesCluster

BUILD, SYSROOT = ROOT / "build/arm64", ROOT / "build/arm64-root"
EMULATED = BUILD / "quorate-emulated"


def output(*command):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def members_of_both_architectures_replicate_and_exchange_snapshots(protocol):
    with SpacesCluster(3, protocol=protocol, start=False, flags=FLAGS) as cluster:
        native, *emulated = cluster.members
        for member in emulated:
            member.binary = str(EMULATED)
        for member in cluster.members:
            member.start()
        cluster.wait_healthy()
        cluster.wait_for_locks()
        cluster.create("eu")
        for member in cluster.members:
            cluster.put("eu", f"ä{member.name}", "ÿ" * 1000, at=member)
        for behind in (native, emulated[0]):  # The native member can get its snapshot only from an emulated one.
            if behind is not native:
                wait_for("the native member to lead", lambda: cluster.leader() is native or not cluster.quorate("move-leader", native.name))
            leave_behind(cluster, behind, 40)
            behind.start()
            wait_for("a snapshot", lambda: behind.metric("quorate_snapshots_installed_total"))
            cluster.wait_equal_hashes()
        native.kill()
        assert [cluster.get("eu", f"ä{member.name}") for member in cluster.members] == ["ÿ" * 1000] * 3
        native.binary = str(EMULATED)  # The data directory moves to the other architecture.
        native.start()
        cluster.wait_healthy()
        cluster.wait_equal_hashes()
        for saver, verifier in ((EMULATED, QUORATE), (QUORATE, EMULATED)):
            output(saver, "snapshot", "save", cluster.directory / "backup", "--all-spaces", "--endpoints", cluster.endpoints)
            assert json.loads(output(verifier, "snapshot", "verify", cluster.directory / "backup", "--json"))["spaces"] == 1


def on_protocol(protocol):
    def case():
        members_of_both_architectures_replicate_and_exchange_snapshots(protocol)
    case.__name__ = f"{members_of_both_architectures_replicate_and_exchange_snapshots.__name__}.{protocol}"
    return case


def the_simulator_finds_no_violation():
    for scenario in ("everything", "locks", "partitions", "spaces", "transactions", "zookeeper", "consul"):
        printed = output("qemu-aarch64", "-L", SYSROOT, BUILD / "quorate-sim", "--seed", "1", "--scenario", scenario, "--json")
        report = json.loads(printed.splitlines()[0])
        assert report["ok"] and report["entries"] > 0, report


def the_packages_and_images_hold_only_arm64_programs_that_run():
    def unpack_image(name):
        with tarfile.open(folder / name) as image:
            (manifest,) = json.load(image.extractfile("manifest.json"))
            assert json.load(image.extractfile(manifest["Config"]))["architecture"] == "arm64"
            for layer in manifest["Layers"]:
                tarfile.open(fileobj=io.BytesIO(gzip.decompress(image.extractfile(layer).read()))).extractall(root)

    with tempfile.TemporaryDirectory(prefix="quorate-test-") as name:
        folder, root = pathlib.Path(name), pathlib.Path(name) / "root"
        output(ROOT / "tools/make-packages", "--fast", BUILD, folder)
        output(ROOT / "tools/make-image", BUILD, folder / "quorate-image.tar")
        for package in folder.glob("*.deb"):
            assert re.search(r"_(arm64|all)\.deb$", package.name)
            output("dpkg-deb", "--extract", package, root)
        for image in ("quorate-zookeeper-image.tar", "quorate-consul-image.tar"):
            unpack_image(image)
        headers = {file: file.read_bytes()[:20] for file in root.rglob("*") if file.is_file() and not file.is_symlink()}
        assert {header[18] for header in headers.values() if header.startswith(b"\x7fELF")} == {183}, "183 is arm64"
        for program, flag in (("usr/bin/quorate", "version"), ("usr/local/bin/quorate", "version"), ("usr/local/bin/quorate-drivers", "--help"),
                              ("bin/bash", "--version"), ("usr/bin/curl", "--version")):
            output("qemu-aarch64", "-L", root, root / program, flag)
        assert "linux/arm64" in output("qemu-aarch64", "-L", root, root / "usr/bin/quorate", "etcd", "--version")
        for bill in root.rglob("sbom.cdx.json"):
            assert not [one for one in json.loads(bill.read_text())["components"] if "amd64" in one["purl"] and "boost" not in one["name"]]


if __name__ == "__main__":
    if sys.argv[1:2] not in (["cluster"], ["golden"]):
        sys.exit(__doc__)
    with tempfile.NamedTemporaryFile("w", dir=BUILD, delete=False) as script:  # The other suite may be running the old file.
        script.write(f'#!/bin/sh\nexec qemu-aarch64 -L "{SYSROOT}" "{BUILD}/quorate" "$@"\n')
    os.chmod(script.name, 0o755)
    os.replace(script.name, EMULATED)
    if sys.argv.pop(1) == "golden":
        os.execve(sys.executable, [sys.executable, ROOT / "tests/formats/golden_test.py"], {**os.environ, "QUORATE_BINARY": str(EMULATED)})
    run([*map(on_protocol, ("raft", "paxos", "zab")), the_simulator_finds_no_violation,
         the_packages_and_images_hold_only_arm64_programs_that_run])
