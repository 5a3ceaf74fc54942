#!/usr/bin/env python3
"""Tests the Debian packages on a minimal system: installation, an upgrade while the server runs, removal and purge."""
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from harness.suite import run
from machine import SKIPPED, Machine

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
BUILD = pathlib.Path(os.environ["QUORATE_BINARY"]).resolve().parent
CONFIGURATION, DATA = "/etc/quorate/quorate.toml", "/var/lib/quorate"


def packages(version, folder):
    subprocess.run([ROOT / "tools/make-packages", "--fast", "--version", version, BUILD, folder], check=True, stdout=subprocess.DEVNULL)
    (archive,) = pathlib.Path(folder).glob("*.tar.gz")
    assert subprocess.check_output(["tar", "tzf", archive], text=True).split() == ["quorate", "quorate-drivers"]
    return {file.name.split("_")[0]: f"/packages/{file.name}" for file in pathlib.Path(folder).glob("*.deb")}


def zkserver_runs_debians_configuration(machine, new):
    machine.run("dpkg", "-i", new["quorate-zookeeper"])
    folder = machine.path("/etc/zookeeper/conf")
    folder.mkdir(parents=True)
    (folder / "zoo.cfg").write_text("dataDir=/tmp/zookeeper\nclientPort=2181\n")
    (folder / "environment").write_text('ZOOCFG="$ZOOCFGDIR/zoo.cfg"\nJAVA_OPTS=-Dzookeeper.4lw.commands.whitelist=ruok\n')
    assert "STARTED" in machine.run("zkServer.sh", "start")
    output = machine.run("sh", "-c", "for n in $(seq 300); do quorate zookeeper ruok /etc/zookeeper/conf/zoo.cfg && break; sleep 0.1; done")
    assert output.endswith("imok\n"), output[-500:]
    assert "STOPPED" in machine.run("zkServer.sh", "stop")


def consuls_package_installs_before_or_after_ours(machine, old, new):
    for name, text in (("DEBIAN/control", "Package: consul\nVersion: 1\nArchitecture: all\nMaintainer: x\nDescription: x\n"),
                       ("usr/bin/consul", '#!/bin/sh\necho theirs "$@"\n')):
        (file := machine.path(f"/tmp/consul/{name}")).parent.mkdir(parents=True)
        file.write_text(text)
        file.chmod(0o755)
    machine.run("dpkg-deb", "--build", "/tmp/consul")
    for order in (("/tmp/consul.deb", old["quorate-consul"], new["quorate-consul"]), (new["quorate-consul"], "/tmp/consul.deb")):
        for package in order:
            machine.run("dpkg", "-i", package)
        assert "\nQuorate " in machine.run("consul", "version") and machine.run("consul", "acl", "bootstrap") == "theirs acl bootstrap\n"
        machine.run("dpkg", "-P", "quorate-consul")
        assert machine.run("consul", "version") == "theirs version\n"
        machine.run("dpkg", "-P", "consul")


def package_keeps_data_and_config_across_upgrade_and_removal(machine, old, new):
    def server():
        return machine.run("cat", "/run/quorate.service.pid").strip()

    machine.run("dpkg", "-i", old["quorate"])
    machine.wait_until_ready("quorate.service")
    for name in ("docs/guide/security.md", "proto/quorate/locks.proto", "deploy/monitoring/rules.yml", "deploy/monitoring/dashboard.json"):
        assert machine.path(f"/usr/share/doc/quorate/{name}").exists(), name
    libraries = {one["name"]: one["version"] for one in json.loads(machine.path("/usr/share/doc/quorate/sbom.cdx.json").read_text())["components"]}
    assert libraries["libssl-dev"] == subprocess.check_output(["dpkg-query", "-Wf", "${Version}", "libssl-dev"], text=True)
    assert libraries["libboost1.81-dev"].startswith("1.81")
    assert libraries["libstdc++"] == subprocess.check_output(["c++", "-dumpfullversion"], text=True).strip()
    assert machine.run("stat", "-c", "%U %a", DATA) == "quorate 700\n"
    assert machine.run("stat", "-c", "%U", f"/proc/{server()}") == "quorate\n"
    machine.run("quorate", "kv", "put", "greeting", "hello")

    with machine.path(CONFIGURATION).open("a") as file:
        file.write('quota-backend-bytes = "1GiB"  # ours\n')
    before = server()
    machine.run("dpkg", "-i", new["quorate"])
    machine.wait_until_ready("quorate.service", 2)
    assert "STOPPING=1" in machine.notifications() and server() != before
    assert machine.run("quorate", "kv", "get", "greeting") == "greeting\nhello\n"
    assert machine.path(CONFIGURATION).read_text().endswith("# ours\n")

    machine.run("dpkg", "-i", new["quorate-etcd"])
    for name in ("etcd", "etcdctl", "etcdutl"):
        assert machine.run("readlink", f"/usr/bin/{name}") == "quorate\n"
    zkserver_runs_debians_configuration(machine, new)
    assert not machine.path("/usr/bin/consul").exists()
    consuls_package_installs_before_or_after_ours(machine, old, new)
    machine.run("dpkg", "-r", "quorate-etcd", "quorate-zookeeper", "quorate")
    assert machine.run("systemctl", "is-active", "quorate.service", check=False) == ""
    assert not machine.path(f"/proc/{server()}").exists() and machine.path(CONFIGURATION).exists()

    machine.run("dpkg", "-i", new["quorate"])
    machine.wait_until_ready("quorate.service", 3)
    assert machine.run("quorate", "kv", "get", "greeting") == "greeting\nhello\n"


def purge_deletes_the_data_only_on_request(machine, new):
    output = machine.run("dpkg", "-P", "quorate")
    assert f"the data stays in {DATA}" in output, output
    assert machine.path(DATA + "/wal").exists() and not machine.path(CONFIGURATION).exists()
    machine.run("dpkg", "-i", new["quorate"])
    machine.path(DATA + "/purge-with-package").touch()
    output = machine.run("dpkg", "-P", "quorate")
    assert "the data stays" not in output and not machine.path(DATA).exists(), output
    left = machine.run("find", "/etc", "/usr", "/lib/systemd", "/var/lib/systemd", "-name", "*quorate*")
    assert left == "", left


def the_unit_is_hardened():
    """systemd-analyze must rate the unit's exposure at no more than 2.5 out of 10."""
    if shutil.which("systemd-analyze"):
        analysis = subprocess.run(["systemd-analyze", "security", "--offline=true", "--threshold=25", ROOT / "packaging/quorate.service"],
                                  capture_output=True, text=True, check=False)
        assert analysis.returncode == 0 and re.search(r"exposure level.*: [0-2]\.", analysis.stdout), analysis.stdout + analysis.stderr
    else:
        print("skip  the_unit_is_hardened: systemd-analyze is missing")


def packages_install_upgrade_and_purge():
    with Machine() as machine, tempfile.TemporaryDirectory() as folder:
        old, new = packages("0.0.9", folder + "/old"), packages("9.9.9", folder + "/new")
        for name in ("old", "new"):
            shutil.copytree(f"{folder}/{name}", machine.path("/packages"), dirs_exist_ok=True)
        package_keeps_data_and_config_across_upgrade_and_removal(machine, old, new)
        purge_deletes_the_data_only_on_request(machine, new)


if __name__ == "__main__":
    if os.geteuid() != 0:
        print("skipped: wants root")
        sys.exit(SKIPPED)
    run([the_unit_is_hardened, packages_install_upgrade_and_purge])
