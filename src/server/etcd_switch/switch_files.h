// The changes that a switch makes to an etcd data directory. etcd's own files in member/ are only read.
//
//   proxy    etcd refuses to start if its directory has both "member" and "proxy".
//   switch   The member's SwitchState.
//
// Quorate's files are built aside, and moved next to these like those of a recovery (node/directory/data_archive.h).
// After a crash at any point, the directory has either all of them or none. The functions block on disk I/O.
#pragma once

#include <memory>
#include <optional>

#include "backup/etcd/etcd_directory.h"
#include "base/result.h"
#include "env/disk.h"
#include "node/config/config.h"
#include "server/etcd_switch/log_election.h"

namespace quorate::server::etcd_switch {

// Returns nullopt if no switch has begun. If the file "proxy" is missing, the phase is kWaiting.
Result<std::optional<SwitchState>> LoadSwitchState(env::Disk& disk);
// Saves the state, and makes etcd refuse the directory. Both are durable when this returns.
Status SaveSwitchState(env::Disk& disk, const SwitchState& state);

// Each of these creates Quorate's files, which FinishSwitch() then moves into place.

// For the owner of the chosen log: converts the database and the whole log.
Status PrepareConvertedMember(env::Disk& disk, const std::shared_ptr<etcd_file::EtcdDirectory>& etcd,
                              const ServeConfig& config);
// For every other member: creates a member with its etcd id and no data, which the leader will send a snapshot.
// `converted` is the state of a member that runs Quorate.
Status PrepareEmptyMember(env::Disk& disk, ReplicaId self, const SwitchState& converted, const ServeConfig& config);
// For --force-new-cluster: creates the only member of a new cluster, as `quorate recover` does.
Status PrepareRecoveredMember(env::Disk& disk, const std::shared_ptr<etcd_file::EtcdDirectory>& etcd,
                              const ServeConfig& config);

// Moves prepared files into place, and then saves `state` with the phase kConverted. Returns false if no files were
// prepared. Resumes an interrupted call.
Result<bool> FinishSwitch(env::Disk& disk, SwitchState state, const ServeConfig& config);

}  // namespace quorate::server::etcd_switch
