#include "agent/dns/dns_cache.h"

#include <algorithm>

#include "base/time_units.h"
#include "frontend/dns/message.h"
#include "net/http/header_fields.h"

namespace quorate::cli::consul {
namespace {

constexpr std::size_t kCachedLookupsMax = 1'024;
constexpr std::size_t kRefreshesAtOnceMax = 16;
constexpr std::uint64_t kDnsRefreshIntervalNs = 30 * kSecond;
constexpr std::uint64_t kUnusedLookupNs = kHour;
constexpr std::size_t kMessageIdBytes = 2;

// Resolvers vary the id, the letter case and the cookie of a query, none of which changes the answer.
std::string CacheKeyOf(const DnsCache::Lookup& lookup) {
  const frontend::dns::Query query = frontend::dns::ParseQuery(lookup.message).value_or(frontend::dns::Query());
  return net::LowerCase(query.name) + " " + std::to_string(static_cast<int>(query.type)) + " " +
         std::to_string(query.edns_bytes.value_or(0)) + (lookup.over_tcp ? " tcp" : " udp");
}

}  // namespace

std::optional<std::string> DnsCache::Find(const Lookup& lookup, std::uint64_t now_ns) {
  const auto found = entries_.find(CacheKeyOf(lookup));
  const std::optional<frontend::dns::Query> query = frontend::dns::ParseQuery(lookup.message);
  if (found == entries_.end() || !query) return std::nullopt;
  found->second.used_ns = now_ns;

  std::string response = found->second.response;
  response.replace(0, kMessageIdBytes, lookup.message, 0, kMessageIdBytes);
  response.replace(frontend::dns::kHeaderBytes, query->question.size(), query->question);
  return response;
}

void DnsCache::Store(const Lookup& lookup, const std::string& response, std::uint64_t now_ns) {
  if (response.size() < frontend::dns::kHeaderBytes) return;

  const auto entry = entries_.try_emplace(CacheKeyOf(lookup), Entry{lookup, {}, now_ns, now_ns}).first;
  entry->second.response = response;
  entry->second.refreshed_ns = now_ns;
  if (entries_.size() > kCachedLookupsMax)
    entries_.erase(std::ranges::min_element(entries_, {}, [](const auto& other) { return other.second.used_ns; }));
}

std::vector<DnsCache::Lookup> DnsCache::DueForRefresh(std::uint64_t now_ns) {
  std::erase_if(entries_, [now_ns](const auto& entry) { return now_ns - entry.second.used_ns > kUnusedLookupNs; });

  std::vector<Lookup> due;
  for (auto& [key, entry] : entries_) {
    if (due.size() == kRefreshesAtOnceMax) break;
    if (now_ns - entry.refreshed_ns < kDnsRefreshIntervalNs) continue;
    entry.refreshed_ns = now_ns;
    due.push_back(entry.lookup);
  }
  return due;
}

}  // namespace quorate::cli::consul
