// VolumeRecovery turns volumes that are snapshots of a cluster into a new cluster, with a new id and raised revisions.
// backup/restore/directory_set.h explains why such volumes cannot simply be started.
//
// The operator names the old cluster. A pod whose volume belongs to that cluster does not start its member. Instead:
//  1. Every pod writes an offer into the ClusterRecord (recovery_offer.h). A pod without data offers nothing.
//  2. Once all pods have made an offer, no old member runs. The pod that the offers choose restores its own volume into
//     next/, and so chooses the bump.
//  3. That pod replaces the record. This is the commit point. The record now lists the old cluster as replaced, so each
//     pod sets its data aside, and joins the new cluster (bootstrap.h).
//
// The recovery happens only once, because the record then lists the cluster as replaced, and no volume has a member of
// it any more. A pod may be killed at any step. Its first offer after a restart differs from its last, and so changes
// the record. An update from before the restart can then no longer commit a next/ that the pod has since deleted.
//
// The methods block. Not thread-safe.
#pragma once

#include <optional>
#include <string>

#include "backup/restore/restore.h"
#include "pod/pod.h"
#include "pod/recovery_offer.h"

namespace quorate::cli::kubernetes {

class VolumeRecovery {
 public:
  struct Request {
    ClusterId cluster;  // Zero if no recovery is requested.
    std::optional<Revision> bump;
    bool accept_loss = false;
  };

  VolumeRecovery(Pod& pod, Request request) : pod_(pod), request_(request) {}

  // Takes the next step. Returns nullopt if no recovery holds this pod back. Otherwise the caller must call again with
  // a fresh record, and the inner status says what the pod waits for, if anything. An outer error ends the pod.
  Result<std::optional<Status>> Advance(const Result<ClusterRecord>& record);

 private:
  Status PrepareOffer(bool has_old_data);
  Status PublishOffer(const ClusterRecord& record) const;
  Result<RecoveryOffers> CollectOffers(const ClusterRecord& record) const;
  Status CheckChosen(const RecoveryOffers& offers) const;
  Status RestoreOwnVolume();
  Status Commit(const ClusterRecord& record, const RecoveryOffers& offers) const;

  Pod& pod_;
  const Request request_;
  std::string offer_;                              // Encoded. Empty until the volume was inspected.
  std::optional<server::RestoreReport> restored_;  // Set once next/ holds the new cluster.
};

}  // namespace quorate::cli::kubernetes
