#!/usr/bin/env python3
"""Removes, empties and recovers ZooKeeper servers, and checks that they return to the ensemble that has the data."""
import re
import shlex
import shutil
import subprocess

from harness import cluster
from harness.cluster import wait_for
from harness.zookeeper import wire as zk
from harness.zookeeper.servers import run, same
from operator_test import Pods
from server_lines_test import Hosts, found, program
from spelling_test import every_file_differs, one_file_differs, own_line_differs, start


def kill(servers):
    for server in servers:
        server.kill()


def start_waiting(servers):
    for server in servers:
        server.log.write_text("")
        server.start()
    for server in servers:
        wait_for(f"{server.name} to wait", lambda: "waits to be added" in server.log_text())


def advice(*words):
    """Runs a command that must fail, and returns the first command in its message."""
    refused = subprocess.run([cluster.QUORATE, *words], capture_output=True, text=True, timeout=cluster.PATIENCE_SECONDS)
    assert refused.returncode != 0, refused
    return shlex.split(re.search("`(.*?)`", refused.stderr)[1])


def removed_servers_found_no_ensemble_after_a_cleanup():
    for deleted, restores_file in (("quorate/set-back-*", True), ("quorate", False)):
        with Pods(3) as servers:
            first, *removed = pods = servers.grow(3)
            first.reconfig(leaving="2,3")
            for pod in removed:
                wait_for("its second archive", lambda: "set-back-2" in pod.log_text())
            kill(pods)
            for pod in removed:
                for folder in list(pod.data_dir.glob(deleted)):
                    shutil.rmtree(folder)
                if restores_file:
                    pod.dynamic.write_text("\n".join(listed.line() for listed in pods))
            start_waiting(removed)
            first.start()
            for pod in removed:
                wait_for("its addition", lambda: first.call(zk.reconfig(pod.line())).error == zk.Error.OK)
                same(pod.call(zk.exists("/data")).error, zk.Error.OK)


def servers_with_a_copied_data_dir_may_start_before_the_recovery():
    with Hosts(3) as servers:
        first, *others = hosts = servers.members
        found(hosts)
        kill(hosts)
        for host in others:
            shutil.rmtree(host.data_dir / "quorate")
            cluster.copy_data_dir(first.data_dir / "quorate", host.data_dir / "quorate")
            subprocess.run(advice("serve", "--zoo-cfg", host.data_dir / "zoo.cfg"), check=True)
        start_waiting(others)
        first.administer("recover")
        first.start().await_members(hosts)
        assert all(host.has("/data") for host in hosts)


def emptied_servers_that_wait_for_a_majority_are_added_after_the_recovery():
    with Hosts(3) as servers:
        first, *others = hosts = servers.members
        found(hosts)
        kill(hosts)
        first.start()
        for host in others:
            shutil.rmtree(host.data_dir / "quorate")
            host.start().await_log("asks to join it under a new id")
        first.kill()
        first.administer("recover")
        first.start().await_members(hosts)
        assert all(host.has("/data") for host in hosts)


def a_recovered_server_adds_servers_whose_files_spell_the_hosts_differently():
    for spell in (own_line_differs, one_file_differs, every_file_differs):
        with Hosts(3) as servers:
            first, second, third = hosts = servers.members
            for host in hosts:
                start(host, hosts, spell)
            second.put("/data")
            kill(hosts)
            second.administer("recover")
            second.start()
            for host in (first, third):
                assert host.start().has("/data")
                host.await_log("is now a voter")


def the_operator_scales_up_after_a_recovery():
    with Pods(3) as servers:
        first, *others = pods = servers.grow(3)
        kill(pods)
        program("recover", "--data-dir", first.data_dir)
        first.start()
        for pod in others:
            shutil.rmtree(pod.data_dir)
            pod.create(first.reconfig(pod.line("observer")))
            same(pod.call(zk.exists("/data")).error, zk.Error.OK)
            pod.leave(first)
            first.reconfig(pod.line())
            wait_for("its role", lambda: pod.roles().get(pod.id) == "participant")
        for pod in pods:
            pod.await_participants(pods)


def the_printed_commands_recover_from_a_removed_server():
    with Pods(2) as servers:
        first, second = pods = servers.grow(2)
        second.leave(first)
        wait_for("its archive", (second.data_dir / "quorate/set-back-2/cluster").exists)
        kill(pods)
        output = program(*advice("recover", "--data-dir", second.data_dir)[1:])
        subprocess.run(re.search("^  (mv .*)", output, re.MULTILINE)[1], shell=True, check=True)
        same(second.start().call(zk.set_data("/data")).error, zk.Error.OK)


if __name__ == "__main__":
    run([removed_servers_found_no_ensemble_after_a_cleanup, servers_with_a_copied_data_dir_may_start_before_the_recovery,
         emptied_servers_that_wait_for_a_majority_are_added_after_the_recovery, the_operator_scales_up_after_a_recovery,
         a_recovered_server_adds_servers_whose_files_spell_the_hosts_differently, the_printed_commands_recover_from_a_removed_server])
