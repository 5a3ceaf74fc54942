// The changes that a switch makes to an etcd data directory. etcd's own files in member/ are only read.
//
//   proxy    etcd refuses to start if its directory has both "member" and "proxy".
//   switch   The member's SwitchState.
//   switch.trial/   A conversion that has no effect yet.
//
// Quorate's files are built aside, and moved next to these like those of a recovery (node/directory/data_archive.h).
// After a crash at any point, the directory has either all of them or none. The functions block on disk I/O.
#pragma once

#include <optional>

#include "backup/etcd/etcd_directory.h"
#include "backup/etcd/history_digest.h"
#include "base/result.h"
#include "env/disk.h"
#include "node/config/config.h"
#include "server/etcd_switch/log_election.h"

namespace quorate::server::etcd_switch {

// Returns nullopt if no switch has begun. If the file "proxy" is missing, the phase is kWaiting.
Result<std::optional<SwitchState>> LoadSwitchState(env::Disk& disk);
bool IsEtcdLockedOut(const env::Disk& disk);
// Saves the state, and makes etcd refuse the directory. Both are durable when this returns.
Status SaveSwitchState(env::Disk& disk, const SwitchState& state);

inline constexpr char kTrialFolder[] = "switch.trial";

// Converts the database and the whole log below `folder`, and returns the digest of the keys. For a member that is no
// voter, it only replays them.
Result<etcd_file::HistoryDigest> ConvertMember(const etcd_file::EtcdDirectory& etcd, const ServeConfig& config,
                                               const std::string& folder);
// For --force-new-cluster: like ConvertMember, but creates the only member of a new cluster, as `quorate recover` does.
Status ConvertToNewCluster(const etcd_file::EtcdDirectory& etcd, const ServeConfig& config, const std::string& folder);

// These two prepare Quorate's files, which FinishSwitch() then moves into place.

// For the owner of the chosen log: takes the conversion in kTrialFolder.
Status PrepareConvertedMember(env::Disk& disk);
// For every other member: creates a member with its etcd id and no data, which the leader will send a snapshot.
// `converted` is the state of a member that runs Quorate.
Status PrepareEmptyMember(env::Disk& disk, ReplicaId self, const SwitchState& converted, const ServeConfig& config);

// Moves prepared files into place, and then saves `state` with the phase kConverted. Returns false if no files were
// prepared. Resumes an interrupted call.
Result<bool> FinishSwitch(env::Disk& disk, SwitchState state, const ServeConfig& config);

}  // namespace quorate::server::etcd_switch
