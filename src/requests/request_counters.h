// RequestCounters counts the client requests of one protocol in one space. Request adds to the counters, and
// TrafficMeter (monitor/metrics/traffic_meter.h) periodically takes the counts out of them.
//
// Any thread may count. Counting a request takes a few atomic additions, and needs no lock. Only the first request of
// each type allocates memory.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/durations.h"
#include "base/result.h"

namespace quorate {

inline constexpr std::array<const char*, 17> kStatusCodeNames = {
    "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
    "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
    "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
    "DataLoss", "Unauthenticated"};

struct RequestCounts {
  static constexpr std::size_t kCodes = kStatusCodeNames.size();

  std::uint64_t started = 0;
  std::array<std::uint64_t, kCodes> ended{};  // Indexed by StatusCode.
  Durations durations;
};

// Counts the requests of one type.
class RequestCounter {
 public:
  void CountStart() { started_.fetch_add(1, std::memory_order_relaxed); }
  // `duration_ns` is absent for a request that waited on purpose, such as a blocking query.
  void CountEnd(StatusCode code, std::optional<std::uint64_t> duration_ns) {
    if (duration_ns) {
      buckets_[Durations::BucketOf(*duration_ns)].fetch_add(1, std::memory_order_relaxed);
      sum_ns_.fetch_add(*duration_ns, std::memory_order_relaxed);
    }
    ended_.at(static_cast<std::size_t>(code)).fetch_add(1, std::memory_order_release);
  }

  // Returns the counts since the last call, or nothing if there are none. A request that ends concurrently may be split
  // between two results, but is never lost.
  std::optional<RequestCounts> Take() {
    RequestCounts counts;
    std::uint64_t events = counts.started = TakeValue(started_);
    for (std::size_t i = 0; i < ended_.size(); ++i) events += counts.ended[i] = TakeValue(ended_[i]);
    if (events == 0) return std::nullopt;
    for (std::size_t i = 0; i < buckets_.size(); ++i) counts.durations.buckets[i] = TakeValue(buckets_[i]);
    counts.durations.sum_ns = TakeValue(sum_ns_);
    return counts;
  }

 private:
  // Writes only if necessary, so that most cache lines stay with the counting thread.
  template <class Number>
  static Number TakeValue(std::atomic<Number>& value) {
    return value.load(std::memory_order_relaxed) == 0 ? 0 : value.exchange(0, std::memory_order_acquire);
  }

  std::atomic<std::uint64_t> started_ = 0, sum_ns_ = 0;
  std::array<std::atomic<std::uint64_t>, RequestCounts::kCodes> ended_{};
  std::array<std::atomic<std::uint32_t>, Durations::kBuckets> buckets_{};
};

class RequestCounters {
 public:
  // ZooKeeper and Consul have these two request types. For etcd, the type is the method's index in RpcMethods().
  static constexpr std::size_t kRead = 0, kWrite = 1;

  explicit RequestCounters(std::size_t types, std::string space_name = "default")
      : space(std::move(space_name)), counters_(types) {}
  ~RequestCounters() {
    for (const auto& counter : counters_) delete counter.load();
  }

  RequestCounter& Get(std::size_t type) {
    RequestCounter* existing = Find(type);
    if (existing != nullptr) return *existing;
    auto created = std::make_unique<RequestCounter>();
    return counters_[type].compare_exchange_strong(existing, created.get()) ? *created.release() : *existing;
  }
  // Returns null if no request of this type was ever counted.
  RequestCounter* Find(std::size_t type) const { return counters_[type].load(std::memory_order_acquire); }
  std::size_t types() const { return counters_.size(); }

  const std::string space;
  std::atomic<std::int64_t> watches = 0;  // The watches or blocking queries that clients have open.

 private:
  std::vector<std::atomic<RequestCounter*>> counters_;
};

}  // namespace quorate
