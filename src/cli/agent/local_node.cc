#include "cli/agent/local_node.h"

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/host_name.hpp>
#include <boost/asio/ip/udp.hpp>

#include "cli/common/output.h"
#include "frontend/consul/parse.h"

namespace quorate::cli::consul {
namespace {

// Connecting a UDP socket selects a route and a local address without sending a packet.
Result<std::string> FindLocalAddress(const ConnectionArguments& connection) {
  using boost::asio::ip::udp;
  const Result<std::vector<client::Endpoint>> servers = Endpoints(connection);
  RETURN_IF_ERROR(servers.status());
  boost::asio::io_context context;
  boost::system::error_code error;
  for (const client::Endpoint& server : *servers) {
    for (const auto& found : udp::resolver(context).resolve(server.host, std::to_string(server.port), error)) {
      udp::socket socket(context);
      socket.connect(found.endpoint(), error);
      if (!error) return socket.local_endpoint(error).address().to_string();
    }
  }
  return Status::Unavailable("no route to any server (" + error.message() + "); to start anyway, give --advertise");
}

}  // namespace

Result<coord::consul::Node> DescribeLocalNode(const AgentArguments& arguments) {
  coord::consul::Node node{arguments.node.empty() ? boost::asio::ip::host_name() : arguments.node};
  if (Printable(Trim(node.name)) != node.name) return Status::InvalidArgument("--node: not a valid node name");
  for (const std::string& pair : arguments.node_meta) {
    const std::size_t separator = pair.find_first_of("=:");
    if (separator == std::string::npos)
      return Status::InvalidArgument("--node-meta: \"" + pair + "\" is not KEY=VALUE");
    node.meta.push_back({pair.substr(0, separator), pair.substr(separator + 1)});
  }
  const std::string meta_error = frontend::consul::ValidateMeta(node.meta);
  if (!meta_error.empty()) return Status::InvalidArgument("--node-meta: " + meta_error);
  if (frontend::consul::IsWildcardAddress(arguments.advertise) || env::ParseHostPort(arguments.advertise).ok()) {
    return Status::InvalidArgument("--advertise: give the address at which others reach this host, without a port");
  }
  const Result<std::string> address =
      arguments.advertise.empty() ? FindLocalAddress(arguments.servers.connection) : arguments.advertise;
  RETURN_IF_ERROR(address.status());
  node.address = *address;
  return node;
}

}  // namespace quorate::cli::consul
