#include "agent/local_node.h"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/host_name.hpp>
#include <boost/asio/ip/udp.hpp>
#include <ranges>

#include "base/log.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_disk.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/text_util.h"
#include "node/directory/sealed_file.h"
#include "toolkit/output.h"

namespace quorate::cli::consul {
namespace {

// Connecting a UDP socket selects a route and a local address without sending a packet.
Result<std::string> FindLocalAddress(const ConnectionArguments& connection) {
  using boost::asio::ip::udp;
  ASSIGN_OR_RETURN(const std::vector<client::Endpoint> servers, Endpoints(connection));
  boost::asio::io_context context;
  boost::system::error_code error;
  for (const client::Endpoint& server : servers) {
    for (const auto& found : udp::resolver(context).resolve(server.host, std::to_string(server.port), error)) {
      udp::socket socket(context);
      socket.connect(found.endpoint(), error);
      if (!error) return socket.local_endpoint(error).address().to_string();
    }
  }
  return Status::Unavailable("no route to any server (" + error.message() + ")");
}

// Adds a pair to a sorted list, unless the list has its name.
void AddPairIfMissing(coord::consul::Pair pair, coord::consul::Pairs* pairs) {
  const auto at = std::ranges::lower_bound(*pairs, pair.name, {}, &coord::consul::Pair::name);
  if (at == pairs->end() || at->name != pair.name) pairs->insert(at, std::move(pair));
}

Result<std::string> ConfiguredNodeId(const AgentArguments& arguments) {
  std::string uuid = coord::consul::Lower(Trim(arguments.node_id));
  if (uuid.empty() || frontend::consul::IsUuid(uuid)) return uuid;
  return Status::InvalidArgument("the node id \"" + uuid + "\" is not a UUID");
}

}  // namespace

Result<coord::consul::Node> DescribeLocalNode(const AgentArguments& arguments) {
  coord::consul::Node node{arguments.node.empty() ? boost::asio::ip::host_name() : arguments.node};
  if (Printable(Trim(node.name)) != node.name) return Status::InvalidArgument("--node: not a valid node name");
  for (const std::string& pair : arguments.node_meta | std::views::reverse) {  // The last value of a key wins.
    const std::size_t separator = pair.find_first_of("=:");
    if (separator == std::string::npos)
      return Status::InvalidArgument("--node-meta: \"" + pair + "\" is not KEY=VALUE");
    AddPairIfMissing({pair.substr(0, separator), pair.substr(separator + 1)}, &node.meta);
  }
  const std::string meta_error = frontend::consul::ValidateMeta(node.meta);
  if (!meta_error.empty()) return Status::InvalidArgument("--node-meta: " + meta_error);
  if (frontend::consul::IsWildcardAddress(arguments.advertise) || env::ParseHostPort(arguments.advertise).ok()) {
    return Status::InvalidArgument("--advertise: give the address at which others reach this host, without a port");
  }
  AddPairIfMissing({"consul-network-segment"}, &node.meta);
  for (const coord::consul::Pair& pair : arguments.tagged_addresses) AddPairIfMissing(pair, &node.tagged_addresses);
  ASSIGN_OR_RETURN(node.id, ConfiguredNodeId(arguments));
  node.address = arguments.advertise;
  return node;
}

Status AddAddresses(const ConnectionArguments& servers, coord::consul::Node* node) {
  const Result<std::string> address = node->address.empty() ? FindLocalAddress(servers) : node->address;
  RETURN_IF_ERROR(address.status());
  node->address = *address;
  for (const std::string network : {"lan", "wan"}) {
    AddPairIfMissing({network, node->address}, &node->tagged_addresses);
    const std::string tagged = std::ranges::find(node->tagged_addresses, network, &coord::consul::Pair::name)->value;
    const std::string family = frontend::consul::IpFamilyOf(tagged);
    if (!family.empty())
      AddPairIfMissing({std::string(network).append("_").append(family), tagged}, &node->tagged_addresses);
  }
  return Status::Ok();
}

Result<std::string> LoadNodeSecret(const std::string& directory, env::Executor& executor) {
  constexpr char kSecretFile[] = "node-secret";
  ASSIGN_OR_RETURN(const std::unique_ptr<env::PosixDisk> disk, env::PosixDisk::Open(directory, executor));
  if (disk->Exists(kSecretFile)) {
    ASSIGN_OR_RETURN(const std::string stored, server::ReadWhole(*disk, kSecretFile));
    if (frontend::consul::IsUuid(Trim(stored))) return std::string(Trim(stored));
    LogWarn(directory + "/" + kSecretFile + " is damaged, so this agent joins like a reinstalled host");
  }
  env::OsRandom random;
  std::string secret = frontend::consul::NewUuid(random);
  const Status written = server::WriteWhole(*disk, kSecretFile, secret);
  if (written.code() != StatusCode::kResourceExhausted) RETURN_IF_ERROR(written);
  if (!written.ok()) LogWarn("the node will fail once if this agent restarts: " + written.message());
  return secret;
}

}  // namespace quorate::cli::consul
