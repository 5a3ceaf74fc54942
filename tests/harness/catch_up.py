"""Makes a member fall so far behind that it needs a snapshot to catch up."""
from harness.cluster import wait_for

# With little memory, writes are flushed early and the log can be truncated. Little of the log is kept.
FLAGS = ["--memory", "64MiB", "--log-keep", "1MiB"]


def leave_behind(cluster, victim, mib):
    """Kills `victim`, and writes until the other members' logs no longer hold the entries that it needs next."""
    applied = victim.metric("quorate_applied_index")
    victim.kill()
    rest = [member for member in cluster.members if member is not victim]
    cluster.fill(mib, endpoints=",".join(member.etcd for member in rest))
    for member in rest:
        wait_for(f"{member.name} to release its log", lambda member=member: member.metric("quorate_log_first_index") > applied + 1)
