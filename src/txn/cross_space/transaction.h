// The request and result types of a cross-space transaction, which compares, reads and writes keys in several spaces
// atomically. spaces::TransactionManager runs such transactions.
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
// An id whose time is further from now than this is rejected.
inline constexpr std::uint64_t kRetryWindowMs = 3'600'000;
inline constexpr std::uint64_t kOutcomeRetentionMs = 2 * kRetryWindowMs;

struct Part {
  std::string space;  // The space's name.
  GroupId group;      // As resolved by coord::SpaceProvider.
  coord::TxnRequest request;
  coord::Credential credential = {};
  std::vector<coord::Fence> fences = {};
  std::vector<coord::UnchangedRange> unchanged = {};  // These count as compares.
};

// If the compares of all parts hold, every part runs its `success` branch. Otherwise every part runs `failure`.
struct Transaction {
  std::string id;                   // See txn/sql/names.h. Empty if the caller will not retry.
  std::vector<Part> parts;          // One per space, in any order.
  bool wait_for_revisions = false;  // Reply only after all spaces have written.
  bool classic = false;             // Textbook two-phase commit: two rounds, and blocks while the coordinator is down.
  std::uint64_t deadline_ns = 0;    // On the monotonic clock. 0 means 7 s from now.
  std::uint64_t read_bytes = 0;     // The estimated size of the responses.
  std::optional<coord::Origin> origin = {};
};

struct PartResult {
  // For a read-only transaction, the revision that it read. Otherwise the space's revision after the transaction, or 0
  // if that is not known yet. In that case, keys that the transaction read after writing them also have revision 0.
  Revision revision = 0;
  bool compares_hold = false;  // This part's compares. Also false if they were skipped because another part's failed.
  std::vector<coord::ResponseOp> responses;
  bool responses_lost = false;  // Set for a repeat if the responses exceeded 64 KiB and were not stored.
};
struct TransactionResult {
  std::string id;
  bool succeeded = false;
  bool repeated = false;          // The transaction had already run, and this is its stored result.
  std::vector<PartResult> parts;  // In the order of the request.
};

// Identifies one attempt of a transaction with SQL databases in the ledger of the space "default" (txn/sql/ledger.h).
struct LedgerEntryId {
  std::string id;
  std::uint32_t attempt = 1;
};

// A part that has voted and still holds its locks.
struct PreparedPart {
  struct Keys {
    std::string key, end;  // As in RangeRequest.
    bool written = false;
  };
  std::string space, id;
  std::uint32_t ledger_attempt = 0;  // Nonzero if the ledger decides the transaction.
  bool classic = false;
  NodeId coordinator;
  std::int64_t since_ms = 0;        // Unix time, by the clock of the space's leader.
  std::vector<std::string> spaces;  // All participants.
  std::vector<Keys> keys;           // At most the first 16.
};
struct PreparedParts {
  std::vector<PreparedPart> parts;  // Oldest first, and at most 256 per space.
  std::vector<std::string> unreachable_spaces;
};

}  // namespace quorate::txn
