// The files that a switch in place creates in a member's data directory. The old server's own files are only read.
//
//   switch          The member's SwitchState.
//   switch.trial/   A conversion that has no effect yet.
//
// Quorate's files are built aside, and moved into place like those of a recovery (node/directory/data_archive.h).
// After a crash at any point, the directory has either all of them or none. The functions block on disk I/O.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "backup/restore/restore_source.h"
#include "base/result.h"
#include "env/disk.h"
#include "node/config/config.h"
#include "server/switching/log_election.h"
#include "server/switching/old_server.h"

namespace quorate::server::switching {

inline constexpr char kTrialFolder[] = "switch.trial";
inline constexpr char kConvertedFolder[] = "/new";
// All members of a switch must write the same state, whatever their builds. The first leader then raises this level.
inline constexpr std::uint32_t kSwitchLevel = 11;

// Returns nullopt if no switch has begun. Unless the old server is locked out, the phase is kWaiting.
Result<std::optional<SwitchState>> LoadSwitchState(env::Disk& disk, const OldServer& old_server);
// Saves the state, and locks the old server out. Both are durable when this returns.
Status SaveSwitchState(env::Disk& disk, const SwitchState& state, OldServer& old_server);

// ---- For the implementations of OldServer::Convert

// Creates `path` and its parent `folder`, each for its owner only.
Status CreateScratchFolder(const std::string& folder, const std::string& path);
// Returns the members, with the name that `self` has in `config`.
Result<std::vector<Member>> MembersIncluding(ReplicaId self, const EtcdMembership& membership,
                                             const ServeConfig& config);
// Returns the options for the member that owns `log`, in the cluster `cluster`. If it is no voter, there are no
// members.
Result<RestoreOptions> OptionsForOwner(const LogSummary& log, SwitchPoint::From from, ClusterId cluster,
                                       const ServeConfig& config);
// Builds Quorate's files in `folder` from `state`, which `machine` holds, and which is that at the end of `log`.
Status WriteConverted(SourceState state, std::shared_ptr<ReplayMachine> machine, const LogSummary& log,
                      RestoreOptions options, const std::string& folder);

// ---- These two prepare Quorate's files, which FinishSwitch() then moves into place.

// For the owner of the chosen log: takes the conversion in kTrialFolder.
Status PrepareConvertedMember(env::Disk& disk);
// For every other member: creates a member with no data, which the leader will send a snapshot. `converted` is the
// state of a member that runs Quorate.
Status PrepareEmptyMember(env::Disk& disk, ReplicaId self, const SwitchState& converted, SwitchPoint::From from,
                          const ServeConfig& config);

// Moves prepared files into place, and then saves `state` with the phase kConverted. Returns false if no files were
// prepared. Resumes an interrupted call.
Result<bool> FinishSwitch(env::Disk& disk, SwitchState state, OldServer& old_server, const ServeConfig& config);

}  // namespace quorate::server::switching
