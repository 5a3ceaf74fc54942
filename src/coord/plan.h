// Plan describes a command before it is applied: the keys that it accesses, and the bytes that it reads and adds.
// Admission (coord/admission.h) and proposers use it to check permissions and quotas.
//
// A Plan is a view of the command and computes each answer on demand, from functions that the command's family defines.
// It may be used on any thread.
//
// Invariant: in every state, the command reads and writes only keys that accesses() covers.
#pragma once

#include <cstdint>
#include <string_view>

#include "absl/container/inlined_vector.h"
#include "coord/command.h"

namespace quorate::store {
class Keyspace;
}

namespace quorate::coord {

struct KeyAccess {
  enum class Type : std::uint8_t {
    kReads,
    kWrites,              // Writes or deletes the keys, and may read them too.
    kCompares,            // Reads the keys, unless `key` is a fence key (coord/lock/fencing.h).
    kGuards,              // Controls write access to the keys with the prefix `key`.
    kKeepsSessionKeys,    // Affects the lifetime of the keys attached to `session`, but does not modify them.
    kDeletesSessionKeys,  // Deletes the keys attached to `session`.
  };
  Type type = Type::kReads;
  std::string_view key, end;  // As in RangeRequest.
  std::int64_t session = 0;   // A lease or native session. Set for the last two types.
};

class KeyAccesses {
 public:
  void Reads(std::string_view key, std::string_view end) { accesses_.push_back({KeyAccess::Type::kReads, key, end}); }
  void Writes(std::string_view key, std::string_view end) { accesses_.push_back({KeyAccess::Type::kWrites, key, end}); }
  void Compares(std::string_view key, std::string_view end) {
    accesses_.push_back({KeyAccess::Type::kCompares, key, end});
  }
  void Guards(std::string_view prefix) { accesses_.push_back({KeyAccess::Type::kGuards, prefix, {}}); }
  void KeepsSessionKeys(std::int64_t session) {
    accesses_.push_back({KeyAccess::Type::kKeepsSessionKeys, {}, {}, session});
  }
  void DeletesSessionKeys(std::int64_t session) {
    accesses_.push_back({KeyAccess::Type::kDeletesSessionKeys, {}, {}, session});
  }

  auto begin() const { return accesses_.begin(); }
  auto end() const { return accesses_.end(); }

 private:
  absl::InlinedVector<KeyAccess, 4> accesses_;
};

class Plan {
 public:
  // `body` and `kind` must outlive the Plan.
  explicit Plan(const CommandBody& body) : Plan(body, RulesOf(body)) {}
  Plan(const CommandBody& body, const KindRules& kind) : body_(body), kind_(kind) {}

  const CommandBody& body() const { return body_; }
  const KindRules& kind() const { return kind_; }
  // Returns the accesses of all branches, because the branch to take may be known only after keys have been read.
  KeyAccesses accesses() const;
  bool reads_values() const;          // Whether the command may read values in some state.
  std::uint64_t added_bytes() const;  // An upper bound on the growth of the keyspace, estimated as in etcd.
  // Whether the work of the command may grow with the state, so that it must be applied in slices.
  bool may_be_long() const;
  // Returns the size of the values that all branches read. Keys-only and count-only ranges count as zero. For a range
  // of many keys, the size is a lower bound.
  std::uint64_t read_bytes(const store::Keyspace& keys) const;

 private:
  const CommandBody& body_;
  const KindRules& kind_;
};

KeyAccesses KeyAccessesOf(const TxnRequest& txn);  // For a read-only transaction that bypasses the log.

}  // namespace quorate::coord
