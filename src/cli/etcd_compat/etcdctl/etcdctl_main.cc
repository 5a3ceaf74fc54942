#include "cli/etcd_compat/etcdctl/etcdctl_main.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

#include "cli/etcd_commands/key_requests.h"
#include "cli/etcd_commands/report.h"
#include "cli/etcd_compat/etcdctl/commands.h"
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

// As in etcdctl, only a command with an optional argument ignores surplus arguments.
int RunSharedCommand(const SharedCommand& command, Invocation& call) {
  const std::vector<std::string> parameters = command.ParameterNames();
  const auto required = std::ranges::count_if(parameters, [](const std::string& name) { return name[0] != '['; });
  const auto given = std::ssize(call.arguments);
  const bool count_fits = given == required || (given > required && std::ssize(parameters) > required);
  if (count_fits || command.etcdctl_count_error.empty()) return command.run(call);
  return ReportError(kExitBadArguments, std::string(command.etcdctl_count_error));
}

Command ToEtcdctlCommand(const SharedCommand& shared) {
  Command command{shared.name, shared.etcdctl_usage, shared.help, nullptr, shared.flags};
  if (shared.run != nullptr) command.run = [shared](Invocation& call) { return RunSharedCommand(shared, call); };
  if (shared.name == "defrag") {
    command.flags.push_back(
        {"data-dir", FlagType::kText, "", "use this data directory of a stopped member instead of the endpoints"});
    command.run = [](Invocation& call) {
      return call.flags.GetString("data-dir").empty() ? Defragment(call) : DefragmentDirectory(call);
    };
  }
  return command;
}

std::vector<Command> MemberCommands() {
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

Program EtcdctlProgram() {
  Program program{"etcdctl", "Send requests to a cluster through etcd's v3 API.", false, GlobalFlags(), {}};
  for (const SharedCommand& shared : SharedCommands()) program.commands.push_back(ToEtcdctlCommand(shared));
  for (const std::vector<Command>& commands : {MemberCommands(), OtherCommands()}) {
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
