#include "node/process/descriptors.h"

#include <dirent.h>
#include <sys/resource.h>

#include <algorithm>

#include "net/server/listener.h"
#include "store/engine_rocksdb/rocks_engine.h"

namespace quorate::server {
namespace {

// Segments, snapshots, links, handshakes under way (TcpTransportOptions::handshakes_max), RocksDB's own files.
constexpr std::uint64_t kOwn = 192;
constexpr std::uint64_t kOfAnEdge = 9;  // three epoll sets, four rings, a timer, a wake-up
constexpr std::uint64_t kAdmin = 32;
constexpr std::uint64_t kClientsMin = 16;
constexpr int kKeyspaceFilesMin = 32;
constexpr std::uint64_t kKeyspaceFilesMax = 8'192;
constexpr std::uint64_t kAgentConnectionsMax = 131'072;  // Each agent needs two, and one more for each further watch.

}  // namespace

DescriptorPlan PlanDescriptors(std::uint64_t limit, std::size_t edges) {
  const std::uint64_t keyspace =
      std::clamp<std::uint64_t>(limit / 4, kKeyspaceFilesMin, store::RocksOptions{}.open_files_max);
  const std::uint64_t taken = kOwn + kAdmin + keyspace + edges * kOfAnEdge;
  const std::uint64_t left = limit > taken + kClientsMin ? limit - taken : kClientsMin;
  const std::uint64_t clients = std::min<std::uint64_t>(left, net::ServerLimits{}.max_connections);
  // A large keyspace has thousands of files, and reopening one costs more than reading from it. It gets the surplus.
  const std::uint64_t surplus = keyspace + left - clients;
  const std::uint64_t files = std::min(surplus, kKeyspaceFilesMax);
  return {clients, kAdmin, static_cast<int>(files), std::min(surplus - files, kAgentConnectionsMax)};
}

PortConnections DivideConnections(const DescriptorPlan& plan, bool serves_zookeeper, bool serves_consul) {
  // Each of ZooKeeper's clients needs a connection, and so does each of Consul's blocking queries.
  PortConnections ports;
  if (serves_zookeeper) ports.zookeeper = plan.client_connections * 3 / 4;
  if (serves_consul) ports.consul = (plan.client_connections - ports.zookeeper) * 3 / 4;

  // Up to a quarter of the surplus makes up for what etcd's port has left to the others. Consul's agents get the rest.
  const std::size_t reserved = ports.zookeeper + ports.consul;
  const std::size_t returned = std::min(reserved, plan.surplus_connections / 4);
  ports.etcd = plan.client_connections - reserved + returned;
  if (serves_consul) ports.consul += plan.surplus_connections - returned;
  return ports;
}

std::uint64_t RaiseDescriptorLimit() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return 1024;
  if (limit.rlim_cur < limit.rlim_max) {
    const rlimit raised{limit.rlim_max, limit.rlim_max};
    if (::setrlimit(RLIMIT_NOFILE, &raised) == 0) limit = raised;
  }
  return limit.rlim_cur;
}

std::uint64_t OpenFiles() {
  DIR* directory = ::opendir("/proc/self/fd");
  if (directory == nullptr) return 0;
  std::uint64_t entries = 0;
  while (::readdir(directory) != nullptr) ++entries;
  ::closedir(directory);
  constexpr std::uint64_t kNotFiles = 3;  // ".", "..", and the directory itself
  return entries - kNotFiles;
}

}  // namespace quorate::server
