// Cross-space transactions for Quorate's C++ client. A cross-space transaction changes keys in several spaces
// atomically. See docs/guide/transactions.md for the guarantees and limits.
//
//   quorate::Transact(client, [](quorate::Draft& draft) {
//     const quorate::Found job = draft.Get("queue", "next");
//     if (job.items.empty()) return;
//     draft.Delete("queue", "next");
//     draft.Put("workers", "ann", job.first()->value);
//   }).value();
//
// Transact builds on the request Across, which you can also send directly. If ClientOptions::space is set, the client
// can reach only that space.
//
// Guarantees:
// 1. All reads of one Draft see the same point in time, even if the draft is never committed.
// 2. If the response to a commit is lost, the client resends the commit to any member, and it is applied at most once.
//    If the timeout expires before a member responds, the error has may_have_happened set.
#pragma once

#include <quorate/client.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <stop_token>
#include <string>
#include <vector>

namespace quorate {

// ---- Requests, for Client::Do, Async and Start

// A condition that holds if no key in `keys` was modified, created or deleted after the revision `since` of its space.
// The condition fails if the space has been compacted past that revision.
struct Unchanged {
  Keys keys;
  std::int64_t since = 0;
};

// The part of a cross-space transaction that runs in one space.
struct SpacePart {
  std::string space;
  Txn txn = {};
  std::vector<FencingToken> fences = {};  // Tokens of locks in this space. A stale token rejects the whole transaction.
  std::vector<Unchanged> unchanged = {};
  // The id from an earlier CommittedInSpace. If it is not zero, the request fails with kFailedPrecondition when the
  // name has since been given to another space.
  std::uint64_t space_id = 0;
};

// The result of one SpacePart. `succeeded` refers to the conditions of this part only, and may be false if they were
// skipped because another part failed. In a read-only transaction, `revision` is the revision that was read. Otherwise
// it is the space's revision after the write, and may be zero unless Across::revisions is set.
struct CommittedInSpace : Committed {
  std::string space = {};
  std::uint64_t space_id = 0;
  bool results_lost = false;  // `results` was dropped: too large for one response, or to be stored for a retry.
};

struct CommittedAcross {
  std::string id = {};
  bool succeeded = false;  // True: all conditions held and every part ran Then. False: every part ran Else.
  bool repeated = false;   // True if this id had already run. The result is that of the first run.
  std::vector<CommittedInSpace> parts = {};  // In the order of Across::parts.
};

// Runs one Txn in each of several spaces, atomically. If the conditions of all parts hold, every part runs its Then
// steps. Otherwise every part runs its Else steps.
struct QUORATE_API Across {
  using Result = CommittedAcross;
  std::vector<SpacePart> parts;  // At most one part per space.
  // Requests with the same id are applied at most once, even if different processes send them. An id is valid for an
  // hour after its creation. If the id is empty, the client generates one.
  std::string id = {};
  bool revisions = false;  // Wait until all spaces have applied the writes, and return their new revisions.
  bool classic = false;    // Use textbook two-phase commit instead of the one-round protocol, for comparison.
  // Returns a new, unique value for `id`.
  static std::string NewId();
  void Begin(Client::Core& core, Callback<Result> then, CallOptions call) const;  // For use by Client only.
};

// Authenticates a user in `space`. The client then uses these credentials for every SpacePart of that space, and renews
// the token when it expires. ClientOptions::user applies only to the client's own space.
struct QUORATE_API SignInTo {
  using Result = Done;
  std::string space;
  std::string user;
  std::string password;
  void Begin(Client::Core& core, Callback<Result> then, CallOptions call) const;  // For use by Client only.
};

// ---- Interactive transactions

struct SpaceKeys {
  std::string space;
  Keys keys;
};

// Draft is one attempt of an interactive transaction; see Transact. Reads go to the cluster and leave no key locked.
// Writes are buffered in the draft until the commit. Not thread-safe.
class QUORATE_API Draft {
 public:
  // Reads all of `wanted` in one request, and returns one Found for each. The results include this draft's buffered
  // writes, whose revisions and versions are zero. If a key that was read earlier has changed, or if the read fails,
  // Get throws an internal exception that Transact catches.
  virtual std::vector<Found> Get(const std::vector<SpaceKeys>& wanted) = 0;
  Found Get(const std::string& space, const Keys& keys) { return Get({SpaceKeys{space, keys}}).front(); }

  virtual void Put(const std::string& space, const std::string& key, std::string value, std::int64_t lease = 0) = 0;
  virtual void Delete(const std::string& space, const Keys& keys) = 0;
  // Makes the commit fail unless `token` still holds its lock in `space`. A draft without writes does not check it.
  virtual void Fence(const std::string& space, FencingToken token) = 0;

 protected:
  ~Draft() = default;
};

struct TransactOptions {
  std::chrono::nanoseconds timeout = std::chrono::seconds(30);  // Covers all attempts together.
  std::stop_token stop = {};                                    // Cancels the transaction with kCancelled.
  bool revisions = false;                                       // See Across::revisions.
  bool classic = false;                                         // See Across::classic.
};

// Runs `body` and commits its writes, provided that no key it read has since been modified, created or deleted. On a
// conflict, Transact backs off and runs `body` again with a new Draft, so `body` should have no other side effects. If
// `body` throws, the exception propagates to the caller and nothing is written.
//
// Blocks until the transaction ends. Returns kAborted if conflicts used up the timeout. If `body` wrote nothing, the
// result has no parts.
QUORATE_API Reply<CommittedAcross> Transact(Client& client, const std::function<void(Draft&)>& body,
                                            const TransactOptions& options = {});

}  // namespace quorate
