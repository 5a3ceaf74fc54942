#include "lifecycle/lineage.h"

#include <algorithm>
#include <charconv>

#include "base/quantities.h"

namespace quorate::server {
namespace {

constexpr std::string_view kRestored = "-restored-";
constexpr std::string_view kSupersedes = "-supersedes-";
constexpr std::string_view kFromEtcd = "-etcd-log-";
constexpr std::string_view kFromZooKeeper = "-zookeeper-log-";
constexpr std::string_view kMarked = "-restored-alone-";

}  // namespace

std::string RestoredToken(std::string token, std::string_view digest) {
  return token.append(kRestored).append(digest);
}

std::string RecoveredToken(std::string token, ClusterId superseded) {
  return token.append(kSupersedes).append(std::to_string(superseded.value));
}

std::string SwitchedToken(std::string token, const SwitchPoint& point) {
  token.append(point.from == SwitchPoint::From::kEtcd ? kFromEtcd : kFromZooKeeper);
  return token.append(std::to_string(point.term)).append("-").append(std::to_string(point.index));
}

std::optional<SwitchPoint> SwitchedAt(std::string_view token) {
  SwitchPoint point;
  if (token.contains(kFromZooKeeper)) point.from = SwitchPoint::From::kZooKeeper;
  const std::string_view marker = point.from == SwitchPoint::From::kEtcd ? kFromEtcd : kFromZooKeeper;
  const std::size_t at = token.rfind(marker);
  if (at == std::string_view::npos) return std::nullopt;

  const char* const end = token.data() + token.size();
  const auto term = std::from_chars(token.data() + at + marker.size(), end, point.term);
  if (term.ec != std::errc() || term.ptr == end || *term.ptr != '-') return std::nullopt;
  if (std::from_chars(term.ptr + 1, end, point.index).ec != std::errc()) return std::nullopt;
  return point;
}

std::string MarkedToken(std::string token, std::uint64_t mark) {
  return token.append(kMarked).append(std::to_string(mark));
}

std::uint64_t MarkOf(std::string_view token) {
  const std::size_t at = token.rfind(kMarked);
  return at == std::string_view::npos ? 0 : ParseLeadingInteger<std::uint64_t>(token.substr(at + kMarked.size()));
}

std::string_view OriginOf(std::string_view token) {
  return token.substr(
      0, std::min({token.find(kRestored), token.find(kSupersedes), token.find(kFromEtcd), token.find(kFromZooKeeper)}));
}

std::set<ClusterId> SupersededClusters(std::string_view token) {
  std::set<ClusterId> clusters;
  for (std::size_t at = token.find(kSupersedes); at != std::string_view::npos; at = token.find(kSupersedes, at)) {
    at += kSupersedes.size();
    ClusterId id;
    if (std::from_chars(token.data() + at, token.data() + token.size(), id.value).ec == std::errc())
      clusters.insert(id);
  }
  return clusters;
}

bool TokenDerivesFrom(std::string_view token, std::string_view origin) {
  if (!token.starts_with(origin)) return false;
  token.remove_prefix(origin.size());
  return token.empty() || token.starts_with(kRestored) || token.starts_with(kSupersedes) ||
         token.starts_with(kFromEtcd) || token.starts_with(kFromZooKeeper);
}

}  // namespace quorate::server
