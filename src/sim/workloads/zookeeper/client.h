// Client simulates one ZooKeeper application, which opens one session after another. It pipelines reads and writes,
// sets watches, and sometimes stays silent past its session timeout. It reconnects to a random member when its
// connection closes or stalls, and also at random while writes are in flight. Not thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "sim/workloads/zookeeper/frontends.h"
#include "sim/workloads/zookeeper/session_checker.h"

namespace quorate::sim::zookeeper {

class Client {
 public:
  Client(std::uint64_t seed, Cluster& cluster, Frontends& frontends)
      : cluster_(cluster), frontends_(frontends), random_(seed) {}

  void Start();
  void Stop() { stopping_ = true; }  // The client continues until it has closed a session cleanly.
  bool done() const { return state_ == State::kDone; }
  std::uint64_t frames() const { return frames_; }  // The number of responses and events checked.

 private:
  enum class State : std::uint8_t { kDisconnected, kHandshaking, kConnected, kClosing, kDone };

  void BeginSession();
  void ScheduleNextStep();
  void DoRandomAction();
  void Connect();
  void Disconnect();
  Request DrawRequest();
  void Send(Request request);
  void OnFrame(std::string_view frame);
  void OnConnectResponse(JuteReader in);
  void Report(Verdict verdict);
  std::uint64_t now() const { return cluster_.scheduler().now(); }

  Cluster& cluster_;
  Frontends& frontends_;
  SeededRandom random_;
  State state_ = State::kDisconnected;
  bool stopping_ = false;
  std::uint64_t silent_until_ns_ = 0, frames_ = 0;
  std::int32_t xid_ = 0;

  std::unique_ptr<SessionChecker> session_;
  std::string password_;
  Request persistent_watch_;  // The only persistent watch that this session may add.

  std::shared_ptr<Socket> socket_;
  ReplicaId member_;
  std::uint64_t timeout_ns_ = 0, last_received_ns_ = 0;
  std::uint64_t write_permille_ = 0;
};

}  // namespace quorate::sim::zookeeper
