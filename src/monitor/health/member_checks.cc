// Implements CheckMember(): the disk, memory, certificates, lag and limits of one member.
#include <optional>
#include <string>
#include <utility>

#include "base/limits/refusals.h"
#include "coord/serving_state.h"
#include "monitor/health/diagnosis.h"

namespace quorate::server::health {
namespace {

constexpr std::int64_t kDiskFullBytes = 16 << 20;     // Too little for another log segment.
constexpr std::int64_t kLogReserveBytes = 512 << 20;  // The log, including the part kept for a lagging member.
constexpr std::int64_t kSlowSyncUs = 50'000;
constexpr std::int64_t kSyncSamplesMin = 5;  // A single slow sync is not reported.
constexpr std::int64_t kHangingSyncMs = 5'000;
constexpr std::int64_t kBehindSeconds = 10;
constexpr std::int64_t kRenewSeconds = 21 * kSecondsPerDay;  // Automatic renewal usually runs 30 days ahead.
constexpr std::int64_t kOpenFilesMin = 4096;

const char* GrowthNote(const HealthReport& member) {
  return member.refuses_growth ? ", and it refuses writes that add data" : "";
}

Remedy DeleteDataRemedy() {
  return {"Or delete data; writes resume automatically. To see the largest prefixes of a space",
          "quorate top --storage default"};
}

Remedy CompactAfterDeletionRemedy() {
  return {"Deleted etcd keys stay in the history until it is compacted. `quorate status` shows the revision",
          "quorate compact REVISION"};
}

std::string DescribeConsumer(const MemoryConsumer& consumer) {
  const char* data = "etcd's key names and history";
  if (consumer.model == "zookeeper") data = "znodes";
  if (consumer.model == "consul") data = "Consul's data";
  if (consumer.model == "sessions") data = "leases and sessions";
  if (consumer.model == "watches") data = "watches";
  if (consumer.model == "requests") data = "large requests";
  return Concat(FormatBytes(consumer.bytes), ": ", data, " in ",
                consumer.space.empty() ? "a space that the status page names" : "space " + consumer.space);
}

void CheckMemory(const HealthReport& member, Findings* out) {
  const Memory& memory = member.memory;
  if (!memory.IsNearlyFull()) return;

  const std::string state =
      memory.is_full ? Concat(" has no memory left for more data", GrowthNote(member))
                     : Concat(" will have no memory left for more data at ", FormatBytes(memory.threshold_bytes));
  Finding finding{memory.is_full ? Severity::kCritical : Severity::kWarning,
                  Check::kMemory,
                  member.name,
                  Concat(member.name, state, ": it uses ", FormatBytes(memory.used_bytes), " of its limit of ",
                         FormatBytes(memory.limit_bytes)),
                  {{"Raise the memory limit of its container or service, or give its machine more memory"},
                   DeleteDataRemedy(),
                   CompactAfterDeletionRemedy()}};
  for (const MemoryConsumer& consumer : memory.consumers) finding.details.push_back(DescribeConsumer(consumer));
  out->push_back(std::move(finding));
}

// It is only a note, because one second says little.
void CheckCpu(const HealthReport& member, Findings* out) {
  constexpr std::int64_t kBusyPercent = 90;
  constexpr std::int64_t kStartSeconds = 10;  // A start keeps the main thread busy.
  if (member.busiest_thread_percent < kBusyPercent || member.uptime_seconds < kStartSeconds) return;

  out->push_back(
      {Severity::kNote,
       Check::kCpu,
       member.name,
       Concat("a thread of ", member.name, " is at its CPU limit"),
       {{"If that lasts, limit the busiest callers. To see them", "quorate top --sort-by cpu_microseconds"}}});
}

Remedy RemedyFor(coord::ServingState state) {
  return {std::string(coord::RulesOf(state).fix)};
}

void CheckServingState(const HealthReport& member, Findings* out) {
  using coord::ServingState;
  if (const std::int64_t paused = member.memory.paused_spaces; paused > 0) {
    out->push_back({Severity::kCritical,
                    Check::kMemory,
                    member.name,
                    Concat(member.name, " has stepped aside (", coord::RulesOf(ServingState::kLacksMemory).name,
                           "): it has stopped applying writes in ", paused, paused == 1 ? " space" : " spaces",
                           ", and leaves their clients to the other members"),
                    {RemedyFor(ServingState::kLacksMemory)}});
  }

  // The other states that need an operator have checks of their own, which know more.
  const Degradation& degradation = member.degradation;
  const std::optional<ServingState> state = coord::ServingStateNamed(degradation.serving_state);
  if (!state || (*state != ServingState::kAwaitsConvertedData && *state != ServingState::kServerListConflict)) return;
  out->push_back(
      {Severity::kWarning,
       Check::kDegraded,
       member.name,
       Concat(member.name, " serves no client (", degradation.serving_state, "): ", degradation.serving_reason),
       {RemedyFor(*state)}});
}

void CheckDiskSpace(const HealthReport& member, Findings* out) {
  const DiskSpace& disk = member.disk;
  const bool size_known = disk.size_bytes > 0;
  // Leave space for an incoming snapshot and for the keyspace that is built from it.
  const std::int64_t needed_bytes = kLogReserveBytes + 2 * member.size_bytes;
  const std::string free_space =
      Concat(FormatBytes(disk.free_bytes), " of ", FormatBytes(disk.size_bytes), " are free");
  const Remedy free_up_space{
      "Enlarge that disk or delete other files on it, but never files in the data directory; no restart is needed",
      Concat("df -h ", ShellQuote(member.data_dir, "DIR"))};
  if (member.disk_reserve_reached && !member.disk_full) {
    out->push_back({Severity::kCritical,
                    Check::kDiskFull,
                    member.name,
                    Concat("the disk of ", member.name, " is full, apart from a reserve for deletions",
                           GrowthNote(member), ": ", free_space),
                    {free_up_space, DeleteDataRemedy(), CompactAfterDeletionRemedy()}});
  } else if (member.disk_full || (size_known && disk.free_bytes < kDiskFullBytes)) {
    Finding finding{Severity::kCritical,
                    Check::kDiskFull,
                    member.name,
                    Concat("the disk of ", member.name, " is full",
                           member.disk_full ? ", and it refuses writes: " : ": ", free_space),
                    {free_up_space}};
    if (disk.free_bytes > needed_bytes) finding.message += ", so its user's quota or the inodes are used up";
    // A member leads in spite of a full disk if too few of its peers are healthy.
    if (member.leader && member.leader == member.id && member.VoterCount() > 2) {
      finding.fixes.push_back(
          {"It still leads, so writes fail. If a majority of the members is up and has free space, stop this one with "
           "SIGTERM, which transfers the leadership of all its spaces"});
    }
    out->push_back(std::move(finding));
  } else if (size_known && disk.free_bytes < needed_bytes) {
    out->push_back({Severity::kWarning,
                    Check::kDiskSpace,
                    member.name,
                    Concat(member.name, " is low on disk space: ", free_space, ", and the log and snapshots may need ",
                           FormatBytes(needed_bytes)),
                    {free_up_space}});
  }
}

void CheckDegraded(const HealthReport& member, Findings* out) {
  const Degradation& degradation = member.degradation;
  if (degradation.reason.empty()) return;
  if (degradation.recovering) {
    out->push_back({Severity::kWarning,
                    Check::kDegraded,
                    member.name,
                    Concat(member.name, " is recovering after it was degraded (", degradation.reason, ")"),
                    {{"Wait: it returns automatically, and takes longer after each relapse. To find the cause, check "
                      "the kernel log on its machine",
                      "dmesg --level err,warn"}}});
    return;
  }
  Finding finding{Severity::kCritical,
                  Check::kDegraded,
                  member.name,
                  Concat(member.name, " is degraded because ", degradation.description),
                  {RemedyFor(coord::ServingState::kDiskDegraded)}};
  if (degradation.stepped_aside) {
    finding.message += ". It leads nothing, and sends its clients to other members";
    finding.fixes.push_back(ReplaceRemedy("If the disk is failing", member.name));
  } else if (member.VoterCount() > 2) {
    finding.fixes.push_back(
        {"It steps aside only for a majority of healthy members of this version. Repair or start "
         "the other members, and do not stop any of them",
         "quorate status"});
  }
  out->push_back(std::move(finding));
}

void CheckSyncLatencyAndLag(const HealthReport& member, Findings* out) {
  if (member.sync_in_flight_ms >= kHangingSyncMs) {
    out->push_back({Severity::kCritical,
                    Check::kSlowDisk,
                    member.name,
                    Concat("the disk of ", member.name, " hangs: a write or sync has not returned for ",
                           FormatSeconds(member.sync_in_flight_ms / 1000)),
                    {{"Check the kernel log on its machine", "dmesg --level err,warn"},
                     ReplaceRemedy("If the disk is failing", member.name)}});
  } else if (member.syncs >= kSyncSamplesMin && member.sync_mean_us >= kSlowSyncUs) {
    out->push_back({Severity::kWarning,
                    Check::kSlowDisk,
                    member.name,
                    Concat("the disk of ", member.name, " is slow: in the last minute a sync took ",
                           member.sync_mean_us / 1000, " ms on average, and every write waits for one"),
                    {{"Give the member a dedicated disk that syncs in under 10 ms. To see the load on the current disk",
                      "iostat -x 1"}}});
  }
  if (member.installing) {
    out->push_back(
        {Severity::kWarning,
         Check::kBehind,
         member.name,
         Concat(member.name,
                " is loading a snapshot from the leader, and sends its clients away until it has caught up"),
         {{"Wait, and do not stop another member meanwhile; the leader's --snapshot-rate limits the speed"}}});
    if (member.leader == member.id) {
      out->back().fixes.push_back(
          {"This member is the leader itself. If its log names a damaged snapshot, and no other member has the data, "
           "restore a backup into an empty data directory",
           "quorate snapshot restore --help"});
    }
  } else if (member.lag_seconds >= kBehindSeconds && member.degradation.reason.empty() &&
             member.memory.paused_spaces == 0) {
    out->push_back(
        {Severity::kWarning,
         Check::kBehind,
         member.name,
         Concat(member.name, " is ", member.lag_entries, " entries and ", FormatSeconds(member.lag_seconds), " behind"),
         {{"If the lag does not shrink, the member needs a faster disk or network, more --memory, or less load. To "
           "compare the members",
           "quorate status"}}});
  }
}

void CheckCertificate(const HealthReport& member, const Certificate& certificate, Findings* out) {
  const std::string subject = Concat("the certificate in ", certificate.flag, " of ", member.name,
                                     certificate.file.empty() ? "" : Concat(" (", certificate.file, ")"));
  const Remedy renew{
      "Replace the files with renewed ones, for example from quorate tls renew; they are reloaded without a restart. "
      "To see the names and the issuer",
      Concat("openssl x509 -noout -text -in ", ShellQuote(certificate.file, "FILE"))};
  const std::int64_t seconds_left = certificate.not_after - member.wall_ms / 1000;
  if (!certificate.problem.empty()) {
    out->push_back({Severity::kWarning,
                    Check::kCertificate,
                    member.name,
                    Concat(subject, " cannot be used: ", certificate.problem),
                    {{"Fix the files: a running member keeps using the old certificate, but cannot be restarted"}}});
  } else if (seconds_left <= 0) {
    out->push_back({Severity::kCritical,
                    Check::kCertificate,
                    member.name,
                    Concat(subject, " expired ", FormatSeconds(-seconds_left), " ago: every new connection fails"),
                    {renew}});
  } else if (seconds_left < kRenewSeconds) {
    out->push_back({Severity::kWarning,
                    Check::kCertificate,
                    member.name,
                    Concat(subject, " expires in ", FormatSeconds(seconds_left)),
                    {renew}});
  }
}

void CheckDescriptors(const HealthReport& member, Findings* out) {
  if (member.connections_max <= 0) return;
  if (member.open_files_max >= kOpenFilesMin && 5 * member.connections < 4 * member.connections_max) return;
  Finding finding{member.connections >= member.connections_max ? Severity::kCritical : Severity::kWarning,
                  Check::kDescriptors,
                  member.name,
                  Concat(member.name, " may open ", member.open_files_max, " files and accepts up to ",
                         member.connections_max, " client connections; it has ", member.connections),
                  {}};
  if (member.open_files_max < member.connections_max + kOpenFilesMin) {
    finding.fixes.push_back(
        {"Restart it with `ulimit -n 65536`, or with LimitNOFILE=65536 under [Service]", "systemctl edit quorate"});
  } else {
    finding.fixes.push_back(
        {"Spread clients over all members, and check whether a client leaks connections", "ss -tn state established"});
  }
  out->push_back(std::move(finding));
}

void CheckPorts(const HealthReport& member, Findings* out) {
  if (member.ports_failing <= 0) return;
  const std::string ports = member.ports_failing == 1 ? "a port" : Concat(member.ports_failing, " ports");
  const bool forbidden = member.port_problem.find("--require-auth") != std::string::npos;
  out->push_back({Severity::kWarning,
                  Check::kSpaces,
                  member.name,
                  Concat(member.name, " cannot open ", ports,
                         " of spaces: ", member.port_problem.empty() ? "its log says why" : member.port_problem),
                  {forbidden ? Remedy{"Change the members' flags as the message says"}
                             : Remedy{"Check on its machine which process uses the port", "ss -lntup"},
                   {"Or change or remove the space's port", "quorate space update --help"}}});
}

void CheckRefusals(const HealthReport& member, Findings* out) {
  constexpr std::int64_t kRepeatedRefusals = 3;
  for (const Refusals& refusals : member.refusals) {
    const LimitInfo* limit = FindLimit(refusals.limit);
    if (limit == nullptr || refusals.count < kRepeatedRefusals) continue;
    out->push_back(
        {Severity::kWarning,
         Check::kLimits,
         member.name,
         Concat(member.name, " has recently refused clients ", refusals.count, " times, because ", limit->cause),
         {{std::string(limit->remedy)}}});
  }
}

}  // namespace

void CheckMember(const HealthReport& member, Findings* out) {
  CheckDiskSpace(member, out);
  CheckMemory(member, out);
  CheckCpu(member, out);
  CheckServingState(member, out);
  CheckDegraded(member, out);
  CheckSyncLatencyAndLag(member, out);
  for (const Certificate& certificate : member.certificates) CheckCertificate(member, certificate, out);
  CheckDescriptors(member, out);
  CheckPorts(member, out);
  CheckRefusals(member, out);
  if (!member.journal_problem.empty()) {
    out->push_back(
        {Severity::kWarning,
         Check::kJournal,
         member.name,
         Concat("the change journal of ", member.name, " has recently dropped records: ", member.journal_problem),
         {{"repair its disk or record less, and see with `quorate history` whether other members cover the gap"}}});
  }
  if (member.log_was_cut) {
    out->push_back(
        {Severity::kWarning,
         Check::kDirectory,
         member.name,
         Concat(member.name,
                " has started on a truncated log, so a space with no other voter may lack acknowledged writes"),
         {{"Restore a newer backup if there is one. To accept the loss instead",
           Concat("rm ", ShellQuote(member.data_dir, "DIR"), "/wal/cut-short")}}});
  }
  if (member.archive_folder.empty()) return;
  const std::string archive = Concat(ShellQuote(member.data_dir, "DIR"), "/", ShellQuote(member.archive_folder, "DIR"));
  std::vector<Remedy> fixes;
  const MemberStatus* const self = member.FindMember(member.id);
  const bool knows_spaces = self != nullptr && self->is_voter;  // It becomes a voter only when it has caught up.
  if (member.spaces > 0 || !knows_spaces) {
    fixes.push_back(
        {"If a space has had no leader since then, this may be its only data. To accept the loss of its "
         "last writes, run this on that machine",
         Concat("quorate space restore NAME --replace --accept-data-loss --from-data-dir ", archive)});
  }
  fixes.push_back(
      {"The outdated data is still on its machine. After a recovery or a promotion, it may have writes that "
       "the cluster lacks. Otherwise it can be deleted once every space has a leader",
       Concat("rm -r ", archive)});
  out->push_back({Severity::kNote, Check::kReplaced, member.name,
                  Concat(member.name, " once restarted with outdated data, and has rejoined as a new member"),
                  std::move(fixes)});
}

}  // namespace quorate::server::health
