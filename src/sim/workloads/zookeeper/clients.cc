#include "sim/workloads/zookeeper/clients.h"

#include <string>

#include "sim/workloads/zookeeper/client.h"

namespace quorate::sim::zookeeper {
namespace {

constexpr std::uint64_t kFramesPerClientMin = 30;  // An average. A run with fewer proves nothing.

}  // namespace

Clients::Clients(std::uint64_t seed, const Scenario& scenario, Cluster& cluster)
    : cluster_(cluster), frontends_(std::make_unique<Frontends>(seed, cluster)) {
  SeededRandom random = SeededRandom::ForPurpose(seed, "zookeeper");
  clients_.resize(random.Between(scenario.zookeeper.low, scenario.zookeeper.high));
  for (auto& client : clients_) client = std::make_unique<Client>(random.Next(), cluster, *frontends_);
}

Clients::~Clients() = default;

void Clients::Start() {
  for (const auto& client : clients_) client->Start();
}

void Clients::Stop() {
  for (const auto& client : clients_) client->Stop();
}

Accounts Clients::AccountsOf(ReplicaId member) const {
  return frontends_->AccountsOf(member);
}

std::uint64_t Clients::FramesReceived() const {
  std::uint64_t frames = 0;
  for (const auto& client : clients_) frames += client->frames();
  return frames;
}

bool Clients::HasEnoughCoverage() const {
  return FramesReceived() >= kFramesPerClientMin * clients_.size();
}

void Clients::CheckAtEnd() {
  for (const auto& client : clients_) {
    if (!client->done())
      return cluster_.monitor().Report("liveness", "a healed cluster does not serve a ZooKeeper client");
  }
  if (HasEnoughCoverage()) return;
  cluster_.monitor().Report("effort",
                            "ZooKeeper's clients got " + std::to_string(FramesReceived()) + " answers and events");
}

}  // namespace quorate::sim::zookeeper
