#include "cli/common/data_port.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <vector>

#include "base/hex.h"
#include "cli/common/connection_flags.h"
#include "coord/space/types.h"

namespace quorate::cli {
namespace {

// An address may select a space without naming it. It is `default` if asking for that space gives the same id.
Result<bool> ServesDefaultSpace(const ConnectionArguments& arguments, client::Endpoint endpoint, std::uint64_t id) {
  ASSIGN_OR_RETURN(const client::ClientOptions options, OptionsOf(arguments));
  endpoint.space = coord::kDefaultSpace;
  const Result<etcdserverpb::MemberListResponse> members = client::EtcdClient({endpoint}, options).MemberList({});
  return members.ok() && members->header().cluster_id() == id;
}

}  // namespace

std::string DataPortArguments::CountKeys(std::uint64_t count) const {
  return absl::StrCat(count, zookeeper.empty() ? " key" : " znode", count == 1 ? "" : "s");
}

void AddDataPortOptions(CLI::App& command, DataPortArguments* arguments) {
  CLI::Option* const zookeeper = command.add_option("--zookeeper", arguments->zookeeper,
                                                    "work on znodes, through this ZooKeeper address of the space");
  command.add_option("--zookeeper-user", arguments->zookeeper_user, "NAME:PASSWORD for ZooKeeper's digest scheme")
      ->needs(zookeeper);
  CLI::Option* const consul = command.add_option("--consul", arguments->consul,
                                                 "work on Consul's keys, through this Consul address of the space");
  consul->excludes(zookeeper);
  command.add_option("--token-file", arguments->token_file, "file with a Consul ACL token")->needs(consul);

  AddConnectionOptions(command, arguments);
  AddDataDirOption(command, arguments);
  AddFenceOptions(command, &arguments->fence);
}

Status CompleteDataPortArguments(const CLI::App& command, const std::string& reason, DataPortArguments* arguments) {
  constexpr std::size_t kResponseBytesMax = 64 << 20;
  undo::Options& options = arguments->options;
  arguments->max_response_bytes = kResponseBytesMax;
  arguments->reason = reason;
  options.reason = reason;
  if (arguments->is_etcd()) return Status::Ok();

  if (arguments->consul.empty()) {
    options.kind = coord::kZnodeKind;
    if (options.key.size() > 1 && options.key.ends_with('/')) options.key.pop_back();
  } else {
    options.kind = coord::kConsulKeyKind;
    if (options.key.starts_with('/')) options.key.erase(0, 1);  // As Consul's own command line does.
  }

  if (!arguments->fence.force_reason.empty())
    return Status::InvalidArgument("--force-write works only for etcd's keys");
  for (const std::string& token : arguments->fence.tokens) options.fences.push_back(token.substr(token.rfind('=') + 1));

  ConnectionArguments& port = arguments->port;
  port.endpoints = arguments->zookeeper + arguments->consul;
  port.user = arguments->zookeeper_user;
  port.timeout_seconds = arguments->timeout_seconds;
  port.insecure_skip_verify = arguments->insecure_skip_verify;
  // --data-dir clears these in `arguments`, because the admin socket needs none.
  port.cacert = command.get_option("--cacert")->as<std::string>();
  port.cert = command.get_option("--cert")->as<std::string>();
  port.key = command.get_option("--key")->as<std::string>();
  if (IsOrdinaryUser(arguments->user) && !port.cert.empty() && IsRootsCertificate(port.cert)) {
    return Status::InvalidArgument("--user does not apply to " + port.endpoints +
                                   ", so root's certificate would act there. Give that user's --cert and --key");
  }
  return Status::Ok();
}

Result<std::unique_ptr<undo::DataModel>> OpenOtherPort(const DataPortArguments& arguments, coord::Machine* backup) {
  if (arguments.consul.empty()) return undo::OpenZnodes(arguments.options, arguments.port, backup);
  return undo::OpenConsulKeys(arguments.options, arguments.port, arguments.token_file, backup);
}

Result<PlanTarget> DescribeTarget(const ConnectionArguments& arguments, client::EtcdClient& client) {
  ASSIGN_OR_RETURN(const etcdserverpb::MemberListResponse members, client.MemberList({}));
  const std::uint64_t id = members.header().cluster_id();
  std::vector<std::string> names;
  for (const etcdserverpb::Member& member : members.members()) names.push_back(member.name());
  std::ranges::sort(names);

  std::string space = client.current().space;
  if (space.empty()) {
    ASSIGN_OR_RETURN(const bool is_default, ServesDefaultSpace(arguments, client.current(), id));
    space = is_default ? coord::kDefaultSpace : "of that port";
  }
  const std::string address = arguments.admin_socket != nullptr ? "--data-dir" : arguments.endpoints;
  return PlanTarget{id, absl::StrCat("This concerns the cluster at ", address, " (", absl::StrJoin(names, ", "),
                                     "), and its space ", space, " (id ", Hex(id), ").")};
}

}  // namespace quorate::cli
