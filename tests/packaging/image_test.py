#!/usr/bin/env python3
"""Unpacks the container image and runs it as a container runtime would: as PID 1, with a numeric user and a read-only root.

The image is started with its default command, with `quorate init`, and with an etcd command line. The ZooKeeper image is started as each of
the images that it stands in for, and the Consul image as the official one.
"""
import hashlib
import json
import os
import pathlib
import shlex
import shutil
import signal
import subprocess
import sys
import tarfile
import tempfile
import time

from harness.processes import children_of
from harness.suite import run
from machine import SKIPPED, TIMEOUT_SECONDS, first_process, isolated

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
BUILD = pathlib.Path(os.environ["QUORATE_BINARY"]).resolve().parent


def wait_for(what, condition):
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not condition():
        assert time.monotonic() < deadline, f"waited in vain for {what}"
        time.sleep(0.05)


def blob(folder, descriptor):
    content = (folder / "blobs" / descriptor["digest"].replace(":", "/")).read_bytes()
    assert descriptor["digest"] == "sha256:" + hashlib.sha256(content).hexdigest() and descriptor["size"] == len(content)
    return content


def unpack(image, folder):
    """Extracts the image's layers into folder/root, and returns the image's configuration."""
    with tarfile.open(image) as archive:
        archive.extractall(folder)
    manifest = json.loads(blob(folder, json.loads((folder / "index.json").read_text())["manifests"][0]))
    for layer in manifest["layers"]:
        (folder / "layer.tar.gz").write_bytes(blob(folder, layer))
        with tarfile.open(folder / "layer.tar.gz") as archive:
            archive.extractall(folder / "root", numeric_owner=True)
    notices = folder / "root/usr/share/doc"
    listed = {one["name"] for one in json.loads((notices / "quorate/sbom.cdx.json").read_text())["components"]}
    assert {"librocksdb-dev", "libpq5", *(package.name for package in notices.iterdir())} - listed == {"quorate"}
    return json.loads(blob(folder, manifest["config"]))["config"]


class Container:
    """Runs `command` on empty volumes, or on those of the container `predecessor`."""

    def __init__(self, folder, config, command, volumes=(), predecessor=None):
        self.root = folder / "root"
        (self.root / "proc").mkdir(exist_ok=True)
        self.user, self.variables = config["User"], dict(variable.split("=", 1) for variable in config["Env"])
        self.log = folder / "log"
        mounts = f"mount --bind {self.root} {self.root} && mount -t proc proc {self.root}/proc && "
        (self.root / "dev").mkdir(exist_ok=True)
        (self.root / "dev/null").touch()
        mounts += f"mount --bind /dev/null {self.root}/dev/null && "
        self.volumes = dict(predecessor.volumes) if predecessor else {}
        for path in [*config.get("Volumes", ()), *volumes]:
            if path not in self.volumes:
                self.volumes[path] = tempfile.mkdtemp(dir=folder)
                os.chown(self.volumes[path], *map(int, self.user.split(":")))
            mounts += f"mount --bind {self.volumes[path]} {self.root}{path} && "
        mounts += f"mount -o remount,bind,ro {self.root} && echo up"
        start = ["env", "-i", *config["Env"], shutil.which("chroot"), "--userspec=" + self.user, str(self.root), *command]
        self.process, self.enter = isolated(f"{mounts} && exec {shlex.join(start)} >{self.log} 2>&1")

    def run(self, *command):
        user, group = self.user.split(":")
        return subprocess.run([shutil.which("nsenter"), *self.enter[1:], "--setuid", user, "--setgid", group, *command], env=self.variables,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False).stdout

    def serves(self):
        wait_for("the server", lambda: self.process.poll() is not None or self.run("etcdctl", "put", "greeting", "hello") == "OK\n")
        assert self.process.poll() is None, self.log.read_text()
        assert self.run("etcdctl", "get", "greeting") == "greeting\nhello\n"
        return self

    def serves_znodes(self, port, data_dir):
        wait_for("the server", lambda: self.process.poll() is not None or "Mode: standalone" in self.run("zkServer.sh", "status"))
        assert self.process.poll() is None, self.log.read_text()
        assert self.run("quorate", "znode", "create", "/a", "--servers", f"127.0.0.1:{port}") == "/a\n"
        assert self.run("ls", data_dir + "/quorate/cluster") == data_dir + "/quorate/cluster\n"
        return self

    def has_drivers(self):
        assert "Usage: quorate-drivers" in self.run("quorate-drivers", "--help")
        return self

    def reaps(self):
        """Checks that the container's first process reaps an orphaned process."""
        first = first_process(self.process)
        subprocess.run(["nsenter", "--target", str(first), "--pid", "sh", "-c", "sleep 0.1 &"], check=True)
        wait_for("orphans to be gone", lambda: not children_of(first))
        return self

    def stops_on_sigterm(self):
        os.kill(first_process(self.process), signal.SIGTERM)
        assert self.process.wait(TIMEOUT_SECONDS) == 0, self.log.read_text()
        assert "stopping" in self.log.read_text()


def image_founds_an_open_cluster_only_if_it_is_declared(folder, config):
    refused = Container(folder, config, config["Cmd"])
    assert refused.process.wait(TIMEOUT_SECONDS) != 0
    assert "QUORATE_INSECURE=true" in refused.log.read_text() and "quorate init" in refused.log.read_text()

    declared = Container(folder, {**config, "Env": [*config["Env"], "QUORATE_INSECURE=true"]}, config["Cmd"], predecessor=refused)
    declared.serves().has_drivers().reaps().stops_on_sigterm()
    Container(folder, config, config["Cmd"], predecessor=declared).serves().stops_on_sigterm()


def image_founds_a_secure_cluster_with_init(folder, config):
    data = config["WorkingDir"]
    command = ["quorate", "init", "127.0.0.1", "--name", "n1", "--dir", data, "--recovery-file", "/tmp/recovery.pem"]
    init = Container(folder, config, command, ["/tmp"])
    assert init.process.wait(TIMEOUT_SECONDS) == 0, init.log.read_text()

    node = Container(folder, config, ["quorate", "serve", "--config", f"{data}/quorate.toml"], predecessor=init)
    wait_for("the server", lambda: node.process.poll() is not None or node.run("quorate", "put", "greeting", "hello") == "OK\n")
    assert node.run("quorate", "get", "greeting") == "greeting\nhello\n", node.log.read_text()
    node.stops_on_sigterm()


def zookeeper_image_stands_in_for_the_common_images(folder, config):
    def start(variables, volumes, command=(*config["Entrypoint"], *config["Cmd"]), user=config["User"]):
        return Container(folder, {**config, "User": user, "Env": [*config["Env"], *variables]}, command, volumes)

    start([], ["/conf"]).serves_znodes(2181, "/data").stops_on_sigterm()
    start(["ZOOKEEPER_CLIENT_PORT=32181"], ["/etc/kafka"]).serves_znodes(32181, "/var/lib/zookeeper/data").stops_on_sigterm()
    bitnami = ["/opt/bitnami/zookeeper/conf", "/bitnami"]
    # A volume outweighs a variable that was copied from another image's example.
    start(["ZOOKEEPER_CLIENT_PORT=32181"], bitnami).serves_znodes(2181, "/bitnami/zookeeper/data").stops_on_sigterm()
    # Like the script of Bitnami's chart, this one takes the server's id from a host name.
    script = "[[ zk-6 =~ -([0-9]+)$ ]] && export ZOO_SERVER_ID=$((BASH_REMATCH[1] + 1)) && exec /entrypoint.sh /run.sh"
    chart = start(["ALLOW_ANONYMOUS_LOGIN=yes", "ZOO_4LW_COMMANDS_WHITELIST=srvr, mntr, ruok"], bitnami,
                  [*config["Entrypoint"], "/bin/bash", "-ec", script], "1001:1001").serves_znodes(2181, "/bitnami/zookeeper/data")
    assert chart.run("cat", "/bitnami/zookeeper/data/myid") == "7\n"
    assert chart.run("/opt/bitnami/scripts/zookeeper/healthcheck.sh").endswith("\nimok\n")
    chart.stops_on_sigterm()


def variant_without_extra_volumes_keeps_confluents_data_on_the_claim(folder, config):
    settings = {**config, "User": "1000:1000", "Env": [*config["Env"], "ZOOKEEPER_CLIENT_PORT=32181"]}
    container = Container(folder, settings, [*config["Entrypoint"], *config["Cmd"]], ["/etc/kafka", "/var/lib/zookeeper"])
    container.serves_znodes(32181, "/var/lib/zookeeper/data").stops_on_sigterm()


def consul_image_stands_in_for_the_official_image(folder, config):
    variables = ["CONSUL_BIND_INTERFACE=lo", "CONSUL_CLIENT_INTERFACE=lo", "CONSUL_ALLOW_PRIVILEGED_PORTS=",
                 'CONSUL_LOCAL_CONFIG={"datacenter": "east", "ports": {"dns": 53}}']
    container = Container(folder, {**config, "Env": [*config["Env"], *variables]},
                          [*config["Entrypoint"], "agent", "-server", "-bootstrap-expect=1", "-ui"], ["/consul/config"])
    wait_for("the server", lambda: container.process.poll() is not None or "Success!" in container.run("consul", "kv", "put", "a", "b"))
    assert container.process.poll() is None, container.log.read_text()
    assert container.run("docker-entrypoint.sh", "kv", "get", "a") == "b\n"
    assert container.run("curl", "-sf", "http://127.0.0.1:8500/v1/catalog/datacenters") == '["east"]'
    assert container.run("stat", "-c", "%U:%G", "/consul/data/cluster") == "consul:consul\n"
    assert "no IPv4 address" in container.run("env", "CONSUL_BIND_INTERFACE=none0", "docker-entrypoint.sh", "agent")
    container.stops_on_sigterm()


def each_image_serves_as_a_container():
    with tempfile.TemporaryDirectory(prefix="quorate-image-") as name:
        folder = pathlib.Path(name)
        subprocess.run([ROOT / "tools/make-image", BUILD, folder / "image.tar"], check=True, stdout=subprocess.DEVNULL)
        config = unpack(folder / "image.tar", folder)
        image_founds_an_open_cluster_only_if_it_is_declared(folder, config)
        image_founds_a_secure_cluster_with_init(folder, config)
        Container(folder, config, ["/usr/local/bin/etcd", "--name", "infra0", "--data-dir", config["WorkingDir"] + "/infra0",
                                   "--listen-client-urls", "http://0.0.0.0:2379",
                                   "--advertise-client-urls", "http://127.0.0.1:2379"]).serves().stops_on_sigterm()
        zookeeper = folder / "zookeeper"
        zookeeper_image_stands_in_for_the_common_images(zookeeper, unpack(folder / "quorate-zookeeper-image.tar", zookeeper))
        variant = folder / "variant"
        variant_without_extra_volumes_keeps_confluents_data_on_the_claim(
            variant, unpack(folder / "quorate-zookeeper-official-image.tar", variant))
        etcd = unpack(folder / "quorate-etcd-image.tar", folder / "etcd")
        Container(folder / "etcd", etcd, [*etcd["Cmd"], "--data-dir", "/var/lib/etcd"], ["/var/lib/etcd"]).serves().stops_on_sigterm()
        consul_image_stands_in_for_the_official_image(folder / "consul", unpack(folder / "quorate-consul-image.tar", folder / "consul"))


if __name__ == "__main__":
    if os.geteuid() != 0:
        print("skipped: wants root")
        sys.exit(SKIPPED)
    run([each_image_serves_as_a_container])
