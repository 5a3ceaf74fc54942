"""Lists every route of every listener, and the access it requires. routes_test.py fails if a route in the sources is missing here."""
import base64

from harness.zookeeper import wire as zk

SECRET = "s3cret"  # Appears in the name or value of all test data. A protected listener never returns it.
KEY = base64.b64encode(SECRET.encode()).decode()

PUBLIC = "public"  # The route needs no credentials.
USER = "user"  # The route needs a user, if the space has users.
ADMIN = "admin"  # Like USER, but a node that guards its administration admits only root, even if the space has no users.
OVERVIEW = "overview"  # Like USER, but only `default` serves the route.
ROOT = "root"  # Like ADMIN, but only `default` serves the route.
JOIN = "join"  # Only `default` serves the route. It needs no credentials, because the request holds a join token.
GUARDED = "guarded"  # An ACL refuses the request.
FILTERED = "filtered"  # The request succeeds, but the ACLs remove data from the response.
MANAGEMENT = "management"  # Consul's ACLs refuse the request even if their default policy is allow.
ONLY_IN_DEFAULT = (OVERVIEW, ROOT, JOIN)

# ---- etcd's API: for each gRPC service, rows of (method, access, its paths in the JSON gateway)

ETCD = {
    "etcdserverpb.KV": [
        ("Range", USER, "kv/range"), ("RangeStream", USER), ("Put", USER, "kv/put"), ("DeleteRange", USER, "kv/deleterange"),
        ("Txn", USER, "kv/txn"), ("Compact", USER, "kv/compaction")],
    "etcdserverpb.Watch": [("Watch", USER, "watch")],
    "etcdserverpb.Lease": [
        ("LeaseGrant", USER, "lease/grant"), ("LeaseRevoke", USER, "lease/revoke", "kv/lease/revoke"), ("LeaseKeepAlive", USER, "lease/keepalive"),
        ("LeaseTimeToLive", USER, "lease/timetolive", "kv/lease/timetolive"), ("LeaseLeases", USER, "lease/leases", "kv/lease/leases")],
    "etcdserverpb.Cluster": [
        ("MemberAdd", ADMIN, "cluster/member/add"), ("MemberRemove", ADMIN, "cluster/member/remove"),
        ("MemberUpdate", ADMIN, "cluster/member/update"), ("MemberList", USER, "cluster/member/list"),
        ("MemberPromote", ADMIN, "cluster/member/promote")],
    "etcdserverpb.Maintenance": [
        ("Alarm", USER, "maintenance/alarm"), ("Status", USER, "maintenance/status"), ("Defragment", USER, "maintenance/defragment"),
        ("Hash", USER, "maintenance/hash"), ("HashKV", USER, "maintenance/hashkv"), ("Snapshot", USER, "maintenance/snapshot"),
        ("MoveLeader", ADMIN, "maintenance/transfer-leadership"), ("Downgrade", ADMIN, "maintenance/downgrade")],
    "etcdserverpb.Auth": [
        ("AuthStatus", PUBLIC, "auth/status"), ("Authenticate", PUBLIC, "auth/authenticate"), ("AuthEnable", ADMIN, "auth/enable"),
        ("AuthDisable", ADMIN, "auth/disable"), ("UserAdd", ADMIN, "auth/user/add"), ("UserGet", USER, "auth/user/get"),
        ("UserList", ADMIN, "auth/user/list"), ("UserDelete", ADMIN, "auth/user/delete"), ("UserChangePassword", ADMIN, "auth/user/changepw"),
        ("UserGrantRole", ADMIN, "auth/user/grant"), ("UserRevokeRole", ADMIN, "auth/user/revoke"), ("RoleAdd", ADMIN, "auth/role/add"),
        ("RoleGet", USER, "auth/role/get"), ("RoleList", ADMIN, "auth/role/list"), ("RoleDelete", ADMIN, "auth/role/delete"),
        ("RoleGrantPermission", ADMIN, "auth/role/grant"), ("RoleRevokePermission", ADMIN, "auth/role/revoke")],
    "v3lockpb.Lock": [("Lock", USER, "lock/lock"), ("Unlock", USER, "lock/unlock")],
    "v3electionpb.Election": [
        ("Campaign", USER, "election/campaign"), ("Proclaim", USER, "election/proclaim"), ("Leader", USER, "election/leader"),
        ("Observe", USER, "election/observe"), ("Resign", USER, "election/resign")],
    "quoratepb.Cluster": [("MemberReplace", ADMIN), ("FinishUpgrade", ADMIN)],
    "quorate.v1.Keys": [("Increment", USER, "kv/increment")],
    "quorate.v1.Locks": [
        ("Acquire", USER, "locks/acquire"), ("Hold", USER, "locks/hold"), ("AwaitEnd", USER, "locks/await-end"), ("Renew", USER, "locks/renew"),
        ("Release", USER, "locks/release"), ("Check", USER, "locks/check"), ("Guard", USER, "locks/guard"), ("Unguard", USER, "locks/unguard"),
        ("FollowPartitions", USER, "locks/follow-partitions"), ("ReleasePartitions", USER, "locks/release-partitions"),
        ("Break", USER, "locks/break"), ("List", USER, "locks/list")],
    "quorate.v1.Backups": [
        ("Pin", ROOT, "backups/pin"), ("Read", ROOT, "backups/read"), ("Deleted", ROOT, "backups/deleted"), ("Plant", ROOT, "backups/plant"),
        ("Confirm", ROOT, "backups/confirm")],
    "quorate.v1.Spaces": [
        ("Create", ROOT, "spaces/create"), ("Update", ROOT, "spaces/update"), ("Delete", ROOT, "spaces/delete"), ("Move", ROOT, "spaces/move"),
        ("SetPolicy", ROOT, "spaces/set-policy"), ("Describe", OVERVIEW, "spaces/describe"), ("List", OVERVIEW, "spaces/list"),
        ("Balance", OVERVIEW, "spaces/balance"), ("Count", USER, "spaces/count"),
        ("DescribeStandby", OVERVIEW, "spaces/describe-standby"), ("PromoteStandby", ROOT, "spaces/promote-standby")],
    "quorate.v1.Transactions": [
        ("Run", USER, "dtx/run"), ("ListHeld", ADMIN, "dtx/held"), ("Begin", USER, "dtx/begin"), ("Decide", USER, "dtx/decide"),
        ("Abort", USER, "dtx/abort"), ("Get", USER, "dtx/get"), ("List", USER, "dtx/list"), ("Resolve", USER, "dtx/resolve"),
        ("Prepare", USER, "dtx/prepare"), ("Finish", USER, "dtx/finish")],
    "quorate.v1.Traffic": [
        ("Top", ADMIN, "traffic/top"), ("Storage", ADMIN, "traffic/storage"), ("Disconnect", ADMIN, "traffic/disconnect"),
        ("ListLimits", USER, "traffic/list-limits"), ("SetLimit", ROOT, "traffic/set-limit"), ("SetLogLevel", ROOT, "traffic/set-log-level")],
    "quorate.v1.Journal": [("History", ADMIN, "journal/history")],
    "quorate.v1.Credentials": [
        ("Create", ROOT, "credentials/create"), ("List", ROOT, "credentials/list"), ("Revoke", ROOT, "credentials/revoke"),
        ("Join", JOIN, "credentials/join")],
    "quorate.v1.Znodes": [("Import", ADMIN)],
    "grpc.health.v1.Health": [("Check", PUBLIC), ("Watch", PUBLIC)],
    "grpc.reflection.v1.ServerReflection": [("ServerReflectionInfo", PUBLIC)],
    "grpc.reflection.v1alpha.ServerReflection": [("ServerReflectionInfo", PUBLIC)],
}
# The methods that the role quorate-backup and the secret of --backup-secret-file open.
BACKUP_METHODS = {"/etcdserverpb.Maintenance/Snapshot", "/quorate.v1.Spaces/List", "/quorate.v1.Backups/Pin", "/quorate.v1.Backups/Read",
                  "/quorate.v1.Backups/Confirm"}


def field(number, value):
    """Encodes a short protobuf field of bytes."""
    return bytes([number << 3 | 2, len(value)]) + value


# Most methods authorize a call before they read its body, so an empty request is enough. These methods need a real request, which is given
# as protobuf and as JSON.
ETCD_REQUESTS = {
    "/etcdserverpb.KV/Range": (field(1, SECRET.encode()), {"key": KEY}),
    "/etcdserverpb.Watch/Watch": (field(1, field(1, SECRET.encode())), {"create_request": {"key": KEY}}),
    "/etcdserverpb.Lease/LeaseKeepAlive": (b"\x08\x07", {"ID": 7}),
    "/etcdserverpb.Auth/UserAdd": (field(1, b"u") + field(3, b"\x08\x01"), {"name": "u", "options": {"no_password": True}}),
    "/v3lockpb.Lock/Lock": (field(1, b"l") + b"\x10\x08", {"name": "bA==", "lease": 8}),
    "/v3electionpb.Election/Campaign": (field(1, b"e") + b"\x10\x08", {"name": "ZQ==", "lease": 8}),
    "/v3electionpb.Election/Observe": (field(1, b"led"), {"name": "bGVk"}),
    "/quorate.v1.Transactions/Run": (field(2, field(2, field(1, field(1, SECRET.encode())))),
                                     {"parts": [{"success": [{"request_range": {"key": KEY}}]}]}),
}

# ---- monitoring pages, and the listeners that serve each. "own" is the etcd port of a space. No page returns stored data.

PAGES = {
    "/health": {"etcd", "admin", "metrics", "own"}, "/livez": {"etcd", "admin", "metrics", "own"}, "/readyz": {"etcd", "admin", "metrics", "own"},
    "/version": {"etcd", "admin", "metrics", "own"}, "/metrics": {"etcd", "admin", "metrics", "own"}, "/vitals": {"etcd", "admin"},
    "/status.json": {"admin"}, "/": {"admin"},
}

# ---- Consul: rows of (method, route, access, what follows the route, body)

NO_ID = "00000000-1111-2222-3333-444444444444"
SESSION, QUERY = "{session}", "{query}"  # They stand for the ids of the test data.
COORDINATE = {"Node": SECRET, "Coord": {"Vec": [0] * 8, "Error": 1, "Height": 1}}
CONSUL = [
    ("GET", "kv/", GUARDED, SECRET), ("PUT", "kv/", GUARDED, "k", "v"), ("DELETE", "kv/", GUARDED, "k"),
    ("PUT", "txn", GUARDED, "", [{"KV": {"Verb": "set", "Key": "k"}}]),
    ("PUT", "session/create", GUARDED), ("GET", "session/info/", FILTERED, SESSION), ("GET", "session/node/", FILTERED, "n1"),
    ("GET", "session/list", FILTERED), ("PUT", "session/renew/", GUARDED, SESSION), ("PUT", "session/destroy/", GUARDED, SESSION),
    ("PUT", "catalog/register", GUARDED, "", {"Node": "x", "Address": "127.0.0.1"}), ("PUT", "catalog/deregister", GUARDED, "", {"Node": "x"}),
    ("GET", "catalog/datacenters", PUBLIC), ("GET", "catalog/nodes", FILTERED), ("GET", "catalog/services", FILTERED),
    ("GET", "catalog/service/", FILTERED, SECRET), ("GET", "catalog/node/", FILTERED, "n1"), ("GET", "catalog/node-services/", FILTERED, "n1"),
    ("GET", "catalog/connect/", PUBLIC, SECRET), ("GET", "health/service/", FILTERED, SECRET), ("GET", "health/node/", FILTERED, "n1"),
    ("GET", "health/checks/", FILTERED, SECRET), ("GET", "health/state/", FILTERED, "any"), ("GET", "health/connect/", PUBLIC, SECRET),
    ("GET", "health/ingress/", PUBLIC, SECRET),
    ("GET", "agent/services", FILTERED), ("GET", "agent/checks", FILTERED), ("GET", "agent/service/", GUARDED, SECRET),
    ("GET", "agent/health/service/id/", GUARDED, SECRET), ("GET", "agent/health/service/name/", GUARDED, SECRET),
    ("PUT", "agent/service/register", GUARDED, "", {"Name": "x"}), ("PUT", "agent/service/maintenance/", GUARDED, SECRET + "?enable=false"),
    ("PUT", "agent/maintenance", GUARDED, "?enable=false"), ("PUT", "agent/check/register", GUARDED, "", {"Name": "x", "TTL": "1h"}),
    ("PUT", "agent/check/warn/", GUARDED, "ttl"), ("PUT", "agent/check/fail/", GUARDED, "ttl"), ("PUT", "agent/check/pass/", GUARDED, "ttl"),
    ("PUT", "agent/check/update/", GUARDED, "ttl", {"Status": "passing"}),
    ("PUT", "agent/check/deregister/", GUARDED, "spare"), ("PUT", "agent/service/deregister/", GUARDED, "spare"),
    ("PUT", "quorate/instance/", GUARDED, "x/a", {"Address": "127.0.0.1", "TTL": "1h"}), ("DELETE", "quorate/instance/", GUARDED, "x/a"),
    ("GET", "quorate/services", FILTERED), ("GET", "quorate/services/", FILTERED, SECRET),
    ("GET", "internal/agent/records", GUARDED), ("GET", "internal/agent/rights", PUBLIC), ("PUT", "internal/agent/dns", PUBLIC),
    ("PUT", "internal/agent/join", PUBLIC), ("PUT", "internal/agent/heartbeat", PUBLIC), ("PUT", "internal/agent/undefined/", GUARDED, "x"),
    ("GET", "agent/self", GUARDED), ("GET", "agent/members", PUBLIC), ("GET", "agent/metrics", GUARDED), ("PUT", "agent/reload", GUARDED),
    ("PUT", "agent/token/", GUARDED, "agent", {"Token": ""}), ("PUT", "agent/join/", GUARDED, "x"), ("PUT", "agent/force-leave/", GUARDED, "x"),
    ("GET", "status/leader", PUBLIC), ("GET", "status/peers", PUBLIC), ("GET", "operator/raft/configuration", GUARDED),
    ("DELETE", "operator/raft/peer", GUARDED, "?id=x"), ("GET", "operator/autopilot/health", GUARDED),
    ("POST", "operator/raft/transfer-leader", GUARDED, "?id=x"),
    ("GET", "operator/autopilot/configuration", GUARDED), ("GET", "operator/autopilot/state", GUARDED), ("GET", "agent/version", PUBLIC),
    ("PUT", "coordinate/update", GUARDED, "", COORDINATE),
    ("GET", "coordinate/nodes", FILTERED), ("GET", "coordinate/node/", FILTERED, SECRET), ("GET", "coordinate/datacenters", PUBLIC),
    ("PUT", "event/fire/", GUARDED, "x"), ("GET", "event/list", FILTERED),
    ("GET", "query", PUBLIC), ("POST", "query", GUARDED, "", {"Name": "x", "Service": {"Service": "x"}}), ("GET", "query/", GUARDED, QUERY),
    ("PUT", "query/", GUARDED, QUERY, {"Name": "named", "Service": {"Service": "x"}}), ("DELETE", "query/", GUARDED, QUERY),
    ("GET", "snapshot", MANAGEMENT), ("PUT", "snapshot", MANAGEMENT), ("GET", "quorate/import", MANAGEMENT), ("PUT", "quorate/import", MANAGEMENT),
    ("PUT", "acl/bootstrap", MANAGEMENT), ("GET", "acl/replication", PUBLIC), ("GET", "acl/token/self", MANAGEMENT),
    ("GET", "acl/policies", MANAGEMENT), ("PUT", "acl/policy", MANAGEMENT, "", {"Name": "x"}), ("GET", "acl/policy/", MANAGEMENT, NO_ID),
    ("PUT", "acl/policy/", MANAGEMENT, NO_ID, {"Name": "x"}), ("DELETE", "acl/policy/", MANAGEMENT, NO_ID),
    ("GET", "acl/policy/name/", MANAGEMENT, "global-management"),
    ("GET", "acl/roles", MANAGEMENT), ("PUT", "acl/role", MANAGEMENT, "", {"Name": "x"}), ("GET", "acl/role/", MANAGEMENT, NO_ID),
    ("PUT", "acl/role/", MANAGEMENT, NO_ID, {"Name": "x"}), ("DELETE", "acl/role/", MANAGEMENT, NO_ID), ("GET", "acl/role/name/", MANAGEMENT, "x"),
    ("GET", "acl/tokens", MANAGEMENT), ("PUT", "acl/token", MANAGEMENT, "", {}), ("GET", "acl/token/", MANAGEMENT, NO_ID),
    ("PUT", "acl/token/", MANAGEMENT, NO_ID, {}), ("DELETE", "acl/token/", MANAGEMENT, NO_ID),
    ("GET", "acl/auth-methods", MANAGEMENT), ("PUT", "acl/auth-method", MANAGEMENT, "", {}), ("GET", "acl/auth-method/", MANAGEMENT, "x"),
    ("PUT", "acl/auth-method/", MANAGEMENT, "x", {}), ("DELETE", "acl/auth-method/", MANAGEMENT, "x"),
    ("GET", "acl/binding-rules", MANAGEMENT), ("PUT", "acl/binding-rule", MANAGEMENT, "", {}), ("GET", "acl/binding-rule/", MANAGEMENT, NO_ID),
    ("PUT", "acl/binding-rule/", MANAGEMENT, NO_ID, {}), ("DELETE", "acl/binding-rule/", MANAGEMENT, NO_ID),
    ("POST", "acl/login", MANAGEMENT, "", {"AuthMethod": "x", "BearerToken": "e30.e30."}), ("POST", "acl/logout", MANAGEMENT),
    ("GET", "acl/templated-policies", MANAGEMENT), ("GET", "acl/templated-policy/name/", MANAGEMENT, "builtin/dns"),
    ("POST", "acl/templated-policy/preview/", MANAGEMENT, "builtin/dns"),
    ("PUT", "acl/create", MANAGEMENT, "", {}), ("PUT", "acl/update", MANAGEMENT, "", {"ID": "x"}), ("PUT", "acl/clone/", MANAGEMENT, "x"),
    ("PUT", "acl/destroy/", MANAGEMENT, "x"), ("GET", "acl/info/", PUBLIC, "x"), ("GET", "acl/list", MANAGEMENT),
    ("POST", "acl/rules/translate", MANAGEMENT), ("GET", "acl/rules/translate/", MANAGEMENT, NO_ID),
]
# These answer 501 to everyone, except for the rows above.
CONSUL_ABSENT = ["agent/connect/", "connect/", "config", "config/", "discovery-chain/", "catalog/gateway-services/", "agent/leave", "agent/monitor",
                 "agent/host", "operator/keyring", "operator/autopilot/configuration", "acl/"]

# ---- ZooKeeper: rows of (request, access). The requests aim at ZNODE, which has an ACL where ACLs are in use.

ZNODE = "/private"
CHILD = ZNODE + "/" + SECRET
ZOOKEEPER = [
    (zk.get_data(ZNODE), GUARDED), (zk.get_acl(ZNODE), GUARDED), (zk.get_children(ZNODE), GUARDED), (zk.get_children2(ZNODE), GUARDED),
    (zk.get_all_children_number(ZNODE), GUARDED), (zk.multi_read([zk.get_data(ZNODE)]), GUARDED), (zk.exists(ZNODE), PUBLIC),
    (zk.operation("filtered_list", 500, "s?r", "ST")(ZNODE, False, b"\0"), GUARDED), (zk.multi([zk.check(ZNODE)]), GUARDED),
    (zk.check(ZNODE), GUARDED), (zk.operation("check_not_exists", 501, "si", "")(ZNODE + "/x", -1), GUARDED),
    (zk.create(ZNODE + "/a"), GUARDED), (zk.create2(ZNODE + "/b"), GUARDED), (zk.create_container(ZNODE + "/c"), GUARDED),
    (zk.create_ttl(ZNODE + "/d", b"", zk.OPEN, zk.TTL, 60_000), GUARDED),
    (zk.operation("create_if_not_exists", 502, "sbAi", "r")(ZNODE + "/e", b"", zk.OPEN, zk.PERSISTENT), GUARDED),
    (zk.set_data(ZNODE, SECRET.encode()), GUARDED), (zk.set_acl(ZNODE, zk.OPEN), GUARDED), (zk.delete(ZNODE + "/spare"), GUARDED),
    (zk.operation("remove_recursive", 503, "si", "")(ZNODE + "/spare2", 10), GUARDED),
    (zk.reconfig(None, "9"), MANAGEMENT),  # It is disabled by default, and a lone member never implements it.
    (zk.sync(), PUBLIC), (zk.ping(), PUBLIC), (zk.who_am_i(), PUBLIC), (zk.get_ephemerals(), PUBLIC), (zk.add_watch(ZNODE), PUBLIC),
    (zk.set_watches(0), PUBLIC), (zk.set_watches2(0), PUBLIC), (zk.check_watches(ZNODE), PUBLIC), (zk.remove_watches(ZNODE), PUBLIC),
    (zk.close_session(), PUBLIC),
]
ZOOKEEPER_NOT_REQUESTS = {-10: "opens the session", -1: "marks a result", 20: "occurs in logs only", 100: "logs in", 102: "logs in"}

# Four-letter words, and the commands of the AdminServer. They need no credentials, as in ZooKeeper. Only those in WITH_PATHS name znodes.
WORDS = "conf cons crst dirs dump envi gtmk hash isro mntr ruok srst srvr stat stmk wchc wchp wchs".split()
COMMANDS = """configuration connection_stat_reset connections dirs dump environment get_trace_mask hash initial_configuration is_read_only
    last_snapshot leader monitor observer_connection_stat_reset observers ruok server_stats set_trace_mask stat_reset stats system_properties
    voting_view watch_summary watches watches_by_path zabstate""".split()
WITH_PATHS = {"dump", "wchc", "wchp", "watches", "watches_by_path"}
