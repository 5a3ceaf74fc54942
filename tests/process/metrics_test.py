#!/usr/bin/env python3
"""The numbers that etcd's dashboard and its alerts ask Prometheus for (contrib/mixin of etcd's sources), on three members."""
import signal
import subprocess
import urllib.request

from harness.cluster import QUORATE, Cluster, run, wait_for

# As the queries select them, without the labels that Prometheus adds.
ASKED_FOR = """
etcd_disk_backend_commit_duration_seconds_bucket
etcd_disk_wal_fsync_duration_seconds_bucket
etcd_mvcc_db_total_size_in_bytes
etcd_network_client_grpc_received_bytes_total
etcd_network_client_grpc_sent_bytes_total
etcd_network_peer_received_bytes_total
etcd_network_peer_round_trip_time_seconds_bucket
etcd_network_peer_sent_bytes_total
etcd_network_peer_sent_failures_total
etcd_server_has_leader
etcd_server_leader_changes_seen_total
etcd_server_proposals_applied_total
etcd_server_proposals_committed_total
etcd_server_proposals_failed_total
etcd_server_proposals_pending
etcd_server_quota_backend_bytes
grpc_server_handled_total{grpc_method="Watch",grpc_service="etcdserverpb.Watch",grpc_type="bidi_stream"}
grpc_server_handled_total{grpc_method="LeaseKeepAlive",grpc_service="etcdserverpb.Lease",grpc_type="bidi_stream"}
grpc_server_handling_seconds_bucket{grpc_method="Put",grpc_type="unary"}
grpc_server_started_total{grpc_method="Watch",grpc_service="etcdserverpb.Watch",grpc_type="bidi_stream"}
grpc_server_started_total{grpc_method="LeaseKeepAlive",grpc_service="etcdserverpb.Lease",grpc_type="bidi_stream"}
grpc_server_started_total{grpc_method="Put",grpc_type="unary"}
process_resident_memory_bytes
""".split()


def samples(member):
    """Name, labels and value of each."""
    with urllib.request.urlopen(f"http://{member.etcd}/metrics", timeout=10) as answer:
        lines = [line for line in answer.read().decode().splitlines() if not line.startswith("#")]
    for line in lines:
        series, _, value = line.rpartition(" ")
        name, _, labels = series.rstrip("}").partition("{")
        yield name, set(filter(None, labels.split(","))), float(value)


def total(member, series):
    """The sum over what the query selects; None where it selects nothing."""
    name, _, labels = series.rstrip("}").partition("{")
    wanted = set(filter(None, labels.split(",")))
    values = [value for other, has, value in samples(member) if other == name and wanted <= has]
    return sum(values) if values else None


def every_query_of_etcds_dashboard_selects_something():
    with Cluster(3) as cluster:
        for member in cluster.members:
            subprocess.run([QUORATE, "kv", "put", "k", "v", "--endpoints", member.etcd], check=True, capture_output=True)
            wait_for(f"all the numbers of {member.name}", lambda member=member: all(total(member, series) is not None for series in ASKED_FOR))
            wait_for("a round trip to each peer", lambda member=member: [value > 0 for name, _, value in samples(
                member) if name == "etcd_network_peer_round_trip_time_seconds_sum"] == [True, True])
            assert total(member, 'grpc_server_handling_seconds_count{grpc_method="Put"}') >= 1


def a_member_that_is_down_shows_in_the_others_numbers():
    with Cluster(3) as cluster:
        asked, gone = cluster.members[0], cluster.members[2]
        wait_for("both links", lambda: total(asked, "etcd_network_active_peers") == 2)
        before = total(asked, "etcd_network_peer_sent_failures_total")
        gone.kill(signal.SIGKILL)
        wait_for("one link less", lambda: total(asked, "etcd_network_active_peers") == 1)
        # The alert wants one failure in a hundred seconds.
        wait_for("failures", lambda: total(asked, "etcd_network_peer_sent_failures_total") >= before + 3)


if __name__ == "__main__":
    run([every_query_of_etcds_dashboard_selects_something, a_member_that_is_down_shows_in_the_others_numbers])
