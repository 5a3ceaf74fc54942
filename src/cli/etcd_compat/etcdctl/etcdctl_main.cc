#include "cli/etcd_compat/etcdctl/etcdctl_main.h"

#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

#include "cli/common/connection.h"
#include "cli/etcd_compat/etcdctl/commands.h"
#include "cli/etcd_compat/etcdctl/kv.h"
#include "cli/etcd_compat/etcdctl/refuse.h"

namespace quorate::cli {
namespace etcdctl {
namespace {

int PrintEtcdctlVersion(Call& /*call*/) {
  std::printf("etcdctl version: %s\nAPI version: %s\n", Version().c_str(), ApiVersion().c_str());
  return 0;
}

int PrintEtcdutlVersion(Call& /*call*/) {
  std::printf("etcdutl version: %s\nAPI version: %s\n", Version().c_str(), ApiVersion().c_str());
  return 0;
}

int RefuseMigration(Call& /*call*/) {
  return Refuse(kExitBadFeature,
                "there is no store of etcd's API 2 here: migrate it with the etcd 3.4 that it belongs to, and save a "
                "snapshot of that");
}

Program Etcdctl();

const Flag kWriteOut = {"write-out", Kind::kText, "simple",
                        "the form of answers: fields, json, protobuf, simple, table", 'w'};

std::vector<Flag> GlobalFlags() {
  return {{"cacert", Kind::kText, "", "certificates of the CAs that members are known by"},
          {"cert", Kind::kText, "", "certificate to show to the members"},
          {"command-timeout", Kind::kTime, "5s", "how long a command may take"},
          {"debug", Kind::kSwitch, "false", "tell the settings on standard error"},
          {"dial-timeout", Kind::kTime, "2s", "how long connecting may take"},
          {"discovery-srv", Kind::kText, "", "not supported: name the members in --endpoints", 'd'},
          {"discovery-srv-name", Kind::kText, "", "not supported"},
          {"endpoints", Kind::kList, "127.0.0.1:2379", "members to ask: host:port, http:// or https://"},
          {"hex", Kind::kSwitch, "false", "keys and values in hexadecimal"},
          {"insecure-discovery", Kind::kSwitch, "true", "taken, without a meaning here"},
          {"insecure-skip-tls-verify", Kind::kSwitch, "false", "TLS with whoever answers"},
          {"insecure-transport", Kind::kSwitch, "true", "without TLS, unless certificates or https:// ask for it"},
          {"keepalive-time", Kind::kTime, "2s", "taken; how connections are watched is settled"},
          {"keepalive-timeout", Kind::kTime, "6s", "taken; how connections are watched is settled"},
          {"key", Kind::kText, "", "key of the certificate"},
          {"password", Kind::kText, "", "of --user, which is then a name alone"},
          {"user", Kind::kText, "", "NAME, whose password is then asked for, or NAME:PASSWORD"},
          kWriteOut};
}

std::vector<Flag> RangeFlags() {
  return {{"from-key", Kind::kSwitch, "false", "the key and every key behind it"},
          {"prefix", Kind::kSwitch, "false", "every key that begins with this one"}};
}

std::vector<Flag> CheckFlags(std::string_view prefix) {
  return {{"auto-compact", Kind::kSwitch, "false", "compact in the end"},
          {"auto-defrag", Kind::kSwitch, "false", "defragment in the end"},
          {"load", Kind::kText, "s", "how much: s, m, l or xl"},
          {"prefix", Kind::kText, prefix, "of the keys that are written, and deleted in the end"}};
}

std::vector<Flag> RestoreFlags() {
  return {{"bump-revision", Kind::kUint, "0", "by how much the revision is raised"},
          {"data-dir", Kind::kText, "", "the directory that is made"},
          {"initial-advertise-peer-urls", Kind::kText, "http://localhost:2380", "where the others reach this member"},
          {"initial-cluster", Kind::kText, "default=http://localhost:2380", "the members of the new cluster"},
          {"initial-cluster-token", Kind::kText, "etcd-cluster", "what makes the new cluster another than the old"},
          {"initial-memory-map-size", Kind::kUint, "0", "taken, without a meaning here"},
          {"mark-compacted", Kind::kSwitch, "false", "what was before counts as compacted; goes with --bump-revision"},
          {"name", Kind::kText, "default", "of this member"},
          {"skip-hash-check", Kind::kSwitch, "false",
           "taken: a file without a hash is restored, one with a wrong hash never"},
          {"wal-dir", Kind::kText, "", "taken: the log stands in the data directory"}};
}

const std::vector<Flag> kCluster = {{"cluster", Kind::kSwitch, "false", "all members, by their client addresses"}};
const std::vector<Flag> kInteractive = {
    {"interactive", Kind::kSwitch, "true", "ask for the password; false: read it from standard input"}};

std::vector<Command> KeyCommands() {
  return {
      {"get", "[options] <key> [range_end]", "Show a key or a range of keys", GetKeys, GetFlags()},
      {"put", "[options] <key> <value> (<value> can also be given from stdin)", "Write a key", PutKey, PutFlags()},
      {"del", "[options] <key> [range_end]", "Delete a key or a range of keys", DeleteKeys, DelFlags()},
      {"txn",
       "[options]",
       "Compare, then read and write in one step",
       RunTxn,
       {{"interactive", Kind::kSwitch, "false", "ask for each part", 'i'}}},
      {"compaction",
       "[options] <revision>",
       "Forget the history before a revision",
       CompactKeys,
       {{"physical", Kind::kSwitch, "false", "wait until it is gone from the disk"}}},
      {"watch",
       "[options] [key or prefix] [range_end] [--] [exec-command arg1 arg2 ...]",
       "Show changes as they happen",
       WatchKeys,
       {{"interactive", Kind::kSwitch, "false", "begin watches by lines of standard input", 'i'},
        {"prefix", Kind::kSwitch, "false", "every key that begins with this one"},
        {"prev-kv", Kind::kSwitch, "false", "show what was there before, too"},
        {"progress-notify", Kind::kSwitch, "false", "now and then how far the watch is"},
        {"rev", Kind::kInt, "0", "begin with this revision; 0: from now on"}}},
      {"lease", "<subcommand>", "Leases: keys that go when nobody renews them"},
      {"lease grant", "<ttl>", "Make a lease", GrantLease},
      {"lease revoke", "<leaseID>", "End a lease", RevokeLease},
      {"lease timetolive",
       "<leaseID> [options]",
       "Show how long a lease has left",
       ShowLeaseTimeToLive,
       {{"keys", Kind::kSwitch, "false", "and its keys"}}},
      {"lease keep-alive",
       "[options] <leaseID>",
       "Renew a lease until it ends",
       KeepLeaseAlive,
       {{"once", Kind::kSwitch, "false", "one time only"}}},
      {"lease list", "", "List the leases", ListLeases},
  };
}

std::vector<Command> ClusterCommands() {
  return {
      {"member", "<subcommand>", "Members of the cluster"},
      {"member add",
       "<memberName> [options]",
       "Take in a member",
       AddMember,
       {{"learner", Kind::kSwitch, "false", "without a vote"},
        {"peer-urls", Kind::kText, "", "where the others reach it"}}},
      {"member remove", "<memberID>", "Remove a member", RemoveMember},
      {"member update",
       "<memberID> [options]",
       "Change a member's addresses",
       UpdateMember,
       {{"peer-urls", Kind::kText, "", "where the others reach it"}}},
      {"member list", "", "List the members", ListMembers},
      {"member promote", "<memberID>", "Give a learner its vote", PromoteMember},
      {"move-leader", "<transferee-member-id>", "Let another member lead", MoveLeader},
      {"endpoint", "<subcommand>", "Ask each endpoint for itself", nullptr, kCluster},
      {"endpoint health", "", "Whether it answers, and has no alarm", ShowEndpointHealth},
      {"endpoint status", "", "Version, size, leader, term and log", ShowEndpointStatus},
      {"endpoint hashkv",
       "",
       "The hash of its keys' history",
       ShowEndpointHashKv,
       {{"rev", Kind::kInt, "0", "up to this revision; 0: all"}}},
      {"defrag",
       "",
       "Defragment the storage of the endpoints",
       Defragment,
       {kCluster[0], {"data-dir", Kind::kText, "", "a directory that no server uses, instead"}}},
      {"alarm", "<subcommand>", "Alarms"},
      {"alarm list", "", "List the alarms", ListAlarms},
      {"alarm disarm", "", "Take all alarms back", DisarmAlarms},
  };
}

std::vector<Command> OtherCommands() {
  return {
      {"make-mirror",
       "[options] <destination>",
       "Copy the keys to another cluster, and go on",
       MakeMirror,
       {{"dest-cacert", Kind::kText, "", "as --cacert, there"},
        {"dest-cert", Kind::kText, "", "as --cert, there"},
        {"dest-insecure-transport", Kind::kSwitch, "true", "as --insecure-transport, there"},
        {"dest-key", Kind::kText, "", "as --key, there"},
        {"dest-password", Kind::kText, "", "as --password, there"},
        {"dest-prefix", Kind::kText, "", "what the keys begin with there instead"},
        {"dest-user", Kind::kText, "", "as --user, there"},
        {"no-dest-prefix", Kind::kSwitch, "false", "without the prefix there"},
        {"prefix", Kind::kText, "", "only the keys that begin with it"}}},
      {"lock",
       "<lockname> [exec-command arg1 arg2 ...]",
       "Hold a lock",
       LockCommand,
       {{"ttl", Kind::kInt, "10", "seconds after which a holder that is gone loses it"}}},
      {"elect",
       "<election-name> [proposal]",
       "Stand for an election, or look on",
       StandForElection,
       {{"listen", Kind::kSwitch, "false", "look on", 'l'}}},
      {"check", "<subcommand>", "Judge the cluster"},
      {"check perf", "[options]", "Whether it is fast enough", CheckPerfCommand, CheckFlags("/etcdctl-check-perf/")},
      {"check datascale", "[options]", "How much memory data takes", CheckDataScaleCommand,
       CheckFlags("/etcdctl-check-datascale/")},
      {"snapshot", "<subcommand>", "Snapshots of the state"},
      {"snapshot save", "<filename>", "Save the state to a file", SaveSnapshot},
      {"snapshot status", "<filename>", "Say what is in a file", ShowSnapshotStatus},
      {"snapshot restore", "<filename> [options]", "Make a member's directory of a file", RestoreSnapshot,
       RestoreFlags()},
      {"migrate",
       "",
       "Refused: there is no store of API 2 here",
       RefuseMigration,
       {{"data-dir", Kind::kText, "", "taken"},
        {"no-ttl", Kind::kSwitch, "false", "taken"},
        {"transformer", Kind::kText, "", "taken"},
        {"wal-dir", Kind::kText, "", "taken"}}},
      {"version", "", "Say which etcd this is", PrintEtcdctlVersion},
      {"completion", "", "Completion scripts for shells"},
      {"completion bash", "", "Print bash's", [](Call&) { return PrintCompletion(Etcdctl(), "bash"); }},
      {"completion zsh", "", "Print zsh's", [](Call&) { return PrintCompletion(Etcdctl(), "zsh"); }},
      {"completion fish", "", "Print fish's", [](Call&) { return PrintCompletion(Etcdctl(), "fish"); }},
      {"completion powershell", "", "Refused: there is none",
       [](Call&) { return PrintCompletion(Etcdctl(), "powershell"); }},
  };
}

std::vector<Command> UserCommands() {
  return {
      {"auth", "<enable or disable>", "Whether users and permissions are asked for"},
      {"auth enable", "", "Ask for them", EnableUsers},
      {"auth disable", "", "Let everybody do everything", DisableUsers},
      {"auth status", "", "Say whether they are asked for", ShowAuthStatus},
      {"user", "<subcommand>", "Users"},
      {"user add",
       "<user name or user:password> [options]",
       "Make a user",
       AddUser,
       {kInteractive[0],
        {"new-user-password", Kind::kText, "", "its password"},
        {"no-password", Kind::kSwitch, "false", "known by its certificate alone"}}},
      {"user delete", "<user name>", "Delete a user", DeleteUser},
      {"user get",
       "<user name> [options]",
       "Show a user's roles",
       GetUser,
       {{"detail", Kind::kSwitch, "false", "and what they permit"}}},
      {"user list", "", "List the users", ListUsers},
      {"user passwd", "<user name> [options]", "Change a password", SetPassword, kInteractive},
      {"user grant-role", "<user name> <role name>", "Give a role to a user", GrantRole},
      {"user revoke-role", "<user name> <role name>", "Take a role from a user", RevokeRole},
      {"role", "<subcommand>", "Roles"},
      {"role add", "<role name>", "Make a role", AddRole},
      {"role delete", "<role name>", "Delete a role", DeleteRole},
      {"role get", "<role name>", "Show what a role permits", GetRole},
      {"role list", "", "List the roles", ListRoles},
      {"role grant-permission", "[options] <role name> <permission type> <key> [endkey]", "Permit keys",
       GrantPermission, RangeFlags()},
      {"role revoke-permission", "<role name> <key> [endkey]", "Permit keys no more", RevokePermission, RangeFlags()},
  };
}

Program Etcdctl() {
  Program program{"etcdctl", "A client of etcd's API 3.", false, GlobalFlags(), KeyCommands()};
  for (const std::vector<Command>& more : {ClusterCommands(), OtherCommands(), UserCommands()}) {
    program.commands.insert(program.commands.end(), more.begin(), more.end());
  }
  return program;
}

Program Etcdutl() {
  return {"etcdutl",
          "What is done to files.",
          true,
          {kWriteOut},
          {{"backup",
            "",
            "Refused: save a snapshot instead",
            RefuseBackup,
            {{"backup-dir", Kind::kText, "", "taken"},
             {"backup-wal-dir", Kind::kText, "", "taken"},
             {"data-dir", Kind::kText, "", "taken"},
             {"wal-dir", Kind::kText, "", "taken"},
             {"with-v3", Kind::kSwitch, "true", "taken"}}},
           {"defrag",
            "",
            "Defragment a directory that no server uses",
            DefragmentDirectory,
            {{"data-dir", Kind::kText, "", "the directory"}},
            {"data-dir"}},
           {"snapshot", "", "Snapshots of the state"},
           {"snapshot restore",
            "<filename> --data-dir {output dir} [options]",
            "Make a member's directory of a file",
            RestoreSnapshot,
            RestoreFlags(),
            {"data-dir"}},
           {"snapshot status", "<filename>", "Say what is in a file", ShowSnapshotStatus},
           {"version", "", "Say which etcd this is", PrintEtcdutlVersion}}};
}

}  // namespace
}  // namespace etcdctl

int EtcdctlMain(int argc, char** argv) {
  SpeakAsEtcdctl();
  const char* const variable = std::getenv("ETCDCTL_API");
  const std::string_view api = variable == nullptr ? "" : variable;
  if (api == "2") {
    return etcdctl::Refuse(etcdctl::kExitError,
                           "API 2 is not served: leave ETCDCTL_API out, or set it to 3, and use get, put and del");
  }
  if (!api.empty() && api != "3") {
    std::fprintf(stderr, "unsupported API version: %s\n", variable);
    return etcdctl::kExitError;
  }
  return etcdctl::Run(etcdctl::Etcdctl(), {argv + 1, argv + argc});
}

int EtcdutlMain(int argc, char** argv) {
  SpeakAsEtcdctl();
  return etcdctl::Run(etcdctl::Etcdutl(), {argv + 1, argv + argc});
}

}  // namespace quorate::cli
