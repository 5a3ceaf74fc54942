#include "cli/kubernetes/arrival.h"

#include <filesystem>
#include <system_error>
#include <utility>

#include "backup/restore/restore.h"
#include "base/log.h"
#include "cli/common/json.h"
#include "env/posix/os_random.h"

namespace quorate::cli::kubernetes {
namespace {

constexpr std::chrono::milliseconds kArrivalPause(500);

// Never 0, and positive for clients that print it as a signed number.
std::uint64_t UnusedId() {
  return env::OsRandom().Next() >> 1 | 1;
}

// Sets aside what the record says is over, and takes up what it says has begun.
Status ReconcileVolume(Pod& pod, const Record& record) {
  const Result<Owner> owner = pod.volume.OwnerOf(Volume::kMember);
  if (!owner.ok()) return owner.status();
  if (record.replaces.contains(owner->cluster)) {
    RETURN_IF_ERROR(pod.volume.SetAside("cluster-" + Hex(owner->cluster.value)));
  } else if (record.removed.contains(owner->member)) {
    RETURN_IF_ERROR(pod.volume.SetAside(Volume::kFormer));
  } else if (owner->cluster) {
    if (!record.cluster || record.cluster == owner->cluster) return Status::Ok();
    return Status::FailedPrecondition("this volume is of cluster " + Hex(owner->cluster.value) +
                                      ", and the ConfigMap " + pod.names.set() + "-cluster names " +
                                      Hex(record.cluster.value) + ": nothing was touched. Give " + pod.config.name +
                                      " its own volume, or an empty one");
  }
  const Result<Owner> next = pod.volume.OwnerOf(Volume::kNext);
  if (!next.ok()) return next.status();
  const auto entry = record.pods.find(pod.names.own());
  const bool recorded = entry != record.pods.end() && entry->second == next->member && record.cluster == next->cluster;
  return recorded ? pod.volume.ActivateNext() : Status::Ok();
}

Status FoundCluster(Pod& pod, const Record& record) {
  const Result<Scale> scale = pod.api.ReadScale();
  if (!scale.ok()) return scale.status();
  if (scale->replicas <= 0) return Status::Unavailable("founds no cluster while replicas is 0");
  for (int ordinal = 1; ordinal < scale->replicas; ++ordinal) {
    if (record.pods.contains(ordinal)) continue;
    return Status::Unavailable("waits for " + pod.names.Name(ordinal) +
                               " to start: a cluster is founded when no pod has data");
  }
  // One that is there stays: a request that got no answer may still record it.
  Result<Owner> next = pod.volume.OwnerOf(Volume::kNext);
  if (!next.ok()) return next.status();
  if (!next->cluster) {
    server::ServeConfig config = pod.config;
    config.cluster = next->cluster = ClusterId(UnusedId());
    config.self = next->member = ReplicaId(UnusedId());
    config.members = {{config.self, config.name, config.advertise_peer}};
    config.initial_voters = {config.self};
    RETURN_IF_ERROR(pod.volume.MakeNext(std::move(config)));
  }
  Record founded = record;
  founded.cluster = next->cluster;
  founded.pods[0] = next->member;
  RETURN_IF_ERROR(pod.api.Change(record, founded));
  LogInfo(pod.config.name + " founds cluster " + Hex(founded.cluster.value));
  return pod.volume.ActivateNext();
}

Status RequestMembership(const Pod& pod, const Record& record, ReplicaId id) {
  Record asking = record;
  asking.pods[pod.names.own()] = id;
  RETURN_IF_ERROR(pod.api.Change(record, asking));
  if (!record.cluster) return Status::Unavailable("waits for " + pod.names.Name(0) + " to found the cluster");
  return Status::Unavailable(
      "has no data, and waits for the leader of cluster " + Hex(record.cluster.value) +
      " to take it in. If most volumes are lost there is no leader: restore a backup (docs/kubernetes.md)");
}

Status JoinCluster(Pod& pod, const Record& record, ReplicaId id) {
  server::ServeConfig config = pod.config;
  config.cluster = record.cluster;
  config.self = id;
  for (const auto& [member, peer] : record.members) {
    const std::optional<int> ordinal = pod.names.OrdinalAt(peer);
    config.members.push_back({member, ordinal ? pod.names.Name(*ordinal) : "", peer});
    if (member != id) config.initial_voters.push_back(member);
  }
  RETURN_IF_ERROR(pod.volume.MakeNext(std::move(config)));
  LogInfo(pod.config.name + " joins cluster " + Hex(record.cluster.value) + " as member " + Hex(id.value));
  return pod.volume.ActivateNext();
}

// Ok: the volume has a member now.
Status SeekPlace(Pod& pod, const Record& record, ReplicaId* id) {
  if (!record.cluster && pod.names.own() == 0) return FoundCluster(pod, record);
  if (record.removed.contains(*id)) *id = ReplicaId(UnusedId());
  return record.cluster && record.members.contains(*id) ? JoinCluster(pod, record, *id) : RequestMembership(pod, record, *id);
}

Result<std::string> NewestBackup(const std::string& from) {
  std::error_code error;
  if (!std::filesystem::is_directory(from, error)) return from;
  std::set<std::pair<std::filesystem::file_time_type, std::string>> backups;
  for (const auto& file : std::filesystem::directory_iterator(from, error)) {
    if (file.path().extension() == ".snap") backups.emplace(file.last_write_time(error), file.path().string());
  }
  if (backups.empty()) return Status::NotFound("there is no file *.snap in " + from);
  return backups.rbegin()->second;
}

Status CheckScaledToZero(const Pod& pod) {
  const Result<Scale> scale = pod.api.ReadScale();
  if (!scale.ok() || (scale->replicas == 0 && scale->pods == 0)) return scale.status();
  return Status::FailedPrecondition("the cluster has pods, and stays as it is. First: kubectl scale statefulset " +
                                    pod.names.set() + " --replicas 0, and wait until they are gone");
}

}  // namespace

Status Arrive(Pod& pod, Termination& termination) {
  ReplicaId id(UnusedId());
  for (Hindrance hindrance; !termination.requested(); termination.Pause(kArrivalPause)) {
    const Result<Record> record = pod.api.ReadRecord();
    if (record.ok()) RETURN_IF_ERROR(ReconcileVolume(pod, *record));
    const Result<Owner> owner = pod.volume.OwnerOf(Volume::kMember);
    if (!owner.ok() || owner->member) return owner.status();
    const Status placed = record.ok() ? SeekPlace(pod, *record, &id) : record.status();
    if (placed.ok()) break;
    hindrance.Note(placed);
  }
  return Status::Ok();
}

Status RestoreCluster(Pod& pod, const std::string& from, std::optional<Revision> bump) {
  if (pod.names.own() != 0) return Status::InvalidArgument("QUORATE_NAME: a restore is for " + pod.names.Name(0));
  RETURN_IF_ERROR(CheckScaledToZero(pod));
  RETURN_IF_ERROR(pod.volume.Open(pod.config.data_dir));
  const Result<Record> record = pod.api.ReadRecord();
  if (!record.ok()) return record.status();
  const Result<std::string> file = NewestBackup(from);
  if (!file.ok()) return file.status();
  server::RestoreOptions options;
  options.file = *file;
  options.bump = bump;
  options.progress = LogInfo;
  options.config = pod.config;
  options.config.join.reset();
  options.config.data_dir = pod.volume.Path(Volume::kNext);
  options.config.token += Hex(UnusedId());  // the same backup twice makes two clusters
  options.config.members = {{ReplicaId(UnusedId()), pod.config.name, pod.config.advertise_peer}};
  server::SetIdentities(&options.config);
  RETURN_IF_ERROR(pod.volume.Delete(Volume::kNext));
  const Result<server::RestoreReport> report = server::Restore(options);
  if (!report.ok()) return report.status();

  const Result<Owner> owner = pod.volume.OwnerOf(Volume::kMember);  // it may be damaged
  const ClusterId before = owner.ok() && owner->cluster ? owner->cluster : record->cluster;
  Record restored;
  restored.cluster = report->cluster;
  restored.pods[0] = report->member;
  restored.replaces = record->replaces;
  restored.replaces.insert({record->cluster, before});
  restored.replaces.erase(ClusterId());
  RETURN_IF_ERROR(CheckScaledToZero(pod));  // that took its time
  RETURN_IF_ERROR(pod.api.Change(*record, restored));
  RETURN_IF_ERROR(pod.volume.SetAside("cluster-" + Hex(before.value)));
  RETURN_IF_ERROR(pod.volume.ActivateNext());
  LogInfo("restored " + JsonString(*file) + " as cluster " + Hex(report->cluster.value) + ": the state of revision " +
          std::to_string(report->old_revision) + ", now revision " + std::to_string(report->revision) +
          ". Scale the StatefulSet up again");
  return Status::Ok();
}

}  // namespace quorate::cli::kubernetes
