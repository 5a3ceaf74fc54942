// Sessions: who is alive, until when, and which keys end with them. Two kinds: the etcd lease, and the native session
// whose commands come in order.
//
// Owned by Machine; used by Admission before each command of a session, and by the kv executor when keys are written
// and deleted. Thread rule: the owner's thread. Tables kSession (id -> kind, ttl, deadline, last sequence) and
// kSessionKey (id, key -> nothing); the RAM structures are views of them.
//
// Attached keys are etcd's: kSessionKey names no model, so keys of another need rows of their own kind.
//
// Invariants:
//  1. A key is attached to at most one session, the one that the key's newest record names.
//  2. Deadlines are cluster time. A session ends only by a logged command: revocation, or expiry that found
//     deadline <= cluster time when it was applied.
//  3. The commands of a native session have their turn in the order of their sequence numbers, each once, none skipped
//     but by Move.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "base/result.h"
#include "coord/session/record.h"
#include "coord/session/types.h"
#include "coord/tables.h"
#include "store/keyspace.h"

namespace quorate::coord {

inline constexpr std::int64_t kLeaseTtlMax = 9'000'000'000;  // seconds; etcd's
inline constexpr std::uint64_t kLeaseBytes = 64;  // What a lease counts against the quota. It is etcd's estimate.
inline constexpr std::uint32_t kLeasesInQuotaLevel = 13;
inline constexpr std::uint64_t kSessionTtlMinMs = 100;
inline constexpr std::uint64_t kSessionTtlMaxMs = 86'400'000;  // a day, as Consul's

class Sessions {
 public:
  struct Deadline {
    std::uint64_t at_ns = 0;
    std::int64_t lease = 0;
    auto operator<=>(const Deadline&) const = default;
  };

  Sessions(Tables& tables, store::Keyspace& mvcc, std::int64_t min_ttl);  // reads both tables

  Result<LeaseGrantResponse> Grant(const LeaseGrantRequest& request, std::uint64_t now_ns);
  LeaseRenewResponse Renew(const LeaseRenewRequest& request, std::uint64_t now_ns);
  // Both delete the keys in byte order within the transaction that the caller has opened.
  Result<LeaseRevokeResponse> Revoke(const LeaseRevokeRequest& request);
  ExpireResponse Expire(const ExpireRequest& request, std::uint64_t now_ns);

  Result<OpenSessionResponse> Open(const OpenSessionRequest& request, std::uint64_t now_ns);
  // As Revoke, for a native session.
  Result<CloseSessionResponse> Close(const CloseSessionRequest& request);
  RenewSessionsResponse Renew(const RenewSessionsRequest& request, std::uint64_t now_ns);
  // Renews a native session, with another TTL, and passes over all its commands that can be under way. Returns the
  // number that counts as its last from now on.
  Result<std::uint64_t> Move(SessionId id, std::uint64_t ttl_ms, std::uint64_t now_ns);
  // Whether it is the turn of command `sequence` of `id`. Not so: the session is not there, the command had its turn
  // before, or its predecessor has not had one.
  Status CheckTurn(SessionId id, std::uint64_t sequence) const;
  void TakeTurn(SessionId id, std::uint64_t sequence);  // REQUIRES that CheckTurn has nothing against it
  // The last command of `id` that had its turn; empty: no such session.
  std::optional<std::uint64_t> LastSequence(SessionId id) const;

  bool Exists(std::int64_t lease) const { return sessions_.contains(lease); }
  bool IsOverdue(std::int64_t id, std::uint64_t now_ns) const { return Exists(id) && record(id).deadline_ns <= now_ns; }
  // Of either kind. Both REQUIRE that it exists.
  const SessionRecord& record(std::int64_t id) const;
  void Prolong(std::int64_t id, std::uint64_t now_ns) { Prolong(sessions_.find(id), now_ns); }
  // The key's newest record now names `lease` (0 = none): detaches it from any other.
  void Attach(std::string_view key, std::int64_t lease);
  void Detach(std::string_view key) { Attach(key, 0); }

  std::optional<LeaseInfo> Find(std::int64_t lease, bool with_keys, std::uint64_t now_ns) const;
  std::vector<std::int64_t> All() const;  // leases; the one that ends first comes first, as etcd lists them
  std::vector<SessionId> AllNative() const;
  bool empty() const { return sessions_.empty(); }
  std::uint64_t lease_count() const { return lease_count_; }
  std::uint64_t memory_bytes() const;  // An estimate.
  const absl::btree_set<Deadline>& deadlines() const { return deadlines_; }
  std::size_t KeyCount(std::int64_t lease) const;
  std::vector<std::string_view> KeysOf(std::int64_t id) const;  // of a lease or native session; sorted
  // The first and the last of KeysOf. REQUIRES KeyCount(id) > 0.
  std::pair<std::string_view, std::string_view> KeyBoundsOf(std::int64_t id) const;

 private:
  using Kind = SessionRecord::Kind;
  using Owners = std::map<std::string, std::int64_t, std::less<>>;
  struct ByKey {
    bool operator()(Owners::iterator a, Owners::iterator b) const { return a->first < b->first; }
  };
  struct Session : SessionRecord {
    std::set<Owners::iterator, ByKey> keys;  // in owner_
  };
  using ById = absl::btree_map<std::int64_t, std::unique_ptr<Session>>;
  using Found = ById::iterator;

  void Load();
  // Empty unless there is one of that kind.
  std::optional<Found> FindKind(std::int64_t id, Kind kind);
  void Add(std::int64_t id, Session session);
  void Prolong(Found found, std::uint64_t now_ns);
  void DeleteKeysAndEnd(Found found);
  void AddToViews(std::int64_t lease, Session session);
  void End(Found found);

  Tables& tables_;
  store::Keyspace& mvcc_;
  const std::int64_t min_ttl_;
  ById sessions_;
  absl::btree_set<Deadline> deadlines_;
  Owners owner_;  // attached key -> lease
  std::uint64_t lease_count_ = 0;
  std::uint64_t attached_key_bytes_ = 0;
};

}  // namespace quorate::coord
