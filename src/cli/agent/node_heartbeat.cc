#include "cli/agent/node_heartbeat.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "cli/agent/local_checks.h"
#include "cli/common/json.h"
#include "frontend/consul/input.h"
#include "frontend/consul/text_util.h"

namespace quorate::cli::consul {
namespace {

constexpr std::uint64_t kHeartbeatsPerTtl = 5;
// Heartbeats also detect an unresponsive server for the proxied requests, so they stay frequent even with a long TTL.
constexpr std::uint64_t kHeartbeatIntervalMaxNs = 3 * kSecond;

}  // namespace

NodeHeartbeat::NodeHeartbeat(env::Executor& executor, ServerPool& servers, coord::consul::Node node,
                             std::uint64_t ttl_ns)
    : servers_(servers),
      node_(std::move(node)),
      ttl_ns_(ttl_ns),
      interval_ns_(std::min(ttl_ns / kHeartbeatsPerTtl, kHeartbeatIntervalMaxNs)),
      timer_(executor) {}

Status NodeHeartbeat::Join() {
  ServerRequest lookup = servers_.MakeGet("catalog/node/" + frontend::consul::EscapeUrl(node_.name));
  lookup.timeout_ns = interval_ns_;  // After a restart, the previous TTL is still running.
  const Result<std::string> catalog_entry = BodyOf(servers_.SendAndWait(std::move(lookup)));
  RETURN_IF_ERROR(catalog_entry.status());
  if (frontend::consul::Input(*catalog_entry)["Services"]["consul"]) {
    return {StatusCode::kAlreadyExists, node_.name + " is the name of a member: give the agent another with --node"};
  }
  JsonObject meta, node, check;
  for (const auto& [key, value] : node_.meta) meta.Add(key, value);
  node.Add("Node", node_.name).Add("Address", node_.address).Add("NodeMeta", meta);
  check.Add("ID", coord::consul::kSerfHealth).Add("Name", "Serf Health Status").Add("Status", coord::consul::kPassing);
  check.Add("TTL", std::to_string(ttl_ns_) + "ns");
  for (const ServerRequest& step : {servers_.MakePut("catalog/register", node.Line()),
                                    servers_.MakePut("agent/check/register", check.Line()), MakeHeartbeat()}) {
    RETURN_IF_ERROR(BodyOf(servers_.SendAndWait(step)).status());
  }
  LogInfo("registered as the node " + node_.name + " at " + node_.address);
  joined_ = last_heartbeat_ok_ = true;
  ScheduleHeartbeat();
  return Status::Ok();
}

ServerRequest NodeHeartbeat::MakeHeartbeat() const {
  ServerRequest request =
      MakeCheckUpdate(servers_, coord::consul::kSerfHealth, {coord::consul::kPassing, "Agent alive and reachable"});
  request.timeout_ns = interval_ns_;
  return request;
}

void NodeHeartbeat::ScheduleHeartbeat() {
  timer_.Set(last_heartbeat_ok_ ? interval_ns_ : interval_ns_ / kHeartbeatsPerTtl, [this] {
    servers_.Send(MakeHeartbeat(), [this](const auto& reply) { OnHeartbeatReply(BodyOf(reply).status()); });
  });
}

void NodeHeartbeat::OnHeartbeatReply(const Status& status) {
  if (std::exchange(last_heartbeat_ok_, status.ok()) != status.ok()) {
    last_heartbeat_ok_ ? LogInfo("the servers accept this agent's heartbeats again")
                       : LogWarn("no server accepts the heartbeat: " + status.message());
  }
  joined_ = !IsUnknownCheckError(status.message());
  if (joined_) ScheduleHeartbeat();
}

}  // namespace quorate::cli::consul
