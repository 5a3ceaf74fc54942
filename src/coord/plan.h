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

struct Touch {
  enum class How : std::uint8_t {
    kReads,
    kWrites,       // or deletes; may read them as well
    kCompares,     // reads them, unless `key` stands for a lock (coord/lock/fencing.h)
    kGuards,       // has a say in who writes the keys that begin with `key`
    kKeepsKeysOf,  // has a say in when the keys attached to `session` end, and leaves them as they are
    kEndsKeysOf,   // deletes the keys attached to `session`
  };
  How how = How::kReads;
  std::string_view key, end;  // as in RangeRequest
  std::int64_t session = 0;   // of the last two: a lease or native session
};

class Touches {
 public:
  void Reads(std::string_view key, std::string_view end) { all_.push_back({Touch::How::kReads, key, end}); }
  void Writes(std::string_view key, std::string_view end) { all_.push_back({Touch::How::kWrites, key, end}); }
  void Compares(std::string_view key, std::string_view end) { all_.push_back({Touch::How::kCompares, key, end}); }
  void Guards(std::string_view prefix) { all_.push_back({Touch::How::kGuards, prefix, {}}); }
  void KeepsKeysOf(std::int64_t session) { all_.push_back({Touch::How::kKeepsKeysOf, {}, {}, session}); }
  void EndsKeysOf(std::int64_t session) { all_.push_back({Touch::How::kEndsKeysOf, {}, {}, session}); }

  auto begin() const { return all_.begin(); }
  auto end() const { return all_.end(); }

 private:
  absl::InlinedVector<Touch, 4> all_;
};

class Plan {
 public:
  // Both outlive it.
  explicit Plan(const CommandBody& body) : Plan(body, RulesOf(body)) {}
  Plan(const CommandBody& body, const KindRules& kind) : body_(body), kind_(kind) {}

  const CommandBody& body() const { return body_; }
  const KindRules& kind() const { return kind_; }
  // In all branches: which one is taken may be known only after keys were read.
  Touches touches() const;
  bool reads_values() const;         // whether it may, without a look at the state
  std::uint64_t adds_bytes() const;  // at most, to the keyspace, as etcd estimates
  // Of values, in all branches; of a range without its keys.
  std::uint64_t reads_bytes(const store::Keyspace& keys) const;

 private:
  const CommandBody& body_;
  const KindRules& kind_;
};

Touches TouchesOf(const TxnRequest& txn);  // of a read that is no command

}  // namespace quorate::coord
