#include "monitor/status/leader_report.h"

#include <algorithm>

#include "base/log.h"

namespace quorate::server {
namespace {

// So much waits for a moment on every busy member.
constexpr std::uint64_t kWaitingEntries = 20'000;
constexpr std::uint64_t kWaitingBytes = 32 << 20;
constexpr std::uint64_t kSilentNs = 3'000'000'000;  // several elections

}  // namespace

LeaderReport::LeaderReport(const ServeConfig& config, const replica::Group& group, const host::GroupBackend& backend,
                           const env::TcpTransport& transport, ServiceManager& manager)
    : self_(config.self),
      group_(group),
      backend_(backend),
      transport_(transport),
      manager_(manager),
      to_say_ready_(config.etcds_flags),
      log_(config.self, {[this](ReplicaId member) { return NameOf(member); }, [this] { return Silent(); }}) {}

void LeaderReport::Look(std::uint64_t now_ns) {
  const LeaderLog::View view = Now();
  looked_ns_ = now_ns;
  view.leader ? heard_.clear() : Hear(now_ns);
  for (const LeaderLog::Line& line : log_.See(now_ns, view)) line.is_warning ? LogWarn(line.text) : LogInfo(line.text);
  if (to_say_ready_ && view.leader && !view.without_state) {
    LogInfo("ready to serve client requests");
    to_say_ready_ = false;
  }
  if (manager_.listens()) manager_.Say(log_.Summary(view));
}

LeaderLog::View LeaderReport::Now() const {
  const replica::GroupStatus status = group_.status();
  const std::vector<ReplicaId>& learners = group_.membership().learners;
  LeaderLog::View view;
  if (status.leadership.established) view.leader = status.leadership.leader.value_or(ReplicaId());
  view.ballot = status.leadership.ballot;
  view.learner = std::find(learners.begin(), learners.end(), self_) != learners.end();
  view.without_state = status.installing;
  const bool many = status.apply_queue_entries > kWaitingEntries || status.apply_queue_bytes > kWaitingBytes;
  view.waiting = many ? status.apply_queue_entries : 0;
  return view;
}

std::string LeaderReport::NameOf(ReplicaId member) const {
  for (const coord::MemberInfo& known : backend_.members()) {
    if (known.id == member && !known.name.empty()) return known.name;
    if (known.id == member && !known.peer_urls.empty()) return known.peer_urls[0];  // it has not told its name yet
  }
  return "member " + std::to_string(member.value);
}

void LeaderReport::Hear(std::uint64_t now_ns) {
  for (const auto& [id, peer] : transport_.peers()) {
    Heard& heard = heard_.try_emplace(id, Heard{peer.frames, now_ns}).first->second;
    if (heard.frames != peer.frames) heard = {peer.frames, now_ns};
  }
}

std::vector<LeaderLog::Hooks::Silent> LeaderReport::Silent() const {
  std::vector<LeaderLog::Hooks::Silent> silent;
  const std::map<ReplicaId, env::TcpPeerState> peers = transport_.peers();
  for (const ReplicaId voter : group_.membership().voters) {
    const auto peer = peers.find(voter);
    if (voter == self_) continue;
    if (peer == peers.end() || !peer->second.linked) {
      silent.push_back({NameOf(voter), peer == peers.end() ? std::string() : peer->second.trouble});
    } else if (const auto heard = heard_.find(voter);
               heard != heard_.end() && heard->second.at_ns + kSilentNs < looked_ns_) {
      silent.push_back({NameOf(voter), "connected, but says nothing"});
    }
  }
  std::sort(silent.begin(), silent.end(), [](const auto& a, const auto& b) { return a.name < b.name; });
  return silent;
}

}  // namespace quorate::server
