// Client: one program on ZooKeeper's port, with one session after another. It pipelines reads and writes, watches,
// falls silent past its time-out, and goes to any other member: when its own hangs up or says nothing, and for no
// reason while writes are under way.
//
// Owned by Clients. Thread rule: one thread.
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
  void Stop() { stopping_ = true; }  // it goes on until it has closed a session in good order
  bool done() const { return state_ == State::kDone; }
  std::uint64_t frames() const { return frames_; }  // answers and events that were checked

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
  Request persistent_watch_;  // the one that this session may add

  std::shared_ptr<Socket> socket_;
  ReplicaId member_;
  std::uint64_t timeout_ns_ = 0, last_received_ns_ = 0;
  std::uint64_t write_permille_ = 0;
};

}  // namespace quorate::sim::zookeeper
