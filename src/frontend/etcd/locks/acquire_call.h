// AcquireCall handles one Locks.Acquire or Locks.Hold RPC. It takes a ticket, which is a place in the lock's queue, and
// waits until the lock is granted. If the RPC ends while it still owns the ticket, it withdraws the ticket. The
// exception is an Acquire with a `call` number, whose ticket stays queued for the client's retry.
//
// If the request has a TTL instead of a session, AcquireCall renews the ticket at each tick, four times per TTL. Two
// ticks after the last successful renewal was sent, it tells the holder that the lock is in doubt. After three ticks it
// reports the lock as lost, which is a quarter of the TTL before another client can get the lock.
//
// Not thread-safe: runs on the thread of its frontend.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "frontend/etcd/locks/ticket_call.h"

namespace quorate::frontend::etcd {

class AcquireCall final : public TicketCall {
 public:
  enum class Lifetime : std::uint8_t { kUntilGranted, kWhileHeld };
  AcquireCall(std::weak_ptr<const LocksService::Context> parts, net::ServerCall& call, std::shared_ptr<CallAuth> auth,
              Lifetime lifetime)
      : TicketCall(std::move(parts), call, std::move(auth)), streams_while_held_(lifetime == Lifetime::kWhileHeld) {}

 private:
  void OnRequest(std::string_view message) override;
  void OnAcquired(const Result<coord::CommandOutcome>& outcome);
  void OnTicketUpdate(const coord::TicketState& state, Revision revision) override;
  void OnAwaitFailed(const Status& status) override;
  void OnClosed() override;
  void OnServerStopping() override;
  void SendState(Revision revision, bool in_doubt = false);
  void ScheduleTick();
  void OnTick();
  void OnRenewed(std::uint64_t tick, const Result<coord::CommandOutcome>& outcome);
  void Withdraw(const coord::TicketRef& name, int attempts);

  const bool streams_while_held_;
  std::optional<coord::TicketInfo> ticket_;  // Set while this call is responsible for the ticket.
  bool grant_sent_ = false;
  std::uint64_t tick_ns_ = 0;  // Zero if the client keeps its own session alive.
  env::TimerId timer_ = 0;
  std::uint64_t ticks_ = 0;
  std::uint64_t renewed_at_tick_ = 0;
};

}  // namespace quorate::frontend::etcd
