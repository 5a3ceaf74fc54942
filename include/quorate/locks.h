// Quorate's C++ client: locks whose fencing the store enforces. docs/guide/locks.md has what they promise.
//
//   const quorate::Grant grant = quorate::Mutex(client, "billing").Lock().value();
//   client.Do(quorate::Put{"billing/total", "12"}, grant.fenced()).value();  // refused once the lock is lost
//
// The structs with a Result are requests, for Client's Do, Async and Start. The classes at the end name them for daily
// use; they keep no state and must not outlive their client.
//
// Thread rule: as quorate/client.h. Invariants:
//  1. A Grant is lost by this machine's clock before the cluster lets it run out. The clock counts suspension.
//  2. A request that fails or is cancelled leaves the queue: at once if a member can be reached, else with its TTL.
//  3. No lock is reentrant: each request waits its turn, also behind its own thread.
#pragma once

#include <quorate/client.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

namespace quorate {

struct LockOptions {
  std::chrono::seconds ttl =
      std::chrono::seconds(10);  // how long it stays taken after its holder has died; 2 s to a day
  std::string owner = {};        // for people, up to 256 bytes
  // On the client's thread, between the grant and its release.
  std::function<void()> on_in_doubt = {};              // no renewal for half of the TTL: begin nothing new
  std::function<void()> on_confirmed = {};             // the doubt is over
  std::function<void(const Error& why)> on_lost = {};  // once, and last
  // For finding deadlocks: requests with one number are one actor's, who releases nothing while it waits. Without it,
  // the methods that block say ThisLockThread(). 0: this one stands alone, as a Grant that goes to another thread
  // should.
  std::optional<std::uint64_t> thread = {};
};

// A random number that the calling thread keeps.
QUORATE_API std::uint64_t ThisLockThread();

// A lock that is held, and renewed until this is released or goes away. Movable.
class QUORATE_API Grant {
 public:
  enum class State { kHeld, kInDoubt, kLost, kReleased };

  Grant(Grant&&) noexcept;
  Grant& operator=(Grant&&) noexcept;
  ~Grant();

  const FencingToken& token() const;
  CallOptions fenced() const { return {.fences = {token()}}; }
  // The token as a condition, for a Txn or a Transaction's Commit: false once the lock is lost.
  Condition StillHeld() const;

  // These two read the clock, so they are right after a pause, before any callback has run.
  State state() const;
  std::chrono::nanoseconds left() const;  // until it is lost, unless it is renewed
  std::stop_token lost() const;

  // Ends the renewals and frees the lock. If no member answers it may be called again. Of a lock that was lost it tells
  // why. In a callback it does not wait for the answer.
  Reply<Done> Release();

  class Impl;
  Grant(std::shared_ptr<Client::Core> core, std::shared_ptr<Impl> impl);  // for Client

 private:
  std::shared_ptr<Client::Core> core_;
  std::shared_ptr<Impl> impl_;
};

// ---- Requests. Begin is for Client. Those that wait for others have no timeout unless CallOptions names one.

// kAlreadyExists: others hold it for longer than `wait`. kAborted: a deadlock, which the text names. kNotFound and
// kUnavailable: its place in the queue was ended, or could not be renewed.
struct QUORATE_API TakeLock {
  using Result = Grant;
  enum class Mode { kExclusive, kShared, kSemaphore };
  std::string name;
  Mode mode = Mode::kExclusive;
  std::uint32_t places = 0;                            // of a semaphore
  std::optional<std::chrono::milliseconds> wait = {};  // kept by the server; 0: a try
  LockOptions options = {};
  void Begin(Client::Core& core, Callback<Result> then, CallOptions call) const;
};

struct TokenChecked {
  bool holds = false;
  bool may_write = false;         // it holds, and not as a reader
  std::int64_t newest_token = 0;  // no grant so far has a higher one, and each later one has
};

struct QUORATE_API CheckToken {
  using Result = TokenChecked;
  FencingToken token;
  void Begin(Client::Core& core, Callback<Result> then, CallOptions call) const;
};

// From now on keys that begin with `prefix` are written with the lock's token only.
struct QUORATE_API GuardKeys {
  using Result = Done;
  std::string lock;
  std::string prefix;
  void Begin(Client::Core& core, Callback<Result> then, CallOptions call) const;
};

struct QUORATE_API UnguardKeys {
  using Result = Done;
  std::string lock;
  std::string prefix;
  std::string who = {};  // both are recorded
  std::string why = {};
  void Begin(Client::Core& core, Callback<Result> then, CallOptions call) const;
};

struct Elected {
  std::string value = {};  // the owner's text
  std::int64_t token = 0;
};

// Who holds an exclusive lock; kNotFound: nobody. With `after` it waits for a holder whose token is higher.
struct QUORATE_API FindElected {
  using Result = Elected;
  std::string name;
  std::optional<std::int64_t> after = {};
  void Begin(Client::Core& core, Callback<Result> then, CallOptions call) const;
};

// Waits until `parties` have arrived; those who come later make the next round. Who dies counts for `ttl` more at
// most. It is made of keys below `name` + "/", of which one stays.
struct QUORATE_API PassBarrier {
  using Result = Done;
  std::string name;
  std::uint32_t parties = 0;
  std::chrono::seconds ttl = std::chrono::seconds(10);
  void Begin(Client::Core& core, Callback<Result> then, CallOptions call) const;
};

// ---- By name

// One way to take one lock.
class QUORATE_API Lockable {
 public:
  Lockable(Client& client, TakeLock request) : client_(&client), request_(std::move(request)) {}

  Reply<Grant> Lock(CallOptions call = {}) const;
  Reply<Grant> TryLock(CallOptions call = {}) const { return TryLockFor({}, std::move(call)); }
  Reply<Grant> TryLockFor(std::chrono::milliseconds wait, CallOptions call = {}) const;
  std::future<Reply<Grant>> LockAsync(CallOptions call = {}) const { return client_->Async(request_, std::move(call)); }

 protected:
  Client* client_;
  TakeLock request_;
};

class QUORATE_API Mutex : public Lockable {
 public:
  Mutex(Client& client, std::string name, LockOptions options = {})
      : Lockable(client, {.name = std::move(name), .options = std::move(options)}) {}
};

// Writers say Lock(), readers shared().Lock(). They stand in one queue.
class QUORATE_API SharedMutex : public Mutex {
 public:
  using Mutex::Mutex;
  Lockable shared() const { return {*client_, {request_.name, TakeLock::Mode::kShared, 0, {}, request_.options}}; }
};

// Lock() takes one of its places.
class QUORATE_API Semaphore : public Lockable {
 public:
  Semaphore(Client& client, std::string name, std::uint32_t places, LockOptions options = {})
      : Lockable(client, {std::move(name), TakeLock::Mode::kSemaphore, places, {}, std::move(options)}) {}
};

// Who has the Grant leads, and resigns by releasing it. `value`, up to 256 bytes, is for the others: an address, say.
class QUORATE_API Election {
 public:
  Election(Client& client, std::string name, LockOptions options = {})
      : client_(&client), name_(std::move(name)), options_(std::move(options)) {}

  Reply<Grant> Campaign(std::string value, CallOptions call = {}) const {
    return Candidate(std::move(value)).Lock(std::move(call));
  }
  std::future<Reply<Grant>> CampaignAsync(std::string value, CallOptions call = {}) const {
    return Candidate(std::move(value)).LockAsync(std::move(call));
  }
  Reply<Elected> Leader(CallOptions call = {}) const { return client_->Do(FindElected{name_}, std::move(call)); }
  // Waits for a leader after `last`, or for any. One that led for a moment may be skipped.
  Reply<Elected> NextLeader(const Elected& last = {}, CallOptions call = {}) const {
    return client_->Do(FindElected{name_, last.token}, std::move(call));
  }

 private:
  Mutex Candidate(std::string value) const;

  Client* client_;
  std::string name_;
  LockOptions options_;
};

class Barrier {
 public:
  Barrier(Client& client, std::string name, std::uint32_t parties)
      : client_(&client), request_{std::move(name), parties} {}

  Reply<Done> Wait(CallOptions call = {}) const { return client_->Do(request_, std::move(call)); }
  std::future<Reply<Done>> WaitAsync(CallOptions call = {}) const { return client_->Async(request_, std::move(call)); }

 private:
  Client* client_;
  PassBarrier request_;
};

}  // namespace quorate
