// Quorate's C++ client: keys of several spaces change together, or not at all. docs/guide/transactions.md has what is
// promised.
//
//   quorate::Transact(client, [](quorate::Draft& draft) {
//     const quorate::Found job = draft.Get("queue", "next");
//     if (job.items.empty()) return;
//     draft.Delete("queue", "next");
//     draft.Put("workers", "ann", job.first()->value);
//   }).value();
//
// Transact makes that of the request Across, which can also be sent as it is. A Draft is used by one thread.
// A client whose options name a space reaches that one only.
// Invariants:
//  1. All that one Draft has read was so at one moment, also if it is never committed.
//  2. A commit whose answer is lost is sent again, to any member, and happens once. When the time is over before one
//     answers, the error says may_have_happened.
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

// A condition: none of these keys has changed, come or gone after a revision of their space.
struct Unchanged {
  Keys keys;
  std::int64_t since = 0;
};

struct SpacePart {
  std::string space;
  Txn txn = {};
  std::vector<FencingToken> fences = {};  // of locks of that space
  std::vector<Unchanged> unchanged = {};
  std::uint64_t space_id = 0;  // of a former answer: refused if the name is another space's by now
};

// `succeeded` is of its own conditions. `revision` is what it saw, if the transaction only reads; else see `revisions`.
struct CommittedInSpace : Committed {
  std::string space = {};
  std::uint64_t space_id = 0;
  bool results_lost = false;  // they were too large to be kept for a repeat, or for one answer
};

struct CommittedAcross {
  std::string id = {};
  bool succeeded = false;                    // all conditions held: all took their Then; else all their Else
  bool repeated = false;                     // it had run before, and this is what it gave then
  std::vector<CommittedInSpace> parts = {};  // in the order of the request
};

struct QUORATE_API Across {
  using Result = CommittedAcross;
  std::vector<SpacePart> parts;  // one for a space
  // With the same one it happens once, also from another process, for an hour after it was made. Empty: a new one.
  std::string id = {};
  bool revisions = false;  // wait until all spaces have written, and tell their new revisions
  bool classic = false;    // textbook two-phase commit, for comparison
  static std::string NewId();
  void Begin(Client::Core& core, Callback<Result> then, CallOptions call) const;
};

// Who this client is, from now on, in the parts for `space`. ClientOptions::user holds for the client's own space only.
struct QUORATE_API SignInTo {
  using Result = Done;
  std::string space;
  std::string user;
  std::string password;
  void Begin(Client::Core& core, Callback<Result> then, CallOptions call) const;
};

// ---- Reading, thinking, writing

struct SpaceKeys {
  std::string space;
  Keys keys;
};

// One try of a transaction. Reads go to the cluster and hold nothing; writes stay here until the commit.
class QUORATE_API Draft {
 public:
  // With this draft's own writes, whose revisions and versions are 0. When what was read before has changed, or the
  // read fails, it leaves the body by an exception that Transact catches.
  virtual std::vector<Found> Get(const std::vector<SpaceKeys>& wanted) = 0;  // in one request
  Found Get(const std::string& space, const Keys& keys) { return Get({SpaceKeys{space, keys}}).front(); }

  virtual void Put(const std::string& space, const std::string& key, std::string value, std::int64_t lease = 0) = 0;
  virtual void Delete(const std::string& space, const Keys& keys) = 0;
  virtual void Fence(const std::string& space, FencingToken token) = 0;  // refused unless it still holds its lock

 protected:
  ~Draft() = default;
};

struct TransactOptions {
  std::chrono::nanoseconds timeout = std::chrono::seconds(30);  // of all tries
  std::stop_token stop = {};
  bool revisions = false;  // as in Across
  bool classic = false;
};

// Runs `body`, and commits its writes if nothing that it has read has changed, come or gone. Else it runs it again,
// after a pause that grows: so the body should do nothing but this. What it throws passes through, and nothing is
// written. kAborted: others came first until the time was over. Without writes the answer has no parts.
QUORATE_API Reply<CommittedAcross> Transact(Client& client, const std::function<void(Draft&)>& body,
                                            const TransactOptions& options = {});

}  // namespace quorate
