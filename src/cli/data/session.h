// Session: a lease that is kept alive while the command does something else, and Queue: etcd's recipe for locks and
// elections on top of it.
//
// Called by lock.cc. Thread rule: a Session has a thread and a client of its own, and its methods may be called from
// any; a Queue belongs to the thread of its client. Invariants:
//  1. lost() becomes true no later than the lease may have ended at the server, counted from the last renewal's start.
//  2. Who has had its turn confirmed owned its key after everything before it was gone (the re-check of Jepsen's
//     finding on etcd 3.4.3): a session that ended while waiting is found out.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "base/result.h"
#include "toolkit/connection.h"

namespace quorate::cli {

class Session {
 public:
  // Grants a lease and begins to renew it.
  static Result<std::unique_ptr<Session>> Open(const ConnectionArguments& arguments, std::int64_t ttl_seconds);
  ~Session();  // ends the renewals; the lease stays until it is revoked or ends

  std::int64_t lease() const { return lease_; }
  bool lost() const { return lost_; }
  // Waits until the session is lost or `stop` is true, asked twenty times a second.
  void Wait(const std::function<bool()>& stop);

 private:
  Session(std::unique_ptr<client::EtcdClient> client, std::int64_t lease, std::int64_t ttl_seconds);
  void Renew();

  const std::unique_ptr<client::EtcdClient> client_;  // the renewing thread's, once it runs
  const std::int64_t lease_;
  std::chrono::seconds ttl_;
  std::chrono::steady_clock::time_point good_until_;
  std::atomic<bool> lost_ = false;
  std::mutex mutex_;
  std::condition_variable changed_;
  bool ended_ = false;  // guarded by mutex_
  std::thread renewer_;
};

class Queue {
 public:
  // One's own key in the queue. What was created earlier comes first.
  struct Place {
    std::string key;
    std::int64_t revision = 0;  // of its creation
    bool fresh = false;         // made by this Join
  };

  Queue(client::EtcdClient& client, const std::string& name) : client_(client), prefix_(name + "/") {}

  Result<Place> Join(std::int64_t lease, const std::string& value);
  // Ok: it is this place's turn. CANCELLED when `stop` became true. FAILED_PRECONDITION: the session has ended.
  Status WaitForTurn(const Place& place, const std::function<bool()>& stop);
  // Changes the value of a place that is still held.
  Status Proclaim(const Place& place, std::int64_t lease, const std::string& value);
  // Deletes the key if it is still this place's.
  Status Leave(const Place& place);
  Result<etcdserverpb::RangeResponse> Get(const Place& place);
  // Tells of the first in the queue, whenever it is another or has another value, until `on_leader` returns false or
  // `stop` true.
  Status Observe(const std::function<bool(const etcdserverpb::RangeResponse&)>& on_leader,
                 const std::function<bool()>& stop);

 private:
  Status WaitForDelete(const std::string& key, std::int64_t revision, const std::function<bool()>& stop);
  Status Follow(const etcdserverpb::RangeResponse& first,
                const std::function<bool(const etcdserverpb::RangeResponse&)>& on_leader,
                const std::function<bool()>& stop, bool* go_on);

  client::EtcdClient& client_;
  const std::string prefix_;
};

}  // namespace quorate::cli
