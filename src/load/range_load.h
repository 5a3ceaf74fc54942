// Reading a whole keyspace again and again over one connection: in one range, in pages, or as a RangeStream.
//
// Used by `quorate bench range`. Thread rule: RunRangeLoad runs its own event loop on the calling thread. What is
// checked: keys ascend, and every pass finds as many as the server says that there are.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "client/etcd_client.h"
#include "load/process_usage.h"

namespace quorate::cli {

struct RangeLoadOptions {
  std::vector<client::Endpoint> endpoints;
  std::int64_t page = 0;         // keys to an answer; 0 = all in one
  bool stream = false;           // one RangeStream to a pass
  double seconds = 5;            // passes begin until then; the last is finished
  double timeout_seconds = 120;  // of one call
  std::vector<int> pids;
};

struct RangeLoadReport : WindowUsage {
  double seconds = 0;
  std::uint64_t passes = 0;
  std::uint64_t keys = 0;  // read in all
  std::uint64_t bytes = 0;
  std::uint64_t messages = 0;
  double keys_per_second() const { return seconds > 0 ? static_cast<double>(keys) / seconds : 0; }
  double server_cpu_us_per_key() const { return keys > 0 ? server_cpu_seconds * 1e6 / static_cast<double>(keys) : 0; }
};

// The first failure ends it; DATA_LOSS when an answer was wrong.
Result<RangeLoadReport> RunRangeLoad(const RangeLoadOptions& options);

// What a pass needs of a RangeResponse, read without making a message of it: the load must not be what limits.
struct RangeGlance {
  std::uint64_t keys = 0;
  std::int64_t count = 0;
  std::int64_t revision = 0;
  std::string_view last_key;
  bool more = false;
  bool ascending = true;  // from `after` on
};
Result<RangeGlance> GlanceAtRange(std::string_view response, std::string_view after);

}  // namespace quorate::cli
