// Downloads the state of spaces from a cluster and uploads it to one, using the quorate.v1.Backups service. The
// functions block and are not thread-safe.
#pragma once

#include <string>

#include "backup/restore/restore_source.h"
#include "cli/common/connection_flags.h"
#include "client/etcd_client.h"
#include "quorate/backups.pb.h"

namespace CLI {
class Option;
}

namespace quorate::cli::space {

// Registers --allow-inconsistent, for PinRequest.allow_inconsistent.
void AddInconsistentOption(CLI::App& command, bool* allow);

// Returns OK if a backup may be saved as `path`: it is absent, empty or a backup, or `force` is set. A folder or a
// device is never replaced.
Status CheckBackupTarget(const std::string& path, bool force);
CLI::Option* AddForceOption(CLI::App& command, bool* force);

// SaveSpaces pins the requested spaces and downloads them. Download fetches parts that the cluster has already listed.
// Both create the file at `path` only after its content is verified and durable.
Result<v1::BackupParts> SaveSpaces(client::EtcdClient& client, const v1::PinRequest& request, const std::string& path);
Status Download(client::EtcdClient& client, const v1::BackupParts& parts, const std::string& path);

// Returns one part per deleted space, from the node with the highest log index. The latest deletion comes first.
Result<v1::BackupParts> ListDeletedSpaces(client::EtcdClient& client);

// Creates a space with the settings in `first_request`, and uploads `state` with its revision raised by `bump`. Returns
// when the space has a leader and all its replicas. It returns with fewer replicas after 30 seconds, or if no other
// node is up to hold them.
Result<v1::SpaceInfo> RestoreSpace(client::EtcdClient& client, const v1::PlantRequest& first_request,
                                   const server::SourceState& state, Revision bump);

}  // namespace quorate::cli::space
