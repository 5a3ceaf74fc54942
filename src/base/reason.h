// Reason names an error to programs. The message of a Status is for people, and may be reworded, so no code compares
// it. Only code that reads the errors of other programs matches text, and it turns that text into a Reason.
//
// Nodes send each other these numbers, so new ones go last.
#pragma once

#include <cstdint>

namespace quorate {

enum class Reason : std::uint16_t {
  kNone,  // No program needs to recognize this error.
  kEmptyKey,
  kKeyNotFound,
  kValueProvided,
  kLeaseProvided,
  kTooManyOps,
  kDuplicateKey,
  kInvalidSortOption,
  kCompacted,
  kFutureRevision,
  kLeaseNotFound,
  kLeaseExists,
  kLeaseTtlTooLarge,
  kReadsTooMuch,
  kSessionNotFound,
  kSessionExists,
  kSessionTtlOutOfRange,
  kSessionTurnTaken,
  kSessionGap,
  kAnswerTooLarge,
  kNoSpace,
  kCorrupt,
  kNotCapable,
  kMemberExists,
  kPeerUrlExists,
  kMemberNotFound,
  kBadMemberUrls,
  kNotEnoughStarted,
  kNotALearner,
  kLearnerNotReady,
  kTooManyLearners,
  kAuthNotEnabled,
  kAuthRevisionOld,
  kInvalidAuthToken,
  kAuthFailed,
  kInvalidAuthManagement,
  kPermissionDenied,
  kPermissionNotGranted,
  kRootUserMissing,
  kRootRoleMissing,
  kUserNameEmpty,
  kUserExists,
  kUserNotFound,
  kRoleNameEmpty,
  kRoleExists,
  kRoleNotFound,
  kRoleNotGranted,
  kTimedOut,
  kNoLeader,
  kLeaderLost,
  kTooManyRequests,
  kDiskFull,
  kNotReady,
  kChangeNotPossible,
  kAnotherExecuted,
  kUnhealthyCluster,
  kNotLeader,
  kBadTransferee,
  kTransferTimedOut,
  // coord/lock/errors.h
  kLockBusy,
  kDeadlock,
  kTicketEnded,
  kTicketOfAnother,
  kLockLimit,
  kFenced,
  // coord/space/errors.h
  kSpaceUnknown,
  kSpaceDeleted,
  kFleetChanged,
  // coord/txn/errors.h
  kHeld,
  // wal/recovery.h
  kLogTruncated,
  // net/client/ and client/
  kConnectFailed,       // No connection was made, so nothing was sent.
  kDeadlineExceeded,    // The caller's own time limit has passed.
  kHttpTimedOut,        // An HTTP request has got no response in time.
  kMessageTooLarge,     // A request or a response exceeds a limit of gRPC.
  kUnknownEtcdService,  // The port does not serve etcd's API.
  kOverloaded,          // "Too many requests" with further words. Clients wait for a limit only after kTooManyRequests.
  // frontend/etcd/common/errors.h
  kRequestTooLarge,
  // coord/space/errors.h
  kTooManyMoves,
  // coord/consul/acl_condition.h
  kAclsChanged,
  // backup/restore/restore.cc
  kEndOfWalk,
  // server/switching/in_place_switch.cc
  kOldWritesWouldBeLost,
};

}  // namespace quorate
