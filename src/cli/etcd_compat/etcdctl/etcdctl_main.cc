#include "cli/etcd_compat/etcdctl/etcdctl_main.h"

#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

#include "cli/common/connection.h"
#include "cli/etcd_compat/etcdctl/commands.h"
#include "cli/etcd_compat/etcdctl/errors.h"
#include "cli/etcd_compat/etcdctl/kv.h"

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
  return ReportError(
      kExitBadFeature,
      "there is no store of etcd's API 2 here: migrate it with the etcd 3.4 that it belongs to, and save a "
      "snapshot of that");
}

Program EtcdctlProgram();

const Flag kWriteOutFlag = {"write-out", FlagType::kText, "simple",
                            "the form of answers: fields, json, protobuf, simple, table", 'w'};

std::vector<Flag> GlobalFlags() {
  return {{"cacert", FlagType::kText, "", "certificates of the CAs that members are known by"},
          {"cert", FlagType::kText, "", "certificate to show to the members"},
          {"command-timeout", FlagType::kTime, "5s", "how long a command may take"},
          {"debug", FlagType::kSwitch, "false", "tell the settings on standard error"},
          {"dial-timeout", FlagType::kTime, "2s", "how long connecting may take"},
          {"discovery-srv", FlagType::kText, "", "not supported: name the members in --endpoints", 'd'},
          {"discovery-srv-name", FlagType::kText, "", "not supported"},
          {"endpoints", FlagType::kList, "127.0.0.1:2379", "members to ask: host:port, http:// or https://"},
          {"hex", FlagType::kSwitch, "false", "keys and values in hexadecimal"},
          {"insecure-discovery", FlagType::kSwitch, "true", "taken, without a meaning here"},
          {"insecure-skip-tls-verify", FlagType::kSwitch, "false", "TLS with whoever answers"},
          {"insecure-transport", FlagType::kSwitch, "true", "without TLS, unless certificates or https:// ask for it"},
          {"keepalive-time", FlagType::kTime, "2s", "taken; how connections are watched is settled"},
          {"keepalive-timeout", FlagType::kTime, "6s", "taken; how connections are watched is settled"},
          {"key", FlagType::kText, "", "key of the certificate"},
          {"password", FlagType::kText, "", "of --user, which is then a name alone"},
          {"user", FlagType::kText, "", "NAME, whose password is then asked for, or NAME:PASSWORD"},
          kWriteOutFlag};
}

std::vector<Flag> RangeFlags() {
  return {{"from-key", FlagType::kSwitch, "false", "the key and every key behind it"},
          {"prefix", FlagType::kSwitch, "false", "every key that begins with this one"}};
}

std::vector<Flag> CheckFlags(std::string_view prefix) {
  return {{"auto-compact", FlagType::kSwitch, "false", "compact in the end"},
          {"auto-defrag", FlagType::kSwitch, "false", "defragment in the end"},
          {"load", FlagType::kText, "s", "how much: s, m, l or xl"},
          {"prefix", FlagType::kText, prefix, "of the keys that are written, and deleted in the end"}};
}

std::vector<Flag> RestoreFlags() {
  return {
      {"bump-revision", FlagType::kUint, "0", "by how much the revision is raised"},
      {"data-dir", FlagType::kText, "", "the directory that is made"},
      {"initial-advertise-peer-urls", FlagType::kText, "http://localhost:2380", "where the others reach this member"},
      {"initial-cluster", FlagType::kText, "default=http://localhost:2380", "the members of the new cluster"},
      {"initial-cluster-token", FlagType::kText, "etcd-cluster", "what makes the new cluster another than the old"},
      {"initial-memory-map-size", FlagType::kUint, "0", "taken, without a meaning here"},
      {"mark-compacted", FlagType::kSwitch, "false", "what was before counts as compacted; goes with --bump-revision"},
      {"name", FlagType::kText, "default", "of this member"},
      {"skip-hash-check", FlagType::kSwitch, "false",
       "taken: a file without a hash is restored, one with a wrong hash never"},
      {"wal-dir", FlagType::kText, "", "taken: the log stands in the data directory"}};
}

const std::vector<Flag> kClusterFlags = {
    {"cluster", FlagType::kSwitch, "false", "all members, by their client addresses"}};
const std::vector<Flag> kInteractiveFlags = {
    {"interactive", FlagType::kSwitch, "true", "ask for the password; false: read it from standard input"}};

std::vector<Command> KeyCommands() {
  return {
      {"get", "[options] <key> [range_end]", "Show a key or a range of keys", GetKeys, GetFlags()},
      {"put", "[options] <key> <value> (<value> can also be given from stdin)", "Write a key", PutKey, PutFlags()},
      {"del", "[options] <key> [range_end]", "Delete a key or a range of keys", DeleteKeys, DelFlags()},
      {"txn",
       "[options]",
       "Compare, then read and write in one step",
       RunTxn,
       {{"interactive", FlagType::kSwitch, "false", "ask for each part", 'i'}}},
      {"compaction",
       "[options] <revision>",
       "Forget the history before a revision",
       CompactKeys,
       {{"physical", FlagType::kSwitch, "false", "wait until it is gone from the disk"}}},
      {"watch",
       "[options] [key or prefix] [range_end] [--] [exec-command arg1 arg2 ...]",
       "Show changes as they happen",
       WatchKeys,
       {{"interactive", FlagType::kSwitch, "false", "begin watches by lines of standard input", 'i'},
        {"prefix", FlagType::kSwitch, "false", "every key that begins with this one"},
        {"prev-kv", FlagType::kSwitch, "false", "show what was there before, too"},
        {"progress-notify", FlagType::kSwitch, "false", "now and then how far the watch is"},
        {"rev", FlagType::kInt, "0", "begin with this revision; 0: from now on"}}},
      {"lease", "<subcommand>", "Leases: keys that go when nobody renews them"},
      {"lease grant", "<ttl>", "Make a lease", GrantLease},
      {"lease revoke", "<leaseID>", "End a lease", RevokeLease},
      {"lease timetolive",
       "<leaseID> [options]",
       "Show how long a lease has left",
       ShowLeaseTimeToLive,
       {{"keys", FlagType::kSwitch, "false", "and its keys"}}},
      {"lease keep-alive",
       "[options] <leaseID>",
       "Renew a lease until it ends",
       KeepLeaseAlive,
       {{"once", FlagType::kSwitch, "false", "one time only"}}},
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
       {{"learner", FlagType::kSwitch, "false", "without a vote"},
        {"peer-urls", FlagType::kText, "", "where the others reach it"}}},
      {"member remove", "<memberID>", "Remove a member", RemoveMember},
      {"member update",
       "<memberID> [options]",
       "Change a member's addresses",
       UpdateMember,
       {{"peer-urls", FlagType::kText, "", "where the others reach it"}}},
      {"member list", "", "List the members", ListMembers},
      {"member promote", "<memberID>", "Give a learner its vote", PromoteMember},
      {"move-leader", "<transferee-member-id>", "Let another member lead", MoveLeader},
      {"endpoint", "<subcommand>", "Ask each endpoint for itself", nullptr, kClusterFlags},
      {"endpoint health", "", "Whether it answers, and has no alarm", ShowEndpointHealth},
      {"endpoint status", "", "Version, size, leader, term and log", ShowEndpointStatus},
      {"endpoint hashkv",
       "",
       "The hash of its keys' history",
       ShowEndpointHashKv,
       {{"rev", FlagType::kInt, "0", "up to this revision; 0: all"}}},
      {"defrag",
       "",
       "Defragment the storage of the endpoints",
       Defragment,
       {kClusterFlags[0], {"data-dir", FlagType::kText, "", "a directory that no server uses, instead"}}},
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
       {{"dest-cacert", FlagType::kText, "", "as --cacert, there"},
        {"dest-cert", FlagType::kText, "", "as --cert, there"},
        {"dest-insecure-transport", FlagType::kSwitch, "true", "as --insecure-transport, there"},
        {"dest-key", FlagType::kText, "", "as --key, there"},
        {"dest-password", FlagType::kText, "", "as --password, there"},
        {"dest-prefix", FlagType::kText, "", "what the keys begin with there instead"},
        {"dest-user", FlagType::kText, "", "as --user, there"},
        {"no-dest-prefix", FlagType::kSwitch, "false", "without the prefix there"},
        {"prefix", FlagType::kText, "", "only the keys that begin with it"}}},
      {"lock",
       "<lockname> [exec-command arg1 arg2 ...]",
       "Hold a lock",
       LockCommand,
       {{"ttl", FlagType::kInt, "10", "seconds after which a holder that is gone loses it"}}},
      {"elect",
       "<election-name> [proposal]",
       "Stand for an election, or look on",
       ElectCommand,
       {{"listen", FlagType::kSwitch, "false", "look on", 'l'}}},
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
       {{"data-dir", FlagType::kText, "", "taken"},
        {"no-ttl", FlagType::kSwitch, "false", "taken"},
        {"transformer", FlagType::kText, "", "taken"},
        {"wal-dir", FlagType::kText, "", "taken"}}},
      {"version", "", "Say which etcd this is", PrintEtcdctlVersion},
      {"completion", "", "Completion scripts for shells"},
      {"completion bash", "", "Print bash's", [](Invocation&) { return PrintCompletion(EtcdctlProgram(), "bash"); }},
      {"completion zsh", "", "Print zsh's", [](Invocation&) { return PrintCompletion(EtcdctlProgram(), "zsh"); }},
      {"completion fish", "", "Print fish's", [](Invocation&) { return PrintCompletion(EtcdctlProgram(), "fish"); }},
      {"completion powershell", "", "Refused: there is none",
       [](Invocation&) { return PrintCompletion(EtcdctlProgram(), "powershell"); }},
  };
}

std::vector<Command> UserCommands() {
  return {
      {"auth", "<enable or disable>", "Whether users and permissions are asked for"},
      {"auth enable", "", "Ask for them", RunAuthEnable},
      {"auth disable", "", "Let everybody do everything", RunAuthDisable},
      {"auth status", "", "Say whether they are asked for", ShowAuthStatus},
      {"user", "<subcommand>", "Users"},
      {"user add",
       "<user name or user:password> [options]",
       "Make a user",
       AddUser,
       {kInteractiveFlags[0],
        {"new-user-password", FlagType::kText, "", "its password"},
        {"no-password", FlagType::kSwitch, "false", "known by its certificate alone"}}},
      {"user delete", "<user name>", "Delete a user", DeleteUser},
      {"user get",
       "<user name> [options]",
       "Show a user's roles",
       GetUser,
       {{"detail", FlagType::kSwitch, "false", "and what they permit"}}},
      {"user list", "", "List the users", ListUsers},
      {"user passwd", "<user name> [options]", "Change a password", SetPassword, kInteractiveFlags},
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

Program EtcdctlProgram() {
  Program program{"etcdctl", "A client of etcd's API 3.", false, GlobalFlags(), KeyCommands()};
  for (const std::vector<Command>& commands : {ClusterCommands(), OtherCommands(), UserCommands()}) {
    program.commands.insert(program.commands.end(), commands.begin(), commands.end());
  }
  return program;
}

Program EtcdutlProgram() {
  return {"etcdutl",
          "What is done to files.",
          true,
          {kWriteOutFlag},
          {{"backup",
            "",
            "Refused: save a snapshot instead",
            RefuseBackup,
            {{"backup-dir", FlagType::kText, "", "taken"},
             {"backup-wal-dir", FlagType::kText, "", "taken"},
             {"data-dir", FlagType::kText, "", "taken"},
             {"wal-dir", FlagType::kText, "", "taken"},
             {"with-v3", FlagType::kSwitch, "true", "taken"}}},
           {"defrag",
            "",
            "Defragment a directory that no server uses",
            DefragmentDirectory,
            {{"data-dir", FlagType::kText, "", "the directory"}},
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
    return etcdctl::ReportError(etcdctl::kExitError,
                                "API 2 is not served: leave ETCDCTL_API out, or set it to 3, and use get, put and del");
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
