#include "spaces/health/disk_monitor.h"

#include <string>
#include <utility>

#include "base/log.h"
#include "base/probe.h"
#include "base/time_units.h"

namespace quorate::spaces {
namespace {

constexpr std::uint64_t kStandstillFreshNs = 300 * kMillisecond;  // A group repeats its finding every 100 ms.

// The log and the snapshots may be on different volumes. A start removes files with these suffixes.
constexpr const char* kProbeFiles[] = {"wal/probe.new", "snapshots/probe.gone"};

Status AllocateAndSync(env::Disk& disk, const std::string& path, std::uint64_t bytes) {
  ASSIGN_OR_RETURN(const std::unique_ptr<env::File> file, disk.Create(path));
  RETURN_IF_ERROR(file->Write(0, "probe"));  // Preallocate would fill an empty file with zeros.
  RETURN_IF_ERROR(file->Preallocate(bytes));
  return file->Sync();
}

Status ProbeFiles(env::Disk& disk, std::uint64_t bytes) {
  for (const char* path : kProbeFiles) {
    const Status probed = AllocateAndSync(disk, path, bytes);
    if (disk.Exists(path)) RETURN_IF_ERROR(disk.Remove(path));
    RETURN_IF_ERROR(probed);
  }
  return Status::Ok();
}

}  // namespace

DiskMonitor::DiskMonitor(SpaceContext& context, ReplicaSet& replicas) : context_(context), replicas_(replicas) {
  context_.router.AddObserver(this);
  replicas_.AddObserver(this);
}

DiskMonitor::~DiskMonitor() {
  replicas_.RemoveObserver(this);
  context_.router.RemoveObserver(this);
}

void DiskMonitor::Tick() {
  ObserveDisk();
  context_.router.SetOwnDisk(OwnNotice());
  for (const auto& [tag, peer] : context_.peers().all()) ProbeIfNeeded(peer.node);
  Publish();
}

void DiskMonitor::ObserveDisk() {
  const host::HostOptions& options = context_.options.host;
  const std::uint64_t now_ns = context_.now_ns();
  const std::uint64_t standstill_seen_ns = options.storage_progress->standstill_seen_ns;
  const DiskFault previous = state_.reason();
  state_.Observe(now_ns, {.log_waits = context_.node.log.waits_for_disk(),
                          .log_position = context_.node.log.position(),
                          .full = options.group.refuse && options.group.refuse() == replica::Fate::kNoRoom,
                          .standstill = standstill_seen_ns != 0 && now_ns < standstill_seen_ns + kStandstillFreshNs});
  if (previous == DiskFault::kNone && state_.reason() != DiskFault::kNone) {
    QUORATE_PROBE(spaces_node_is_degraded);
    LogWarn("this node is degraded because " + std::string(DescriptionOf(state_.reason())) +
            ". Where a majority of other nodes is healthy, they take over its leaderships and its clients");
  } else if (previous != DiskFault::kNone && state_.reason() == DiskFault::kNone) {
    LogInfo("this node is no longer degraded");
  }
}

host::DiskNotice DiskMonitor::OwnNotice() const {
  return {.degraded = state_.stage() != replica::DiskStage::kHealthy,
          .working = state_.IsWorking(context_.now_ns()),
          .needs_file_probe = state_.fault() != DiskFault::kLogOverdue,
          .fault_number = state_.fault() == DiskFault::kNone ? 0 : state_.fault_number()};
}

void DiskMonitor::OnPeerStatus(NodeId node) {
  const LinkId link = context_.router.LinkOf(node);
  if (Peer& peer = peers_[node]; !link || peer.link != link) peer = {link};
  ProbeIfNeeded(node);
  Publish();
}

void DiskMonitor::ProbeIfNeeded(NodeId node) {
  Peer& peer = peers_[node];
  const host::DiskNotice notice = context_.peers().DiskOf(node);
  const std::uint64_t fault_number = notice.fault_number;
  const std::uint64_t start_ns = context_.now_ns();
  const bool wanted = fault_number > peer.echo && state_.fault() == DiskFault::kNone;
  if (!wanted || peer.probing || start_ns < peer.next_probe_ns) return;
  peer.probing = true;
  const LinkId link = context_.router.LinkOf(node);
  const Done done = lifetime_.Guard([this, node, link, fault_number, start_ns](const Status& status) {
    const bool passed = status.ok() && context_.now_ns() < start_ns + stall_ns_;
    if (context_.router.LinkOf(node) == link) OnProbed(node, fault_number, passed);
  });
  context_.node.log.Sync(lifetime_.Guard([this, done, with_files = notice.needs_file_probe] {
    if (!with_files) {
      done(Status::Ok());
      return;
    }
    context_.node.disk.InBackground(
        [&disk = context_.node.disk, bytes = context_.options.probe_bytes] { return ProbeFiles(disk, bytes); }, done);
  }));
}

void DiskMonitor::OnProbed(NodeId node, std::uint64_t fault_number, bool passed) {
  const std::uint64_t now_ns = context_.now_ns();
  Peer& peer = peers_.at(node);
  peer.probing = false;
  if (!passed) probes_count_from_ns_ = now_ns + 2 * stall_ns_;
  if (now_ns < probes_count_from_ns_) {
    peer.next_probe_ns = now_ns + stall_ns_;
    return;
  }
  peer.echo = fault_number;
  context_.router.SetOwnDisk(OwnNotice());
  context_.router.SendEcho(node, fault_number);
}

// Passes the health to all groups if it has changed. A healthy node needs to know only which peers are degraded.
void DiskMonitor::Publish() {
  const bool degraded = state_.stage() != replica::DiskStage::kHealthy;
  const bool has_fault = state_.fault() != DiskFault::kNone;
  PeerDisks peer_disks;
  for (const auto& [tag, peer] : context_.peers().all()) {
    const host::DiskNotice notice = context_.peers().DiskOf(tag);
    const bool working = degraded && notice.working;
    const bool proven = working && has_fault && notice.echo == state_.fault_number();
    if (notice.degraded || working) peer_disks[tag] = {notice.degraded, working, proven};
  }
  if (state_.stage() == health_.stage && state_.blocks() == health_.blocks && peer_disks == peer_disks_) return;
  peer_disks_ = peer_disks;
  health_ = {state_.stage(), state_.blocks(), [peer_disks = std::move(peer_disks)](ReplicaId replica) {
               const auto found = peer_disks.find(replica);
               return found == peer_disks.end() ? replica::PeerDisk() : found->second;
             }};
  context_.system_group.group().SetDiskHealth(health_);
  for (const auto& [group, replica] : replicas_.all()) {
    replica->RunOnHost([health = health_](host::GroupHost& host) { host.group().SetDiskHealth(health); });
  }
}

}  // namespace quorate::spaces
