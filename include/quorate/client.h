// Quorate's C++ client, for Quorate and for etcd 3.4 and later:
//
//   quorate::Client client("10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379");
//   client.Put("greeting", "hello").value();
//   std::cout << client.Get("greeting").value().first()->value;
//
// Each request of quorate/values.h can be sent in three ways: Do waits, Async gives a std::future, Start calls back.
//
// Thread rule: a Client and what it gave out may be used by any number of threads at once. It has one thread of its
// own, where all callbacks run: they must not throw, nor wait for a request (that is refused with kFailedPrecondition).
// Invariants:
//  1. A write is sent again only if no member can have seen it. Otherwise its error says may_have_happened.
//  2. A request ends within its timeout, connecting and going to another member included.
//  3. A child process that was forked must make a client of its own; the parent's refuses there.
#pragma once

#include <quorate/values.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

namespace quorate {

struct ClientTls {
  bool on = false;                    // for endpoints without http:// or https://; a file below says the same
  std::string ca_file = {};           // PEM; empty: whom the system trusts
  std::string certificate_file = {};  // PEM: what this end shows, if the server asks
  std::string key_file = {};
  bool skip_verify = false;
};

struct ClientOptions {
  std::string user = {};
  std::string password = {};
  ClientTls tls = {};
  std::chrono::nanoseconds timeout = std::chrono::seconds(5);          // of a request, unless it says otherwise
  std::chrono::nanoseconds connect_timeout = std::chrono::seconds(2);  // to one member; then another is tried
  std::string space = {};                                              // empty: the one that the endpoints lead to
};

inline constexpr std::chrono::nanoseconds kNoTimeout = std::chrono::nanoseconds::max();

// What the holder of a lock shows to what the lock protects (quorate/locks.h).
struct FencingToken {
  std::string lock;
  std::int64_t number = 0;
};

struct CallOptions {
  std::chrono::nanoseconds timeout{0};  // 0: the client's; for Acquire: none
  std::stop_token stop = {};            // ends the request with kCancelled
  // Of Put, Delete, Txn and RevokeLease: it is refused unless each of these still holds its lock.
  std::vector<FencingToken> fences = {};
};

// A lease that the client renews until it is released. When it goes away it is released. Movable.
class QUORATE_API Lease {
 public:
  Lease(Lease&&) noexcept;
  Lease& operator=(Lease&&) noexcept;
  ~Lease();

  std::int64_t id() const;
  // Is asked to stop when the lease has run out or must be taken to have: no member could be reached for as long as it
  // lives. Then its keys are gone, and what they protected is somebody else's.
  std::stop_token lost() const;
  // Ends it now, with its keys; waits for the cluster's word as long as any request would.
  Reply<Done> Release();

  class Impl;
  explicit Lease(std::shared_ptr<Impl> impl);  // for Client

 private:
  std::shared_ptr<Impl> impl_;
};

// A place that one client has at a time: a lock, or the leadership of an election. It is free again when this is
// released or goes away, or its lease runs out. Movable.
class QUORATE_API Held {
 public:
  Held(Lease lease, std::string key, std::int64_t revision)  // for Client
      : lease_(std::move(lease)), key_(std::move(key)), revision_(revision) {}
  const std::string& key() const { return key_; }
  // Rises with every holder: what is protected can refuse one who comes too late.
  std::int64_t revision() const { return revision_; }
  std::stop_token lost() const { return lease_.lost(); }
  Reply<Done> Release() { return lease_.Release(); }
  // For an action that must only happen while this is held: `Txn().If(held.StillHeld()).Then(...)`.
  Condition StillHeld() const { return CreateRevision(key_) == revision_; }

 private:
  Lease lease_;
  std::string key_;
  std::int64_t revision_;
};

struct KeepLease {
  using Result = Lease;
  std::chrono::seconds ttl;
};

// Waits in line for `name`, as `etcdctl lock` and `etcdctl elect` do, and with them. `value` is for others to read: who
// leads is `client.Do(LeaderOf("name"))`.
struct Acquire {
  using Result = Held;
  std::string name;
  std::string value = {};
  std::chrono::seconds ttl = std::chrono::seconds(60);  // how long it stays taken after its holder has died
};
QUORATE_API Get LeaderOf(const std::string& name);

// A running watch. It goes on at another member when one is lost, and misses no event. When this goes away it ends, and
// its callback runs no more. Movable.
class QUORATE_API Watcher {
 public:
  Watcher(Watcher&&) noexcept;
  Watcher& operator=(Watcher&&) noexcept;
  ~Watcher();

  // Of a watch without a callback: the next changes, in order. kDeadlineExceeded: none came in time, ask again. Every
  // other error is the end: kOutOfRange with compacted_revision when the history it needs is gone.
  Reply<Changes> Next(std::chrono::nanoseconds timeout = kNoTimeout);

  class Impl;
  explicit Watcher(std::shared_ptr<Impl> impl);  // for Client

 private:
  std::shared_ptr<Impl> impl_;
};

template <class T>
using Callback = std::function<void(Reply<T>)>;

class QUORATE_API Client {
 public:
  // "host:port,https://host:port,unix:///path": several members of one cluster. Connects with the first request. What
  // is wrong with the arguments is the error of every request.
  explicit Client(const std::string& endpoints, ClientOptions options = {});
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;
  ~Client();  // ends open requests with kCancelled, and watches

  template <class Request>
  Reply<typename Request::Result> Do(Request request, CallOptions options = {}) {
    if (const Error* wrong = CannotWait()) return *wrong;
    return Async(std::move(request), std::move(options)).get();
  }

  template <class Request>
  std::future<Reply<typename Request::Result>> Async(Request request, CallOptions options = {}) {
    const auto promise = std::make_shared<std::promise<Reply<typename Request::Result>>>();
    auto future = promise->get_future();
    Start(
        std::move(request), [promise](Reply<typename Request::Result> reply) { promise->set_value(std::move(reply)); },
        std::move(options));
    return future;
  }

  void Start(const quorate::Get& request, Callback<Found> then, CallOptions options = {});
  void Start(const quorate::Put& request, Callback<Written> then, CallOptions options = {});
  void Start(const quorate::Delete& request, Callback<Deleted> then, CallOptions options = {});
  void Start(const Txn& request, Callback<Committed> then, CallOptions options = {});
  void Start(Compact request, Callback<Done> then, CallOptions options = {});
  void Start(GrantLease request, Callback<LeaseLife> then, CallOptions options = {});
  void Start(RenewLease request, Callback<LeaseLife> then, CallOptions options = {});
  void Start(RevokeLease request, Callback<Done> then, CallOptions options = {});
  void Start(LookUpLease request, Callback<LeaseLife> then, CallOptions options = {});
  void Start(KeepLease request, Callback<Lease> then, CallOptions options = {});
  void Start(Acquire request, Callback<Held> then, CallOptions options = {});
  template <class Request, class = decltype(&Request::Begin)>  // those of quorate/locks.h and across.h
  void Start(const Request& request, Callback<typename Request::Result> then, CallOptions options = {}) {
    request.Begin(*core_, std::move(then), std::move(options));
  }

  // The requests that programs make all the time, by name.
  Reply<Found> Get(Keys keys) { return Do(quorate::Get{std::move(keys)}); }
  Reply<Written> Put(std::string key, std::string value, std::int64_t lease = 0) {
    return Do(quorate::Put{std::move(key), std::move(value), lease});
  }
  Reply<Deleted> Delete(Keys keys) { return Do(quorate::Delete{std::move(keys)}); }
  Reply<Held> Lock(std::string name) { return Do(Acquire{std::move(name)}); }

  // To be asked for the changes, or told of them by a callback, which gets an error once, if it ends by itself.
  Watcher Watch(quorate::Watch what);
  Watcher Watch(quorate::Watch what, Callback<Changes> on_changes);

  class Core;

 private:
  friend class Transaction;
  const Error* CannotWait() const;
  std::shared_ptr<Core> core_;
};

}  // namespace quorate
