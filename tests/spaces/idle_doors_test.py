#!/usr/bin/python3
"""What a node has made for a space's clients goes some time after them, and comes back with the next."""
from fleet import run, wait_for
from tenant import Tenant, Watch, three_nodes


def rooms_are_let_go_and_made_again():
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
    run([rooms_are_let_go_and_made_again])
