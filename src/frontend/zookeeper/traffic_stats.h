// Traffic counters for one connection and for the whole port, which four-letter words and metrics report. They are not
// thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>

#include "frontend/zookeeper/jute.h"

namespace quorate::frontend::zookeeper {

struct SampleStats {
  std::uint64_t count = 0, sum = 0, min = 0, max = 0, last = 0;

  void Add(std::uint64_t value) {
    min = count++ == 0 ? value : std::min(min, value);
    max = std::max(max, value);
    sum += last = value;
  }
};

struct TrafficStats {
  std::uint64_t received = 0, sent = 0;  // In frames.
  SampleStats latency_ns;
};

struct ConnectionStats : TrafficStats {
  std::uint64_t opened_ns = 0;
  // The following fields describe the last response.
  Op op = Op::kCreateSession;
  std::int32_t xid = -1;  // Ignores the reserved negative xids, such as that of a ping.
  Revision zxid = -1;
  std::uint64_t last_response_ns = 0;
};

struct PortStats : TrafficStats {
  SampleStats read_ns, write_ns, response_bytes;
  std::uint64_t connections = 0, connections_refused = 0, sessions_resumed = 0, auth_failures = 0;
  std::uint64_t bytes_received = 0;
  SampleStats over_quota_bytes;  // The sizes of the writes that the NOSPACE alarm refused.
};

}  // namespace quorate::frontend::zookeeper
