// CallPump: keeps a number of unary calls outstanding on each of several connections, as long as there is something to
// ask.
//
// Used by the loads of watches and leases. Thread rule: the reactor's thread. Invariants:
//  1. `next` and `answered` come from the loop, never from inside Open or Wake.
//  2. Each job that `next` gave is answered once; a call that its connection took along is answered with that error.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "client/etcd_client.h"
#include "load/server_link.h"
#include "net/reactor.h"

namespace quorate::cli {

class CallPump {
 public:
  struct Job {
    std::string_view path;
    std::string request;
    std::uint64_t tag = 0;
  };
  struct Answer {
    std::uint64_t tag = 0;
    std::uint64_t sent_ns = 0;
    Status status;
    std::string_view message;
  };
  struct Options {
    int conns = 1;
    int inflight = 1;
    std::uint64_t timeout_ns = 5'000'000'000;
  };
  using Next = std::function<bool(Job* job)>;  // false: nothing now
  using Answered = std::function<void(const Answer& answer)>;

  // `endpoints` must live as long as this.
  CallPump(net::Reactor& reactor, const std::vector<client::Endpoint>& endpoints, const Options& options, Next next,
           Answered answered);
  CallPump(const CallPump&) = delete;
  CallPump& operator=(const CallPump&) = delete;
  ~CallPump();

  void Open();
  void Wake();  // `next` has something again; asked from the loop

 private:
  class Slot;
  struct Connection;

  void Start(Connection& connection);

  const Options options_;
  const Next next_;
  const Answered answered_;
  net::Reactor& reactor_;
  std::vector<std::unique_ptr<Connection>> connections_;
  bool woken_ = false;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);  // reset when the end begins
};

}  // namespace quorate::cli
