// Exchange: members tell each other their vitals over the links that they have, so that each can say how all are. It
// stands between the transport and the group, and takes its own frames out.
//
// Owned by Pulse. Thread rule: the reactor's thread. Invariants:
//  1. Every other frame and every change of a link reaches the group as it came.
//  2. Who has not told its own on a link is sent one frame there and no more: an older build drops and counts them.
//  3. What was heard on a link goes with it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "env/clock.h"
#include "env/transport.h"
#include "monitor/health/health_report.h"

namespace quorate::server::health {

class ReportExchange final : public env::TransportListener {
 public:
  struct PeerState {
    bool linked = false;
    std::optional<HealthReport> report;
    std::uint64_t last_contact_ns = 0;  // of the last contact
    // The time that a frame was on its way makes a clock seem behind, never ahead.
    std::int64_t clock_ahead_ms = 0;
  };

  ReportExchange(env::Transport& transport, env::TransportListener& group, const env::Clock& clock,
                 std::function<HealthReport()> local_report)
      : transport_(transport), group_(group), clock_(clock), local_report_(std::move(local_report)) {}

  void Broadcast();
  const std::map<ReplicaId, PeerState>& peers() const { return peers_; }

  void OnLinkUp(ReplicaId peer, LinkId link, Incarnation incarnation) override;
  void OnLinkDown(ReplicaId peer, LinkId link) override;
  void OnLinkRefused(ReplicaId peer) override { group_.OnLinkRefused(peer); }
  void OnFrame(ReplicaId peer, LinkId link, Bytes frame) override;

 private:
  Bytes EncodeLocalReport() const;
  bool TryHandleReport(ReplicaId peer, std::string_view frame);

  env::Transport& transport_;
  env::TransportListener& group_;
  const env::Clock& clock_;
  const std::function<HealthReport()> local_report_;
  std::map<ReplicaId, PeerState> peers_;
};

}  // namespace quorate::server::health
