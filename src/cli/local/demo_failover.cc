// The demo's scenario that kills the leader under load.
#include <algorithm>
#include <atomic>
#include <set>
#include <thread>
#include <vector>

#include "base/prefix.h"
#include "cli/local/demo.h"

namespace quorate::cli::demo {
namespace {

constexpr std::size_t kWriters = 4;
constexpr std::size_t kWritesPerPhase = 500;  // Before the kill, and again after it.
constexpr char kLoadPrefix[] = "load/";

// Writes new keys from several threads, through the nodes that will survive.
class WriteLoad {
 public:
  struct Write {
    std::string key;
    Clock::time_point acknowledged;
  };

  WriteLoad(const Demo& demo, std::size_t victim) {
    for (std::size_t i = 0; i < kWriters; ++i) {
      threads_.emplace_back([this, i, client = demo.Connect((victim + 1 + i % 2) % 3)](const std::stop_token& stop) {
        for (int n = 0; !stop.stop_requested(); ++n) {
          std::string key = kLoadPrefix + std::to_string(i) + "/" + std::to_string(n);
          if (!PutKey(*client, key, "x").ok()) continue;
          writes_[i].push_back({std::move(key), Clock::now()});
          ++acknowledged_;
        }
      });
    }
  }

  Status WaitForWrites(std::size_t count) const {
    return Retry([this, target = acknowledged_ + count] {
      return acknowledged_ >= target ? Status::Ok() : Status::Unavailable("the cluster accepts no writes");
    });
  }

  // Stops the threads, and returns the acknowledged writes in the order of their acknowledgements.
  std::vector<Write> Finish() {
    threads_.clear();
    std::vector<Write> all;
    for (const std::vector<Write>& writes : writes_) all.insert(all.end(), writes.begin(), writes.end());
    std::ranges::sort(all, {}, &Write::acknowledged);
    return all;
  }

 private:
  std::vector<Write> writes_[kWriters];
  std::atomic<std::size_t> acknowledged_ = 0;
  std::vector<std::jthread> threads_;  // Last, so that the threads end before their data is destroyed.
};

Status KillLeaderUnderLoad(Demo& demo, const std::string& protocol, const std::string& title) {
  RETURN_IF_ERROR(demo.UseCluster(protocol));
  ASSIGN_OR_RETURN(const std::size_t leader, demo.FindLeader());
  Narrate(title + ": four clients keep writing, and the leader " + demo.cluster().nodes()[leader].name +
          " gets kill -9.");
  WriteLoad load(demo, leader);
  RETURN_IF_ERROR(load.WaitForWrites(kWritesPerPhase));
  const Clock::time_point killed = Clock::now();
  demo.cluster().Kill(leader);
  RETURN_IF_ERROR(load.WaitForWrites(kWritesPerPhase));
  const std::vector<WriteLoad::Write> writes = load.Finish();

  Clock::duration pause{};
  for (std::size_t i = 1; i < writes.size(); ++i) {
    if (writes[i].acknowledged > killed) pause = std::max(pause, writes[i].acknowledged - writes[i - 1].acknowledged);
  }
  etcdserverpb::RangeRequest request;
  request.set_key(kLoadPrefix);
  request.set_range_end(PrefixEnd(kLoadPrefix));
  ASSIGN_OR_RETURN(const etcdserverpb::RangeResponse stored, demo.Connect((leader + 1) % 3)->Range(request));
  std::set<std::string_view> keys;
  for (const mvccpb::KeyValue& kv : stored.kvs()) keys.insert(kv.key());
  return Confirm(std::ranges::all_of(writes, [&keys](const auto& write) { return keys.contains(write.key); }),
                 "Writes paused for " + FormatElapsed(pause) + ". All " + std::to_string(writes.size()) +
                     " acknowledged writes are there.");
}

}  // namespace

Status ShowFailover(Demo& demo) {
  RETURN_IF_ERROR(KillLeaderUnderLoad(demo, "raft", "Raft"));
  RETURN_IF_ERROR(KillLeaderUnderLoad(demo, "paxos", "Multi-Paxos"));
  return KillLeaderUnderLoad(demo, "zab", "Zab");
}

}  // namespace quorate::cli::demo
