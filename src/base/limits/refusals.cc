#include "base/limits/refusals.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <mutex>
#include <string>

#include "base/log.h"

namespace quorate {
namespace {

constexpr auto kRefusalLogInterval = std::chrono::seconds(10);
constexpr auto kRefusalQuietTime = std::chrono::minutes(10);

constexpr auto kLimitInfos = std::to_array<LimitInfo>({
    {"request-size", "the request is too large",
     "Send less at once, or raise --max-request-bytes, jute.maxbuffer or Consul's size limit"},
    {"transaction-size", "the transaction has too many operations, or reads too much",
     "Split the transaction, omit prev_kv, or raise --max-txn-ops if the error names the operations"},
    {"response-size", "the response would be too large",
     "Read less at once. For a sorted range or a transaction of etcd, a larger --memory also helps"},
    {"pending-requests", "too many requests are pending",
     "Send fewer requests at once, and look for a slow disk. quorate top names the busiest clients"},
    {"unread-responses", "the client does not read its responses", "Repair the client that the log names"},
    {"connections", "too many connections are open",
     "Close idle connections, or raise the open-file limit, maxCnxns or maxClientCnxns"},
    {"objects", "there are too many watches, sessions, locks, spaces or backups",
     "The client's error names the limit. Release what is no longer needed"},
    {"storage", "the quota or the disk is full", "Run quorate doctor"},
    {"control-frames", "the client pings or cancels calls too often",
     "Raise its keepalive time, or lower --grpc-keepalive-min-time"},
    {"rate", "a rate limit delayed the request for too long",
     "quorate top names the client, and quorate limit list shows the limits"},
});

struct RefusalTally {
  std::uint64_t total = 0;
  std::uint64_t recent = 0;
  std::chrono::steady_clock::time_point recent_until, next_log;
};

std::mutex refusal_mutex;
std::array<RefusalTally, kLimitInfos.size()> refusal_tallies;

}  // namespace

const LimitInfo& InfoOf(Limit limit) {
  return kLimitInfos.at(static_cast<std::size_t>(limit));
}

const LimitInfo* FindLimit(std::string_view name) {
  const auto* const found = std::ranges::find(kLimitInfos, name, &LimitInfo::name);
  return found == kLimitInfos.end() ? nullptr : found;
}

void CountRefusal(Limit limit, std::string_view client) {
  const auto now = std::chrono::steady_clock::now();
  std::unique_lock lock(refusal_mutex);
  RefusalTally& tally = refusal_tallies.at(static_cast<std::size_t>(limit));
  const std::uint64_t total = ++tally.total;
  tally.recent = now < tally.recent_until ? tally.recent + 1 : 1;
  tally.recent_until = now + kRefusalQuietTime;
  if (now < tally.next_log) return;
  tally.next_log = now + kRefusalLogInterval;
  lock.unlock();

  const LimitInfo& info = InfoOf(limit);
  std::string line = "the limit ";
  line.append(info.name).append(" refused ").append(client.empty() ? "a client" : client);
  line.append(", because ").append(info.cause).append(" (").append(std::to_string(total)).append(" so far). ");
  LogWarn(line.append(info.remedy));
}

std::vector<RefusalCount> ReadRefusalCounts() {
  const auto now = std::chrono::steady_clock::now();
  std::vector<RefusalCount> counts;
  counts.reserve(refusal_tallies.size());
  const std::lock_guard lock(refusal_mutex);
  for (const RefusalTally& tally : refusal_tallies)
    counts.push_back({static_cast<Limit>(counts.size()), tally.total, now < tally.recent_until ? tally.recent : 0});
  return counts;
}

}  // namespace quorate
