#include "coord/znode/quotas.h"

#include <algorithm>
#include <charconv>

#include "coord/znode/paths.h"

namespace quorate::coord {
namespace {

constexpr std::string_view kLimitsName = "zookeeper_limits";
constexpr std::string_view kStatsName = "zookeeper_stats";
constexpr std::int64_t kQuotaValueMax = std::int64_t{1} << 62;  // Keeps sums of client-written values from overflowing.
constexpr std::size_t kQuotaTextBytesMax = 256;

// Returns the number after `name` in data such as "count=3,bytes=-1=;byteHardLimit=9", or -1 if `name` is absent.
std::int64_t ParseQuotaValue(const Znode& node, std::string_view name) {
  const std::string_view text = node.data.substr(0, kQuotaTextBytesMax);
  const std::size_t at = text.find(name);
  std::int64_t value = -1;
  if (at != std::string_view::npos) std::from_chars(text.data() + at + name.size(), text.data() + text.size(), value);
  return std::clamp(value, -kQuotaValueMax, kQuotaValueMax);
}

}  // namespace

std::string ZnodeQuotas::FindQuotaPath(std::string_view path) const {
  if (tree_.ChildrenOf(kQuotaZnode).empty()) return {};
  std::string quota = std::string(kQuotaZnode).append(path);
  quota.resize(tree_.NearestWithChild(quota, kLimitsName).size());
  return quota.size() > kQuotaZnode.size() ? quota : "";
}

bool ZnodeQuotas::WouldExceed(std::string_view path, Usage delta) const {
  const std::string quota = FindQuotaPath(path);
  if (quota.empty()) return false;
  const std::optional<Znode> limits = tree_.Find(ChildOf(quota, kLimitsName));
  const std::optional<Znode> stats = tree_.Find(ChildOf(quota, kStatsName));
  if (!limits || !stats) return false;
  const auto exceeds = [](std::int64_t used, std::int64_t change, std::int64_t limit) {
    return change != 0 && limit >= 0 && used + change > limit;
  };
  return exceeds(ParseQuotaValue(*stats, "count="), delta.count, ParseQuotaValue(*limits, "countHardLimit=")) ||
         exceeds(ParseQuotaValue(*stats, "bytes="), delta.bytes, ParseQuotaValue(*limits, "byteHardLimit="));
}

void ZnodeQuotas::AddUsage(std::string_view path, Usage delta) {
  const std::string quota = FindQuotaPath(path);
  if (quota.empty()) return;
  Usage& usage = deltas_[quota];
  usage.count += delta.count;
  usage.bytes += delta.bytes;
}

void ZnodeQuotas::OnCreated(std::string_view path) {
  if (!path.starts_with(kQuotaZnode) || BaseNameOf(path) != kStatsName) return;
  const std::string quota(ParentOf(path));
  const std::string top = quota.substr(kQuotaZnode.size());
  Usage usage;
  if (const std::optional<Znode> node = top.empty() ? std::nullopt : tree_.Find(top)) {
    const Usage below = tree_.UsageBelow(top);
    usage = {below.count + 1, below.bytes + std::ssize(node->data)};
  }
  deltas_.erase(quota);
  WriteStats(quota, usage);
}

void ZnodeQuotas::Commit() {
  for (const auto& [quota, delta] : deltas_) {
    const std::optional<Znode> stats = tree_.Find(ChildOf(quota, kStatsName));
    if (stats)
      WriteStats(quota,
                 {ParseQuotaValue(*stats, "count=") + delta.count, ParseQuotaValue(*stats, "bytes=") + delta.bytes});
  }
}

void ZnodeQuotas::WriteStats(std::string_view quota, Usage usage) {
  const std::string path = ChildOf(quota, kStatsName);
  const std::string text = "count=" + std::to_string(usage.count) + ",bytes=" + std::to_string(usage.bytes);
  Znode stats = tree_.Find(path).value_or(Znode());
  stats.data = text;
  stats.null_data = false;
  tree_.Put(path, stats);
}

}  // namespace quorate::coord
