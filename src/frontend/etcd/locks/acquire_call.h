// AcquireCall: one call of Locks.Acquire or Locks.Hold: takes a ticket, waits for its grant, and withdraws one that its
// client will never hear of.
//
// Made by LocksService. Thread rule: the reactor's thread.
//
// A ticket that has a session of its own is renewed from here while the call lasts, at each of four beats a TTL.
// Counted from the beat whose renewal last succeeded, a holder is told "in doubt" at the second and "lost" at the
// third: a quarter of the TTL before anybody else can hold the lock.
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
  void OnClosed() override;
  void SendState(Revision revision, bool in_doubt = false);
  void ScheduleTick();
  void OnTick();
  void OnRenewed(std::uint64_t tick, const Result<coord::CommandOutcome>& outcome);
  void Withdraw(const coord::TicketRef& name, int attempts);

  const bool streams_while_held_;
  std::optional<coord::TicketInfo> ticket_;  // while it is this call's to look after
  bool grant_sent_ = false;
  std::uint64_t tick_ns_ = 0;  // 0: the client keeps its session alive
  env::TimerId timer_ = 0;
  std::uint64_t ticks_ = 0;
  std::uint64_t renewed_at_tick_ = 0;
};

}  // namespace quorate::frontend::etcd
