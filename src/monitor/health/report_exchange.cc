#include "monitor/health/report_exchange.h"

#include <algorithm>

#include "base/time_units.h"

namespace quorate::server::health {
namespace {

// A frame header as in replica/peer_message.h, with version 1 and group 0. No real group has that id.
constexpr std::string_view kReportFramePrefix("\1\0", 2);
constexpr std::size_t kReportBytesMax = 64 << 10;
constexpr std::size_t kRoundTripSamples = 5;
constexpr std::size_t kMembersPerReport = 4;

Bytes EncodeReportFrame(const HealthReport& report) {
  return Bytes(std::string(kReportFramePrefix) + EncodeHealthReports({report}));
}

std::int64_t ToMicroseconds(std::uint64_t ns) {
  return static_cast<std::int64_t>(ns / 1'000);
}

}  // namespace

std::int64_t ReportExchange::PeerState::RoundTripUs() const {
  return round_trips_us.empty() ? -1 : std::ranges::min(round_trips_us);
}

HealthReport ReportExchange::LocalReport() const {
  HealthReport report = local_report_();
  const std::uint64_t now_ns = clock_.MonotonicNs();
  report.sent_us = ToMicroseconds(now_ns);
  for (MemberStatus& member : report.members) {
    const auto found = peers_.find(member.id);
    if (found == peers_.end()) continue;
    const PeerState& state = found->second;
    if (state.report && state.report->sent_us >= 0)
      member.echo_us = state.report->sent_us + ToMicroseconds(now_ns - state.received_ns);
  }
  return report;
}

bool ReportExchange::IsMemberListDue(std::vector<MemberStatus> members) {
  const std::size_t interval = members.size() / kMembersPerReport;
  for (MemberStatus& member : members)
    member.silent_ms = member.clock_ahead_ms = member.round_trip_us = member.echo_us = 0;
  HealthReport list;
  list.members = std::move(members);
  std::string encoded = interval > 1 ? EncodeHealthReports({std::move(list)}) : "";
  if (encoded == sent_members_ && ++reports_since_members_ < interval) return false;
  sent_members_ = std::move(encoded);
  reports_since_members_ = 0;
  return true;
}

void ReportExchange::Broadcast() {
  if (peers_.empty()) return;
  HealthReport report = LocalReport();
  if (!IsMemberListDue(report.members)) report.members.clear();
  const Bytes frame = EncodeReportFrame(report);
  for (const auto& [peer, state] : peers_) {
    if (state.report) transport_.Send(peer, frame);
  }
}

void ReportExchange::OnLinkUp(ReplicaId peer, LinkId link, Incarnation incarnation) {
  peers_[peer] = {.report = std::nullopt, .incarnation = incarnation};
  group_.OnLinkUp(peer, link, incarnation);
  transport_.Send(peer, EncodeReportFrame(LocalReport()));
}

void ReportExchange::OnLinkDown(ReplicaId peer, LinkId link) {
  peers_[peer] = {};
  group_.OnLinkDown(peer, link);
}

void ReportExchange::OnFrame(ReplicaId peer, LinkId link, Bytes frame) {
  if (!TryHandleReport(peer, frame.view())) group_.OnFrame(peer, link, std::move(frame));
}

bool ReportExchange::TryHandleReport(ReplicaId peer, std::string_view frame) {
  if (!frame.starts_with(kReportFramePrefix) || frame.size() > kReportBytesMax) return false;
  const std::uint64_t now_ns = clock_.MonotonicNs();
  std::optional<std::vector<HealthReport>> reports = DecodeHealthReports(frame.substr(kReportFramePrefix.size()));
  if (!reports || reports->front().id != peer) return false;
  const std::int64_t ahead_ms = reports->front().wall_ms - NsToMs(clock_.WallNs());
  PeerState& state = peers_[peer];
  if (const MemberStatus* self = reports->front().FindMember(self_); self != nullptr && self->echo_us >= 0)
    state.round_trips_us.push_back(std::max<std::int64_t>(ToMicroseconds(now_ns) - self->echo_us, 0));
  if (state.round_trips_us.size() > kRoundTripSamples) state.round_trips_us.pop_front();
  if (!state.report) {
    sent_members_.clear();  // This peer has missed the broadcasts since its link came up.
  } else if (reports->front().members.empty()) {
    reports->front().members = std::move(state.report->members);
  }
  state.report = std::move(reports->front());
  state.received_ns = now_ns;
  state.clock_ahead_ms = std::max<std::int64_t>(ahead_ms, 0);
  return true;
}

}  // namespace quorate::server::health
