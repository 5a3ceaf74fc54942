#include "requests/usage_table.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <set>
#include <utility>

#include "base/check.h"

namespace quorate::requests {
namespace {

constexpr auto kProtocolNames =
    std::to_array<std::string_view>({"http", "etcd", "zookeeper", "consul", "dns", "console"});

}  // namespace

std::string_view NameOf(Protocol protocol) {
  return kProtocolNames.at(static_cast<std::size_t>(protocol));
}

Protocol ProtocolNamed(std::string_view name) {
  const auto* const found = std::ranges::find(kProtocolNames, name);
  return found == kProtocolNames.end() ? Protocol::kHttp : static_cast<Protocol>(found - kProtocolNames.begin());
}

void Usage::Merge(const Usage& other, double traffic_factor) {
  if (example.operation.empty() || other.requests * traffic_factor > requests) example = other.example;
  Add(other, traffic_factor);
  connections += other.connections;
  watches += other.watches;
  leases += other.leases;
  stored_bytes += other.stored_bytes;
  history_bytes += other.history_bytes;
  estimated = estimated || other.estimated;
}

double Usage::Weight() const {
  constexpr double kBytesPerRequest = 1024;
  constexpr double kOpenObjectsPerRequest = 100;
  return requests + watch_events + (bytes_in + bytes_out + stored_bytes) / kBytesPerRequest +
         (connections + watches + leases) / kOpenObjectsPerRequest;
}

std::string_view PrefixOf(std::string_view key) {
  key = key.substr(0, kKeyBytesMax);
  const auto* slash = key.empty() ? nullptr : static_cast<const char*>(::memrchr(key.data(), '/', key.size()));
  if (slash != nullptr && slash != key.data()) return {key.data(), slash + 1};
  return {key.begin(), std::ranges::find_if(key, [](char c) { return c >= '0' && c <= '9'; })};
}

UsageTable::Rows::iterator UsageTable::FindOrCreate(const KeyView& key) {
  if (const auto found = rows_.find(key); found != rows_.end()) return found;
  if (rows_.size() >= kRowsMax) Fold(kRowsMax / 4, key);
  CHECK(rows_.size() < kRowsMax);
  const auto row = rows_.try_emplace(Key(key)).first;
  row->second.estimated = folded_;
  return row;
}

UsageTable::KeyView UsageTable::ParentOf(const Key& key) const {
  const auto& [space, protocol, name] = key;
  if (name.empty()) return {};
  if (names_ == Names::kFlat) return {space, protocol, ""};
  const std::string_view shorter = std::string_view(name).substr(0, name.size() - 1);
  const std::size_t slash = shorter.rfind('/');
  if (slash != std::string_view::npos && slash > 0) return {space, protocol, shorter.substr(0, slash + 1)};
  return {space, protocol, shorter};
}

// A parent sorts before its children, so it has received their usage when the backward pass reaches it. The ancestors
// of `growing` stay, because a sorted scan would otherwise never let a late prefix gather weight.
void UsageTable::Fold(std::size_t shares, const KeyView& growing) {
  double total = 0;
  std::set<std::pair<std::string_view, Protocol>> groups;
  for (const auto& [key, usage] : rows_) {
    total += usage.Weight();
    groups.emplace(std::get<0>(key), std::get<1>(key));
  }
  // While there is room, light usage keeps its space and protocol, so that their totals stay exact.
  const bool keeps_groups = groups.size() <= kRowsMax / 4;
  const auto& [growing_space, growing_protocol, growing_name] = growing;
  for (auto row = rows_.end(); row != rows_.begin();) {
    --row;
    const auto& [space, protocol, name] = row->first;
    const bool is_growing = space == growing_space && protocol == growing_protocol &&
                            growing_name.substr(0, kKeyBytesMax).starts_with(name);
    const bool is_heavy = row->second.Weight() > total / static_cast<double>(shares);
    if (is_heavy || is_growing || (keeps_groups && name.empty()) || row->first == KeyView()) continue;
    Usage& parent = rows_[Key(ParentOf(row->first))];
    parent.Merge(row->second);
    parent.estimated = true;
    row = rows_.erase(row);
  }
  ++generation_;
  folded_ = true;
}

void UsageTable::Condense(std::size_t rows_max) {
  if (rows_.size() > rows_max) Fold(rows_max, {});
}

UsageTable::Rows UsageTable::TakeRows() {
  ++generation_;
  folded_ = false;
  return std::exchange(rows_, {});
}

}  // namespace quorate::requests
