#include "monitor/health/quota_advice.h"

#include <algorithm>

namespace quorate::server::health {
namespace {

constexpr std::int64_t kQuotaNearPercent = 80;

std::string SpaceFlag(const QuotaUsage& usage) {
  return usage.space.empty() ? "" : " --space " + ShellQuote(usage.space);
}

Remedy RaiseQuotaRemedy(const QuotaUsage& usage) {
  if (usage.space.empty()) return {"Raise --quota-backend-bytes on every member"};
  return {"Raise the quota", "quorate space update --quota SIZE " + ShellQuote(usage.space)};
}

Remedy DeleteRemedy(const QuotaUsage& usage) {
  const auto advice = [](std::string_view data, std::int64_t bytes, const std::string& how) {
    return Concat("Or delete ", data, ", which use ", FormatBytes(bytes), how, ", and run the doctor again");
  };
  const auto through = [&usage](std::string_view protocol) {
    return Concat(", through the ", protocol, " port of space ", usage.space.empty() ? "default" : usage.space);
  };
  if (usage.znode_bytes > std::max(usage.key_bytes, usage.consul_bytes))
    return {advice("znodes", usage.znode_bytes, through("ZooKeeper")), "quorate znode rm PATH --servers HOST:PORT"};
  if (usage.consul_bytes > usage.key_bytes) {
    return {advice("Consul's keys or services", usage.consul_bytes, through("Consul")),
            "curl -X DELETE 'http://HOST:PORT/v1/kv/PREFIX?recurse'"};
  }
  return {advice("etcd's keys", usage.key_bytes, ""), "quorate del --prefix PREFIX" + SpaceFlag(usage)};
}

}  // namespace

bool QuotaUsage::IsNearQuota(std::int64_t bytes) const {
  return quota_bytes > 0 &&
         bytes >= quota_bytes / 100 * kQuotaNearPercent + quota_bytes % 100 * kQuotaNearPercent / 100;
}

Remedy CompactRemedy(const QuotaUsage& usage) {
  return {Concat("Compact old revisions (", FormatBytes(usage.history_bytes),
                 "); watchers that are behind must then read their keys again"),
          Concat("quorate compact ", usage.revision, SpaceFlag(usage))};
}

std::vector<Remedy> FreeQuotaRemedies(const QuotaUsage& usage) {
  if (usage.IsNearQuota(usage.key_bytes + usage.znode_bytes + usage.consul_bytes))
    return {RaiseQuotaRemedy(usage), DeleteRemedy(usage)};
  if (usage.history_bytes > 0) return {CompactRemedy(usage)};
  return {};
}

Remedy DisarmRemedy(const QuotaUsage& usage) {
  return {"When the data is below the quota, disarm the alarm", "quorate alarm disarm" + SpaceFlag(usage)};
}

}  // namespace quorate::server::health
