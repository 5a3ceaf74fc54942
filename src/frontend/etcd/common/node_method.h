// NodeMethod lists the RPCs that the node's own services implement (node_backend.h). The values are not stored or sent.
//
// Include this header only from .cc files that name a method, so that a new method recompiles few files.
#pragma once

#include <cstdint>

namespace quorate::frontend::etcd {

enum class NodeMethod : std::uint8_t {
  // quorate.v1.Spaces
  kCreateSpace,
  kUpdateSpace,
  kDeleteSpace,
  kMoveSpace,
  kSetPolicy,
  kDescribeSpace,
  kListSpaces,
  kBalanceSpaces,
  kDescribeStandby,
  kPromoteStandby,
  // quorate.v1.Backups
  kPinBackup,
  kListDeletedSpaces,
  kReadBackup,
  kRestoreSpace,
  kConfirmBackup,
  // quorate.v1.Transactions
  kRunTransaction,
  kPrepareTransaction,
  kFinishTransaction,
  kListIntentLocks,
  // quorate.v1.Traffic
  kTop,
  kStorageByPrefix,
  kDisconnect,
  kSetLimit,
  kListLimits,
  kSetLogLevel,
  // quorate.v1.Journal
  kHistory,
  // quorate.v1.Credentials
  kCreateCredential,
  kListCredentials,
  kRevokeCredentials,
  kJoinCluster,
};

}  // namespace quorate::frontend::etcd
