// Fencing decides whether a command may write its keys, based on the fencing tokens that the command presents. A token
// is valid while the ticket that it was granted to holds its lock. The rules are:
// 1. Every token in the envelope must be valid, even if no guard covers the keys. A client that presents a token asks
//    to write only while it holds the lock.
// 2. For each guard that overlaps a written range, the command must present a valid token of the guard's lock. The
//    token of a shared holder or of a worker does not count, and that of a partition counts only for a range within
//    PREFIX/<partition>/. A command that revokes or closes a session implicitly presents that session's tokens.
// 3. Without such a token, guarded keys change only if an operator forces the write (Force) or if their session
//    expires. Both cases are recorded as incidents.
//
// A command runs the check just before its first write, and not during admission. Only the compares determine which
// branch writes, and a compare can also present a token. Below kLocksLevel every write is allowed, as in builds without
// locks.
//
// Fencing is deterministic and runs on the space's strand.
#pragma once

#include <cstdint>
#include <map>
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

// A compare on the key kFenceKeyPrefix + NAME tests the token of the lock NAME instead of a stored key.
inline constexpr std::string_view kFenceKeyPrefix("\0quorate/fence/", 15);

struct WriteSet {
  std::vector<std::pair<std::string_view, std::string_view>> ranges;  // [key, end), as in RangeRequest.
  std::vector<Fence> fences = {};  // Tokens besides the envelope's. An invalid one is not an error.
  bool is_consul = false;          // The keys are Consul's (coord/consul/locks.h).
};

class Fencing {
 public:
  // What the valid tokens of one command admit. It holds views into tickets and guards, so use it only until those
  // change.
  struct Rights {
    std::set<std::string_view> locks;                                // Locks whose guards admit all keys.
    std::map<std::string_view, std::set<std::uint32_t>> partitions;  // By lock.
    std::set<std::string_view> prefixes;  // Guarded prefixes that AdmitsZnode has found to admit all znodes.
  };

  Fencing(const Locks& locks, const Guards& guards, Incidents& incidents, const FeatureLevel& level)
      : locks_(locks), guards_(guards), incidents_(incidents), level_(level) {}

  // Returns false if Admit would allow any write with this envelope. This is the fast path of every put.
  bool AppliesTo(const Envelope& envelope) const {
    return (!guards_.empty() || !envelope.fences.empty()) && level_.now() >= kLocksLevel;
  }
  // Checks `writes` against the rules above. If the result is OK, the command must perform the writes, because forced
  // writes have already been recorded as incidents.
  Status Admit(const Envelope& envelope, WriteSet writes);
  // Adds the token of `fence` to `rights`. Returns false if the token is not valid.
  bool Present(const Fence& fence, Rights* rights) const;
  // Applies rule 2 to a znode. Only guards of subtrees apply to znodes, and those guards do not cover etcd keys.
  bool AdmitsZnode(std::string_view path, Rights* rights) const;
  // Records an incident for each lock that guards one of the `keys` of an expiring session.
  void OnKeysExpire(const Envelope& envelope, std::int64_t session, const std::vector<std::string_view>& keys);

  // Returns the name of the lock if a compare on [key, end) addresses a fence key.
  std::optional<std::string_view> LockNameOf(std::string_view key, std::string_view end) const;
  // Returns the token that `compare` presents if it tests a fence key for equality.
  std::optional<Fence> FenceOf(const Compare& compare) const;
  // Returns the key that a compare on the fence key of `lock` sees, or nullopt if the lock is free. The key's
  // revisions, version and value all equal a holder's token. Of several holders, this is the one whose token `compare`
  // names, or otherwise the newest.
  std::optional<store::KeyValue> VirtualKey(std::string_view lock, const Compare& compare) const;

 private:
  const Ticket* HolderOf(const Fence& fence) const;
  Revision CurrentToken(std::string_view lock) const;
  bool MayWrite(std::string_view lock, const Rights& rights) const;
  bool StaysInPartitions(std::string_view lock, const Rights& rights, const WriteSet& writes) const;
  Status FencedError(const Guards::Match& guard, const std::vector<Fence>& fences) const;

  const Locks& locks_;
  const Guards& guards_;
  Incidents& incidents_;
  const FeatureLevel& level_;
};

}  // namespace quorate::coord
