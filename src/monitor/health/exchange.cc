#include "monitor/health/exchange.h"

#include <algorithm>

namespace quorate::server::health {
namespace {

// As replica/peer_message.h begins its frames: version 1, and group 0, which there is not.
constexpr std::string_view kReportFramePrefix("\1\0", 2);
constexpr std::size_t kReportBytesMax = 64 << 10;

}  // namespace

Bytes Exchange::OwnFrame() const {
  return Bytes(std::string(kReportFramePrefix) + EncodeHealthReports({own_()}));
}

void Exchange::TellAll() {
  Bytes frame;
  for (const auto& [peer, heard] : heard_) {
    if (!heard.report) continue;
    if (frame.empty()) frame = OwnFrame();
    transport_.Send(peer, frame);
  }
}

void Exchange::OnLinkUp(ReplicaId peer, LinkId link, Incarnation incarnation) {
  heard_[peer] = {true, std::nullopt, clock_.MonotonicNs()};
  group_.OnLinkUp(peer, link, incarnation);
  transport_.Send(peer, OwnFrame());
}

void Exchange::OnLinkDown(ReplicaId peer, LinkId link) {
  Heard& heard = heard_[peer];
  heard = {false, std::nullopt, heard.report ? heard.at_ns : clock_.MonotonicNs()};
  group_.OnLinkDown(peer, link);
}

void Exchange::OnFrame(ReplicaId peer, LinkId link, Bytes frame) {
  if (!Take(peer, frame.view())) group_.OnFrame(peer, link, std::move(frame));
}

bool Exchange::Take(ReplicaId peer, std::string_view frame) {
  if (!frame.starts_with(kReportFramePrefix) || frame.size() > kReportBytesMax) return false;
  std::optional<std::vector<HealthReport>> said = DecodeHealthReports(frame.substr(kReportFramePrefix.size()));
  if (!said || said->front().id != peer) return false;
  const std::int64_t ahead_ms = said->front().wall_ms - clock_.WallNs() / 1'000'000;
  heard_[peer] = {true, std::move(said->front()), clock_.MonotonicNs(), std::max<std::int64_t>(ahead_ms, 0)};
  return true;
}

}  // namespace quorate::server::health
