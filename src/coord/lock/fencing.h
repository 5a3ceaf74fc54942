// Fencing: whether a command may write the keys that it is about to, by the tokens that it shows.
//
// Owned by State. Asked by every command that writes or deletes keys, last before its first write: only when the
// compares have chosen the branches is it known what is written, and a compare may show a token. Thread rule: the
// owner's thread. Deterministic. Below kLocksLevel it has no opinion, as older builds have none.
//
// Rules:
//  1. Every token in the envelope holds, guard or not: who shows one means "only while I hold".
//  2. For each guard that a written range meets, a token of that lock is shown which holds, and not as a reader. A
//     session that is ended by a call shows its own.
//  3. Without, only an operator writes (Force), and keys go whose time is over. Both are recorded.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "coord/cluster/feature_level.h"
#include "coord/command.h"
#include "coord/lock/guards.h"
#include "coord/lock/incidents.h"
#include "coord/lock/locks.h"

namespace quorate::coord {

// A compare on this and a lock's name looks at the lock.
inline constexpr std::string_view kFenceKeyPrefix("\0quorate/fence/", 15);

struct WriteSet {
  std::vector<std::pair<std::string_view, std::string_view>> ranges;  // [key, end), as in RangeRequest
  std::vector<Fence> fences = {};                                     // besides the envelope's; they need not hold
  bool is_consul = false;                                             // coord/consul/locks.h
};

class Fencing {
 public:
  // What one ZooKeeper transaction has proven so far. It keeps views of tickets and guards, which such a transaction
  // does not change.
  struct ZnodeWriter {
    void AddHolder(const Ticket& holder);

    std::set<std::string_view> locks;     // that it may write under
    std::set<std::string_view> prefixes;  // whose guards it has passed
  };

  Fencing(const Locks& locks, const Guards& guards, Incidents& incidents, const FeatureLevel& level)
      : locks_(locks), guards_(guards), incidents_(incidents), level_(level) {}

  // False: Admit would, whatever is written. Every put passes here.
  bool AppliesTo(const Envelope& envelope) const {
    return (!guards_.empty() || !envelope.fences.empty()) && level_.now() >= kLocksLevel;
  }
  // Ok: the command must now run.
  Status Admit(const Envelope& envelope, WriteSet writes);
  // Rule 2, by the guards of subtrees, which in turn say nothing about keys.
  bool AdmitsZnode(std::string_view path, ZnodeWriter* writer) const;
  void OnKeysExpire(const Envelope& envelope, std::int64_t session, const std::vector<std::string_view>& keys);

  // The lock that a compare on [key, end) looks at, if it does at one.
  std::optional<std::string_view> LockNameOf(std::string_view key, std::string_view end) const;
  std::optional<Fence> FenceOf(const Compare& compare) const;
  // What such a compare finds: a key whose revisions, version and value are the token. Of several holders it is the one
  // that is asked for, else the newest. Nothing: the lock is free.
  std::optional<store::KeyValue> VirtualKey(std::string_view lock, const Compare& compare) const;

 private:
  const Ticket* HolderOf(const Fence& fence) const;
  Revision CurrentToken(std::string_view lock) const;
  bool MayWrite(std::string_view lock, const std::set<std::string_view>& writable) const;
  Status FencedError(const Guards::Match& guard, const std::vector<Fence>& fences) const;

  const Locks& locks_;
  const Guards& guards_;
  Incidents& incidents_;
  const FeatureLevel& level_;
};

}  // namespace quorate::coord
