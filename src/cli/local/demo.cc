#include "cli/local/demo.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>

#include "client/fence_metadata.h"
#include "client/retry.h"
#include "toolkit/interrupt.h"
#include "toolkit/output.h"

namespace quorate::cli::demo {
namespace {

// Every address in 127.0.0.0/8 is a loopback address. One that is derived from the process id keeps the demo apart from
// `quorate local` and from other demos.
std::string PrivateLoopbackAddress() {
  const int pid = ::getpid();
  return "127." + std::to_string(128 + (pid >> 16 & 63)) + "." + std::to_string(pid >> 8 & 255) + "." +
         std::to_string(pid & 255);
}

}  // namespace

Status Demo::UseCluster(const std::string& protocol) {
  const auto is_running = [](const LocalNode& node) { return node.pid > 0; };
  if (cluster_ != nullptr && protocol == protocol_ && std::ranges::all_of(cluster_->nodes(), is_running)) return {};
  cluster_.reset();  // Frees its ports.
  protocol_ = protocol;
  cluster_ = std::make_unique<LocalCluster>(
      LocalClusterOptions{.protocol = protocol,
                          .directory = directory_ + "/cluster-" + std::to_string(++clusters_started_),
                          .host = PrivateLoopbackAddress(),
                          .zookeeper_port = 4181,
                          .consul_port = 4500,
                          .disposable = true});
  return cluster_->Start();
}

std::unique_ptr<client::EtcdClient> Demo::Connect(std::size_t node, const std::string& space,
                                                  Clock::duration timeout) const {
  client::Endpoint endpoint = cluster_->EndpointAt(cluster_->nodes()[node].etcd_port);
  endpoint.space = space;
  const auto timeout_ns = static_cast<std::uint64_t>(std::chrono::nanoseconds(timeout).count());
  return std::make_unique<client::EtcdClient>(std::vector{endpoint},
                                              client::ClientOptions{.timeout_ns = timeout_ns, .patient = true});
}

std::unique_ptr<client::EtcdClient> Demo::ConnectWithToken(std::size_t node, std::int64_t token) const {
  return std::make_unique<client::EtcdClient>(
      std::vector{cluster_->EndpointAt(cluster_->nodes()[node].etcd_port)},
      client::ClientOptions{.patient = true, .metadata = {{client::kFenceMetadata, std::to_string(token)}}});
}

Result<std::size_t> Demo::FindLeader() const {
  std::size_t leader = 0;
  RETURN_IF_ERROR(Retry([&] {
    for (leader = 0; leader < cluster_->nodes().size(); ++leader) {
      const Result<etcdserverpb::StatusResponse> status = Connect(leader)->MemberStatus();
      if (status.ok() && status->leader() == status->header().member_id()) return Status::Ok();
    }
    return Status::Unavailable("the cluster has no leader");
  }));
  return leader;
}

void Narrate(const std::string& text) {
  PrintLine("   " + text);
  std::fflush(stdout);
}

Status Confirm(bool holds, const std::string& outcome) {
  if (!holds) return Status::Internal("this was expected, but did not happen: " + outcome);
  Narrate("=> " + outcome);
  return Status::Ok();
}

Status Retry(const std::function<Status()>& attempt) {
  client::Retry retry(
      {.pause = std::chrono::milliseconds(20), .timeout = std::chrono::minutes(1), .stop = Interrupted});
  return retry.Until(attempt, &Status::ok);
}

std::string FormatElapsed(Clock::duration elapsed) {
  return std::to_string(std::chrono::ceil<std::chrono::milliseconds>(elapsed).count()) + " ms";
}

Status PutKey(client::EtcdClient& client, const std::string& key, const std::string& value) {
  etcdserverpb::PutRequest request;
  request.set_key(key);
  request.set_value(value);
  return client.Put(request).status();
}

Result<mvccpb::KeyValue> GetKey(client::EtcdClient& client, const std::string& key) {
  etcdserverpb::RangeRequest request;
  request.set_key(key);
  ASSIGN_OR_RETURN(const etcdserverpb::RangeResponse response, client.Range(request));
  if (response.kvs().empty()) return Status::NotFound("there is no key " + key);
  return response.kvs(0);
}

}  // namespace quorate::cli::demo
