#include "coord/znode/quotas.h"

#include <algorithm>
#include <charconv>

#include "coord/znode/paths.h"

namespace quorate::coord {
namespace {

constexpr std::string_view kLimitsName = "zookeeper_limits";
constexpr std::string_view kStatsName = "zookeeper_stats";
constexpr std::int64_t kFigureMax = std::int64_t{1} << 62;  // clients write them: no sum may overflow
constexpr std::size_t kFiguresBytesMax = 256;

// Of "count=3,bytes=-1=;byteHardLimit=9"; -1 if it is not there.
std::int64_t Figure(const Znode& node, std::string_view name) {
  const std::string_view text = node.data.substr(0, kFiguresBytesMax);
  const std::size_t at = text.find(name);
  std::int64_t figure = -1;
  if (at != std::string_view::npos) std::from_chars(text.data() + at + name.size(), text.data() + text.size(), figure);
  return std::clamp(figure, -kFigureMax, kFigureMax);
}

}  // namespace

std::string ZnodeQuotas::QuotaOver(std::string_view path) const {
  if (tree_.ChildrenOf(kQuotaZnode).empty()) return {};
  std::string quota = std::string(kQuotaZnode).append(path);
  quota.resize(tree_.NearestWithChild(quota, kLimitsName).size());
  return quota.size() > kQuotaZnode.size() ? quota : "";
}

bool ZnodeQuotas::WouldExceed(std::string_view path, Use more) const {
  const std::string quota = QuotaOver(path);
  if (quota.empty()) return false;
  const std::optional<Znode> limits = tree_.Find(ChildOf(quota, kLimitsName));
  const std::optional<Znode> stats = tree_.Find(ChildOf(quota, kStatsName));
  if (!limits || !stats) return false;
  const auto exceeds = [](std::int64_t used, std::int64_t change, std::int64_t limit) {
    return change != 0 && limit >= 0 && used + change > limit;
  };
  return exceeds(Figure(*stats, "count="), more.count, Figure(*limits, "countHardLimit=")) ||
         exceeds(Figure(*stats, "bytes="), more.bytes, Figure(*limits, "byteHardLimit="));
}

void ZnodeQuotas::Count(std::string_view path, Use more) {
  const std::string quota = QuotaOver(path);
  if (quota.empty()) return;
  Use& use = counted_[quota];
  use.count += more.count;
  use.bytes += more.bytes;
}

void ZnodeQuotas::OnCreated(std::string_view path) {
  if (!path.starts_with(kQuotaZnode) || LastPartOf(path) != kStatsName) return;
  const std::string quota(ParentOf(path));
  const std::string top = quota.substr(kQuotaZnode.size());
  Use use;
  if (const std::optional<Znode> node = top.empty() ? std::nullopt : tree_.Find(top)) {
    const Use below = tree_.UsageBelow(top);
    use = {below.count + 1, below.bytes + std::ssize(node->data)};
  }
  counted_.erase(quota);
  WriteStats(quota, use);
}

void ZnodeQuotas::Commit() {
  for (const auto& [quota, more] : counted_) {
    const std::optional<Znode> stats = tree_.Find(ChildOf(quota, kStatsName));
    if (stats) WriteStats(quota, {Figure(*stats, "count=") + more.count, Figure(*stats, "bytes=") + more.bytes});
  }
}

void ZnodeQuotas::WriteStats(std::string_view quota, Use use) {
  const std::string path = ChildOf(quota, kStatsName);
  const std::string text = "count=" + std::to_string(use.count) + ",bytes=" + std::to_string(use.bytes);
  Znode stats = tree_.Find(path).value_or(Znode());
  stats.data = text;
  stats.null_data = false;
  tree_.Put(path, stats);
}

}  // namespace quorate::coord
