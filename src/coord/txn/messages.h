// What is said to a space about transactions across spaces, what it answers, and what it keeps of them.
//
// For coord/txn, host/ and fleet/txn. Plain values, no thread rule. Terms, steps and rows are on disk.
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

// Those of one node rise.
struct AttemptId {
  ReplicaId node = {};
  Incarnation incarnation = {};
  std::uint64_t number = 0;
  auto operator<=>(const AttemptId&) const = default;
};

// What decides.
enum class CommitMode : std::uint8_t {
  kSingleSpace = 1,  // there is no other space: it runs at once
  kByVotes = 2,      // the votes themselves
  kClassic = 3,      // what the first space logs
  kByLedger = 4,     // a record of the ledger (txn/sql/ledger.h)
};

struct AttemptSpec {
  AttemptId attempt = {};
  CommitMode mode = CommitMode::kByVotes;
  std::vector<GroupId> groups = {};  // ascending
  std::string id = {};               // the client's
  std::uint64_t id_time_ms = 0;      // of the id; 0: no outcome is kept
  std::uint64_t digest = 0;          // of all parts
  bool may_wait = false;             // it waits for held keys, since it holds none in later spaces
  bool compares_failed = false;      // in an earlier space
};

// A transaction with databases writes its keys in `default` last, together with its decision. From this feature level
// on, other transactions also acquire `default` last, so that the two kinds cannot deadlock.
inline constexpr std::uint32_t kDefaultLastLevel = 11;

// Returns the index in `terms.groups` of the space that a patient attempt prepares first.
std::size_t FirstParticipantIndex(const AttemptSpec& spec, bool default_last);

struct BranchResult {
  std::uint32_t code = 0;  // a StatusCode: it cannot run
  std::string refusal = {};
  std::string responses = {};  // EncodeResponses; empty: they were not kept
};
struct Vote {
  ParticipantState state = {};  // committed: it was alone, or is a repeat
  bool repeated = false;
  bool unchanged = false;  // of a Question with `since`; nothing else is said then
  Revision revision = 0;
  BranchResult success = {}, failure = {};
};

struct PartAction {
  AttemptId attempt;
  Action action;
  std::string ledger_id = {};  // in the place of the attempt: the id of a part that a record decides
};
struct PartActionResult {
  ParticipantState state;
  Revision revision = 0;  // of a committed part
};

struct IntentLock {
  enum class Target : std::uint8_t { kKeys = 1, kLock = 2, kSession = 3, kTransactionId = 4 };
  Target target = Target::kKeys;
  bool exclusive = false;
  std::string key;
  std::string end = {};  // as in RangeRequest
};
using IntentLocks = std::vector<IntentLock>;

// Of a part that only reads, for a Vote. Without a part, for the oldest of what is Held; with any `since` that is told
// once all have ended that hold keys for writing now.
struct PartReadRequest {
  std::string part = {};  // a PreparePart
  Revision since = 0;
};
// Asks whether the caller may run a part, without reading a key. The answer is empty or a refusal. No Precheck decodes
// as a Question, so 0.6.1 answers errors::NoPartMessage().
struct Precheck {
  std::string part;  // a PreparePart
};
struct PreparedPartInfo {
  AttemptSpec spec;
  std::int64_t since_ms = 0;
  IntentLocks keys = {};
};

// The body of a command's outcome when it was refused for what is held, and may wait: so nobody keeps a copy before.
struct BlockedCommand {
  AttemptId blocker;
  std::string command;
};

// ---- rows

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
  LogIndex index = {};  // of the entry that made it
  std::int64_t since_ms = 0;
  Revision revision = 0;  // once it is committed
  // While it is prepared:
  IntentLocks locks = {};
  Branch success = {}, failure = {};
};
struct Reservation {
  std::uint64_t serial = 0;
  std::uint64_t from_ns = 0, until_ns = 0;  // cluster time
  IntentLocks locks = {};
};
struct StoredOutcome {
  std::uint64_t digest = 0;
  bool succeeded = false, compares_hold = false;
  Revision revision = 0;
  std::string responses;
};
struct OutcomeBounds {
  std::string last_forgotten_key;  // the key of the last row that was
  std::uint64_t oldest_ms = 0;     // of the rows' ids; 0: there are none
  std::uint64_t newest_ms = 0;     // at most
};

// For the types that messages.cc names. Nothing: the bytes are no such thing.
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

std::string EncodeResponses(const std::vector<ResponseOp>& responses);  // never empty
// Keys that the transaction itself has written get the revision `written`.
std::optional<std::vector<ResponseOp>> DecodeResponses(std::string_view bytes, Revision write_revision);

}  // namespace quorate::coord::cross_space
