// LeaseTracker remembers who has last granted or renewed each lease through this node, because the replicated state
// does not record that. Its counts are estimates: it does not see a revocation through another node, and it ignores new
// leases while it is full. Any thread may call it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <utility>

#include "requests/usage_table.h"

namespace quorate::requests {

class LeaseTracker {
 public:
  using Key = std::pair<std::uint64_t, std::string>;  // The id and the space.
  struct Holder {
    Protocol protocol = Protocol::kEtcd;
    std::string caller, host;
    std::uint64_t expiry_ns = 0;
  };

  void Set(Key key, Holder holder) {
    const std::lock_guard lock(mutex_);
    if (leases_.size() < kLeasesMax || leases_.contains(key)) leases_[std::move(key)] = std::move(holder);
  }
  void Erase(const Key& key) {
    const std::lock_guard lock(mutex_);
    leases_.erase(key);
  }
  void Expire(std::uint64_t now_ns) {
    const std::lock_guard lock(mutex_);
    std::erase_if(leases_, [now_ns](const auto& lease) { return lease.second.expiry_ns <= now_ns; });
  }
  template <class Visitor>
  void ForEach(Visitor visit) {
    const std::lock_guard lock(mutex_);
    for (const auto& [key, holder] : leases_) visit(key.second, holder);
  }

 private:
  static constexpr std::size_t kLeasesMax = 32'768;

  std::mutex mutex_;
  std::map<Key, Holder> leases_;
};

}  // namespace quorate::requests
