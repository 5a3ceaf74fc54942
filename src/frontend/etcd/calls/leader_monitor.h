// LeaderMonitor: calls that carry the metadata "hasleader: true" want an error instead of silence while the cluster
// has no leader. New ones are refused at once, open streams are ended after three election timeouts without one.
//
// If this member has stepped aside, all streams end at once, whether or not they require a leader. The rest of the
// cluster keeps writing, so a watch that stayed here would silently fall behind.
//
// Used by the frontend's dispatch and its streams. Thread rule: the reactor's thread. Its timer runs only while there
// are streams.
#pragma once

#include <unordered_map>

#include "env/executor.h"
#include "frontend/etcd/common/wiring.h"
#include "net/http/grpc_server.h"

namespace quorate::frontend::etcd {

class LeaderDependent {
 public:
  virtual ~LeaderDependent() = default;
  virtual void OnNoLeader(const Status& status) = 0;  // ends the stream; no longer registered
};

class LeaderMonitor {
 public:
  explicit LeaderMonitor(const Wiring& wiring) : wiring_(wiring) {}
  ~LeaderMonitor();
  LeaderMonitor(const LeaderMonitor&) = delete;
  LeaderMonitor& operator=(const LeaderMonitor&) = delete;

  static bool Requires(const net::ServerCall& call);
  void Add(LeaderDependent* stream, bool requires_leader);
  void Remove(LeaderDependent* stream);  // unknown ones are ignored

 private:
  void Arm();
  void Look();

  const Wiring& wiring_;
  std::unordered_map<LeaderDependent*, bool> streams_;  // True if the stream requires a leader.
  env::TimerId timer_ = 0;                              // 0 = not running
  int looks_without_leader_ = 0;
};

}  // namespace quorate::frontend::etcd
