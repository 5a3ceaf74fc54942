// Operations: all that can be done to Consul's state. A command is a list of them, done whole or not at all, under one
// index. One that changes nothing but timers takes none.
//
// Made by frontend/consul, by who runs checks, by imports and by the leader's timer. Plain values, no thread rule. The
// numbers are on disk.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "coord/consul/commands.h"
#include "coord/consul/records.h"

namespace quorate::coord::consul {

class Store;

// The record says what is meant; where an index is compared, it is its modify_index.
enum class Verb : std::uint8_t {
  // Of any record that clients make. What hangs on it follows: a node's services, a check's sessions, a session's keys.
  kSet = 1,
  kCas = 2,
  kAdd = 3,  // leaves one alone that is there
  kDelete = 4,
  kDeleteCas = 5,
  // As they are given, with their indexes (0: this command's), and nothing follows. TTLs run from now.
  kImport = 6,
  kErase = 7,
  // Of entries.
  kDeleteTree = 8,
  kLock = 9,
  kUnlock = 10,
  // Of checks.
  kRedefine = 11,  // kSet that leaves status and output to one that is there
  kReport = 12,    // status and output, and its TTL begins anew. No result: there is no such check
  kRenew = 13,     // of sessions too. A session is its result, if it is there
  kExpire = 14,    // of a Timer: nothing, unless it is due
  // Of a Mark.
  kRaiseIndex = 15,  // no index but that of an entry is below its `index` from now on, nor the group's revision
  kClear = 16,       // forgets all that clients made
  // These only read: the first entries, nodes, services and checks; the others entries.
  kGet = 32,
  kGetOrEmpty = 33,
  kGetTree = 34,
  kCheckIndex = 35,
  kCheckSession = 36,
  kCheckNotExists = 37,
};
inline bool IsReadOnly(Verb verb) {
  return verb >= Verb::kGet;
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
  std::uint32_t operation = 0;
  std::string message;    // Consul's
  bool declined = false;  // a stale index or another's lock: outside a transaction that is "false", not an error
};
struct Outcome {
  std::vector<PackedRecord> results;  // what was set or read; an entry has its value only where that was asked for
  std::vector<Failure> failures;      // if there is any, nothing was done
};

ChangeConsul EncodeOperations(const Operations& operations);
std::optional<Operations> DecodeOperations(const ChangeConsul& command);
ConsulChanged EncodeOutcome(const Outcome& outcome);
Outcome DecodeOutcome(const ConsulChanged& response);

// Without the log, of operations that only read.
Outcome Read(const Store& store, const Operations& operations);

std::string Quote(std::string_view text);  // as names stand in failures

}  // namespace quorate::coord::consul
