// Lease::Impl keeps a lease alive by renewing it after each third of its TTL. The TTL is counted from the time at which
// the last successful renewal was sent, so that lost() fires no later than the lease expires in the cluster.
//
// id, lost and Release may be called from any thread. Renewals run on the client's thread.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <stop_token>

#include "client/library/core.h"

namespace quorate {

class Lease::Impl {
 public:
  Impl(std::shared_ptr<Client::Core> core, std::int64_t id) : id_(id), core_(std::move(core)) {}

  std::int64_t id() const { return id_; }
  std::stop_token lost() const { return lost_.get_token(); }
  Reply<Done> Release();  // Does nothing if the lease is already lost or released.
  void StartRenewing(std::chrono::seconds ttl, std::chrono::steady_clock::time_point renewed_at);

 private:
  const std::int64_t id_;
  const std::shared_ptr<Client::Core> core_;
  std::shared_ptr<Client::Core::Operation> renewer_;
  std::stop_source lost_;
  std::atomic<bool> released_ = false;
};

namespace client {
void BeginLease(Client::Core& core, const KeepLease& request, Callback<Lease> then, CallOptions options);
}

}  // namespace quorate
