#include "node/directory/etcd_migration_advice.h"

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "base/text.h"

namespace quorate::server::etcd_file {
namespace {

constexpr std::uint16_t kPortOffset = 10'000;

std::string FormatInitialCluster(const ServeConfig& config) {
  std::string members;
  for (const Member& member : config.members) {
    members += (members.empty() ? "" : ",") + member.name + "=" + member.peer.ToString();
  }
  return members;
}

std::string RestoreCommand(const ServeConfig& config, const std::string& target) {
  std::string command = "quorate snapshot restore " + ShellQuote(config.data_dir) + " --data-dir " +
                        ShellQuote(target) + " --name " + ShellQuote(config.name);
  const bool needs_initial_cluster = config.members.size() > 1 || (config.uses_etcd_flags && !config.members.empty());
  if (needs_initial_cluster) command += " --initial-cluster " + ShellQuote(FormatInitialCluster(config));
  if (config.token != ServeFlags().cluster_token) command += " --cluster-token " + ShellQuote(config.token);
  if (config.protocol != consensus::Protocol::kRaft) {
    command += " --protocol " + std::string(consensus::ProtocolName(config.protocol));
  }
  return command;
}

// The user has probably reused etcd's command line, so we assume that etcd serves on this node's client address.
std::string ImportCommand(const ServeConfig& config) {
  HostPort etcd_address =
      config.listen_etcd.empty() ? HostPort{"127.0.0.1", 2379} : config.listen_etcd.front().host_port;
  if (etcd_address.host == "0.0.0.0" || etcd_address.host == "::") etcd_address.host = "127.0.0.1";
  HostPort new_address = etcd_address;
  new_address.port = static_cast<std::uint16_t>(
      etcd_address.port < UINT16_MAX - kPortOffset ? etcd_address.port + kPortOffset : etcd_address.port - kPortOffset);
  return "quorate import etcd " + ShellQuote(etcd_address.ToString()) + " --to " + ShellQuote(new_address.ToString());
}

}  // namespace

std::string MigrationAdvice(const ServeConfig& config) {
  std::string directory = config.data_dir;
  while (directory.size() > 1 && directory.ends_with('/')) directory.pop_back();
  const std::string target = directory + ".quorate";
  const bool multi_member = config.members.size() > 1;
  return "the data directory " + directory + " belongs to etcd and was not changed. To migrate its data:\n" +
         "  from its files, when that etcd is stopped" +
         (multi_member ? " (pass the directories of all etcd members that you have, and restore each new member from "
                         "the same ones)"
                       : "") +
         ":\n    " + RestoreCommand(config, target) + "\n    and start again with --data-dir " + ShellQuote(target) +
         "\n  from the running etcd: start here with --data-dir " + ShellQuote(target) +
         " and ports of its own, then\n    " + ImportCommand(config);
}

}  // namespace quorate::server::etcd_file
