// Gathering: asks members and reads this machine's files, and judges nothing.
//
// Called by `quorate doctor`. Thread rule: blocks; each address is asked on a thread of its own. Invariants: nothing is
// written; only hosts are asked that the user, the member's files or the member table name.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cli/admin/doctor/facts.h"
#include "cli/common/connection.h"

namespace quorate::cli::doctor {

// ask_members.cc: asks `named` and `own` (URLs; the second of this machine's member), then whom their answers name.
// `how` has the files for TLS and the time limit of each of the two rounds.
std::vector<ProbeResult> ProbeMembers(const std::vector<std::string>& user_urls,
                                      const std::vector<std::string>& local_urls,
                                      const ConnectionArguments& connection);
// A directory knows only peer addresses; clients are mostly served one port below. What is not of its cluster is left
// out.
void ProbeDefaultClientPorts(const LocalMember& local, const ConnectionArguments& connection,
                             std::vector<ProbeResult>* probes);
// Where something listens on the others' peer ports.
void ProbePeerPorts(double timeout_seconds, LocalMember* local);

// read_machine.cc
LocalMember ReadDataDirectory(const std::string& path);
BackupFolder ReadBackupFolder(const std::string& path, std::int64_t wall_ms);

// What is wrong with the fleet's spaces, or with the one that `how` names.
Result<health::Findings> DiagnoseSpaces(const Facts& facts, ConnectionArguments connection);

}  // namespace quorate::cli::doctor
