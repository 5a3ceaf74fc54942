#include "agent/node_heartbeat.h"

#include <algorithm>
#include <utility>

#include "agent/local_node.h"
#include "base/log.h"
#include "base/time_units.h"
#include "env/posix/os_random.h"
#include "frontend/consul/output.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/routes/heartbeat.h"
#include "frontend/consul/text_util.h"
#include "toolkit/output.h"

namespace quorate::cli::consul {
namespace {

constexpr std::uint64_t kHeartbeatsPerTtl = 5;
// Heartbeats also detect an unresponsive server for the proxied requests, so they stay frequent even with a long TTL.
constexpr std::uint64_t kHeartbeatIntervalMaxNs = 3 * kSecond;
constexpr std::uint64_t kNewConnectionInLargeDatacenterNs = 8 * kSecond;

void WriteNodeFields(frontend::consul::Output& out, const coord::consul::Node& node) {
  out.Object().Text("ID", node.id).Text("Node", node.name).Text("Address", node.address);
  out.Map("TaggedAddresses", node.tagged_addresses).Map("NodeMeta", node.meta);
}

std::string NodeRegistration(const coord::consul::Node& node) {
  frontend::consul::Output out;
  WriteNodeFields(out, node);
  return out.Take();
}

bool HasHttpStatus(const Result<net::HttpReply>& reply, int status) {
  return reply.ok() && reply->status == status;
}

}  // namespace

NodeHeartbeat::NodeHeartbeat(env::Executor& executor, ServerLink& link, AgentState& state, Options options)
    : link_(link),
      state_(state),
      options_(std::move(options)),
      interval_ns_(std::min(options_.ttl_ns / kHeartbeatsPerTtl, kHeartbeatIntervalMaxNs)),
      timer_(executor) {}

Result<std::string> NodeHeartbeat::Read(const std::string& path) {
  ServerRequest request = link_.servers().MakeGet(path + frontend::consul::EscapeUrl(options_.node.name));
  request.timeout_ns = interval_ns_;  // After a restart, the previous TTL is still running.
  Result<net::HttpReply> reply = link_.Call(std::move(request));
  if (HasHttpStatus(reply, 403)) return std::string("null");  // An invalid token sees nothing, but the agent may join.
  RETURN_IF_ERROR(StatusOfReply(reply));
  return std::move(reply->body);
}

// Consul would treat this agent's requests as those of its own host. Quorate knows the route, and rejects the method.
Status NodeHeartbeat::RefuseConsulsServer() {
  ServerRequest request = link_.servers().MakeGet("internal/agent/join");
  request.timeout_ns = interval_ns_;
  const Result<net::HttpReply> reply = link_.Call(std::move(request));
  if (!HasHttpStatus(reply, 404)) return reply.status();
  return {
      StatusCode::kUnimplemented,
      "a server is Consul's own, or older than Quorate 0.9.0. This agent needs Quorate's servers: keep Consul's agent "
      "until they are switched (docs/guide/from-consul.md)"};
}

Status NodeHeartbeat::ChooseIdentity(coord::consul::Node* node) {
  ASSIGN_OR_RETURN(const std::string node_json, Read("catalog/node/"));
  frontend::consul::Input catalog(node_json);
  if (catalog["Services"]["consul"])
    return {StatusCode::kAlreadyExists, node->name + " is the name of a member: give the agent another with --node"};
  ASSIGN_OR_RETURN(const std::string checks_json, Read("health/node/"));
  frontend::consul::Input checks(checks_json);
  coord::consul::Check serf;
  for (const frontend::consul::Value& check : checks.root().Items()) {
    if (check["CheckID"].Text() == coord::consul::kSerfHealth) serf = frontend::consul::ParseCheck(check);
  }
  const coord::consul::Node existing = frontend::consul::ParseNode(catalog["Node"]);
  const bool of_agent = serf.type == "ttl";
  AgentState::Header& stored = state_.header;
  // A copy of the directory on a host with another name must not rename the original's node.
  if (coord::consul::Lower(stored.node) != coord::consul::Lower(node->name)) stored.node_id = stored.address = "";
  if (of_agent && serf.status == coord::consul::kPassing && !existing.id.empty() && existing.address != node->address &&
      existing.address != stored.address) {
    name_is_taken_ = true;
    return Status::Unavailable("a live agent at " + Printable(existing.address) + " has the name " + node->name);
  }
  // ACLs may hide an imported node, which an agent with its id can still claim.
  const bool may_exist = !existing.name.empty() || !node->id.empty();
  if (stored.node_id.empty() && may_exist && !of_agent) stored.adopting = true;
  // Consul has run on this host since the agent was last registered, and its catalog has been imported.
  const bool was_imported_again = !serf.id.empty() && !of_agent && !stored.address.empty() && registered_.name.empty();
  if (was_imported_again && !options_.has_consuls_files) stored.adopting = stored.outdated = true;
  env::OsRandom random;
  for (const std::string& id :
       {of_agent ? "" : existing.id, stored.node_id, existing.id, frontend::consul::NewUuid(random)}) {
    if (node->id.empty()) node->id = id;
  }
  stored.node = node->name;
  stored.node_id = node->id;
  return state_.SaveUnlessDiskIsFull();
}

Status NodeHeartbeat::Join() {
  coord::consul::Node node = options_.node;
  RETURN_IF_ERROR(AddAddresses(options_.servers, &node));
  RETURN_IF_ERROR(RefuseConsulsServer());
  RETURN_IF_ERROR(ChooseIdentity(&node));
  RETURN_IF_ERROR(Register(node));
  state_.header.address = node.address;
  RETURN_IF_ERROR(state_.SaveUnlessDiskIsFull());
  LogInfo("registered as the node " + node.name + " at " + node.address);
  registered_ = std::move(node);
  Stop();
  joined_ = last_heartbeat_ok_ = true;
  SendHeartbeat();
  return Status::Ok();
}

Status NodeHeartbeat::Register(const coord::consul::Node& node) {
  frontend::consul::Output body;
  WriteNodeFields(body, node);
  body.Text("FormerAddress", state_.header.address).Number("TTL", options_.ttl_ns).Array("IgnoredSettings");
  for (const server::IgnoredSetting& setting : options_.ignored_settings) body.Text({}, setting.name);
  const auto reply = link_.Call(link_.AsAgent(link_.servers().MakePut("internal/agent/join", body.Take())));
  if (IsOutage(reply)) return StatusOfReply(reply);
  name_is_taken_ = HasHttpStatus(reply, 409);
  if (HasHttpStatus(reply, 404)) {
    return Status::FailedPrecondition("the servers do not accept this agent: run quorate upgrade finish");
  }
  if (name_is_taken_) return Status::Unavailable(Printable(reply->body));
  RETURN_IF_ERROR(StatusOfReply(reply));
  const bool could_write_node = std::exchange(may_write_node_, reply->body == "true");
  if (could_write_node && !may_write_node_)
    LogWarn("the node's metadata and tagged addresses are not updated, because the agent's token lacks node:write");
  return Status::Ok();
}

bool NodeHeartbeat::Verify(const coord::consul::Node& in_catalog) {
  if (NodeRegistration(in_catalog) == NodeRegistration(registered_)) return joined_;
  if (in_catalog.name.empty()) {
    Stop();
  } else if (const Status repaired = Register(registered_); !repaired.ok()) {
    LogWarn("the node cannot be updated: " + repaired.message());
    if (in_catalog.id != registered_.id || in_catalog.address != registered_.address) Stop();
  }
  return joined_;
}

void NodeHeartbeat::Stop() {
  joined_ = false;
  timer_.Cancel();
  link_.servers().Cancel(in_flight_);
}

void NodeHeartbeat::SendHeartbeat() {
  ServerRequest request = link_.AsAgent(link_.servers().MakePut("internal/agent/heartbeat", registered_.address));
  request.timeout_ns = interval_ns_;
  in_flight_ = link_.servers().Send(std::move(request),
                                    [this](const Result<net::HttpReply>& reply) { OnHeartbeatReply(reply); });
}

void NodeHeartbeat::OnHeartbeatReply(const Result<net::HttpReply>& reply) {
  const Status status = StatusOfReply(reply);
  if (std::exchange(last_heartbeat_ok_, status.ok()) != status.ok()) {
    if (last_heartbeat_ok_) {
      LogInfo("the servers accept this agent's heartbeats again");
      options_.on_recovery();
    } else {
      LogWarn("no server accepts the heartbeat: " + status.message());
    }
  }
  if (status.code() == StatusCode::kUnavailable) link_.SetOffline();
  joined_ = !HasHttpStatus(reply, 409) && !HasHttpStatus(reply, 404);
  if (!joined_) return;

  std::uint64_t pause_ns = interval_ns_ / kHeartbeatsPerTtl;
  if (last_heartbeat_ok_) {
    const bool is_large = reply->body == frontend::consul::kLargeDatacenter;
    pause_ns = is_large ? 2 * interval_ns_ : interval_ns_;
    link_.servers().set_new_connection_ns(is_large ? kNewConnectionInLargeDatacenterNs : 0);
  }
  timer_.Set(pause_ns, [this] { SendHeartbeat(); });
}

}  // namespace quorate::cli::consul
