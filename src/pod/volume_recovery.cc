#include "pod/volume_recovery.h"

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "backup/restore/directory_set.h"
#include "backup/restore/restore_spaces.h"
#include "base/hex.h"
#include "base/log.h"
#include "base/quantities.h"
#include "pod/new_cluster.h"
#include "toolkit/output.h"

namespace quorate::cli::kubernetes {
namespace {

constexpr std::size_t kRecordedReportBytesMax = 128 << 10;

// The most important lines come first, because the record may not have room for all.
std::vector<std::string> RecoveryReportLines(const Pod& pod, ClusterId old_cluster, const RecoveryOffers& offers,
                                             const server::RestoreReport& restored) {
  const std::string old_id = Hex(old_cluster.value);
  std::vector<std::string> lines = {absl::StrCat("recovered cluster ", old_id, " from the volume of ", pod.config.name,
                                                 " as cluster ", Hex(restored.cluster.value),
                                                 ": the state of revision ", restored.old_revision, ", now revision ",
                                                 restored.revision)};
  const std::int64_t last_write_ns = restored.rebuild.spaces.front().last_wall_ns;
  lines.push_back("all writes after that volume's snapshot are lost" +
                  (last_write_ns == 0 ? "" : ". Its last write in default is from " + FormatTime(last_write_ns)));
  for (const auto& [ordinal, offer] : offers) {
    if (offer.replicas.empty()) lines.push_back(pod.names.Name(ordinal) + " has no usable data of the old cluster");
  }

  if (!restored.spaces_left_out.empty())
    lines.push_back("these spaces are NOT restored: " + server::AbbreviateNames(restored.spaces_left_out));
  for (std::string& line : DescribeBetterReplicas(offers, pod.names.own_ordinal(), pod.names, pod.config.data_dir))
    lines.push_back(std::move(line));
  for (const server::CutTransaction& cut : restored.rebuild.transactions)
    lines.push_back("transaction " + cut.ToString());
  for (const server::RebuiltSpaceReport& space : restored.rebuild.spaces) lines.push_back(space.ToString());
  return lines;
}

}  // namespace

Result<std::optional<Status>> VolumeRecovery::Advance(const Result<ClusterRecord>& record) {
  using Progress = std::optional<Status>;
  if (!request_.cluster || (record.ok() && record->replaced_clusters.contains(request_.cluster))) return Progress();
  ASSIGN_OR_RETURN(const MemberIdentity identity, pod_.volume.ReadIdentity(Volume::kMember));
  const bool has_old_data = identity.cluster == request_.cluster;
  if (identity.cluster && !has_old_data) {
    LogInfo("QUORATE_RECOVER_CLUSTER has no effect, because this volume belongs to cluster " +
            Hex(identity.cluster.value));
    return Progress();
  }
  if (!record.ok()) return Progress(record.status());

  if (offer_.empty()) RETURN_IF_ERROR(PrepareOffer(has_old_data));
  const auto published = record->offers.find(pod_.names.own_ordinal());
  if (published == record->offers.end() || published->second != offer_) return Progress(PublishOffer(*record));
  // The recovery may be long past, and forgotten by a record that was lost. An empty pod must still be able to join.
  if (!has_old_data && record->cluster && record->cluster != request_.cluster) return Progress();

  const Result<RecoveryOffers> offers = CollectOffers(*record);
  if (!offers.ok()) return Progress(offers.status());
  if (const Status chosen = CheckChosen(*offers); !chosen.ok()) return Progress(chosen);
  if (!restored_) RETURN_IF_ERROR(RestoreOwnVolume());
  return Progress(Commit(*record, *offers));
}

Status VolumeRecovery::PrepareOffer(bool has_old_data) {
  RecoveryOffer offer{request_.cluster, NewRandomId(), {}};
  if (has_old_data) {
    Result<server::ReplicaReports> found =
        server::InspectDirectory(pod_.volume.Path(Volume::kMember), request_.cluster, pod_.volume.Path("scratch"));
    const StatusCode code = found.status().code();
    if (code == StatusCode::kDataLoss || code == StatusCode::kNotFound) {
      LogWarn("this volume is of no use for the recovery: " + found.status().message());
    } else {
      ASSIGN_OR_RETURN(offer.replicas, std::move(found));
    }
  }

  for (const auto& [group, replica] : offer.replicas) LogInfo("this volume has " + replica.ToString());
  offer_ = EncodeOffer(offer);
  return Status::Ok();
}

Status VolumeRecovery::PublishOffer(const ClusterRecord& record) const {
  ClusterRecord updated = record;
  updated.offers[pod_.names.own_ordinal()] = offer_;
  return pod_.api.UpdateRecord(record, updated);
}

Result<RecoveryOffers> VolumeRecovery::CollectOffers(const ClusterRecord& record) const {
  ASSIGN_OR_RETURN(const StatefulSetScale scale, pod_.api.ReadScale());
  const std::string waiting = "the recovery of cluster " + Hex(request_.cluster.value) + " is waiting for ";
  if (scale.current_pods > scale.desired_replicas) return Status::Unavailable(waiting + "a scale-down to end");

  RecoveryOffers offers;
  for (int ordinal = 0; ordinal < scale.desired_replicas; ++ordinal) {
    const std::optional<RecoveryOffer> offer =
        record.offers.contains(ordinal) ? DecodeOffer(record.offers.at(ordinal)) : std::nullopt;
    if (!offer || offer->cluster != request_.cluster) {
      return Status::Unavailable(waiting + pod_.names.Name(ordinal) +
                                 " to read its volume. If that pod runs without QUORATE_RECOVER_CLUSTER, delete it");
    }
    offers[ordinal] = *offer;
  }
  return offers;
}

Status VolumeRecovery::CheckChosen(const RecoveryOffers& offers) const {
  const std::string id = Hex(request_.cluster.value);
  const std::optional<int> source = ChooseSource(offers);
  if (!source) {
    return Status::Unavailable("no volume has usable data of cluster " + id +
                               ": correct or remove QUORATE_RECOVER_CLUSTER, or restore a backup");
  }
  if (*source == pod_.names.own_ordinal()) return Status::Ok();
  return Status::Unavailable("waiting for " + pod_.names.Name(*source) + " to recover cluster " + id +
                             ", because its volume is the most complete");
}

Status VolumeRecovery::RestoreOwnVolume() {
  server::RestoreOptions options = OptionsForNewCluster(pod_, request_.bump, request_.accept_loss);
  options.from_data_dirs = {pod_.volume.Path(Volume::kMember)};
  options.latest_of_cluster = request_.cluster;
  RETURN_IF_ERROR(pod_.volume.Delete(Volume::kNext));
  ASSIGN_OR_RETURN(restored_, server::Restore(options));
  return Status::Ok();
}

// Fails with ABORTED if the record has changed since the source was chosen.
Status VolumeRecovery::Commit(const ClusterRecord& record, const RecoveryOffers& offers) const {
  const std::vector<std::string> lines = RecoveryReportLines(pod_, request_.cluster, offers, *restored_);
  ClusterRecord updated = RecordOfNewCluster(pod_, record, request_.cluster, *restored_);
  for (const std::string& line : lines) {
    if (updated.recovery_report.size() > kRecordedReportBytesMax) {
      updated.recovery_report += "the log of " + pod_.config.name + " has the remaining lines\n";
      break;
    }
    updated.recovery_report += Printable(line) + "\n";
  }

  RETURN_IF_ERROR(pod_.api.UpdateRecord(record, updated));
  for (const std::string& line : lines) LogWarn(line);
  return Status::Ok();
}

}  // namespace quorate::cli::kubernetes
