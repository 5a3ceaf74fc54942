// Transaction: one request that compares, reads and writes in several spaces, and what it is told.
//
// Made by frontends and the simulator, run by spaces::Transactions. Plain values, no thread rule.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/ids.h"
#include "coord/auth/credential.h"
#include "coord/command.h"

namespace quorate::txn {

inline constexpr std::size_t kPartsMax = 32;
inline constexpr std::uint64_t kRetryWindowMs = 3'600'000;  // an id that is older, or so far ahead, is refused
inline constexpr std::uint64_t kOutcomeRetentionMs = 2 * kRetryWindowMs;

struct Part {
  std::string space;  // its name
  GroupId group;      // as coord::Spaces resolved that
  coord::TxnRequest request;
  coord::Credential credential = {};
  std::vector<coord::Fence> fences = {};
  std::vector<coord::UnchangedRange> unchanged = {};  // count as compares
};

// If the compares of all parts hold, each runs its `success`, else each its `failure`.
struct Transaction {
  std::string id;                   // txn/sql/names.h; empty: its caller will not repeat it
  std::vector<Part> parts;          // one for a space, in any order
  bool wait_for_revisions = false;  // the answer waits until all spaces have written
  bool classic = false;             // two rounds, and it blocks while the node that was asked is away
  std::uint64_t deadline_ns = 0;    // of the monotonic clock; 0 = in 7 s
  std::uint64_t read_bytes = 0;     // about what its parts will answer
  bool default_last = false;        // set from coord::cross_space::kDefaultLastLevel on
};

struct PartResult {
  // Of a transaction that only reads, what it saw. Of another, the space's after it; 0 where that is not known yet, and
  // so are then the revisions of keys that it reads after writing them.
  Revision revision = 0;
  bool compares_hold = false;  // its own; false also where they were not looked at, since another part's had failed
  std::vector<coord::ResponseOp> responses;
  bool responses_lost = false;  // of a repeat: they had more than 64 KiB, and were not kept
};
struct TransactionResult {
  std::string id;
  bool succeeded = false;
  bool repeated = false;          // it had run before, and this is what it gave then
  std::vector<PartResult> parts;  // in the request's order
};

// An attempt of a transaction with databases, in the ledger of the space "default" (txn/sql/ledger.h).
struct LedgerEntryId {
  std::string id;
  std::uint32_t attempt = 1;
};

// A part that has voted and not ended.
struct PreparedPart {
  struct Keys {
    std::string key, end;  // as in RangeRequest
    bool written = false;
  };
  std::string space, id;
  std::uint32_t ledger_attempt = 0;  // not 0: the ledger decides it
  bool classic = false;
  ReplicaId coordinator;            // the node
  std::int64_t since_ms = 0;        // since 1970, by the clock of the space's leader
  std::vector<std::string> spaces;  // all that take part
  std::vector<Keys> keys;           // the first 16
};
struct PreparedParts {
  std::vector<PreparedPart> parts;              // the oldest first; of one space at most 256
  std::vector<std::string> unreachable_spaces;  // spaces
};

}  // namespace quorate::txn
