#include "server/routing/ports.h"

#include <algorithm>
#include <array>
#include <functional>
#include <utility>

#include "base/log.h"
#include "node/config/own_ports.h"
#include "node/config/zookeeper/settings.h"

namespace quorate::server::spaces {
namespace {

using PortWire = coord::SpacePort::Wire;

std::string TitleOfPort(const SpaceAddress& to) {
  constexpr std::array kWires{"etcd", "ZooKeeper", "Consul", "DNS"};
  return "space " + to.space + ": " + kWires.at(static_cast<std::size_t>(to.wire) - 1) + " on " +
         to.address.at.ToString();
}

}  // namespace

Status Ports::OpenThoseOfFlags() {
  for (const SpaceAddress& to : config_.listen_spaces) {
    const auto [port, fresh] = ports_.try_emplace(TitleOfPort(to), Port{to});
    if (fresh) RETURN_IF_ERROR(Open(port->second));
  }
  return Status::Ok();
}

// No less safe than the node's own port for such clients.
std::vector<ClientAddress> Ports::AddressesOf(const coord::SpacePort& port) const {
  const bool tls = UsesTls(config_, port);
  std::vector<ClientAddress> addresses;
  for (std::string& host : HostsOf(config_, port)) {
    addresses.push_back({{std::move(host), static_cast<std::uint16_t>(port.port)}, tls});
  }
  return addresses;
}

void Ports::Reconcile(const coord::SpaceTable& table) {
  std::map<std::string, Port> wanted;
  for (const auto& [group, space] : table.all()) {
    if (space.phase != coord::Space::Phase::kServing) continue;
    for (const coord::SpacePort& port : space.ports) {
      for (ClientAddress& address : AddressesOf(port)) {
        const SpaceAddress to{space.name, port.wire, std::move(address)};
        wanted.try_emplace(TitleOfPort(to), Port{to, group});
      }
    }
  }
  std::erase_if(ports_, [&](const auto& each) {
    const auto& [title, port] = each;
    const auto still = wanted.find(title);
    if (!port.group || (still != wanted.end() && still->second.group == port.group)) return false;
    if (port.address == nullptr) return true;
    listener_.Remove(port.address);
    LogInfo(title + " is closed");
    return true;
  });
  for (auto& [title, port] : wanted) {
    if (const auto [at, fresh] = ports_.try_emplace(title, std::move(port)); fresh) Try(at->second);
  }
}

Status Ports::Open(Port& port) {
  const auto& [space, wire, address] = port.to;
  const auto failed = [&port](const Status& why) {
    port.datagrams.reset();
    return Status(why.code(), "space " + port.to.space + ": " + why.message());
  };
  if (wire == PortWire::kDns) {
    port.datagrams = std::make_unique<consul::Datagrams>(reactor_, std::bind_front(&Relay::ForwardDnsQuery, &relay_, space));
    if (const Status bound = port.datagrams->Listen(address.at); !bound.ok()) return failed(bound);
  }
  net::Listener::Take on_accept;
  if (wire != PortWire::kEtcd) on_accept = std::bind_front(&Relay::Accept, &relay_, space, wire);
  std::shared_ptr<env::TlsContext> tls;
  if (address.tls) tls = wire == PortWire::kZooKeeper ? config_.zookeeper->access.tls : tls_;
  Result<std::shared_ptr<net::Address>> added =
      listener_.Add(address.at.host, address.at.port, std::move(tls), space, std::move(on_accept));
  if (!added.ok()) return failed(added.status());
  port.address = *std::move(added);
  LogInfo(TitleOfPort(port.to));
  return Status::Ok();
}

bool Ports::Try(Port& port) {
  const Status opened = Open(port);
  if (!opened.ok() && port.problem.empty()) LogWarn(opened.message() + "; trying again every second");
  port.problem = opened.message();
  return opened.ok();
}

bool Ports::TryAgain() {
  bool more = false;
  for (auto& [title, port] : ports_) more = (port.address == nullptr && Try(port)) || more;
  return more;
}

std::vector<SpaceAddress> Ports::open() const {
  std::vector<SpaceAddress> all;
  for (const auto& [title, port] : ports_) {
    if (port.address != nullptr) all.push_back(port.to);
  }
  return all;
}

std::vector<std::string> Ports::Problems() const {
  std::vector<std::string> all;
  for (const auto& [title, port] : ports_) {
    if (port.address == nullptr) all.push_back(port.problem);
  }
  return all;
}

}  // namespace quorate::server::spaces
