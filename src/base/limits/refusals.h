// Counts and logs the requests and connections that a limit has refused, for the whole process. The metrics and
// `quorate doctor` read the counts. The functions may be called from any thread.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

namespace quorate {

enum class Limit : std::uint8_t {
  kRequestSize,
  kTransactionSize,
  kResponseSize,
  kPendingRequests,
  kUnreadResponses,
  kConnections,
  kObjects,
  kStorage,
  kControlFrames,
  kRate,
};

struct LimitInfo {
  std::string_view name;   // A label of the metrics.
  std::string_view cause;  // Completes "It was refused because".
  std::string_view remedy;
};
const LimitInfo& InfoOf(Limit limit);
const LimitInfo* FindLimit(std::string_view name);  // Returns null for a limit of another version.

struct RefusalCount {
  Limit limit = Limit::kRequestSize;
  std::uint64_t total = 0;
  std::uint64_t recent = 0;  // Since the last ten minutes without a refusal.
};

// Logs at most one line per limit in ten seconds. `client` is an address, or empty if it is unknown.
void CountRefusal(Limit limit, std::string_view client);
std::vector<RefusalCount> ReadRefusalCounts();  // Has an element for each limit.

}  // namespace quorate
