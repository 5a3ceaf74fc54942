#include "pod/bootstrap.h"

#include <utility>

#include "backup/restore/backup_identity.h"
#include "backup/restore/restore.h"
#include "base/log.h"
#include "pod/new_cluster.h"
#include "server/ports/access_monitor.h"
#include "server/ports/startup_probe_server.h"
#include "toolkit/json.h"

namespace quorate::cli::kubernetes {
namespace {

constexpr std::chrono::milliseconds kBootstrapPollInterval(500);

// Sets member/ aside if the record shows that its member was removed or its cluster replaced. If the volume then has no
// member and the record lists the identity in next/, it activates next/.
Status ReconcileVolume(Pod& pod, const ClusterRecord& record) {
  ASSIGN_OR_RETURN(const MemberIdentity identity, pod.volume.ReadIdentity(Volume::kMember));
  if (record.replaced_clusters.contains(identity.cluster)) {
    RETURN_IF_ERROR(pod.volume.SetAside("cluster-" + Hex(identity.cluster.value)));
  } else if (record.removed.contains(identity.member)) {
    RETURN_IF_ERROR(pod.volume.SetAside(Volume::kFormer));
  } else if (identity.cluster) {
    if (!record.cluster || record.cluster == identity.cluster) return Status::Ok();
    return Status::FailedPrecondition("this volume belongs to cluster " + Hex(identity.cluster.value) +
                                      ", but the ConfigMap " + pod.names.stateful_set() + "-cluster names " +
                                      Hex(record.cluster.value) + ": nothing was changed. Give " + pod.config.name +
                                      " its own volume, or an empty one");
  }
  ASSIGN_OR_RETURN(const MemberIdentity next, pod.volume.ReadIdentity(Volume::kNext));
  const auto entry = record.pods.find(pod.names.own_ordinal());
  const bool recorded = entry != record.pods.end() && entry->second == next.member && record.cluster == next.cluster;
  return recorded ? pod.volume.ActivateNext() : Status::Ok();
}

Status CreateCluster(Pod& pod, const ClusterRecord& record) {
  ASSIGN_OR_RETURN(const StatefulSetScale scale, pod.api.ReadScale());
  if (scale.desired_replicas <= 0) return Status::Unavailable("not creating a cluster while replicas is 0");
  for (int ordinal = 1; ordinal < scale.desired_replicas; ++ordinal) {
    if (record.pods.contains(ordinal)) continue;
    return Status::Unavailable("waiting for " + pod.names.Name(ordinal) +
                               " to start: a new cluster is created only if no pod has data");
  }
  // Reuse an existing next/, because an earlier update that got no response may still add it to the record.
  ASSIGN_OR_RETURN(MemberIdentity next, pod.volume.ReadIdentity(Volume::kNext));
  if (!next.cluster) {
    RETURN_IF_ERROR(server::CheckMayFound(pod.config));
    server::ServeConfig config = pod.config;
    config.cluster = next.cluster = ClusterId(NewRandomId());
    config.self = next.member = ReplicaId(NewRandomId());
    config.members = {{config.self, config.name, config.advertise_peer}};
    config.initial_voters = {config.self};
    RETURN_IF_ERROR(pod.volume.CreateNext(std::move(config)));
  }
  ClusterRecord updated = record;
  updated.cluster = next.cluster;
  updated.pods[0] = next.member;
  RETURN_IF_ERROR(pod.api.UpdateRecord(record, updated));
  LogInfo(pod.config.name + " creates cluster " + Hex(updated.cluster.value));
  return pod.volume.ActivateNext();
}

Status RequestMembership(const Pod& pod, const ClusterRecord& record, ReplicaId id) {
  ClusterRecord updated = record;
  updated.pods[pod.names.own_ordinal()] = id;
  RETURN_IF_ERROR(pod.api.UpdateRecord(record, updated));
  if (!record.cluster) return Status::Unavailable("waiting for " + pod.names.Name(0) + " to create the cluster");
  return Status::Unavailable(
      "this pod has no data, and is waiting for the leader of cluster " + Hex(record.cluster.value) +
      " to add it. If most volumes are lost, there is no leader: restore a backup (docs/guide/kubernetes.md)");
}

Status JoinCluster(Pod& pod, const ClusterRecord& record, ReplicaId id) {
  server::ServeConfig config = pod.config;
  config.cluster = record.cluster;
  config.self = id;
  for (const auto& [member, peer] : record.members) {
    const std::optional<int> ordinal = pod.names.OrdinalOfAddress(peer);
    config.members.push_back({member, ordinal ? pod.names.Name(*ordinal) : "", peer});
    if (member != id) config.initial_voters.push_back(member);
  }
  RETURN_IF_ERROR(pod.volume.CreateNext(std::move(config)));
  LogInfo(pod.config.name + " joins cluster " + Hex(record.cluster.value) + " as member " + Hex(id.value));
  return pod.volume.ActivateNext();
}

// Returns OK once the volume holds a member. An error says what the pod is waiting for.
Status CreateOrJoinCluster(Pod& pod, const ClusterRecord& record, ReplicaId* id) {
  if (!record.cluster && pod.names.own_ordinal() == 0) return CreateCluster(pod, record);
  if (record.removed.contains(*id)) *id = ReplicaId(NewRandomId());
  return record.cluster && record.members.contains(*id) ? JoinCluster(pod, record, *id)
                                                        : RequestMembership(pod, record, *id);
}

// A file of a single space becomes the space `default`. That is a loss unless the operator has named the file.
std::vector<std::string> SpacesLackingIn(const server::BackupIdentity& backup, bool is_named,
                                         const server::RestoreReport& restored) {
  std::vector<std::string> losses;
  if (!backup.has_default() && !is_named)
    losses.push_back("space default: the newest backup holds " + backup.ToString());
  for (const std::string& name : restored.spaces_left_out) losses.push_back("space " + name + ": the backup lacks it");
  return losses;
}

Status CheckScaledToZero(const Pod& pod) {
  const Result<StatefulSetScale> scale = pod.api.ReadScale();
  if (!scale.ok() || (scale->desired_replicas == 0 && scale->current_pods == 0)) return scale.status();
  return Status::FailedPrecondition(
      "the cluster still has pods, so it was not changed. First run kubectl scale statefulset " +
      pod.names.stateful_set() + " --replicas 0, and wait until they are gone");
}

}  // namespace

Status BootstrapVolume(Pod& pod, VolumeRecovery& recovery, TerminationSignal& termination) {
  // A restart does not help a pod that waits, and would hide the reason. So the pod passes its liveness probe.
  server::StartupProbeServer probes(pod.config);
  ReplicaId id(NewRandomId());
  for (StallLogger stall_logger; !termination.requested(); termination.WaitFor(kBootstrapPollInterval)) {
    const Result<ClusterRecord> record = pod.api.ReadRecord();
    ASSIGN_OR_RETURN(const std::optional<Status> recovering, recovery.Advance(record));
    if (recovering) {
      stall_logger.Report(*recovering);
      probes.SetStatus(recovering->message());
      continue;
    }
    if (record.ok()) RETURN_IF_ERROR(ReconcileVolume(pod, *record));
    const Result<MemberIdentity> identity = pod.volume.ReadIdentity(Volume::kMember);
    if (!identity.ok() || identity->member) return identity.status();
    const Status status = record.ok() ? CreateOrJoinCluster(pod, *record, &id) : record.status();
    if (status.ok()) break;
    stall_logger.Report(status);
    probes.SetStatus(status.message());
  }
  return Status::Ok();
}

Status RestoreCluster(Pod& pod, const std::string& from, std::optional<Revision> bump, bool accept_loss) {
  if (pod.names.own_ordinal() != 0)
    return Status::InvalidArgument("QUORATE_NAME: a restore must run as " + pod.names.Name(0));
  RETURN_IF_ERROR(CheckScaledToZero(pod));
  RETURN_IF_ERROR(pod.volume.Open(pod.config.data_dir));
  ASSIGN_OR_RETURN(const ClusterRecord record, pod.api.ReadRecord());
  ASSIGN_OR_RETURN(const std::string file, server::ChooseBackup(from));
  ASSIGN_OR_RETURN(const server::BackupIdentity backup, server::ReadBackupIdentity(file));
  LogInfo(JsonString(file) + " holds " + backup.ToString());
  server::RestoreOptions options = OptionsForNewCluster(pod, bump, accept_loss);
  options.file = file;
  options.before_commit = [&](const server::RestoreReport& restored) {
    return server::RefuseLosses(SpacesLackingIn(backup, /*is_named=*/file == from, restored), accept_loss);
  };
  RETURN_IF_ERROR(pod.volume.Delete(Volume::kNext));
  ASSIGN_OR_RETURN(const server::RestoreReport report, server::Restore(options));
  for (const std::string& name : report.spaces_left_out) LogWarn("the backup lacks the space " + name);
  for (const server::CutTransaction& cut : report.rebuild.transactions) LogWarn("transaction " + cut.ToString());

  const Result<MemberIdentity> identity = pod.volume.ReadIdentity(Volume::kMember);  // May be damaged.
  const ClusterId old_cluster = identity.ok() && identity->cluster ? identity->cluster : record.cluster;
  RETURN_IF_ERROR(CheckScaledToZero(pod));  // Check again, because the restore can take long.
  RETURN_IF_ERROR(pod.api.UpdateRecord(record, RecordOfNewCluster(pod, record, old_cluster, report)));
  RETURN_IF_ERROR(pod.volume.SetAside("cluster-" + Hex(old_cluster.value)));
  RETURN_IF_ERROR(pod.volume.ActivateNext());
  LogInfo("restored " + JsonString(file) + " as cluster " + Hex(report.cluster.value) + ": the state of revision " +
          std::to_string(report.old_revision) + ", now revision " + std::to_string(report.revision) +
          ". Scale the StatefulSet up again");
  return Status::Ok();
}

}  // namespace quorate::cli::kubernetes
