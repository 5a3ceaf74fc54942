#!/usr/bin/python3
"""Tests that a node frees a space's frontend some time after its last client leaves, and creates it again for the next client."""
from fleet import run, wait_for
from tenant import Tenant, Watch, three_nodes


def an_idle_space_frontend_is_freed_and_recreated_on_demand():
    with three_nodes() as fleet:
        fleet.create("seldom", "--on", "n1")
        tenants = [Tenant(node.etcd, "seldom") for node in fleet.members]
        for _ in range(2):
            for tenant in tenants:
                watch = Watch(tenant, key=b"k")
                revision = tenant.put(b"k")
                assert watch.revisions_until(revision)[-1] == revision
                assert fleet.members[tenants.index(tenant)].metric("quorate_spaces_in_use") == 1
                watch.close()
            wait_for("all to be let go", lambda: not any(node.metric("quorate_spaces_in_use") for node in fleet.members))


if __name__ == "__main__":
    run([an_idle_space_frontend_is_freed_and_recreated_on_demand])
