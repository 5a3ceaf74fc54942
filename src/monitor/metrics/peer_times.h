// PeerTimes: how long the way to each other member and back takes, for metrics: what the kernel measures of the link,
// looked at once a second by Node's housekeeping. Thread rule: the reactor's thread.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <utility>

#include "base/ids.h"
#include "base/time_histogram.h"
#include "env/posix/tcp_transport.h"

namespace quorate::server {

class PeerTimes {
 public:
  void Look(std::uint64_t now_ns, const env::TcpTransport& transport) {
    if (now_ns < next_ns_) return;
    next_ns_ = now_ns + kIntervalNs;
    std::map<ReplicaId, TimeHistogram> times;  // without those that are no peers any more
    for (const auto& [id, peer] : transport.peers()) {
      const auto found = times_.find(id);
      TimeHistogram& of =
          times.emplace(id, found == times_.end() ? TimeHistogram(kBounds) : found->second).first->second;
      if (peer.round_trip_ns > 0) of.Add(peer.round_trip_ns);
    }
    times_ = std::move(times);
  }
  const std::map<ReplicaId, TimeHistogram>& times() const { return times_; }

 private:
  static constexpr std::uint64_t kIntervalNs = 1'000'000'000;
  // Those of etcd's metric.
  static constexpr std::array<double, 16> kBounds = {0.0001, 0.0002, 0.0004, 0.0008, 0.0016, 0.0032, 0.0064, 0.0128,
                                                     0.0256, 0.0512, 0.1024, 0.2048, 0.4096, 0.8192, 1.6384, 3.2768};
  std::map<ReplicaId, TimeHistogram> times_;
  std::uint64_t next_ns_ = 0;
};

}  // namespace quorate::server
