// The operations that read and change the Consul state. A command is a list of operations that is applied atomically
// and uses one index. A command that changes only timers uses no index.
//
// These are plain values, which may be used on any thread. The numbers of the verbs are stored on disk.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/work_times.h"
#include "coord/consul/commands.h"
#include "coord/consul/records.h"

namespace quorate::coord::consul {

class Store;

// A verb acts on the record in its Operation. A verb that compares an index uses that record's modify_index.
enum class Verb : std::uint8_t {
  // These apply to any client record. Changes cascade to dependent records, such as a node's services, a check's
  // sessions and a session's keys.
  kSet = 1,
  kCas = 2,
  kAdd = 3,  // Like kSet, but leaves an existing record unchanged.
  kDelete = 4,
  kDeleteCas = 5,
  // These write or remove a record as given, without validation or cascading. An import keeps the record's indexes,
  // uses the command's index in place of 0, and restarts the record's TTL.
  kImport = 6,
  kErase = 7,
  // These apply to entries.
  kDeleteTree = 8,
  kLock = 9,
  kUnlock = 10,
  // These apply to checks, except where noted.
  kRedefine = 11,  // Like kSet, but an existing check keeps its status and output.
  kReport = 12,    // Sets status and output, and restarts the TTL. Has no result if the check does not exist.
  kRenew = 13,     // Restarts the TTL of a check or a session. Returns the session if it exists.
  kExpire = 14,    // Applies to a Timer, and has no effect unless the timer is due.
  // These take a TopicMark.
  kRaiseIndex = 15,  // Raises the group's revision and all indexes, except those of entries, to at least `index`.
  kClear = 16,       // Deletes all client records.
  // These take a Note whose id names a restore (transaction_restore.cc). Its create_index counts the earlier parts.
  kStage = 24,    // Stores the note's text, which encodes import operations, as the next part.
  kRestore = 25,  // Like kClear, and then imports all parts.
  kDiscard = 26,  // Deletes all parts.
  // These only read. kGet applies to entries, nodes, services and checks; the others apply only to entries.
  kGet = 32,
  kGetOrEmpty = 33,
  kGetTree = 34,
  kCheckIndex = 35,
  kCheckSession = 36,
  kCheckNotExists = 37,
  kCheckAcls = 38,  // Takes a Note; see acl_condition.h.
};
inline bool IsReadOnly(Verb verb) {
  return verb >= Verb::kGet;
}

// Only these count toward the quota, so locks can be released and checks can report when it is exceeded.
inline bool AddsData(Verb verb) {
  return verb <= Verb::kAdd || verb == Verb::kImport || verb == Verb::kLock || verb == Verb::kRedefine ||
         verb == Verb::kStage;
}

struct Operation {
  Verb verb = Verb::kGet;
  PackedRecord record;
};
using Operations = std::vector<Operation>;

template <class Record>
Operation Op(Verb verb, const Record& record) {
  return {verb, Pack(record)};
}

struct Failure {
  std::uint32_t operation = 0;  // The position of the operation in the command.
  std::string message;          // Consul's error text.
  bool declined = false;        // A condition such as an index or a lock failed. /v1/kv reports this as "false".
};
struct Outcome {
  std::vector<PackedRecord> results;  // The records written or read. Only the get verbs return an entry's value.
  std::vector<Failure> failures;      // If not empty, the command had no effect.
  WorkTimes times = {};               // Not encoded.
};

ChangeConsul EncodeOperations(const Operations& operations);
std::optional<Operations> DecodeOperations(const ChangeConsul& command);
ConsulChanged EncodeOutcome(const Outcome& outcome);
Outcome DecodeOutcome(const ConsulChanged& response);

// Runs read-only operations directly against `store`, without going through the log.
Outcome Read(const Store& store, const Operations& operations);

std::string Quote(std::string_view text);  // Quotes a name for use in a failure message.

}  // namespace quorate::coord::consul
