// States of spaces on their way out of a cluster and into one: the calls of quorate.v1.Backups.
//
// Called by backup_commands.cc and `quorate snapshot save`. Thread rule: one thread, blocking.
#pragma once

#include <string>

#include "backup/restore/restore_source.h"
#include "client/etcd_client.h"
#include "quorate/backups.pb.h"

namespace quorate::cli::space {

// Each makes a file of spaces, checked and durable, or nothing.
Result<v1::BackupParts> SaveSpaces(client::EtcdClient& client, const v1::PinRequest& request, const std::string& path);
Status Download(client::EtcdClient& client, const v1::BackupParts& parts, const std::string& path);

// One for each space, from the node that has most of it; the last deleted first.
Result<v1::BackupParts> ListDeletedSpaces(client::EtcdClient& client);

// `first` has the settings. Done when the space serves and has all its copies, or they do not get on.
Result<v1::SpaceInfo> RestoreSpace(client::EtcdClient& client, const v1::PlantRequest& first_request,
                                   const server::SourceState& state, Revision bump);

}  // namespace quorate::cli::space
