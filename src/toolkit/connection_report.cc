#include "toolkit/connection_report.h"

#include <algorithm>
#include <functional>
#include <future>
#include <memory>
#include <set>
#include <utility>

#include "base/reason.h"
#include "toolkit/blocking_http.h"
#include "toolkit/json.h"

namespace quorate::cli {
namespace {

constexpr double kProbeTimeoutSeconds = 1;

struct EndpointProbe {
  // The states are ordered by how far a request gets. The advice is that of the best endpoint.
  enum class State : std::uint8_t {
    kSilent,
    kOtherProtocol,
    kTlsFails,
    kDegraded,
    kNoLeader,
    kSpaceHasNoLeader,
    kHasLeader
  };
  std::string endpoint;
  State state = State::kSilent;
  std::string description;
};
using ProbeState = EndpointProbe::State;

bool ContainsText(const std::string& text, std::string_view part) {
  return text.find(part) != std::string::npos;
}

Result<net::HttpReply> GetPage(const client::Endpoint& endpoint, const char* path) {
  return SendHttp(endpoint, {"GET", path, ""}, kProbeTimeoutSeconds);
}

// The port of a space is the only port of Quorate that has /version but no /vitals.
bool SelectsSpace(const client::Endpoint& endpoint) {
  if (!endpoint.space.empty()) return endpoint.space != "default";
  const Result<net::HttpReply> version = GetPage(endpoint, "/version");
  if (!version.ok() || !ContainsText(version->body, "\"quorate\"")) return false;
  const Result<net::HttpReply> vitals = GetPage(endpoint, "/vitals");
  return vitals.ok() && vitals->status_text.starts_with("404");
}

EndpointProbe LeaderlessProbe(const client::Endpoint& endpoint) {
  if (HasSteppedAside(endpoint))
    return {endpoint.ToString(), ProbeState::kDegraded, "answers, but is degraded or is loading a snapshot"};
  if (!SelectsSpace(endpoint)) return {endpoint.ToString(), ProbeState::kNoLeader, "answers, but has no leader"};
  return {endpoint.ToString(), ProbeState::kSpaceHasNoLeader, "answers, but has no leader in this space"};
}

// If users are enabled, a member refuses the probe's status request. Without a leader it cannot even do that, so the
// request times out. Its HTTP pages need neither a user nor a leader.
EndpointProbe InterpretFailedProbe(const client::Endpoint& endpoint, const Status& failure) {
  const std::string address = endpoint.ToString();
  const std::string redundant_prefix = "connect: " + address + ": ";
  std::string error = failure.message();
  if (failure.reason() == Reason::kConnectFailed) {
    error.erase(0, redundant_prefix.size());
    if (ContainsText(error, "TLS") || ContainsText(error, "certificate"))
      return {address, ProbeState::kTlsFails, "is running, but TLS fails: " + error};
    if (IsClosedByServer(error)) return {address, ProbeState::kOtherProtocol, "does not answer: " + error};
  } else if (failure.code() == StatusCode::kDeadlineExceeded || failure.code() == StatusCode::kUnavailable) {
    if (GetPage(endpoint, "/version").ok()) return LeaderlessProbe(endpoint);
  } else if (failure.code() == StatusCode::kUnimplemented) {
    return {address, ProbeState::kOtherProtocol, "does not answer: " + error};
  } else {
    const Result<net::HttpReply> health = GetPage(endpoint, "/health");
    if (health.ok() && ContainsText(health->body, "NO LEADER")) return LeaderlessProbe(endpoint);
    return {address, ProbeState::kHasLeader, "answers, but refuses an anonymous status request: " + error};
  }
  return {address, ProbeState::kSilent, "does not answer: " + error};
}

// Returns the name of `leader` from the member list, or its id in hex if the name is unknown.
std::string LookUpLeaderName(client::EtcdClient& client, std::uint64_t leader) {
  const Result<etcdserverpb::MemberListResponse> members = client.MemberList({});  // A local read; needs no leader.
  if (members.ok()) {
    for (const etcdserverpb::Member& member : members->members()) {
      if (member.id() == leader && !member.name().empty()) return member.name();
    }
  }
  return Hex(leader);
}

// REQUIRES: `arguments` names exactly one endpoint.
EndpointProbe ProbeEndpoint(const ConnectionArguments& arguments) {
  const Result<std::vector<client::Endpoint>> endpoint = Endpoints(arguments);
  if (!endpoint.ok()) return {arguments.endpoints, ProbeState::kSilent, endpoint.status().message()};
  client::ClientOptions options;
  options.timeout_ns = arguments.timeout_ns();
  client::EtcdClient client(*endpoint, options);
  const Result<etcdserverpb::StatusResponse> status = client.MemberStatus();
  if (!status.ok()) return InterpretFailedProbe(endpoint->front(), status.status());
  if (status->leader() == 0) return LeaderlessProbe(endpoint->front());
  return {endpoint->front().ToString(), ProbeState::kHasLeader,
          status->leader() == status->header().member_id()
              ? "answers, and is the leader"
              : "answers; the leader is " + LookUpLeaderName(client, status->leader())};
}

std::string AdviceForProbes(const std::vector<EndpointProbe>& probes, bool through_admin_socket) {
  ProbeState best = ProbeState::kSilent;
  ProbeState worst = ProbeState::kHasLeader;
  for (const EndpointProbe& probe : probes) {
    best = std::max(best, probe.state);
    worst = std::min(worst, probe.state);
  }
  if (through_admin_socket && best <= ProbeState::kOtherProtocol) {
    return "--data-dir needs a member that is serving from that directory, and only the member's user and root may use "
           "it. `quorate doctor --data-dir DIR` also works if the member is stopped or quarantined.";
  }
  switch (best) {
    case ProbeState::kSilent:
      return "Is a server running? Start a cluster with `quorate local`, or set --endpoints or QUORATE_ENDPOINTS to "
             "the address of an existing one. If a member has no etcd port, administer it with --data-dir.";
    case ProbeState::kOtherProtocol:
      return "Something listens there, but does not speak etcd's protocol. This command needs an etcd port "
             "(--listen-etcd), not a ZooKeeper or peer port. If the member has none, administer it with --data-dir.";
    case ProbeState::kTlsFails:
      return "The server is running. Check --profile, or else --cacert, --cert and --key, and whether that port uses "
             "TLS.";
    case ProbeState::kDegraded:
      return "The member's disk hangs or is full, and the cluster works without it: use another member. "
             "`quorate member list` shows their addresses, and `quorate doctor` shows the cause.";
    case ProbeState::kNoLeader:
      return "Without a leader, the cluster accepts no writes and serves only --serializable reads. More than half of "
             "the members must be running and able to reach each other: start the members that are down. `quorate "
             "doctor` shows which members are missing, and what to do if they are lost.";
    case ProbeState::kSpaceHasNoLeader:
      return "A space needs more than half of its own replicas, even if the cluster has a leader. Start the nodes that "
             "hold them: `quorate space list` and `quorate doctor` name them, through a port of the space default.";
    case ProbeState::kHasLeader:
      break;
  }
  return worst < ProbeState::kDegraded
             ? "The cluster has a leader: try again without the endpoints that do not answer."
             : "The cluster has a leader: try again, with a longer --timeout if it is busy. `quorate doctor` finds "
               "slow disks and members that are behind.";
}

}  // namespace

bool HasSteppedAside(const client::Endpoint& endpoint) {
  const Result<net::HttpReply> metrics = GetPage(endpoint, "/metrics");
  return metrics.ok() && ContainsText(metrics->body, "\nquorate_stepped_aside 1\n");
}

std::string DiagnoseConnectionFailure(const std::vector<ConnectionArguments>& connections) {
  std::vector<std::future<EndpointProbe>> pending_probes;
  std::set<std::string> seen;
  for (const ConnectionArguments& arguments : connections) {
    const Result<std::vector<client::Endpoint>> endpoints = Endpoints(arguments);
    if (!endpoints.ok()) continue;
    for (const client::Endpoint& endpoint : *endpoints) {
      if (!seen.insert(endpoint.ToString()).second) continue;
      ConnectionArguments single_endpoint = arguments;
      single_endpoint.endpoints = endpoint.Url();
      single_endpoint.timeout_seconds = kProbeTimeoutSeconds;
      pending_probes.push_back(std::async(std::launch::async, ProbeEndpoint, std::move(single_endpoint)));
    }
  }
  std::vector<EndpointProbe> probes;
  std::string report;
  for (std::future<EndpointProbe>& pending : pending_probes) {
    probes.push_back(pending.get());
    report += "  " + probes.back().endpoint + " " + probes.back().description + "\n";
  }
  return report + AdviceForProbes(probes, connections.size() == 1 && connections.front().admin_socket != nullptr) +
         "\n";
}

std::string AdviceForError(const Status& error, const std::vector<ConnectionArguments>& connections) {
  const Reason reason = error.reason();
  if (reason == Reason::kNotCapable)
    return "The cluster's feature level is too low for this. After an upgrade: quorate upgrade finish\n";
  if (reason == Reason::kNoSpace)
    return "Keys, znodes and Consul's data share the space's quota. `quorate doctor` shows which of them fills it.\n";
  if (reason == Reason::kUnknownEtcdService)
    return "This command needs an etcd port (--listen-etcd), not a Consul or admin port.\n";
  const bool in_space = std::ranges::any_of(connections, [](const auto& one) { return !one.space.empty(); });
  if (in_space && reason == Reason::kAuthFailed)
    return "Each space has its own users. Those of the space default are unknown in the others.\n";
  const bool has_certificate = std::ranges::any_of(connections, [](const auto& one) { return !one.cert.empty(); });
  if (has_certificate && reason == Reason::kUserNameEmpty)
    return "The certificate names no user of this space. Outside default, its name must be USER@SPACE, unless the "
           "space's own CA issued it.\n";
  return "";
}

bool IsClosedByServer(const std::string& error) {
  return ContainsText(error, "closed") || ContainsText(error, "reset by peer");
}

}  // namespace quorate::cli
