#include "monitor/health/pulse.h"

#include <sys/resource.h>

#include <algorithm>
#include <filesystem>
#include <numeric>
#include <system_error>

#include "base/quantities.h"
#include "base/version.h"
#include "coord/space/table.h"
#include "env/posix/sync_times.h"
#include "monitor/health/survey.h"

namespace quorate::server::health {
namespace {

constexpr std::uint64_t kFallenSilentNs = 5 * kNsPerSecond;
constexpr std::size_t kSyncSecondsKept = 60;
constexpr std::int64_t kNsPerMs = 1'000'000;

// `since` is when `holds` last became true.
void Track(bool condition, std::uint64_t now_ns, std::optional<std::uint64_t>* since) {
  *since = condition ? std::optional(since->value_or(now_ns)) : std::nullopt;
}

void FillStoreFields(const coord::Machine& machine, HealthReport* own) {
  own->feature_level = machine.feature_level();
  own->revision = machine.revision();
  own->compact_revision = machine.compact_revision();
  own->size_bytes = machine.size_bytes();
  own->in_use_bytes = machine.size_in_use_bytes();
  for (const coord::Alarm& alarm : machine.alarms()) {
    (alarm.type == coord::AlarmType::kNoSpace ? own->alarm_no_space : own->alarm_corrupt) = true;
  }
}

}  // namespace

// What never changes of the vitals, and what takes the disk to find out. While `busy`, the reactor has only `known`.
struct HealthReporter::Surveyor {
  explicit Surveyor(const ServeConfig& config) {
    std::error_code error;
    next.cluster = config.cluster;
    next.id = config.self;
    next.name = config.name;
    next.version = Version();
    next.machine = MachineMark();
    const std::string& peer = config.advertise_peer.host;
    next.on_localhost = peer == "127.0.0.1" || peer == "localhost" || peer == "::1";
    next.data_dir = std::filesystem::absolute(config.data_dir, error);
    next.feature_level_max = config.feature_level_max;
    next.quota_bytes = config.quota_bytes;
    next.compacts = config.auto_compaction.mode != host::CompactionPolicy::Mode::kOff;
    next.set_aside = SetAsideIn(next.data_dir);
    if (rlimit limit{}; ::getrlimit(RLIMIT_NOFILE, &limit) == 0) next.open_files_max = limit.rlim_cur;
    certificates.AddMember(config.etcd_tls, config.peer_tls);
    Survey();
    known = next;
  }
  void Survey() {
    next.disk = DiskSpaceAt(next.data_dir);
    next.certificates = certificates.Scan();
    if (!next.set_aside.empty()) next.set_aside = SetAsideIn(next.data_dir);  // only a start makes one
  }

  CertificateSurvey certificates;
  HealthReport next;
  HealthReport known;
  bool busy = false;
};

HealthReporter::HealthReporter(Sources sources)
    : sources_(std::move(sources)),
      began_ns_(sources_.clock.MonotonicNs()),
      surveyor_(std::make_shared<Surveyor>(sources_.config)),
      exchange_(sources_.links, sources_.group, sources_.clock, [this] { return Own(); }) {}

void HealthReporter::Poll(std::uint64_t now_ns) {
  const std::pair state(sources_.backend.cluster().leader, sources_.transport.counters().links_open);
  Track(!state.first, now_ns, &leaderless_ns_);
  sources_.meter.Watching(now_ns, sources_.backend.machine().watches().size());
  const bool due = now_ns >= next_beat_ns_;
  if (due) Beat(now_ns);
  if (std::exchange(last_broadcast_state_, state) != state || due) exchange_.Broadcast();
}

void HealthReporter::Beat(std::uint64_t now_ns) {
  next_beat_ns_ = now_ns + kNsPerSecond;
  const replica::GroupStatus status = sources_.group.status();
  std::int64_t decided = status.commit.value;
  bool mixed = false;
  for (const auto& [peer, state] : exchange_.peers()) {
    mixed = mixed || (state.linked && (!state.report || state.report->version != Version()));
    if (!state.report) continue;
    decided = std::max(decided, state.report->commit);
    // So it outlives restarts in turn. One from a clock that ran ahead would stay the newest for ever.
    const std::int64_t backup_ms = state.report->backup_ms;
    if (backup_ms <= sources_.clock.WallNs() / kNsPerMs) backup_ms_ = std::max(backup_ms_, backup_ms);
  }
  Track(mixed, now_ns, &mixed_ns_);
  lag_.See(now_ns, decided, status.applied.value);
  const TimeHistogram times = env::ReadSyncTimes();
  syncs_.push_back(
      {static_cast<std::int64_t>(std::reduce(times.counts().begin(), times.counts().end())), times.sum_seconds()});
  if (syncs_.size() > kSyncSecondsKept) syncs_.pop_front();
  if (!status.installing) sources_.recovery.Refresh();
  sources_.reactors.Count([] {});
  SurveyMachine();
}

void HealthReporter::SurveyMachine() {
  if (std::exchange(surveyor_->busy, true)) return;
  sources_.disk.InBackground(
      [surveyor = surveyor_] {
        surveyor->Survey();
        return Status::Ok();
      },
      [surveyor = surveyor_](const Status&) {
        surveyor->known = surveyor->next;
        surveyor->busy = false;
      });
}

bool HealthReporter::FellSilent(const Exchange::PeerState& state) const {
  return state.report && state.at_ns + kFallenSilentNs < sources_.clock.MonotonicNs();
}

std::int64_t HealthReporter::SecondsSince(std::optional<std::uint64_t> then_ns) const {
  return then_ns ? (sources_.clock.MonotonicNs() - *then_ns) / kNsPerSecond : 0;
}

std::vector<MemberStatus> HealthReporter::MemberStatuses() const {
  const std::map<ReplicaId, env::TcpPeerState> peers = sources_.transport.peers();
  const std::vector<ReplicaId>& voters = sources_.group.membership().voters;
  const env::KnownPeers& known_peers = sources_.memory.all();
  std::vector<MemberStatus> statuses;
  for (const coord::MemberInfo& member : sources_.backend.members()) {
    MemberStatus& status = statuses.emplace_back();
    status.id = member.id;
    status.name = member.name;
    if (!member.peer_urls.empty()) status.peer_url = member.peer_urls.front();
    if (!member.client_urls.empty()) status.client_url = member.client_urls.front();
    status.votes = std::find(voters.begin(), voters.end(), member.id) != voters.end();
    status.reached = member.id == sources_.config.self;
    if (const auto known = known_peers.find(member.id); known != known_peers.end()) status.rolled_back = known->second.rolled_back;
    if (const auto peer = peers.find(member.id); peer != peers.end()) status.problem = peer->second.trouble;
    const auto found = exchange_.peers().find(member.id);
    if (found == exchange_.peers().end()) continue;
    const Exchange::PeerState& state = found->second;
    status.reached = state.linked && !FellSilent(state);
    if (state.linked && !status.reached) status.problem = kSaysNothing;
    status.silent_ms = state.linked && !state.report ? 0 : (sources_.clock.MonotonicNs() - state.at_ns) / kNsPerMs;
    status.clock_ahead_ms = state.clock_ahead_ms;
  }
  std::stable_sort(statuses.begin(), statuses.end(), [](const MemberStatus& a, const MemberStatus& b) { return a.name < b.name; });
  return statuses;
}

HealthReport HealthReporter::Own() const {
  const replica::GroupStatus status = sources_.group.status();
  HealthReport own = surveyor_->known;
  own.wall_ms = sources_.clock.WallNs() / kNsPerMs;
  own.uptime_seconds = SecondsSince(began_ns_);
  own.members = MemberStatuses();
  own.leader = status.leadership.leader.value_or(ReplicaId());
  own.leaderless_seconds = SecondsSince(leaderless_ns_);
  own.term = status.leadership.ballot.number;
  own.commit = status.commit.value;
  own.lag_entries = lag_.entries();
  own.lag_seconds = lag_.seconds();
  own.installing = status.installing;
  own.mixed_seconds = SecondsSince(mixed_ns_);
  FillStoreFields(sources_.backend.machine(), &own);
  own.backup_ms = std::max(backup_ms_, sources_.meter.saved_wall_ns() / kNsPerMs);
  own.in_doubt_seconds = static_cast<std::int64_t>(sources_.recovery.OldestSeconds());
  own.recovery_problem = sources_.recovery.RecoveryProblem();
  own.database_problems = sources_.recovery.DatabaseProblems();
  own.disk_full = sources_.disk_full();
  own.syncs = syncs_.back().count - syncs_.front().count;
  if (own.syncs > 0) {
    own.sync_mean_us = static_cast<std::int64_t>((syncs_.back().seconds - syncs_.front().seconds) * 1e6) / own.syncs;
  }
  own.sync_waits_ms = env::SyncUnderWayNs() / kNsPerMs;
  for (const ThreadCounters::Thread& thread : sources_.reactors.threads())
    own.connections += thread.counted.connections_open;
  own.access = sources_.access;
  own.connections_max = sources_.connections_max;
  own.spaces = std::ssize(sources_.backend.machine().spaces().all());
  const std::vector<std::string> ports = sources_.port_problems();
  own.ports_failing = std::ssize(ports);
  if (!ports.empty()) own.port_problem = ports.front();
  own.integrity = sources_.integrity();
  return own;
}

std::vector<HealthReport> HealthReporter::All() const {
  std::vector<HealthReport> all{Own()};
  for (const auto& [peer, state] : exchange_.peers()) {
    if (state.report && !FellSilent(state)) all.push_back(*state.report);
  }
  return all;
}

std::vector<HealthReport> HealthReporter::AllForAnybody() const {
  std::vector<HealthReport> all = All();
  if (!sources_.backend.cluster().auth_enabled) return all;
  for (HealthReport& one : all) WithholdPlaces(&one);
  return all;
}

}  // namespace quorate::server::health
