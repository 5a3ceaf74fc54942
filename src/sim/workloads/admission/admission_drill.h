// AdmissionDrill ends a run with clients that pass the real admission queue of one member. Rate limits apply, the disks
// stall, and some clients freeze. It reports as the checker "admission" if one of these rules is broken:
//  - The writes of a connection commit in the order of their arrival, and that includes its releases.
//  - A renewal never waits, and a read waits only for a limit.
//  - A write that no limit covers waits only while other writes are in the log, and so never for a frozen client.
//  - Behind a backlog, a frozen ZooKeeper client loses its session within three timeouts. A live one keeps its
//    connection, and gets all its responses.
//
// It starts on a healed cluster at rest, after all other checks. Not thread-safe.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "frontend/zookeeper/service.h"
#include "requests/request_gate.h"
#include "sim/core/random.h"
#include "sim/workloads/zookeeper/frontends.h"
#include "sim/world/cluster.h"

namespace quorate::sim {

class AdmissionDrill {
 public:
  // REQUIRES a cluster without other ZooKeeper clients. The drill must outlive the run, and no member may crash.
  AdmissionDrill(std::uint64_t seed, Cluster& cluster);

  void Run();

 private:
  // A connection to etcd's port. It treats its requests as frontend::etcd::KvService does.
  struct Caller {
    struct Call {
      requests::Request request;
      std::uint64_t number = 0;
      std::size_t bytes = 0;
      bool has_large_response = false;  // It is proposed only while its client reads.
    };

    Caller(requests::RequestGate& gate, const std::string& address) : client(&gate, address) {}

    requests::Client client;
    std::list<Call> calls;
    std::map<Revision, std::uint64_t> committed;  // The number of the call that made each revision.
    bool is_frozen = false;
    std::uint64_t unexplained_wait_ns = 0;
  };

  struct ZooKeeperClient {
    std::shared_ptr<zookeeper::Socket> socket;
    std::uint64_t last_sent_ns = 0, last_received_ns = 0;
    std::uint64_t responses = 0;  // Without those to pings.
    bool is_closed = false;
  };

  void RunCallers();
  void SendBurst(Caller& caller);
  void Start(Caller& caller, Caller::Call& call);
  void ProposeInTurn(Caller& caller, Caller::Call& call);
  void CheckWaits(Caller& caller);
  void CheckCommits(const Caller& caller);

  void RunZooKeeperClients();
  void Connect(ZooKeeperClient& client);
  void SendCreate(ZooKeeperClient& client, const std::string& path);
  void Send(ZooKeeperClient& client, const std::string& frame);

  void Report(const std::string& message) { cluster_.monitor().Report("admission", message); }
  std::uint64_t now() const { return cluster_.scheduler().now(); }

  Cluster& cluster_;
  SeededRandom random_;
  Member& member_;
  requests::NodeContext node_{member_.clock(), UINT64_MAX, UINT64_MAX};
  requests::RequestGate gate_{node_, member_.executor()};
  std::list<Caller> callers_;
  std::uint64_t writes_in_log_ = 0;
  std::optional<frontend::zookeeper::Service> service_;
  ZooKeeperClient live_, frozen_;
};

}  // namespace quorate::sim
