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
  enum class Lasts : std::uint8_t { kUntilGranted, kWhileHeld };
  AcquireCall(std::weak_ptr<const LocksService::Parts> parts, net::ServerCall& call, std::shared_ptr<CallAuth> who,
              Lasts lasts)
      : TicketCall(std::move(parts), call, std::move(who)), streams_while_held_(lasts == Lasts::kWhileHeld) {}

 private:
  void Begin(std::string_view message) override;
  void OnAcquired(const Result<coord::CommandOutcome>& outcome);
  void OnNews(const coord::TicketState& state, Revision revision) override;
  void OnOver() override;
  void SendState(Revision revision, bool in_doubt = false);
  void ArmBeat();
  void Beat();
  void OnRenewed(std::uint64_t beat, const Result<coord::CommandOutcome>& outcome);
  void Withdraw(const coord::TicketName& name, int attempts);

  const bool streams_while_held_;
  std::optional<coord::TicketInfo> ticket_;  // while it is this call's to look after
  bool grant_sent_ = false;
  std::uint64_t beat_ns_ = 0;  // 0: the client keeps its session alive
  env::TimerId timer_ = 0;
  std::uint64_t beats_ = 0;
  std::uint64_t renewed_at_beat_ = 0;
};

}  // namespace quorate::frontend::etcd
