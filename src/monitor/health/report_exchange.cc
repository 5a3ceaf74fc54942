#include "monitor/health/report_exchange.h"

#include <algorithm>

#include "base/time_units.h"

namespace quorate::server::health {
namespace {

// A frame header as in replica/peer_message.h, with version 1 and group 0. No real group has that id.
constexpr std::string_view kReportFramePrefix("\1\0", 2);
constexpr std::size_t kReportBytesMax = 64 << 10;

}  // namespace

Bytes ReportExchange::EncodeLocalReport() const {
  return Bytes(std::string(kReportFramePrefix) + EncodeHealthReports({local_report_()}));
}

void ReportExchange::Broadcast() {
  Bytes frame;
  for (const auto& [peer, state] : peers_) {
    if (!state.report) continue;
    if (frame.empty()) frame = EncodeLocalReport();
    transport_.Send(peer, frame);
  }
}

void ReportExchange::OnLinkUp(ReplicaId peer, LinkId link, Incarnation incarnation) {
  peers_[peer] = {true, std::nullopt, clock_.MonotonicNs()};
  group_.OnLinkUp(peer, link, incarnation);
  transport_.Send(peer, EncodeLocalReport());
}

void ReportExchange::OnLinkDown(ReplicaId peer, LinkId link) {
  PeerState& state = peers_[peer];
  state = {false, std::nullopt, state.report ? state.last_contact_ns : clock_.MonotonicNs()};
  group_.OnLinkDown(peer, link);
}

void ReportExchange::OnFrame(ReplicaId peer, LinkId link, Bytes frame) {
  if (!TryHandleReport(peer, frame.view())) group_.OnFrame(peer, link, std::move(frame));
}

bool ReportExchange::TryHandleReport(ReplicaId peer, std::string_view frame) {
  if (!frame.starts_with(kReportFramePrefix) || frame.size() > kReportBytesMax) return false;
  std::optional<std::vector<HealthReport>> reports = DecodeHealthReports(frame.substr(kReportFramePrefix.size()));
  if (!reports || reports->front().id != peer) return false;
  const std::int64_t ahead_ms = reports->front().wall_ms - NsToMs(clock_.WallNs());
  peers_[peer] = {true, std::move(reports->front()), clock_.MonotonicNs(), std::max<std::int64_t>(ahead_ms, 0)};
  return true;
}

}  // namespace quorate::server::health
