// Quorate's C++ client. It works with Quorate and with etcd 3.4 or later.
//
//   quorate::Client client("10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379");
//   client.Put("greeting", "hello").value();
//   std::cout << client.Get("greeting").value().first()->value;
//
// You can send each request of quorate/values.h in three ways: Do blocks, Async returns a std::future, and Start takes
// a callback.
//
// Any number of threads may use a Client, and the objects it returns, at the same time. Each Client has one background
// thread, which runs the callbacks. A callback must not throw or wait for a request; a blocking call such as Do fails
// there with kFailedPrecondition.
//
// Guarantees:
// 1. The client resends a write only if no member can have executed it. Otherwise it returns an error with
//    may_have_happened set.
// 2. A request ends within its timeout, which includes the time to connect and to fail over to another member.
// 3. After fork(), the child must create its own Client. In the child, requests on the parent's Client fail with
//    kFailedPrecondition.
#pragma once

#include <quorate/values.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <future>
#include <iterator>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

namespace quorate {

struct ClientTls {
  // Use TLS for endpoints that start with neither http:// nor https://. Setting ca_file or certificate_file, or listing
  // an https:// endpoint, has the same effect.
  bool on = false;
  std::string ca_file = {};           // PEM. If empty, the system's trusted CAs are used.
  std::string certificate_file = {};  // PEM. The client certificate, sent if the server requests one.
  std::string key_file = {};          // PEM. The private key of certificate_file.
  bool skip_verify = false;           // Do not verify the server's certificate.
};

struct ClientOptions {
  std::string user = {};  // If empty, the client does not authenticate.
  std::string password = {};
  ClientTls tls = {};
  // The default timeout of a request. CallOptions::timeout overrides it.
  std::chrono::nanoseconds timeout = std::chrono::seconds(5);
  // How long the client waits for one member to accept a connection or answer a probe before it tries the next member.
  std::chrono::nanoseconds connect_timeout = std::chrono::seconds(2);
  // The space to use. If empty, the client uses the space that the endpoints serve.
  std::string space = {};
  // A file from `quorate credentials create`. It supplies the TLS files, and the endpoints and the space unless they
  // are given. If it and the endpoints are empty, the variable QUORATE_PROFILE names the file.
  std::string profile = {};
};

inline constexpr std::chrono::nanoseconds kNoTimeout = std::chrono::nanoseconds::max();

// Identifies one grant of a lock (see quorate/locks.h). The holder passes the token to the protected resource, which
// can then reject writes from earlier holders.
struct FencingToken {
  std::string lock;
  std::int64_t number = 0;
};

struct CallOptions {
  // Zero selects ClientOptions::timeout. For requests that wait for other clients, such as Acquire, zero means no
  // timeout.
  std::chrono::nanoseconds timeout{0};
  std::stop_token stop = {};  // A stop request cancels the call with kCancelled.
  // Writes to keys and RevokeLease are rejected unless each of these tokens still holds its lock.
  std::vector<FencingToken> fences = {};
};

// Lease is a lease that the client renews in the background. Create one with the request KeepLease. The destructor
// calls Release. Movable.
class QUORATE_API Lease {
 public:
  Lease(Lease&&) noexcept;
  Lease& operator=(Lease&&) noexcept;
  ~Lease();

  std::int64_t id() const;
  // Returns a token that is stopped when the lease is lost: it expired, no renewal succeeded within its TTL, or the
  // Client was destroyed. From then on, assume that the lease's keys are deleted and that another client owns whatever
  // they protected.
  std::stop_token lost() const;
  // Stops the renewals and revokes the lease, which deletes its keys. Blocks for up to ClientOptions::timeout; in a
  // callback it returns without waiting. If the request fails, the lease expires after its TTL. Does nothing if the
  // lease is already lost or released.
  Reply<Done> Release();

  class Impl;
  explicit Lease(std::shared_ptr<Impl> impl);  // For use by Client only.

 private:
  std::shared_ptr<Impl> impl_;
};

// Held represents ownership of an etcd-style lock, or leadership of an etcd-style election; see Acquire. Ownership ends
// when you call Release, when the object is destroyed, or when its lease expires. Movable.
class QUORATE_API Held {
 public:
  Held(Lease lease, std::string key, std::int64_t revision)  // For use by Client only.
      : lease_(std::move(lease)), key_(std::move(key)), revision_(revision) {}
  const std::string& key() const { return key_; }
  // Returns the create revision of key(). It increases with each holder, so a protected resource can use it to reject a
  // stale holder.
  std::int64_t revision() const { return revision_; }
  std::stop_token lost() const { return lease_.lost(); }  // See Lease::lost.
  Reply<Done> Release() { return lease_.Release(); }
  // Returns a condition that is true only while this holder owns the lock: `Txn().If(held.StillHeld()).Then(...)`.
  Condition StillHeld() const { return CreateRevision(key_) == revision_; }

 private:
  Lease lease_;
  std::string key_;
  std::int64_t revision_;
};

// Grants a lease and renews it automatically until the resulting Lease is released.
struct KeepLease {
  using Result = Lease;
  std::chrono::seconds ttl;
};

// Waits in the queue of the lock or election `name` until this client owns it. It uses the same keys as `etcdctl lock`
// and `etcdctl elect`, and interoperates with them. Other clients can read the holder's `value` with
// `client.Do(LeaderOf("name"))`.
struct Acquire {
  using Result = Held;
  std::string name;
  std::string value = {};
  std::chrono::seconds ttl = std::chrono::seconds(60);  // How long the lock stays held after its holder dies.
};
// Returns a request that reads the key and value of the current holder of `name`. It finds no item if there is no
// holder.
QUORATE_API Get LeaderOf(const std::string& name);

// Watcher is a running watch. If its member fails, the watch resumes on another member without missing an event. The
// destructor cancels the watch, after which its callback is not called again. Movable.
class QUORATE_API Watcher {
 public:
  Watcher(Watcher&&) noexcept;
  Watcher& operator=(Watcher&&) noexcept;
  ~Watcher();

  // Blocks until the next changes arrive, and returns them in revision order. Use it only on a watch without a
  // callback. kDeadlineExceeded means that nothing changed within `timeout`, and you may call Next again. An error that
  // ends the watch is returned by every later call; for example, kOutOfRange with compacted_revision set means that the
  // required history was compacted.
  Reply<Changes> Next(std::chrono::nanoseconds timeout = kNoTimeout);

  class Impl;
  explicit Watcher(std::shared_ptr<Impl> impl);  // For use by Client only.

 private:
  std::shared_ptr<Impl> impl_;
};

class Client;

// KeyScan reads the keys with a prefix in key order, one page at a time. All pages show the revision of the first one.
// Use it from one thread at a time, and not from a callback. It must not outlive its Client. Movable.
//
//   for (const KeyValue& item : client.Scan("jobs/")) ...  // throws Failure
class QUORATE_API KeyScan {
 public:
  // Returns the next item, or nullopt after the last one. kOutOfRange means that the revision has been compacted, or
  // that the store was restored, so you must begin a new scan. After any other error, you may call Next again.
  Reply<std::optional<KeyValue>> Next();
  std::int64_t revision() const { return request_.revision; }  // Zero until the first page has been read.

  class Iterator {
   public:
    using value_type = KeyValue;
    using difference_type = std::ptrdiff_t;

    explicit Iterator(KeyScan& scan) : scan_(&scan), item_(scan.Next().value()) {}
    const KeyValue& operator*() const { return item_.value(); }
    Iterator& operator++() {
      item_ = scan_->Next().value();
      return *this;
    }
    void operator++(int) { ++*this; }
    bool operator==(std::default_sentinel_t) const { return !item_.has_value(); }

   private:
    KeyScan* scan_;
    std::optional<KeyValue> item_;
  };
  Iterator begin() { return Iterator(*this); }
  std::default_sentinel_t end() const { return {}; }

 private:
  friend class Client;
  KeyScan(Client& client, Get request, CallOptions options)
      : client_(&client), request_(std::move(request)), options_(std::move(options)) {}
  std::optional<Error> ReadPage();
  std::optional<Error> CheckHistory();

  Client* client_;
  Get request_;  // Reads the next page.
  CallOptions options_;
  std::vector<KeyValue> page_;
  std::size_t position_ = 0;
  bool more_ = true;
  std::uint64_t cluster_id_ = 0;  // Zero until a member has reported it, like history_id_.
  std::uint64_t history_id_ = 0;
};

template <class T>
using Callback = std::function<void(Reply<T>)>;

class QUORATE_API Client {
 public:
  // `endpoints` lists members of one cluster, such as "host:port,https://host:port,unix:///path". The client connects
  // when it sends the first request. If the endpoints or options are invalid, every request fails with an error that
  // says why.
  explicit Client(const std::string& endpoints = {}, ClientOptions options = {});
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;
  ~Client();  // Cancels open requests with kCancelled, and ends all watches.

  // Sends a request and blocks until it ends. Fails with kFailedPrecondition if called from a callback.
  template <class Request>
  Reply<typename Request::Result> Do(Request request, CallOptions options = {}) {
    if (const Error* wrong = CannotWait()) return *wrong;
    return Async(std::move(request), std::move(options)).get();
  }

  // Sends a request and returns a future for its reply. Do not wait for the future in a callback.
  template <class Request>
  std::future<Reply<typename Request::Result>> Async(Request request, CallOptions options = {}) {
    const auto promise = std::make_shared<std::promise<Reply<typename Request::Result>>>();
    auto future = promise->get_future();
    Start(
        std::move(request), [promise](Reply<typename Request::Result> reply) { promise->set_value(std::move(reply)); },
        std::move(options));
    return future;
  }

  // Sends a request and calls `then` exactly once, on the client's thread. If the client is unusable (invalid options,
  // a forked child, or shutting down), or if the client itself refuses a PutWithTtl or a DeletePrefix, `then` runs on
  // the calling thread before Start returns.
  void Start(const quorate::Get& request, Callback<Found> then, CallOptions options = {});
  void Start(const quorate::Put& request, Callback<Written> then, CallOptions options = {});
  void Start(const quorate::Delete& request, Callback<Deleted> then, CallOptions options = {});
  void Start(quorate::PutWithTtl request, Callback<Written> then, CallOptions options = {});
  void Start(const quorate::Increment& request, Callback<Incremented> then, CallOptions options = {});
  void Start(const quorate::DeletePrefix& request, Callback<Deleted> then, CallOptions options = {});
  void Start(const Txn& request, Callback<Committed> then, CallOptions options = {});
  void Start(Compact request, Callback<Done> then, CallOptions options = {});
  void Start(GrantLease request, Callback<LeaseLife> then, CallOptions options = {});
  void Start(RenewLease request, Callback<LeaseLife> then, CallOptions options = {});
  void Start(RevokeLease request, Callback<Done> then, CallOptions options = {});
  void Start(LookUpLease request, Callback<LeaseLife> then, CallOptions options = {});
  void Start(KeepLease request, Callback<Lease> then, CallOptions options = {});
  void Start(Acquire request, Callback<Held> then, CallOptions options = {});
  template <class Request, class = decltype(&Request::Begin)>  // The requests of quorate/locks.h and quorate/across.h.
  void Start(const Request& request, Callback<typename Request::Result> then, CallOptions options = {}) {
    request.Begin(*core_, std::move(then), std::move(options));
  }

  // Blocking shortcuts for the most common requests.
  Reply<Found> Get(Keys keys) { return Do(quorate::Get{std::move(keys)}); }
  Reply<Written> Put(std::string key, std::string value, std::int64_t lease = 0) {
    return Do(quorate::Put{std::move(key), std::move(value), lease});
  }
  Reply<Deleted> Delete(Keys keys) { return Do(quorate::Delete{std::move(keys)}); }
  Reply<Incremented> Increment(std::string key, std::int64_t by = 1) {
    return Do(quorate::Increment{std::move(key), by});
  }
  Reply<Held> Lock(std::string name) { return Do(Acquire{std::move(name)}); }

  // Returns the keys that start with `prefix`, which it reads on demand. The timeout applies to each request.
  KeyScan Scan(std::string prefix, CallOptions options = {});

  // Starts a watch. Without a callback, read the changes with Watcher::Next; they are buffered without limit until you
  // do. With a callback, `on_changes` runs on the client's thread for each batch of changes. If the watch fails, the
  // callback receives the error once and is not called again.
  Watcher Watch(quorate::Watch what);
  Watcher Watch(quorate::Watch what, Callback<Changes> on_changes);

  class Core;

 private:
  friend class KeyScan;
  friend class Transaction;
  const Error* CannotWait() const;
  std::shared_ptr<Core> core_;
};

}  // namespace quorate
