// Demo is what the scenarios of `quorate demo` share: a throw-away cluster of three processes, simple client calls, and
// the narration. A scenario returns an error if the cluster does not behave as narrated. Use it on the main thread.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "cli/local/local_cluster.h"
#include "client/etcd_client.h"

namespace quorate::cli::demo {

using Clock = std::chrono::steady_clock;

class Demo {
 public:
  explicit Demo(std::string directory) : directory_(std::move(directory)) {}

  // Provides a healthy cluster that runs the consensus protocol. Reuses the previous cluster if it qualifies.
  Status UseCluster(const std::string& protocol = "raft");
  LocalCluster& cluster() { return *cluster_; }

  // Returns a client of one node, in `space` or else in `default`. Each call waits up to `timeout`.
  std::unique_ptr<client::EtcdClient> Connect(std::size_t node, const std::string& space = {},
                                              Clock::duration timeout = std::chrono::seconds(20)) const;
  // The same, for writes that present a fencing token.
  std::unique_ptr<client::EtcdClient> ConnectWithToken(std::size_t node, std::int64_t token) const;
  Result<std::size_t> FindLeader() const;

 private:
  const std::string directory_;
  std::string protocol_;
  int clusters_started_ = 0;
  std::unique_ptr<LocalCluster> cluster_;
};

void Narrate(const std::string& text);
// Narrates `outcome` if `holds`. Otherwise returns an error that quotes it.
Status Confirm(bool holds, const std::string& outcome);
// Calls `attempt` until it succeeds. Gives up after a minute, or after Ctrl-C.
Status Retry(const std::function<Status()>& attempt);
std::string FormatElapsed(Clock::duration elapsed);

Status PutKey(client::EtcdClient& client, const std::string& key, const std::string& value);
Result<mvccpb::KeyValue> GetKey(client::EtcdClient& client, const std::string& key);  // NOT_FOUND if it is absent.

// The scenarios.
Status ShowProtocols(Demo& demo);
Status ShowFailover(Demo& demo);
Status ShowFencing(Demo& demo);
Status ShowAba(Demo& demo);
Status ShowCommit(Demo& demo);
Status ShowUndo(Demo& demo);

}  // namespace quorate::cli::demo
