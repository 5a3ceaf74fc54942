// Defines the messages that a space receives and returns as a participant in cross-space transactions, and the rows
// that it stores for them. txn/cross_space/attempt.h explains the protocol.
//
// AttemptSpec and PartAction are stored in the log, and the rows in tables, so their encodings are part of the disk
// format. All types are plain values and may be used on any thread.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "coord/kv/types.h"
#include "coord/txn/participant_state.h"

namespace quorate::coord::cross_space {

// Identifies one attempt to commit a transaction. The ids of one coordinator node increase.
struct AttemptId {
  NodeId node = {};
  Incarnation incarnation = {};
  std::uint64_t number = 0;
  auto operator<=>(const AttemptId&) const = default;
};

// Selects what decides the outcome of an attempt.
enum class CommitMode : std::uint8_t {
  kSingleSpace = 1,  // There is only one space, and PreparePart commits at once.
  kByVotes = 2,      // The votes of all spaces decide.
  kClassic = 3,      // The decision that the first space logs decides.
  kByLedger = 4,     // A record in the ledger decides (txn/sql/ledger.h).
};

struct AttemptSpec {
  AttemptId attempt = {};
  CommitMode mode = CommitMode::kByVotes;
  std::vector<GroupId> groups = {};  // All participating spaces, in ascending order.
  std::string id = {};               // The client's transaction id.
  std::uint64_t id_time_ms = 0;      // The time in `id`. If zero, no outcome is stored.
  std::uint64_t digest = 0;          // A digest of all parts, to detect a reused id.
  bool may_wait = false;         // The part may wait for locked keys, because the attempt locks none in later spaces.
  bool compares_failed = false;  // The compares have already failed in an earlier space.
};

// A transaction with databases writes its keys in `default` last, together with its decision. From this feature level
// on, other transactions also acquire `default` last, so that the two kinds cannot deadlock.
inline constexpr std::uint32_t kDefaultLastLevel = 11;

// Returns the index in `spec.groups` of the space to prepare first when an attempt prepares its spaces one at a time.
std::size_t FirstParticipantIndex(const AttemptSpec& spec, bool default_last);

// Returns the id of the transaction, or a name for the attempt if the client gave no id.
std::string TransactionNameOf(const AttemptSpec& spec);

struct BranchResult {
  std::uint32_t code = 0;  // A StatusCode. Nonzero if the branch cannot run.
  std::string refusal = {};
  std::string responses = {};  // From EncodeResponses. Empty if the responses were not stored.
};
struct Vote {
  ParticipantState state = {};  // Already committed for a single-space transaction, and for a retry of a committed one.
  bool repeated = false;        // The vote comes from the stored outcome of an earlier attempt.
  bool unchanged = false;       // Nothing has changed after PartReadRequest::since. The other fields are then unset.
  Revision revision = 0;
  BranchResult success = {}, failure = {};
};

struct PartAction {
  AttemptId attempt;
  Action action;
  std::string ledger_id = {};  // If set, selects a kByLedger part by its transaction id, and `attempt` is ignored.
};
struct PartActionResult {
  ParticipantState state;
  Revision revision = 0;  // The commit revision, if the part is committed.
};

// A shared or exclusive lock that a prepared part holds, or that a command needs. `target` says what `key` names: keys,
// a client-visible lock, a session, or a transaction id.
struct IntentLock {
  enum class Target : std::uint8_t { kKeys = 1, kLock = 2, kSession = 3, kTransactionId = 4 };
  Target target = Target::kKeys;
  bool exclusive = false;
  std::string key;
  std::string end = {};  // As in RangeRequest.
};
using IntentLocks = std::vector<IntentLock>;

// A query that does not go through the log. It has two forms:
// - If `part` is set, the space evaluates that read-only part and replies with a Vote. If `since` is nonzero and
//   nothing that the part reads has changed after that revision, the Vote only has `unchanged` set.
// - If `part` is empty, the space replies with a PreparedPartInfo for each of its oldest prepared parts. If `since` is
//   nonzero, it first waits for the parts that currently hold exclusive locks on keys.
struct PartReadRequest {
  std::string part = {};  // An encoded PreparePart.
  Revision since = 0;
};
// Asks whether the caller is authorized to run a part, without reading any key. The reply is empty or an error. A
// Precheck never decodes as a PartReadRequest, so version 0.6.1 replies with errors::MalformedPartMessage().
struct Precheck {
  std::string part;  // An encoded PreparePart.
};
struct PreparedPartInfo {
  AttemptSpec spec;
  std::int64_t since_ms = 0;
  IntentLocks keys = {};
};

// The outcome body of a command that was refused because of a conflict, and that may wait for `blocker` and retry. It
// carries the encoded command, so that the proposer need not keep a copy of every proposal.
struct BlockedCommand {
  AttemptId blocker;
  std::string command;
};

// ---- Rows

// One write of a branch: a put of `key`, or if `erases` is set, a deletion of [key, value_or_end).
struct Change {
  bool erases = false;
  std::string key;
  std::string value_or_end;
  std::int64_t lease = 0;
};
struct Branch {
  std::vector<Change> changes = {};
  std::string responses = {};
};
struct Intent {
  AttemptSpec spec = {};
  ParticipantState state = {};
  LogIndex index = {};  // The log entry that prepared or finished the attempt.
  std::int64_t since_ms = 0;
  Revision revision = 0;  // The commit revision, once the attempt is committed.
  // These are set only while the attempt is prepared.
  IntentLocks locks = {};
  Branch success = {}, failure = {};
};
struct Reservation {
  std::uint64_t serial = 0;                 // The position in the order of reservations.
  std::uint64_t from_ns = 0, until_ns = 0;  // The period in which the reservation is in effect, in cluster time.
  IntentLocks locks = {};
};
struct StoredOutcome {
  std::uint64_t digest = 0;
  bool succeeded = false, compares_hold = false;
  Revision revision = 0;
  std::string responses;
  // From kParticipantsLevel on, these are set if other spaces take part. The promotion of a standby needs them to find
  // the transactions that only some spaces have (spaces/standby/promotion.h).
  AttemptId attempt = {};
  std::vector<GroupId> groups = {};
};
inline constexpr std::uint32_t kParticipantsLevel = 11;
// An id with this character names no transaction of its own. Its outcome, in `default`, only lists the participants of
// the ledger's transaction whose id precedes the character.
inline constexpr char kParticipantsMark = '#';
struct OutcomeBounds {
  std::string last_forgotten_key;  // The key of the last outcome row that was deleted.
  std::uint64_t oldest_ms = 0;     // The lowest id time of any row. Zero if there are no rows.
  std::uint64_t newest_ms = 0;     // An upper bound on the id times of the rows.
};

// Codec is instantiated for the types that messages.cc lists. Decode returns nullopt if the bytes are malformed.
template <class Message>
struct Codec {
  static std::string Encode(const Message& message);
  static std::optional<Message> Decode(std::string_view bytes);
};
template <class Message>
std::string Encode(const Message& message) {
  return Codec<Message>::Encode(message);
}
template <class Message>
std::optional<Message> Decode(std::string_view bytes) {
  return Codec<Message>::Decode(bytes);
}

std::string EncodeResponses(const std::vector<ResponseOp>& responses);  // The result is never empty.
// Keys that the transaction itself has written are encoded with revision 0, which is replaced with `write_revision`.
std::optional<std::vector<ResponseOp>> DecodeResponses(std::string_view bytes, Revision write_revision);

}  // namespace quorate::coord::cross_space
