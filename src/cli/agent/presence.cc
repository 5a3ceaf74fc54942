#include "cli/agent/presence.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "cli/agent/local_checks.h"
#include "cli/common/json.h"
#include "frontend/consul/input.h"
#include "frontend/consul/texts.h"

namespace quorate::cli::consul {
namespace {

constexpr std::uint64_t kBeatsPerTtl = 5;
constexpr std::uint64_t kBeatNsMax = 3 * kNsPerSecond;  // it also finds a silent server for the clients

}  // namespace

Presence::Presence(env::Executor& executor, Servers& servers, coord::consul::Node node, std::uint64_t ttl_ns)
    : servers_(servers),
      node_(std::move(node)),
      ttl_ns_(ttl_ns),
      beat_ns_(std::min(ttl_ns / kBeatsPerTtl, kBeatNsMax)),
      timer_(executor) {}

Status Presence::Join() {
  Question lookup = servers_.Get("catalog/node/" + frontend::consul::EscapeUrl(node_.name));
  lookup.timeout_ns = beat_ns_;  // after a restart the TTL is running
  const Result<std::string> known = BodyOf(servers_.Await(std::move(lookup)));
  RETURN_IF_ERROR(known.status());
  if (frontend::consul::Input(*known)["Services"]["consul"]) {
    return {StatusCode::kAlreadyExists, node_.name + " is the name of a member: give the agent another with --node"};
  }
  JsonObject meta, node, check;
  for (const auto& [key, value] : node_.meta) meta.Add(key, value);
  node.Add("Node", node_.name).Add("Address", node_.address).Add("NodeMeta", meta);
  check.Add("ID", coord::consul::kSerfHealth).Add("Name", "Serf Health Status").Add("Status", coord::consul::kPassing);
  check.Add("TTL", std::to_string(ttl_ns_) + "ns");
  for (const Question& step : {servers_.Put("catalog/register", node.Line()),
                               servers_.Put("agent/check/register", check.Line()), Heartbeat()}) {
    RETURN_IF_ERROR(BodyOf(servers_.Await(step)).status());
  }
  LogInfo("registered as the node " + node_.name + " at " + node_.address);
  joined_ = last_heartbeat_ok_ = true;
  BeatLater();
  return Status::Ok();
}

Question Presence::Heartbeat() const {
  Question beat =
      ReportOf(servers_, coord::consul::kSerfHealth, {coord::consul::kPassing, "Agent alive and reachable"});
  beat.timeout_ns = beat_ns_;
  return beat;
}

void Presence::BeatLater() {
  timer_.Set(last_heartbeat_ok_ ? beat_ns_ : beat_ns_ / kBeatsPerTtl,
             [this] { servers_.Send(Heartbeat(), [this](const auto& reply) { OnBeat(BodyOf(reply).status()); }); });
}

void Presence::OnBeat(const Status& status) {
  if (std::exchange(last_heartbeat_ok_, status.ok()) != status.ok()) {
    last_heartbeat_ok_ ? LogInfo("the servers hear this agent again")
           : LogWarn("no server takes the heartbeat: " + status.message());
  }
  joined_ = !SaysNoSuchCheck(status.message());
  if (joined_) BeatLater();
}

}  // namespace quorate::cli::consul
