// Ports: the real frontend::zookeeper::Service on each life of each member, from its first client on. Socket: a
// connection to one. It keeps the order of bytes, cuts requests anywhere, and stalls at times. No partition parts it:
// clients reach members that reach nobody else.
//
// Owned by Clients, used by Client. Thread rule: one thread. A service runs only in tasks of its member, so it stands
// still and dies with it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "frontend/zookeeper/service.h"
#include "sim/world/cluster.h"

namespace quorate::sim::zookeeper {

class Socket : public std::enable_shared_from_this<Socket> {
 public:
  struct Listener {
    std::function<void(std::string_view)> on_frame;
    std::function<void()> on_closed;
  };

  Socket(Scheduler& scheduler, ProcessId server, std::uint64_t seed, Listener listener);
  void Open(std::function<frontend::zookeeper::Service&()> service);
  void Send(std::string_view frame);
  // The listener hears no more. What was sent still arrives; the member may never learn of the end.
  void Close();

 private:
  void Wake();
  void Pump();
  void ToServer(std::function<void(frontend::zookeeper::Connection&)> deliver);
  void ToClient(std::string frames, bool last);
  std::uint64_t NextArrivalNs(std::uint64_t* last_ns);

  Scheduler& scheduler_;
  const ProcessId server_;
  SeededRandom random_;
  const Listener listener_;
  std::weak_ptr<frontend::zookeeper::Connection> connection_;
  std::uint64_t server_arrival_ns_ = 0, client_arrival_ns_ = 0;  // when the last bytes arrive
  bool woken_ = false, closed_ = false;
};

class Frontends {
 public:
  Frontends(std::uint64_t seed, Cluster& cluster)
      : cluster_(cluster), random_(SeededRandom::ForPurpose(seed, "zookeeper ports")) {}

  std::shared_ptr<Socket> Connect(Member& member, Socket::Listener listener);  // REQUIRES that it runs
  Accounts AccountsOf(ReplicaId member) const;

 private:
  frontend::zookeeper::Service& ServiceOf(Member& member);

  Cluster& cluster_;
  SeededRandom random_;
  std::map<ReplicaId, std::weak_ptr<frontend::zookeeper::Service>> services_;
};

}  // namespace quorate::sim::zookeeper
