#include "cli/etcd_compat/etcdctl/etcdctl_main.h"

#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

#include "cli/etcd_compat/etcdctl/commands.h"
#include "cli/etcd_compat/etcdctl/errors.h"
#include "cli/etcd_compat/etcdctl/kv.h"
#include "toolkit/connection.h"

namespace quorate::cli {
namespace etcdctl {
namespace {

int PrintEtcdctlVersion(Invocation& /*call*/) {
  std::printf("etcdctl version: %s\nAPI version: %s\n", Version().c_str(), ApiVersion().c_str());
  return 0;
}

int PrintEtcdutlVersion(Invocation& /*call*/) {
  std::printf("etcdutl version: %s\nAPI version: %s\n", Version().c_str(), ApiVersion().c_str());
  return 0;
}

int RefuseMigration(Invocation& /*call*/) {
  return ReportError(kExitBadFeature,
                     "Quorate has no v2 store: migrate the v2 data with etcd 3.4, then save a snapshot of that etcd");
}

Program EtcdctlProgram();

const Flag kWriteOutFlag = {"write-out", FlagType::kText, "simple",
                            "set the output format: fields, json, protobuf, simple, table", 'w'};

std::vector<Flag> GlobalFlags() {
  return {
      {"cacert", FlagType::kText, "", "verify the members with the CA certificates in this file"},
      {"cert", FlagType::kText, "", "present this client certificate to the members"},
      {"command-timeout", FlagType::kTime, "5s", "set the timeout for a command"},
      {"debug", FlagType::kSwitch, "false", "print the settings on standard error"},
      {"dial-timeout", FlagType::kTime, "2s", "set the timeout for connecting"},
      {"discovery-srv", FlagType::kText, "", "not supported: list the members in --endpoints", 'd'},
      {"discovery-srv-name", FlagType::kText, "", "not supported"},
      {"endpoints", FlagType::kList, "127.0.0.1:2379", "connect to these members: host:port, http:// or https://"},
      {"hex", FlagType::kSwitch, "false", "print keys and values in hexadecimal"},
      {"insecure-discovery", FlagType::kSwitch, "true", "accepted, but has no effect"},
      {"insecure-skip-tls-verify", FlagType::kSwitch, "false", "with TLS, do not verify the server's certificate"},
      {"insecure-transport", FlagType::kSwitch, "true",
       "connect without TLS, unless certificates or https:// are given"},
      {"keepalive-time", FlagType::kTime, "2s", "accepted, but has no effect: the keepalive settings are fixed"},
      {"keepalive-timeout", FlagType::kTime, "6s", "accepted, but has no effect: the keepalive settings are fixed"},
      {"key", FlagType::kText, "", "use this private key for the client certificate"},
      {"max-recv-bytes", FlagType::kInt, "0", "refuse a response of more than this many bytes; 0 = no limit"},
      {"max-request-bytes", FlagType::kInt, "0", "refuse to send a request of more than this many bytes; 0 = no limit"},
      {"password", FlagType::kText, "", "use this password for --user, which must then be a name only"},
      {"user", FlagType::kText, "", "log in as NAME:PASSWORD, or as NAME with a password prompt"},
      kWriteOutFlag};
}

std::vector<Flag> RangeFlags() {
  return {{"from-key", FlagType::kSwitch, "false", "select the key and all later keys, in byte order"},
          {"prefix", FlagType::kSwitch, "false", "select all keys that have this prefix"}};
}

std::vector<Flag> CheckFlags(std::string_view prefix) {
  return {{"auto-compact", FlagType::kSwitch, "false", "compact when done"},
          {"auto-defrag", FlagType::kSwitch, "false", "defragment when done"},
          {"load", FlagType::kText, "s", "set the workload: s, m, l or xl"},
          {"prefix", FlagType::kText, prefix, "set the prefix of the test keys, which are deleted at the end"}};
}

std::vector<Flag> RestoreFlags() {
  return {
      {"bump-revision", FlagType::kUint, "0", "add this amount to the revision"},
      {"data-dir", FlagType::kText, "", "create this data directory"},
      {"initial-advertise-peer-urls", FlagType::kText, "http://localhost:2380", "set the peer URLs of this member"},
      {"initial-cluster", FlagType::kText, "default=http://localhost:2380", "set the members of the new cluster"},
      {"initial-cluster-token", FlagType::kText, "etcd-cluster",
       "set the token that distinguishes the new cluster from the old one"},
      {"initial-memory-map-size", FlagType::kUint, "0", "accepted, but has no effect"},
      {"mark-compacted", FlagType::kSwitch, "false",
       "mark all earlier revisions as compacted; use with --bump-revision"},
      {"name", FlagType::kText, "default", "set the name of this member"},
      {"skip-hash-check", FlagType::kSwitch, "false",
       "accepted, but has no effect: a file without a hash is always restored, and a file with a wrong hash never is"},
      {"wal-dir", FlagType::kText, "",
       "accepted; the member moves its log there when it is first started with --wal-dir"}};
}

const std::vector<Flag> kClusterFlags = {
    {"cluster", FlagType::kSwitch, "false", "use the client addresses of all members as endpoints"}};
const std::vector<Flag> kInteractiveFlags = {
    {"interactive", FlagType::kSwitch, "true", "prompt for the password; if false, read it from standard input"}};

std::vector<Command> KeyCommands() {
  return {
      {"get", "[options] <key> [range_end]", "Show a key or a range of keys", GetKeys, GetFlags()},
      {"put", "[options] <key> <value> (<value> can also be given from stdin)", "Write a key", PutKey, PutFlags()},
      {"del", "[options] <key> [range_end]", "Delete a key or a range of keys", DeleteKeys, DelFlags()},
      {"txn",
       "[options]",
       "Run an atomic transaction",
       RunTxn,
       {{"interactive", FlagType::kSwitch, "false", "prompt for each part", 'i'}}},
      {"compaction",
       "[options] <revision>",
       "Discard the key history before a revision",
       CompactKeys,
       {{"physical", FlagType::kSwitch, "false", "wait until the quota no longer counts the history"}}},
      {"watch",
       "[options] [key or prefix] [range_end] [--] [exec-command arg1 arg2 ...]",
       "Show changes as they happen",
       WatchKeys,
       {{"interactive", FlagType::kSwitch, "false", "read watches from standard input, one per line", 'i'},
        {"prefix", FlagType::kSwitch, "false", "select all keys that have this prefix"},
        {"prev-kv", FlagType::kSwitch, "false", "also show the previous key and value"},
        {"progress-notify", FlagType::kSwitch, "false", "request periodic progress notifications"},
        {"rev", FlagType::kInt, "0", "start at this revision; 0 = from now on"}}},
      {"lease", "<subcommand>", "Manage leases, which delete their keys unless they are renewed"},
      {"lease grant", "<ttl>", "Create a lease", GrantLease},
      {"lease revoke", "<leaseID>", "Revoke a lease and delete its keys", RevokeLease},
      {"lease timetolive",
       "<leaseID> [options]",
       "Show how long a lease has left",
       ShowLeaseTimeToLive,
       {{"keys", FlagType::kSwitch, "false", "also list the keys attached to the lease"}}},
      {"lease keep-alive",
       "[options] <leaseID>",
       "Keep renewing a lease",
       KeepLeaseAlive,
       {{"once", FlagType::kSwitch, "false", "renew once and exit"}}},
      {"lease list", "", "List the leases", ListLeases},
  };
}

std::vector<Command> ClusterCommands() {
  return {
      {"member", "<subcommand>", "Manage the members of the cluster"},
      {"member add",
       "<memberName> [options]",
       "Add a member",
       AddMember,
       {{"learner", FlagType::kSwitch, "false", "add a learner, which does not vote"},
        {"peer-urls", FlagType::kText, "", "set the peer URLs of the member"}}},
      {"member remove", "<memberID>", "Remove a member", RemoveMember},
      {"member update",
       "<memberID> [options]",
       "Change the peer URLs of a member",
       UpdateMember,
       {{"peer-urls", FlagType::kText, "", "set the peer URLs of the member"}}},
      {"member list", "", "List the members", ListMembers, {kConsistencyFlag}},
      {"member promote", "<memberID>", "Promote a learner to a voting member", PromoteMember},
      {"move-leader", "<transferee-member-id>", "Transfer leadership to another member", MoveLeader},
      {"endpoint", "<subcommand>", "Query each endpoint individually", nullptr, kClusterFlags},
      {"endpoint health", "", "Check that each endpoint responds and has no alarm", ShowEndpointHealth},
      {"endpoint status", "", "Show the version, size, leader, term and log index of each endpoint",
       ShowEndpointStatus},
      {"endpoint hashkv",
       "",
       "Show a hash of the key history of each endpoint",
       ShowEndpointHashKv,
       {{"rev", FlagType::kInt, "0", "hash up to this revision; 0 = all"}}},
      {"defrag",
       "",
       "Defragment the storage of the endpoints",
       Defragment,
       {kClusterFlags[0],
        {"data-dir", FlagType::kText, "", "use this data directory of a stopped member instead of the endpoints"}}},
      {"alarm", "<subcommand>", "List and disarm alarms"},
      {"alarm list", "", "List the alarms", ListAlarms},
      {"alarm disarm", "", "Clear all alarms", DisarmAlarms},
  };
}

std::vector<Command> OtherCommands() {
  return {
      {"make-mirror",
       "[options] <destination>",
       "Copy keys to another cluster, and keep mirroring changes",
       MakeMirror,
       {{"dest-cacert", FlagType::kText, "", "set --cacert for the destination"},
        {"dest-cert", FlagType::kText, "", "set --cert for the destination"},
        {"dest-insecure-transport", FlagType::kSwitch, "true", "set --insecure-transport for the destination"},
        {"dest-key", FlagType::kText, "", "set --key for the destination"},
        {"dest-password", FlagType::kText, "", "set --password for the destination"},
        {"dest-prefix", FlagType::kText, "", "replace --prefix with this prefix in the destination"},
        {"dest-user", FlagType::kText, "", "set --user for the destination"},
        {"max-txn-ops", FlagType::kUint, "128", "write at most this many keys in one transaction"},
        {"no-dest-prefix", FlagType::kSwitch, "false", "remove --prefix from the keys in the destination"},
        {"prefix", FlagType::kText, "", "copy only the keys with this prefix"},
        {"rev", FlagType::kInt, "0", "copy only the changes from this revision on; 0 = copy all keys first"}}},
      {"lock",
       "<lockname> [exec-command arg1 arg2 ...]",
       "Hold a lock",
       LockCommand,
       {{"ttl", FlagType::kInt, "10", "set the seconds until an unresponsive holder loses the lock"}}},
      {"elect",
       "<election-name> [proposal]",
       "Campaign in an election, or observe it",
       ElectCommand,
       {{"listen", FlagType::kSwitch, "false", "observe the election without campaigning", 'l'}}},
      {"check", "<subcommand>", "Check the performance and memory use of the cluster"},
      {"check perf", "[options]", "Check write throughput and latency", CheckPerfCommand,
       CheckFlags("/etcdctl-check-perf/")},
      {"check datascale", "[options]", "Write many keys and report the memory they use", CheckDataScaleCommand,
       CheckFlags("/etcdctl-check-datascale/")},
      {"snapshot", "<subcommand>", "Manage snapshots"},
      {"snapshot save", "<filename>", "Save a snapshot to a file", SaveSnapshot},
      {"snapshot status", "<filename>", "Summarize the contents of a snapshot file", ShowSnapshotStatus},
      {"snapshot restore", "<filename> [options]", "Create a data directory from a snapshot file", RestoreSnapshot,
       RestoreFlags()},
      {"migrate",
       "",
       "Not supported: Quorate has no v2 store",
       RefuseMigration,
       {{"data-dir", FlagType::kText, "", "accepted, but has no effect"},
        {"no-ttl", FlagType::kSwitch, "false", "accepted, but has no effect"},
        {"transformer", FlagType::kText, "", "accepted, but has no effect"},
        {"wal-dir", FlagType::kText, "", "accepted, but has no effect"}}},
      {"version", "", "Print the version", PrintEtcdctlVersion},
      {"completion", "", "Print a shell completion script"},
      {"completion bash", "", "Print the completion script for bash",
       [](Invocation&) { return PrintCompletion(EtcdctlProgram(), "bash"); }},
      {"completion zsh", "", "Print the completion script for zsh",
       [](Invocation&) { return PrintCompletion(EtcdctlProgram(), "zsh"); }},
      {"completion fish", "", "Print the completion script for fish",
       [](Invocation&) { return PrintCompletion(EtcdctlProgram(), "fish"); }},
      {"completion powershell", "", "Not supported: there is no script for PowerShell",
       [](Invocation&) { return PrintCompletion(EtcdctlProgram(), "powershell"); }},
  };
}

std::vector<Command> UserCommands() {
  return {
      {"auth", "<enable or disable>", "Enable, disable or check authentication"},
      {"auth enable", "", "Enable authentication", RunAuthEnable},
      {"auth disable", "", "Disable authentication, giving every client full access", RunAuthDisable},
      {"auth status", "", "Show whether authentication is enabled", ShowAuthStatus},
      {"user", "<subcommand>", "Manage users"},
      {"user add",
       "<user name or user:password> [options]",
       "Create a user",
       AddUser,
       {kInteractiveFlags[0],
        {"new-user-password", FlagType::kText, "", "set the password of the new user"},
        {"no-password", FlagType::kSwitch, "false", "create a user who authenticates only by client certificate"}}},
      {"user delete", "<user name>", "Delete a user", DeleteUser},
      {"user get",
       "<user name> [options]",
       "Show the roles of a user",
       GetUser,
       {{"detail", FlagType::kSwitch, "false", "also show the permissions of each role"}}},
      {"user list", "", "List the users", ListUsers},
      {"user passwd", "<user name> [options]", "Change a password", SetPassword, kInteractiveFlags},
      {"user grant-role", "<user name> <role name>", "Grant a role to a user", GrantRole},
      {"user revoke-role", "<user name> <role name>", "Revoke a role from a user", RevokeRole},
      {"role", "<subcommand>", "Manage roles"},
      {"role add", "<role name>", "Create a role", AddRole},
      {"role delete", "<role name>", "Delete a role", DeleteRole},
      {"role get", "<role name>", "Show the permissions of a role", GetRole},
      {"role list", "", "List the roles", ListRoles},
      {"role grant-permission", "[options] <role name> <permission type> <key> [endkey]",
       "Grant a role access to a key or range", GrantPermission, RangeFlags()},
      {"role revoke-permission", "<role name> <key> [endkey]", "Revoke a permission from a role", RevokePermission,
       RangeFlags()},
  };
}

Program EtcdctlProgram() {
  Program program{"etcdctl", "Send requests to a cluster through etcd's v3 API.", false, GlobalFlags(), KeyCommands()};
  for (const std::vector<Command>& commands : {ClusterCommands(), OtherCommands(), UserCommands()}) {
    program.commands.insert(program.commands.end(), commands.begin(), commands.end());
  }
  return program;
}

Program EtcdutlProgram() {
  return {"etcdutl",
          "Work with snapshot files and data directories.",
          true,
          {kWriteOutFlag},
          {{"backup",
            "",
            "Not supported: save a snapshot instead",
            RefuseBackup,
            {{"backup-dir", FlagType::kText, "", "accepted, but has no effect"},
             {"backup-wal-dir", FlagType::kText, "", "accepted, but has no effect"},
             {"data-dir", FlagType::kText, "", "accepted, but has no effect"},
             {"wal-dir", FlagType::kText, "", "accepted, but has no effect"},
             {"with-v3", FlagType::kSwitch, "true", "accepted, but has no effect"}}},
           {"defrag",
            "",
            "Defragment the data directory of a stopped member",
            DefragmentDirectory,
            {{"data-dir", FlagType::kText, "", "use this data directory"}},
            {"data-dir"}},
           {"hashkv",
            "<filename>",
            "Show a hash of the key history in a snapshot or database file of etcd's format",
            ShowFileHashKv,
            {{"rev", FlagType::kInt, "0", "hash up to this revision; 0 = all"}}},
           {"snapshot", "", "Manage snapshots"},
           {"snapshot restore",
            "<filename> --data-dir {output dir} [options]",
            "Create a data directory from a snapshot file",
            RestoreSnapshot,
            RestoreFlags(),
            {"data-dir"}},
           {"snapshot status", "<filename>", "Summarize the contents of a snapshot file", ShowSnapshotStatus},
           {"version", "", "Print the version", PrintEtcdutlVersion}}};
}

}  // namespace
}  // namespace etcdctl

int EtcdctlMain(int argc, char** argv) {
  SpeakAsEtcdctl();
  const char* const variable = std::getenv("ETCDCTL_API");
  const std::string_view api = variable == nullptr ? "" : variable;
  if (api == "2") {
    return etcdctl::ReportError(
        etcdctl::kExitError, "the v2 API is not supported: unset ETCDCTL_API or set it to 3, and use get, put and del");
  }
  if (!api.empty() && api != "3") {
    std::fprintf(stderr, "unsupported API version: %s\n", variable);
    return etcdctl::kExitError;
  }
  return etcdctl::Run(etcdctl::EtcdctlProgram(), {argv + 1, argv + argc});
}

int EtcdutlMain(int argc, char** argv) {
  SpeakAsEtcdctl();
  return etcdctl::Run(etcdctl::EtcdutlProgram(), {argv + 1, argv + argc});
}

}  // namespace quorate::cli
