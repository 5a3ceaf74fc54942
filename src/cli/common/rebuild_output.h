// The flag and the output that the commands for recovery and restore share (backup/restore/rebuild_report.h).
#pragma once

#include <cstdio>

#include "backup/restore/backup_identity.h"
#include "backup/restore/rebuild_report.h"
#include "toolkit/json.h"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace quorate::cli {

void AddAcceptLossOption(CLI::App& command, bool* accept_loss);
// Adds --from-data-dir. It also takes a pod's volume or ZooKeeper's dataDir, which hold the member's directory.
CLI::Option* AddSourceDirectoriesOption(CLI::App& command, std::vector<std::string>* directories,
                                        const std::string& help);

void PrintRebuildReport(const server::RebuildReport& report, std::FILE* stream);
// Adds the fields "replicas" and "transactions".
JsonObject& AddRebuildReport(const server::RebuildReport& report, JsonObject& json);

// These two print a line on standard error, or add the field "backup". They do nothing if `identity` is an error.
void PrintBackupIdentity(const Result<server::BackupIdentity>& identity);
JsonObject& AddBackupIdentity(const Result<server::BackupIdentity>& identity, JsonObject& json);

}  // namespace quorate::cli
