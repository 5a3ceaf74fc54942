#include "monitor/health/health_reporter.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <numeric>
#include <system_error>

#include "base/hex.h"
#include "base/limits/refusals.h"
#include "base/time_units.h"
#include "base/version.h"
#include "coord/cluster/history.h"
#include "coord/consul/change_feed.h"
#include "coord/space/space_table.h"
#include "coord/znode/tree.h"
#include "env/posix/sync_times.h"
#include "monitor/health/host_probes.h"
#include "wal/segment_jobs.h"

namespace quorate::server::health {
namespace {

constexpr std::uint64_t kSilenceTimeoutNs = 5 * kSecond;
constexpr std::size_t kSyncSecondsKept = 60;

// Keeps `since` at the time when `condition` last became true, or unset while it is false.
void TrackSince(bool condition, std::uint64_t now_ns, std::optional<std::uint64_t>* since) {
  *since = condition ? std::optional(since->value_or(now_ns)) : std::nullopt;
}

void FillStoreFields(coord::Machine& machine, HealthReport* report) {
  report->history = machine.history().id() == 0 ? "" : Hex(machine.history().id());
  report->feature_level = machine.feature_level();
  report->revision = machine.revision();
  report->compact_revision = machine.compact_revision();
  report->size_bytes = machine.size_bytes();
  report->in_use_bytes = machine.size_in_use_bytes();
  report->znode_bytes = machine.znodes().tree().bytes();
  report->consul_bytes = machine.consul().bytes();
  for (const coord::Alarm& alarm : machine.alarms()) {
    (alarm.type == coord::AlarmType::kNoSpace ? report->alarm_no_space : report->alarm_corrupt) = true;
  }
}

// Keeps the first `most` problems, and counts the rest. Clients can cause any number of problems. Peers would reject a
// health report above 64 KiB, and then consider this member silent.
std::vector<std::string> Abridge(std::vector<std::string> problems, std::size_t most, const std::string& subjects) {
  constexpr std::size_t kProblemBytesMax = 600;
  if (const std::size_t count = problems.size(); count > most) {
    problems.resize(most);
    problems.push_back("other " + subjects + ": " + std::to_string(count - most) + " more problems");
  }
  for (std::string& problem : problems) problem.resize(std::min(problem.size(), kProblemBytesMax));
  return problems;
}

// A full quota or disk has its own check, which ends as soon as there is space again.
std::vector<Refusals> RecentRefusals() {
  std::vector<Refusals> refusals;
  for (const RefusalCount& count : ReadRefusalCounts()) {
    if (count.recent == 0 || count.limit == Limit::kStorage) continue;
    refusals.push_back({std::string(InfoOf(count.limit).name), static_cast<std::int64_t>(count.recent)});
  }
  return refusals;
}

}  // namespace

// Holds the fields of the report that are constant or that need disk access. While `busy` is set, a background thread
// owns `pending` and `certificates`, and the main thread reads only `latest`.
struct HealthReporter::HostProbe {
  explicit HostProbe(const ServeConfig& config) {
    std::error_code error;
    pending.cluster = config.cluster;
    pending.id = config.self;
    pending.name = config.name;
    pending.version = Version();
    pending.machine = MachineFingerprint();
    const std::string& peer = config.advertise_peer.host;
    pending.on_localhost = peer == "127.0.0.1" || peer == "localhost" || peer == "::1";
    pending.data_dir = std::filesystem::absolute(config.data_dir, error);
    pending.feature_level_max = config.feature_level_max;
    pending.election_ms = NsToMs(config.election_ns);
    pending.quota_bytes = config.quota_bytes;
    pending.auto_compaction = config.auto_compaction.mode != host::CompactionPolicy::Mode::kOff;
    pending.archive_folder = FindArchiveFolder(pending.data_dir);
    if (rlimit limit{}; ::getrlimit(RLIMIT_NOFILE, &limit) == 0) pending.open_files_max = limit.rlim_cur;
    certificates.AddMember(config.etcd_tls, config.peer_tls);
    Refresh();
    latest = pending;
  }
  void Refresh() {
    pending.disk = DiskSpaceAt(pending.data_dir);
    pending.certificates = certificates.Scan();
    pending.log_was_cut = ::access((pending.data_dir + "/wal/").append(wal::kCutShortName).c_str(), F_OK) == 0;
    if (!pending.archive_folder.empty())
      pending.archive_folder = FindArchiveFolder(pending.data_dir);  // Only a restart can add a new one.
  }

  CertificateScanner certificates;
  HealthReport pending;
  HealthReport latest;
  bool busy = false;
};

HealthReporter::HealthReporter(Sources sources)
    : sources_(std::move(sources)),
      start_ns_(sources_.clock.MonotonicNs()),
      probe_(std::make_shared<HostProbe>(sources_.config)),
      exchange_(sources_.config.self, sources_.links, sources_.group, sources_.clock,
                [this] { return LocalReport(); }) {}

void HealthReporter::Poll(std::uint64_t now_ns) {
  const std::pair state(sources_.backend.cluster().leader, sources_.transport.counters().links_open);
  TrackSince(!state.first, now_ns, &leaderless_since_ns_);
  const bool due = now_ns >= next_sample_ns_;
  if (due) SampleMetrics(now_ns);
  if (std::exchange(last_broadcast_state_, state) != state || due) exchange_.Broadcast();
}

void HealthReporter::SampleMetrics(std::uint64_t now_ns) {
  next_sample_ns_ = now_ns + kSecond;
  const replica::GroupStatus status = sources_.group.status();
  std::int64_t committed = status.commit.value;
  bool mixed = false;
  for (const auto& [peer, state] : exchange_.peers()) {
    if (!state.report) continue;
    mixed = mixed || state.report->version != Version();
    committed = std::max(committed, state.report->commit);
    // Adopting the peers' value lets it survive a rolling restart. Ignore a time in the future, which comes from a fast
    // clock and would hide later backups.
    const std::int64_t backup_ms = state.report->backup_ms;
    if (backup_ms <= NsToMs(sources_.clock.WallNs())) backup_ms_ = std::max(backup_ms_, backup_ms);
  }
  TrackSince(mixed, now_ns, &mixed_versions_since_ns_);
  lag_.Update(now_ns, committed, status.applied.value);
  const TimeHistogram times = env::ReadSyncTimes();
  syncs_.push_back(
      {static_cast<std::int64_t>(std::reduce(times.counts().begin(), times.counts().end())), times.sum_seconds()});
  if (syncs_.size() > kSyncSecondsKept) syncs_.pop_front();
  if (!status.installing) sources_.recovery.Refresh();
  sources_.reactors.CollectMetrics([] {});
  StartHostProbe();
}

void HealthReporter::StartHostProbe() {
  if (std::exchange(probe_->busy, true)) return;
  sources_.disk.InBackground(
      [probe = probe_] {
        probe->Refresh();
        return Status::Ok();
      },
      [probe = probe_](const Status&) {
        probe->latest = probe->pending;
        probe->busy = false;
      });
}

bool HealthReporter::IsReachable(ReplicaId peer) const {
  return sources_.backend.peers().IsHeardWithin(peer, kSilenceTimeoutNs);
}

std::int64_t HealthReporter::SecondsSince(std::optional<std::uint64_t> since_ns) const {
  return since_ns ? (sources_.clock.MonotonicNs() - *since_ns) / kSecond : 0;
}

std::vector<MemberStatus> HealthReporter::MemberStatuses() const {
  const std::map<ReplicaId, env::TcpPeerState> peers = sources_.transport.peers();
  const std::vector<ReplicaId>& voters = sources_.group.membership().voters;
  const coord::PlacementPolicy& policy = sources_.backend.machine().spaces().policy();
  std::vector<MemberStatus> statuses;
  for (const coord::MemberInfo& member : sources_.backend.members()) {
    MemberStatus& status = statuses.emplace_back();
    status.id = member.id;
    status.name = member.name;
    if (!member.peer_urls.empty()) status.peer_url = member.peer_urls.front();
    if (!member.client_urls.empty()) status.client_url = member.client_urls.front();
    status.is_voter = std::find(voters.begin(), voters.end(), member.id) != voters.end();
    status.zone = policy.ZoneOf(member.name);
    if (const coord::NodeRole role = policy.RoleOf(member.name, member.learner); role != coord::NodeRole::kRegular)
      status.role = coord::NameOf(role);
    status.reachable = member.id == sources_.config.self;
    status.rolled_back = sources_.replacer.IsRolledBack(member.id);
    if (const LossReport* loss = sources_.replacer.FindReport(member.id)) {
      status.log_term = static_cast<std::int64_t>(loss->log_term);
      status.log_index = static_cast<std::int64_t>(loss->log_index.value);
      status.data_dir = loss->data_dir;
    }
    if (const auto peer = peers.find(member.id); peer != peers.end()) status.problem = peer->second.trouble;
    const auto found = exchange_.peers().find(member.id);
    if (found == exchange_.peers().end()) continue;
    const ReportExchange::PeerState& state = found->second;
    status.reachable = IsReachable(member.id);
    if (sources_.backend.peers().IsLinked(member.id) && !status.reachable) status.problem = kSilentPeerProblem;
    status.silent_ms = NsToMs(sources_.backend.peers().SilenceNs(member.id));
    status.clock_ahead_ms = state.clock_ahead_ms;
    status.incarnation = static_cast<std::int64_t>(state.incarnation.value);
    status.round_trip_us = status.reachable ? state.RoundTripUs() : -1;
  }
  std::stable_sort(statuses.begin(), statuses.end(),
                   [](const MemberStatus& a, const MemberStatus& b) { return a.name < b.name; });
  return statuses;
}

HealthReport HealthReporter::LocalReport() const {
  const replica::GroupStatus status = sources_.group.status();
  HealthReport report = probe_->latest;
  report.wall_ms = NsToMs(sources_.clock.WallNs());
  report.uptime_seconds = SecondsSince(start_ns_);
  report.members = MemberStatuses();
  report.leader = status.leadership.leader.value_or(ReplicaId());
  report.leaderless_seconds = SecondsSince(leaderless_since_ns_);
  report.term = status.leadership.ballot.number;
  report.commit = status.commit.value;
  report.log_term = static_cast<std::int64_t>(status.log_term);
  report.log_index = static_cast<std::int64_t>(status.last_index.value);
  report.lag_entries = lag_.entries();
  report.lag_seconds = lag_.seconds();
  report.installing = status.installing || sources_.group.awaits_snapshot();
  report.mixed_versions_seconds = SecondsSince(mixed_versions_since_ns_);
  FillStoreFields(sources_.backend.machine(), &report);
  report.backup_ms = std::max(backup_ms_, NsToMs(sources_.backup_wall_ns));
  report.in_doubt_seconds = static_cast<std::int64_t>(sources_.recovery.OldestPreparedAgeSeconds());
  report.recovery_problem = sources_.recovery.RecoveryProblem();
  report.database_problems = Abridge(sources_.recovery.DatabaseProblems(), 20, "databases");
  sources_.fill_disk_state(&report);
  report.syncs = syncs_.back().count - syncs_.front().count;
  if (report.syncs > 0) {
    report.sync_mean_us =
        static_cast<std::int64_t>((syncs_.back().seconds - syncs_.front().seconds) * 1e6) / report.syncs;
  }
  for (const ThreadCounters::Thread& thread : sources_.reactors.threads()) {
    report.connections += thread.metrics.connections_open;
    report.busiest_thread_percent =
        std::max(report.busiest_thread_percent, static_cast<std::int64_t>(100 * thread.utilization));
  }
  report.old_site = sources_.old_site();
  report.refusals = RecentRefusals();
  report.access = sources_.access;
  report.connections_max = sources_.connections_max;
  report.spaces = std::ssize(sources_.backend.machine().spaces().all());
  const std::vector<std::string> ports = sources_.port_problems();
  report.ports_failing = std::ssize(ports);
  for (const std::string& problem : Abridge(ports, 5, "ports"))
    report.port_problem += (report.port_problem.empty() ? "" : "; ") + problem;
  report.integrity = sources_.integrity();
  sources_.fill_consul_state(&report);
  for (const IgnoredSetting& setting : sources_.config.ignored_settings)
    report.ignored_settings.push_back(setting.name + ": " + setting.consequence);
  report.in_pod = sources_.config.in_pod;
  return report;
}

std::vector<HealthReport> HealthReporter::AllReports() const {
  std::vector<HealthReport> reports{LocalReport()};
  for (const auto& [peer, state] : exchange_.peers()) {
    if (state.report && IsReachable(peer)) reports.push_back(*state.report);
  }
  return reports;
}

std::vector<HealthReport> HealthReporter::AllReportsForClients() const {
  std::vector<HealthReport> reports = AllReports();
  if (!sources_.backend.cluster().auth_enabled) return reports;
  for (HealthReport& report : reports) RedactReport(&report);
  return reports;
}

}  // namespace quorate::server::health
