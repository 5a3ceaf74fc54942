// ReportExchange sends this member's health report over the existing peer links, and keeps the latest report of each
// peer. Any member can therefore describe the whole cluster. It sits between the transport and the group, and consumes
// only the report frames. It runs on the main thread.
//
// The reports also measure round trips, without comparing clocks. Each report has its sender's monotonic time. For each
// peer, it echoes the time of that peer's last report, plus the time for which the sender has held that report. The
// peer subtracts the echo from its own clock.
//
// A report lists all members, so the cost of each node would grow with the square of their number. In a cluster of N
// members, an unchanged list is therefore part of only one in N/4 reports. The receiver keeps the last list.
//
// Invariants:
// 1. All other frames and all link events reach the group unchanged.
// 2. A peer gets one report when its link comes up, and more only after it has sent a report itself.
// 3. A peer's report is discarded when its link goes down.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "env/clock.h"
#include "env/transport.h"
#include "monitor/health/health_report.h"

namespace quorate::server::health {

class ReportExchange final : public env::TransportListener {
 public:
  struct PeerState {
    std::optional<HealthReport> report;
    std::uint64_t received_ns = 0;  // When `report` arrived.
    // A lower bound, because the transit time of a frame only makes the sender's clock appear behind.
    std::int64_t clock_ahead_ms = 0;
    Incarnation incarnation = {};
    std::deque<std::int64_t> round_trips_us = {};  // The latest samples on the current link.

    // Returns the lowest recent sample, which has the least queueing in it. Returns -1 if there is none.
    std::int64_t RoundTripUs() const;
  };

  ReportExchange(ReplicaId self, env::Transport& transport, env::TransportListener& group, const env::Clock& clock,
                 std::function<HealthReport()> local_report)
      : self_(self), transport_(transport), group_(group), clock_(clock), local_report_(std::move(local_report)) {}

  // Sends the local report to every peer that has sent a report on its current link.
  void Broadcast();
  const std::map<ReplicaId, PeerState>& peers() const { return peers_; }

  void OnLinkUp(ReplicaId peer, LinkId link, Incarnation incarnation) override;
  void OnLinkDown(ReplicaId peer, LinkId link) override;
  void OnLinkRefused(ReplicaId peer) override { group_.OnLinkRefused(peer); }
  void OnFrame(ReplicaId peer, LinkId link, Bytes frame) override;

 private:
  HealthReport LocalReport() const;
  bool IsMemberListDue(std::vector<MemberStatus> members);
  bool TryHandleReport(ReplicaId peer, std::string_view frame);

  const ReplicaId self_;
  env::Transport& transport_;
  env::TransportListener& group_;
  const env::Clock& clock_;
  const std::function<HealthReport()> local_report_;
  std::map<ReplicaId, PeerState> peers_;
  std::string sent_members_;  // The last list that all peers got, without its measurements.
  std::size_t reports_since_members_ = 0;
};

}  // namespace quorate::server::health
