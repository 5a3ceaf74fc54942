// Distributed locks for Quorate's C++ client, with fencing tokens that the store enforces. See docs/guide/locks.md for
// the guarantees.
//
//   const quorate::Grant grant = quorate::Mutex(client, "billing").Lock().value();
//   client.Do(quorate::Put{"billing/total", "12"}, grant.fenced()).value();  // refused once the lock is lost
//
// Each struct with a Result type is a request for Client::Do, Async or Start. The classes at the end of this file, such
// as Mutex, wrap these requests. They hold no lock state and must not outlive their Client.
//
// The threading rules of quorate/client.h apply.
//
// Guarantees:
// 1. A Grant whose renewals fail reports the loss before the cluster expires the lock. It measures time with a local
//    clock that keeps running while the machine is suspended.
// 2. A request that fails or is cancelled leaves the queue: immediately if a member is reachable, otherwise when its
//    TTL expires.
// 3. Locks are not reentrant. Every request waits in the queue, even if its own thread holds the lock.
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
  // How long the lock stays held after its holder dies. Between 2 seconds and one day.
  std::chrono::seconds ttl = std::chrono::seconds(10);
  std::string owner = {};  // Describes the holder to operators. At most 256 bytes.
  // These callbacks run on the client's thread, between the grant and its release.
  std::function<void()> on_in_doubt = {};              // No renewal has succeeded for half the TTL. Start no new work.
  std::function<void()> on_confirmed = {};             // A renewal succeeded after on_in_doubt.
  std::function<void(const Error& why)> on_lost = {};  // The lock is lost. Called at most once, and last.
  // Identifies the requesting thread for deadlock detection. The server assumes that requests with the same number come
  // from one thread, which releases no lock while it waits for another. If this is unset, the blocking methods use
  // ThisLockThread(). Zero makes the request independent of all others; use zero if you pass the Grant to another
  // thread.
  std::optional<std::uint64_t> thread = {};
};

// Returns a random number that identifies the calling thread and stays the same for the thread's lifetime.
QUORATE_API std::uint64_t ThisLockThread();

// Grant represents a held lock. The client renews the lock in the background until it is released or lost. The
// destructor calls Release. Movable.
class QUORATE_API Grant {
 public:
  // A lock is in doubt when no renewal has succeeded for half of its TTL. It is lost after 90% of its TTL, or as soon
  // as the cluster reports that the grant has ended.
  enum class State { kHeld, kInDoubt, kLost, kReleased };

  Grant(Grant&&) noexcept;
  Grant& operator=(Grant&&) noexcept;
  ~Grant();

  const FencingToken& token() const;
  // Returns options that make a write fail once the lock is lost.
  CallOptions fenced() const { return {.fences = {token()}}; }
  // Returns a condition that is true only while the token holds the lock. Use it in a Txn or in Transaction::Commit.
  Condition StillHeld() const;

  // state() and left() read the clock, so they are correct immediately after a process pause, before any callback has
  // run.
  State state() const;
  std::chrono::nanoseconds left() const;  // Time until the lock is lost, unless a renewal succeeds.
  // Stopped when the lock is lost. If the client's thread is late, as when a callback blocks it, another thread stops
  // the token before the TTL ends.
  std::stop_token lost() const;

  // Stops the renewals and releases the lock. If the request fails, you may call Release again. If the lock was already
  // lost, returns the reason for the loss. In a callback, Release does not wait for the response.
  Reply<Done> Release();

  class Impl;
  Grant(std::shared_ptr<Client::Core> core, std::shared_ptr<Impl> impl);  // For use by Client only.

 private:
  std::shared_ptr<Client::Core> core_;
  std::shared_ptr<Impl> impl_;
};

// ---- Requests
//
// The Begin methods are for use by Client only. A request that waits for other clients has no timeout unless
// CallOptions sets one.

// Waits in the queue of the lock `name` until the lock is granted. Errors include:
// - kAlreadyExists: the lock was not granted within `wait`.
// - kAborted: the request was chosen to break a deadlock. The error text describes the cycle.
// - kNotFound: the cluster ended the request's queue entry.
// - kUnavailable: the queue entry could not be renewed within its TTL.
// - kResourceExhausted: this Client already holds or waits for 2,000 locks.
struct QUORATE_API TakeLock {
  using Result = Grant;
  enum class Mode { kExclusive, kShared, kSemaphore };
  std::string name;
  Mode mode = Mode::kExclusive;
  std::uint32_t places = 0;  // For kSemaphore: the maximum number of holders.
  // The longest time to wait, enforced by the server. Zero means do not wait. Unset means no limit.
  std::optional<std::chrono::milliseconds> wait = {};
  LockOptions options = {};
  void Begin(Client::Core& core, Callback<Result> then, CallOptions call) const;
};

struct TokenChecked {
  bool holds = false;             // The token still holds the lock.
  bool may_write = false;         // The token holds the lock, and not in shared mode.
  std::int64_t newest_token = 0;  // No grant so far has a higher token, and every later grant will.
};

// Checks whether a fencing token still holds its lock. The check is linearizable.
struct QUORATE_API CheckToken {
  using Result = TokenChecked;
  FencingToken token;
  void Begin(Client::Core& core, Callback<Result> then, CallOptions call) const;
};

// Guards the keys that start with `prefix`. From then on, a write to such a key requires a valid token of `lock`.
struct QUORATE_API GuardKeys {
  using Result = Done;
  std::string lock;
  std::string prefix;
  void Begin(Client::Core& core, Callback<Result> then, CallOptions call) const;
};

// Removes a guard that GuardKeys set.
struct QUORATE_API UnguardKeys {
  using Result = Done;
  std::string lock;
  std::string prefix;
  std::string who = {};  // The cluster records `who` and `why` for operators.
  std::string why = {};
  void Begin(Client::Core& core, Callback<Result> then, CallOptions call) const;
};

struct Elected {
  std::string value = {};  // The value passed to Campaign, which is the lock's LockOptions::owner.
  std::int64_t token = 0;  // The leader's fencing token.
};

// Returns the holder of the exclusive lock `name`, or kNotFound if the lock is free. If `after` is set, the request
// instead waits for a holder whose token is greater than `after`.
struct QUORATE_API FindElected {
  using Result = Elected;
  std::string name;
  std::optional<std::int64_t> after = {};
  void Begin(Client::Core& core, Callback<Result> then, CallOptions call) const;
};

// Waits until `parties` clients have arrived at the barrier. Later arrivals form the next round. A party that dies
// while waiting is still counted for at most `ttl`. The barrier stores its state in keys below `name` + "/". The key
// `name` + "/passed" remains afterwards.
struct QUORATE_API PassBarrier {
  using Result = Done;
  std::string name;
  std::uint32_t parties = 0;
  std::chrono::seconds ttl = std::chrono::seconds(10);
  void Begin(Client::Core& core, Callback<Result> then, CallOptions call) const;
};

// ---- Convenience classes

// Lockable acquires one named lock in one mode. See TakeLock for the errors.
class QUORATE_API Lockable {
 public:
  Lockable(Client& client, TakeLock request) : client_(&client), request_(std::move(request)) {}

  // Lock blocks until the lock is granted. TryLock does not wait for other holders, and TryLockFor waits for at most
  // `wait`. Both fail with kAlreadyExists if the lock is not granted.
  Reply<Grant> Lock(CallOptions call = {}) const;
  Reply<Grant> TryLock(CallOptions call = {}) const { return TryLockFor({}, std::move(call)); }
  Reply<Grant> TryLockFor(std::chrono::milliseconds wait, CallOptions call = {}) const;
  std::future<Reply<Grant>> LockAsync(CallOptions call = {}) const { return client_->Async(request_, std::move(call)); }

 protected:
  Client* client_;
  TakeLock request_;
};

// Mutex is an exclusive lock.
class QUORATE_API Mutex : public Lockable {
 public:
  Mutex(Client& client, std::string name, LockOptions options = {})
      : Lockable(client, {.name = std::move(name), .options = std::move(options)}) {}
};

// SharedMutex is a reader-writer lock. Writers call Lock(), and readers call shared().Lock(). Both wait in the same
// queue.
class QUORATE_API SharedMutex : public Mutex {
 public:
  using Mutex::Mutex;
  Lockable shared() const { return {*client_, {request_.name, TakeLock::Mode::kShared, 0, {}, request_.options}}; }
};

// Semaphore admits up to `places` holders at a time. Each Lock() takes one place. All concurrent users must pass the
// same `places`.
class QUORATE_API Semaphore : public Lockable {
 public:
  Semaphore(Client& client, std::string name, std::uint32_t places, LockOptions options = {})
      : Lockable(client, {std::move(name), TakeLock::Mode::kSemaphore, places, {}, std::move(options)}) {}
};

// Election elects one leader among the clients that campaign under the same name. The holder of the Grant is the
// leader, and resigns by releasing the Grant.
class QUORATE_API Election {
 public:
  Election(Client& client, std::string name, LockOptions options = {})
      : client_(&client), name_(std::move(name)), options_(std::move(options)) {}

  // Blocks until this client is the leader. Other clients can read `value`, which is at most 256 bytes and typically
  // the leader's address.
  Reply<Grant> Campaign(std::string value, CallOptions call = {}) const {
    return Candidate(std::move(value)).Lock(std::move(call));
  }
  std::future<Reply<Grant>> CampaignAsync(std::string value, CallOptions call = {}) const {
    return Candidate(std::move(value)).LockAsync(std::move(call));
  }
  // Returns the current leader, or kNotFound if there is none.
  Reply<Elected> Leader(CallOptions call = {}) const { return client_->Do(FindElected{name_}, std::move(call)); }
  // Waits for a leader that was elected after `last`, or for any leader if `last` is omitted. A short-lived leader may
  // be skipped.
  Reply<Elected> NextLeader(const Elected& last = {}, CallOptions call = {}) const {
    return client_->Do(FindElected{name_, last.token}, std::move(call));
  }

 private:
  Mutex Candidate(std::string value) const;

  Client* client_;
  std::string name_;
  LockOptions options_;
};

// Barrier blocks callers until `parties` of them have arrived. See PassBarrier.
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
