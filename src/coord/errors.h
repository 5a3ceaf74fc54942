// The native errors of the store: etcd's codes and texts, to the letter, because clients match on the text.
//
// Made by coord/ and host/. Who answers in another protocol than etcd's asks for the Reason, never for the text.
// Stateless, no thread rule.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "base/ids.h"
#include "base/reason.h"
#include "base/result.h"

namespace quorate::coord {

// Of a command that was refused or not answered: false says that it was not executed, and never will be.
inline bool MayHaveHappened(const Status& status) {
  const Reason reason = status.reason();
  return reason == Reason::kTimedOut || reason == Reason::kLeaderLost || reason == Reason::kAnotherExecuted;
}

}  // namespace quorate::coord

namespace quorate::coord::errors {

inline Status Make(Reason reason, StatusCode code, std::string text) {
  return {code, std::move(text), reason};
}

inline Status EmptyKey() {
  return Make(Reason::kEmptyKey, StatusCode::kInvalidArgument, "etcdserver: key is not provided");
}
inline Status KeyNotFound() {
  return Make(Reason::kKeyNotFound, StatusCode::kInvalidArgument, "etcdserver: key not found");
}
inline Status ValueProvided() {
  return Make(Reason::kValueProvided, StatusCode::kInvalidArgument, "etcdserver: value is provided");
}
inline Status LeaseProvided() {
  return Make(Reason::kLeaseProvided, StatusCode::kInvalidArgument, "etcdserver: lease is provided");
}
inline Status TooManyOps() {
  return Make(Reason::kTooManyOps, StatusCode::kInvalidArgument, "etcdserver: too many operations in txn request");
}
inline Status DuplicateKey() {
  return Make(Reason::kDuplicateKey, StatusCode::kInvalidArgument, "etcdserver: duplicate key given in txn request");
}
inline Status InvalidSortOption() {
  return Make(Reason::kInvalidSortOption, StatusCode::kInvalidArgument, "etcdserver: invalid sort option");
}
inline Status Compacted() {
  return Make(Reason::kCompacted, StatusCode::kOutOfRange, "etcdserver: mvcc: required revision has been compacted");
}
inline Status FutureRevision() {
  return Make(Reason::kFutureRevision, StatusCode::kOutOfRange,
              "etcdserver: mvcc: required revision is a future revision");
}
inline Status LeaseNotFound() {
  return Make(Reason::kLeaseNotFound, StatusCode::kNotFound, "etcdserver: requested lease not found");
}
inline Status LeaseExists() {
  return Make(Reason::kLeaseExists, StatusCode::kFailedPrecondition, "etcdserver: lease already exists");
}
inline Status LeaseTtlTooLarge() {
  return Make(Reason::kLeaseTtlTooLarge, StatusCode::kOutOfRange, "etcdserver: too large lease TTL");
}
// Not etcd's: a command would bring more of the keyspace into memory than one command may.
inline Status ReadsTooMuch() {
  return Make(Reason::kReadsTooMuch, StatusCode::kResourceExhausted,
              "quorate: the values that this request reads have more than 64 MiB; read them in several requests");
}
// Not etcd's: of native sessions.
inline Status SessionNotFound(SessionId id) {
  return Make(Reason::kSessionNotFound, StatusCode::kNotFound,
              "quorate: session " + std::to_string(id.value) + " has ended, or never was");
}
inline Status SessionExists(SessionId id) {
  return Make(Reason::kSessionExists, StatusCode::kFailedPrecondition,
              "quorate: session " + std::to_string(id.value) + " exists already");
}
inline Status SessionTtlOutOfRange() {
  return Make(Reason::kSessionTtlOutOfRange, StatusCode::kOutOfRange,
              "quorate: a session's TTL must be between 100 ms and one day");
}
inline Status SessionTurnTaken(SessionId id, std::uint64_t sequence) {
  return Make(Reason::kSessionTurnTaken, StatusCode::kFailedPrecondition,
              "quorate: command " + std::to_string(sequence) + " of session " + std::to_string(id.value) +
                  " had its turn already");
}
inline Status SessionGap(SessionId id, std::uint64_t sequence, std::uint64_t last) {
  return Make(Reason::kSessionGap, StatusCode::kFailedPrecondition,
              "quorate: command " + std::to_string(sequence) + " of session " + std::to_string(id.value) +
                  " came without its predecessor: the last one was " + std::to_string(last));
}

inline Status AnswerTooLarge(std::uint64_t bytes_max) {
  return Make(Reason::kAnswerTooLarge, StatusCode::kResourceExhausted,
              "quorate: the answer has more than " + std::to_string(bytes_max >> 20) +
                  " MiB, which is what one may have here (a quarter of --memory): ask with a limit, "
                  "for keys only, or for a part of the range");
}

inline Status AnswerLacksMemory(std::uint64_t bytes) {
  return Make(Reason::kAnswerTooLarge, StatusCode::kResourceExhausted,
              "quorate: the answer needs at least " + std::to_string(bytes >> 20) +
                  " MiB of memory, which is more than this node can spare for one space now: ask with a limit, or for "
                  "a part of the range");
}

inline Status NoSpace() {
  return Make(Reason::kNoSpace, StatusCode::kResourceExhausted, "etcdserver: mvcc: database space exceeded");
}
inline Status Corrupt() {
  return Make(Reason::kCorrupt, StatusCode::kDataLoss, "etcdserver: corrupt cluster");
}
inline Status NotCapable() {
  return Make(Reason::kNotCapable, StatusCode::kFailedPrecondition, "etcdserver: not capable");
}
inline Status MemberExists() {
  return Make(Reason::kMemberExists, StatusCode::kFailedPrecondition, "etcdserver: member ID already exist");
}
inline Status PeerUrlExists() {
  return Make(Reason::kPeerUrlExists, StatusCode::kFailedPrecondition, "etcdserver: Peer URLs already exists");
}
inline Status MemberNotFound() {
  return Make(Reason::kMemberNotFound, StatusCode::kNotFound, "etcdserver: member not found");
}
inline Status BadMemberUrls() {
  return Make(Reason::kBadMemberUrls, StatusCode::kInvalidArgument, "etcdserver: given member URLs are invalid");
}
inline Status NotEnoughStarted() {
  return Make(Reason::kNotEnoughStarted, StatusCode::kFailedPrecondition,
              "etcdserver: re-configuration failed due to not enough started members");
}
inline Status NotALearner() {
  return Make(Reason::kNotALearner, StatusCode::kFailedPrecondition, "etcdserver: can only promote a learner member");
}
inline Status LearnerNotReady() {
  return Make(Reason::kLearnerNotReady, StatusCode::kFailedPrecondition,
              "etcdserver: can only promote a learner member which is in sync with leader");
}
inline Status TooManyLearners() {
  return Make(Reason::kTooManyLearners, StatusCode::kFailedPrecondition,
              "etcdserver: too many learner members in cluster");
}
inline Status AuthNotEnabled() {
  return Make(Reason::kAuthNotEnabled, StatusCode::kFailedPrecondition, "etcdserver: authentication is not enabled");
}
inline Status AuthRevisionOld() {
  return Make(Reason::kAuthRevisionOld, StatusCode::kInvalidArgument, "etcdserver: revision of auth store is old");
}
inline Status InvalidAuthToken() {
  return Make(Reason::kInvalidAuthToken, StatusCode::kUnauthenticated, "etcdserver: invalid auth token");
}
inline Status AuthFailed() {
  return Make(Reason::kAuthFailed, StatusCode::kInvalidArgument,
              "etcdserver: authentication failed, invalid user ID or password");
}
inline Status InvalidAuthManagement() {
  return Make(Reason::kInvalidAuthManagement, StatusCode::kInvalidArgument, "etcdserver: invalid auth management");
}
inline Status PermissionDenied() {
  return Make(Reason::kPermissionDenied, StatusCode::kPermissionDenied, "etcdserver: permission denied");
}
inline Status PermissionNotGranted() {
  return Make(Reason::kPermissionNotGranted, StatusCode::kFailedPrecondition,
              "etcdserver: permission is not granted to the role");
}
inline Status RootUserMissing() {
  return Make(Reason::kRootUserMissing, StatusCode::kFailedPrecondition, "etcdserver: root user does not exist");
}
inline Status RootRoleMissing() {
  return Make(Reason::kRootRoleMissing, StatusCode::kFailedPrecondition,
              "etcdserver: root user does not have root role");
}
inline Status UserNameEmpty() {
  return Make(Reason::kUserNameEmpty, StatusCode::kInvalidArgument, "etcdserver: user name is empty");
}
inline Status UserExists() {
  return Make(Reason::kUserExists, StatusCode::kFailedPrecondition, "etcdserver: user name already exists");
}
inline Status UserNotFound() {
  return Make(Reason::kUserNotFound, StatusCode::kFailedPrecondition, "etcdserver: user name not found");
}
inline Status RoleNameEmpty() {
  return Make(Reason::kRoleNameEmpty, StatusCode::kInvalidArgument, "etcdserver: role name is empty");
}
inline Status RoleExists() {
  return Make(Reason::kRoleExists, StatusCode::kFailedPrecondition, "etcdserver: role name already exists");
}
inline Status RoleNotFound() {
  return Make(Reason::kRoleNotFound, StatusCode::kFailedPrecondition, "etcdserver: role name not found");
}
inline Status RoleNotGranted() {
  return Make(Reason::kRoleNotGranted, StatusCode::kFailedPrecondition, "etcdserver: role is not granted to the user");
}

// What became of a request at its group, as the member that was asked tells it. Not in time: it was sent to a leader,
// and may still be decided.
inline Status TimedOut() {
  return Make(Reason::kTimedOut, StatusCode::kUnavailable, "etcdserver: request timed out");
}
// In the same words, for a request that was sent to nobody.
inline Status NoLeader() {
  return Make(Reason::kNoLeader, StatusCode::kUnavailable, "etcdserver: request timed out");
}
// A member that has stepped aside refuses at once, in etcd's words for a member without a leader.
inline Status SteppedAside() {
  return Make(Reason::kNoLeader, StatusCode::kUnavailable, "etcdserver: no leader");
}
inline Status LeaderLost() {
  return Make(Reason::kLeaderLost, StatusCode::kUnavailable,
              "etcdserver: request timed out, possibly due to previous leader failure");
}
inline Status TooManyRequests() {
  return Make(Reason::kTooManyRequests, StatusCode::kResourceExhausted, "etcdserver: too many requests");
}
inline Status DiskFull() {
  return Make(Reason::kDiskFull, StatusCode::kResourceExhausted,
              "quorate: the disk is full: nothing is written until there is room again");
}
inline Status NotReady() {
  return Make(Reason::kNotReady, StatusCode::kUnavailable, "etcdserver: not ready: this member is loading a snapshot");
}
inline Status ChangeNotPossible() {
  return Make(Reason::kChangeNotPossible, StatusCode::kFailedPrecondition,
              "etcdserver: the change is not possible now");
}
// A leader that is damaged has put something else in the place of the request.
inline Status AnotherExecuted() {
  return Make(Reason::kAnotherExecuted, StatusCode::kInternal, "quorate: another request was executed");
}
inline Status UnhealthyCluster() {
  return Make(Reason::kUnhealthyCluster, StatusCode::kUnavailable, "etcdserver: unhealthy cluster");
}
inline Status NotLeader() {
  return Make(Reason::kNotLeader, StatusCode::kFailedPrecondition, "etcdserver: not leader");
}
inline Status BadTransferee() {
  return Make(Reason::kBadTransferee, StatusCode::kFailedPrecondition, "etcdserver: bad leader transferee");
}
inline Status TransferTimedOut() {
  return Make(Reason::kTransferTimedOut, StatusCode::kUnavailable,
              "etcdserver: request timed out, leader transfer took too long");
}

}  // namespace quorate::coord::errors
