// Frontends runs the real frontend::zookeeper::Service on simulated members. It creates one Service per incarnation, at
// the first connection. A Service runs only in its member's tasks, so it pauses and crashes with the member.
//
// Socket simulates a client connection to a Service. It preserves byte order, splits requests at random points, and
// sometimes stalls. Network partitions do not affect it, so a client can reach an isolated member. Neither class is
// thread-safe.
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
  // Stops all calls to the listener. Data already sent still arrives. The member may never notice the close.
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
  std::uint64_t server_arrival_ns_ = 0, client_arrival_ns_ = 0;  // The latest scheduled arrival in each direction.
  bool woken_ = false, closed_ = false;
};

class Frontends {
 public:
  Frontends(std::uint64_t seed, Cluster& cluster)
      : cluster_(cluster), random_(SeededRandom::ForPurpose(seed, "zookeeper ports")) {}

  std::shared_ptr<Socket> Connect(Member& member, Socket::Listener listener);  // REQUIRES: `member` is running.
  Accounts AccountsOf(ReplicaId member) const;

 private:
  frontend::zookeeper::Service& ServiceOf(Member& member);

  Cluster& cluster_;
  SeededRandom random_;
  std::map<ReplicaId, std::weak_ptr<frontend::zookeeper::Service>> services_;
};

}  // namespace quorate::sim::zookeeper
