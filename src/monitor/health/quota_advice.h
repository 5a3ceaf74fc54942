// Functions that advise how to free the quota of a space, according to what fills it. Any thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "monitor/health/finding.h"

namespace quorate::server::health {

struct QuotaUsage {
  std::string space;  // Empty for `default`.
  std::int64_t revision = 0;
  std::int64_t quota_bytes = 0;  // Zero means no limit.
  // These four add up to the size of the space.
  std::int64_t key_bytes = 0;
  std::int64_t history_bytes = 0;
  std::int64_t znode_bytes = 0;
  std::int64_t consul_bytes = 0;

  bool IsNearQuota(std::int64_t bytes) const;
};

Remedy CompactRemedy(const QuotaUsage& usage);
// Advises compaction if that frees enough. Otherwise it advises a larger quota, or deleting from the data model that
// uses the most. Returns nothing if the data is well below the quota and has no history.
std::vector<Remedy> FreeQuotaRemedies(const QuotaUsage& usage);
Remedy DisarmRemedy(const QuotaUsage& usage);

}  // namespace quorate::server::health
