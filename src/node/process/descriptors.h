// How the file descriptors that the operating system lets this process have are shared out. Clients, who come
// unasked, get what is left when the log, the keyspace and the peers have theirs: a server that cannot open its next
// segment stops.
//
// Called by server/node.cc at the start. Thread rule: plain functions.
#pragma once

#include <cstddef>
#include <cstdint>

namespace quorate::server {

struct DescriptorPlan {
  std::size_t client_connections = 0;
  std::size_t admin_connections = 0;
  int keyspace_files = 0;
  std::size_t surplus_connections = 0;  // What a high limit leaves beyond client_connections.
};

// REQUIRES limit > 0.
DescriptorPlan PlanDescriptors(std::uint64_t limit, std::size_t edges = 0);

// The most connections that each client port accepts.
struct PortConnections {
  std::size_t etcd = 0;
  std::size_t zookeeper = 0;
  std::size_t consul = 0;
};

PortConnections DivideConnections(const DescriptorPlan& plan, bool serves_zookeeper, bool serves_consul);

// Raises the soft limit to the hard one; the limit that is then in force.
std::uint64_t RaiseDescriptorLimit();

std::uint64_t OpenFiles();  // of this process, now

}  // namespace quorate::server
