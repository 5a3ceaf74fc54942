// Lease::Impl: a lease that is renewed three times in its life.
//
// Made by BeginLease; owned by the user's Lease. Thread rule: id, lost and Release from any thread, the rest on the
// loop. Invariant: `lost` is told before the cluster can let the lease run out: time is counted from when the last
// renewal that succeeded was sent.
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
  Reply<Done> Release();  // of one that is lost or released nothing is left to do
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
