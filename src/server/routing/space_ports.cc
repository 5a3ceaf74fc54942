#include "server/routing/space_ports.h"

#include <algorithm>
#include <array>
#include <functional>
#include <utility>

#include "base/log.h"
#include "env/posix/listen_sockets.h"
#include "node/config/require_auth.h"
#include "node/config/reserved_ports.h"
#include "node/config/zookeeper/settings.h"

namespace quorate::server {
namespace {

using PortProtocol = coord::SpacePort::Wire;

std::string DescribePort(const SpaceAddress& target) {
  constexpr std::array kWires{"etcd", "ZooKeeper", "Consul", "DNS"};
  return "space " + target.space + ": " + kWires.at(static_cast<std::size_t>(target.protocol) - 1) + " on " +
         target.address.host_port.ToString();
}

}  // namespace

Status SpacePorts::OpenConfiguredPorts() {
  for (const SpaceAddress& target : config_.listen_spaces) {
    const auto [port, inserted] = ports_.try_emplace(DescribePort(target), Port{target});
    if (inserted) RETURN_IF_ERROR(Open(port->second, target.address.host_port.host));
  }
  return Status::Ok();
}

// The port uses TLS if the node's own port for this protocol does. Without a host, it binds the hosts of the etcd port.
std::vector<ClientAddress> SpacePorts::AddressesOf(const coord::SpacePort& port) const {
  const bool tls = UsesTls(config_, port);
  std::vector<ClientAddress> addresses;
  for (std::string& host : ListenHosts(config_, port)) {
    addresses.push_back({{std::move(host), static_cast<std::uint16_t>(port.port)}, tls});
  }
  return addresses;
}

void SpacePorts::Reconcile(const coord::SpaceTable& table) {
  if (config_.role == coord::NodeRole::kTieBreaker && config_.listen_etcd.empty()) return;  // It takes no clients.
  std::map<std::string, Port> wanted;
  for (const auto& [group, space] : table.all()) {
    if (space.phase != coord::Space::Phase::kServing) continue;
    for (const coord::SpacePort& port : space.ports) {
      for (ClientAddress& address : AddressesOf(port)) {
        const SpaceAddress target{space.name, port.wire, std::move(address)};
        wanted.try_emplace(DescribePort(target), Port{target, group});
      }
    }
  }
  std::erase_if(ports_, [&](const auto& entry) {
    const auto& [title, port] = entry;
    if (port.group && port.is_duplicate) return true;  // The port that has its addresses may be closing.
    const auto match = wanted.find(title);
    if (!port.group || (match != wanted.end() && match->second.group == port.group)) return false;
    if (port.address == nullptr) return true;
    listener_.Remove(port.address);
    LogInfo(title + " is closed");
    return true;
  });
  for (auto& [title, port] : wanted) {
    if (const auto [at, inserted] = ports_.try_emplace(title, std::move(port)); inserted) TryOpen(at->second);
  }
}

Result<std::vector<std::string>> SpacePorts::MissingIps(const SpaceAddress& target, const env::ListenHost& host) const {
  const std::uint16_t number = target.address.host_port.port;
  std::vector<HostPort> bound;
  for (const auto& [title, other] : ports_) {
    const bool is_same_port = other.target.space == target.space && other.target.protocol == target.protocol &&
                              other.target.address.tls == target.address.tls &&
                              other.target.address.host_port.port == number;
    if (!is_same_port) continue;
    for (const std::string& ip : other.bound_ips) bound.push_back({ip, number});
  }

  // Only a bind shows which addresses the machine has. These sockets are closed again at once.
  const auto sockets = env::ListenOnTcp(reactor_.context(), host, number, &bound);
  if (!sockets.ok()) {
    return Status::Unavailable("cannot listen on " + target.address.host_port.ToString() + ": " +
                               sockets.status().message());
  }
  std::vector<std::string> ips;
  for (const auto& socket : *sockets) ips.push_back(socket.local_endpoint().address().to_string());
  return ips;
}

Status SpacePorts::Open(Port& port, env::ListenHost host) {
  const auto& [space, protocol, address] = port.target;
  const auto failed = [&port](const Status& error) {
    port.datagrams.reset();
    return Status(error.code(), "space " + port.target.space + ": " + error.message());
  };
  if (const Status allowed = CheckSpacePortRequiresAuth(config_, protocol, address.tls); !allowed.ok())
    return failed(allowed);

  if (env::SocketPathOf(host.name).empty()) {
    Result<std::vector<std::string>> missing = MissingIps(port.target, host);
    if (!missing.ok()) return failed(missing.status());
    port.is_duplicate = missing->empty();
    if (port.is_duplicate) return Status::Ok();
    host.addresses = *std::move(missing);
  }

  if (protocol == PortProtocol::kDns) {
    port.datagrams = std::make_unique<consul::DnsUdpServer>(
        reactor_, std::bind_front(&ConnectionRelay::ForwardDnsQuery, &relay_, space));
    if (const Status bound = port.datagrams->Listen(host, address.host_port.port); !bound.ok()) return failed(bound);
  }
  net::Listener::Take on_accept;
  if (protocol != PortProtocol::kEtcd) on_accept = std::bind_front(&ConnectionRelay::Accept, &relay_, space, protocol);
  std::shared_ptr<env::TlsContext> tls;
  if (address.tls)
    tls = cas_.ForPortOf(space, protocol == PortProtocol::kZooKeeper ? config_.zookeeper->auth.tls : tls_);
  Result<std::shared_ptr<net::ListenAddress>> added =
      listener_.Add(host, address.host_port.port, std::move(tls), space, std::move(on_accept));
  if (!added.ok()) return failed(added.status());
  port.address = *std::move(added);
  port.bound_ips = std::move(host.addresses);
  LogInfo(DescribePort(port.target));
  return Status::Ok();
}

void SpacePorts::TryOpen(Port& port) {
  const std::string& host = port.target.address.host_port.host;
  if (!net::NeedsLookup(host)) {
    RecordAttempt(port, Open(port, host));
  } else if (port.lookup == nullptr) {
    port.retries_during_lookup = 0;
    port.lookup = resolver_.Resolve(host, std::bind_front(&SpacePorts::OnResolved, this, std::ref(port)));
  } else if (++port.retries_during_lookup == 2) {  // The first retry may come right after the lookup has started.
    RecordAttempt(port, Status::Unavailable(DescribePort(port.target) + ": the name server has not answered"));
  }
}

void SpacePorts::OnResolved(Port& port, const Result<net::Resolver::Addresses>& addresses) {
  port.lookup = nullptr;
  if (addresses.ok())
    return RecordAttempt(port, Open(port, net::ToListenHost(port.target.address.host_port.host, *addresses)));
  RecordAttempt(port, Status::Unavailable(DescribePort(port.target) + ": " + addresses.status().message()));
}

void SpacePorts::RecordAttempt(Port& port, const Status& opened) {
  if (!opened.ok() && port.problem.empty()) LogWarn(opened.message() + "; trying again every second");
  port.problem = opened.message();
  opened_any_ = opened_any_ || port.address != nullptr;
}

void SpacePorts::RetryFailedPorts() {
  for (auto& [title, port] : ports_) {
    if (port.address == nullptr && !port.is_duplicate) TryOpen(port);
  }
}

std::vector<SpaceAddress> SpacePorts::open_addresses() const {
  std::vector<SpaceAddress> all;
  for (const auto& [title, port] : ports_) {
    if (port.address != nullptr) all.push_back(port.target);
  }
  return all;
}

std::vector<std::string> SpacePorts::Problems(const std::function<bool(const SpaceAddress&)>& is_served) const {
  std::vector<std::string> all;
  for (const auto& [title, port] : ports_) {
    if (!port.problem.empty() && !is_served(port.target)) all.push_back(port.problem);
  }
  return all;
}

}  // namespace quorate::server
