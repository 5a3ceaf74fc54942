#include "monitor/status/leader_reporter.h"

#include <algorithm>
#include <map>

#include "base/log.h"
#include "base/time_units.h"

namespace quorate::server {
namespace {

// A backlog up to these limits is normal on a busy member, and is not reported.
constexpr std::uint64_t kBacklogEntriesMax = 20'000;
constexpr std::uint64_t kBacklogBytesMax = 32 << 20;
constexpr std::uint64_t kSilenceTimeoutNs = 3 * kSecond;  // Long enough for several elections.

}  // namespace

LeaderReporter::LeaderReporter(const ServeConfig& config, const replica::Group& group,
                               const host::GroupBackend& backend, const env::TcpTransport& transport,
                               ServiceManager& manager)
    : self_(config.self),
      group_(group),
      backend_(backend),
      transport_(transport),
      manager_(manager),
      ready_log_pending_(config.uses_etcd_flags),
      log_(config.self, {[this](ReplicaId member) { return NameOf(member); }, [this] { return SilentVoters(); }}) {}

void LeaderReporter::Poll(std::uint64_t now_ns) {
  const LeaderLog::View view = CurrentView();
  for (const LeaderLog::Line& line : log_.Update(now_ns, view))
    line.is_warning ? LogWarn(line.text) : LogInfo(line.text);
  if (ready_log_pending_ && view.leader && !view.awaiting_snapshot) {
    LogInfo("ready to serve client requests");
    ready_log_pending_ = false;
  }
  if (manager_.connected()) manager_.NotifyStatus(log_.Summary(view));
}

LeaderLog::View LeaderReporter::CurrentView() const {
  const replica::GroupStatus status = group_.status();
  const std::vector<ReplicaId>& learners = group_.membership().learners;
  LeaderLog::View view;
  if (status.leadership.established) view.leader = status.leadership.leader.value_or(ReplicaId());
  view.ballot = status.leadership.ballot;
  view.learner = std::find(learners.begin(), learners.end(), self_) != learners.end();
  view.awaiting_snapshot = status.installing;
  const bool backlogged =
      status.apply_queue_entries > kBacklogEntriesMax || status.apply_queue_bytes > kBacklogBytesMax;
  view.apply_backlog = backlogged ? status.apply_queue_entries : 0;
  return view;
}

std::string LeaderReporter::NameOf(ReplicaId member) const {
  for (const coord::MemberInfo& info : backend_.members()) {
    if (info.id == member && !info.name.empty()) return info.name;
    if (info.id == member && !info.peer_urls.empty()) return info.peer_urls[0];  // It has not published its name yet.
  }
  return "member " + std::to_string(member.value);
}

std::vector<LeaderLog::Hooks::SilentVoter> LeaderReporter::SilentVoters() const {
  std::vector<LeaderLog::Hooks::SilentVoter> silent;
  const std::map<ReplicaId, env::TcpPeerState> peers = transport_.peers();
  for (const ReplicaId voter : group_.membership().voters) {
    const auto peer = peers.find(voter);
    if (voter == self_) continue;
    if (!backend_.peers().IsLinked(voter)) {
      silent.push_back({NameOf(voter), peer == peers.end() ? std::string() : peer->second.trouble});
    } else if (!backend_.peers().IsHeardWithin(voter, kSilenceTimeoutNs)) {
      silent.push_back({NameOf(voter), "connected, but says nothing"});
    }
  }
  std::sort(silent.begin(), silent.end(), [](const auto& a, const auto& b) { return a.name < b.name; });
  return silent;
}

}  // namespace quorate::server
