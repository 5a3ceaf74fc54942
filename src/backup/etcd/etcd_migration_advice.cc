#include "backup/etcd/etcd_migration_advice.h"

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "backup/etcd/etcd_directory.h"
#include "base/text.h"

namespace quorate::server::etcd_file {
namespace {

constexpr std::uint16_t kPortOffset = 10'000;

std::string RestoreCommand(const ServeConfig& config, const std::string& target, const EtcdDirectory& etcd) {
  const EtcdMembership& membership = *etcd.membership();
  const bool is_alone = membership.Voters().size() == 1;
  const coord::MemberInfo* self = membership.Find(ReplicaId(etcd.log().member()));
  const std::string& name = is_alone || self == nullptr || self->name.empty() ? config.name : self->name;
  std::string command = "quorate snapshot restore " + ShellQuote(config.data_dir) + " --data-dir " +
                        ShellQuote(target) + " --name " + ShellQuote(name);
  if (!is_alone) command += " --initial-cluster " + ShellQuote(FormatVoters(membership));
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

std::string RestoreAdvice(const ServeConfig& config, const std::string& target) {
  const Result<std::unique_ptr<EtcdDirectory>> etcd = EtcdDirectory::Open(config.data_dir, "");
  Status known = etcd.ok() ? (*etcd)->membership().status() : etcd.status();
  if (known.ok() && (*etcd)->membership()->Voters().empty()) known = Status::NotFound("it names no members");
  if (!known.ok()) return "  from its files: its members cannot be read now (" + known.message() + ")";
  const std::size_t voters = (*etcd)->membership()->Voters().size();
  const std::string when = voters == 1 ? "when that etcd is stopped"
                                       : "when ALL " + std::to_string(voters) +
                                             " etcd members are stopped (pass the directories of all that you have, "
                                             "and restore each new member from the same ones)";
  return "  from its files, " + when + ":\n    " + RestoreCommand(config, target, **etcd) +
         "\n    and start again with --data-dir " + ShellQuote(target);
}

}  // namespace

std::string MigrationAdvice(const ServeConfig& config) {
  std::string directory = config.data_dir;
  while (directory.size() > 1 && directory.ends_with('/')) directory.pop_back();
  const std::string target = directory + ".quorate";
  return "the data directory " + directory + " belongs to etcd and was not changed. To migrate its data:\n" +
         "  in place, one member at a time: run `quorate etcd` with that etcd's flags (docs/guide/from-etcd.md)\n" +
         RestoreAdvice(config, target) + "\n  from the running etcd: start here with --data-dir " + ShellQuote(target) +
         " and ports of its own, then\n    " + ImportCommand(config);
}

}  // namespace quorate::server::etcd_file
