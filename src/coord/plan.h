// Plan: what a command would do, asked before it does it: the keys that it touches, and the bytes that it reads and
// adds.
//
// Made by the judge (coord/admission.h) and by who proposes; what it says of a kind is in that kind's family. A view of
// the command: a question costs something only where it is asked. Plain values, no thread rule.
//
// Invariant: whatever the state is, executing the command reads and writes no key that touches() does not name.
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
    kWrites,              // or deletes; may read them as well
    kCompares,            // reads them, unless `key` stands for a lock (coord/lock/fencing.h)
    kGuards,              // has a say in who writes the keys that begin with `key`
    kKeepsSessionKeys,    // has a say in when the keys attached to `session` end, and leaves them as they are
    kDeletesSessionKeys,  // deletes the keys attached to `session`
  };
  Type type = Type::kReads;
  std::string_view key, end;  // as in RangeRequest
  std::int64_t session = 0;   // of the last two: a lease or native session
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
  // Both outlive it.
  explicit Plan(const CommandBody& body) : Plan(body, RulesOf(body)) {}
  Plan(const CommandBody& body, const KindRules& kind) : body_(body), kind_(kind) {}

  const CommandBody& body() const { return body_; }
  const KindRules& kind() const { return kind_; }
  // In all branches: which one is taken may be known only after keys were read.
  KeyAccesses accesses() const;
  bool reads_values() const;          // whether it may, without a look at the state
  std::uint64_t added_bytes() const;  // at most, to the keyspace, as etcd estimates
  // Of values, in all branches; of a range without its keys.
  std::uint64_t read_bytes(const store::Keyspace& keys) const;

 private:
  const CommandBody& body_;
  const KindRules& kind_;
};

KeyAccesses KeyAccessesOf(const TxnRequest& txn);  // of a read that is no command

}  // namespace quorate::coord
