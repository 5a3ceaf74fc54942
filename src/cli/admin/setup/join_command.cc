// Implements `quorate join`, which makes this machine a node of the cluster that a join token names.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/udp.hpp>
#include <chrono>
#include <memory>

#include "base/quantities.h"
#include "cli/admin/commands.h"
#include "cli/admin/setup/credentials_client.h"
#include "cli/admin/setup/join_token.h"
#include "cli/admin/setup/node_setup.h"
#include "client/error_reasons.h"
#include "client/retry.h"
#include "env/posix/listed_keys.h"
#include "node/credentials/key_file.h"
#include "toolkit/output.h"

namespace quorate::cli {
namespace setup {
namespace {

constexpr double kJoinCallSeconds = 20;
constexpr std::chrono::milliseconds kCatchUpPollInterval(200);
constexpr std::chrono::seconds kCatchUpWaitMax(60);
constexpr std::chrono::seconds kPromotionWaitMax(10);

struct JoinArguments {
  std::string token;
  std::string address;
  std::string name;
  std::string directory;
};

// Connecting a UDP socket sends nothing, but chooses the address by which this machine reaches `other`.
Result<std::string> OwnHostToward(const env::HostPort& other) {
  using boost::asio::ip::udp;
  boost::asio::io_context context;
  boost::system::error_code error;
  for (const auto& entry : udp::resolver(context).resolve(other.host, std::to_string(other.port), error)) {
    udp::socket socket(context);
    socket.connect(entry.endpoint(), error);
    if (!error) return socket.local_endpoint(error).address().to_string();
  }
  return Status::Unavailable("cannot reach " + other.host + ": " + error.message());
}

Result<v1::JoinClusterResponse> CallJoin(ConnectionArguments connection, const v1::JoinClusterRequest& request) {
  connection.timeout_seconds = kJoinCallSeconds;
  connection.patient = true;
  ASSIGN_OR_RETURN(const std::unique_ptr<client::EtcdClient> client, MakeClient(connection));
  v1::JoinClusterResponse response;
  // The call may be sent again, because a second one only replaces the key of a node that has not started.
  const Status status =
      client->Invoke("/quorate.v1.Credentials/Join", request, &response, client::EtcdClient::Effect::kRead);
  if (IsNobodyThere(status))
    return client::Annotate("", status, ". Start the cluster's first node, and check that no firewall closes its port");
  RETURN_IF_ERROR(status);
  return response;
}

// The server is not verified yet, so this call sends no secret. Only a certificate with the token's key is trusted.
Result<std::string> FetchCa(const JoinToken& token) {
  ConnectionArguments unverified;
  unverified.endpoints = token.endpoints;
  unverified.insecure_skip_verify = true;
  ASSIGN_OR_RETURN(const v1::JoinClusterResponse response, CallJoin(unverified, {}));

  Result<std::vector<env::CertificatePtr>> offered = env::ParseCertificates(response.ca_certificate());
  if (offered.ok()) {
    std::erase_if(*offered, [&token](const auto& ca) { return env::KeyFingerprint(ca.get()) != token.ca_fingerprint; });
    if (!offered->empty()) return env::EncodeCertificates(*offered);
  }
  return Status::FailedPrecondition(token.endpoints + " is not the cluster that has issued this token");
}

Status Enroll(const JoinToken& token, NodePlan plan, const NodeSetup& setup) {
  RETURN_IF_ERROR(setup.CheckIsFree(plan));
  ASSIGN_OR_RETURN(const std::string ca, FetchCa(token));
  RETURN_IF_ERROR(server::ReplaceFile(setup.staging(), "ca.crt", ca));

  ConnectionArguments verified;
  verified.endpoints = token.endpoints;
  verified.cacert = setup.staging() / "ca.crt";
  v1::JoinClusterRequest request;
  request.set_secret(token.secret);
  request.set_name(plan.name);
  request.set_peer(plan.peer().ToString());
  ASSIGN_OR_RETURN(const v1::JoinClusterResponse welcome, CallJoin(verified, request));

  plan.cluster_token = welcome.cluster_token();
  plan.serves_zookeeper = welcome.serves_zookeeper();
  plan.serves_consul = welcome.serves_consul() || welcome.serves_dns();
  plan.serves_dns = welcome.serves_dns();
  for (const std::string& url : welcome.peer_urls()) {
    ASSIGN_OR_RETURN(const env::HostPort peer, server::ParseAddress(url));
    plan.peers += (plan.peers.empty() ? "" : ",") + peer.ToString();
  }
  RETURN_IF_ERROR(setup.StageCertificates(plan, {welcome.ca_certificate(), welcome.ca_key()},
                                          {welcome.certificate(), welcome.key()}));
  RETURN_IF_ERROR(server::ReplaceFile(setup.staging() / "tls", server::kListedKeysFile, welcome.listed_keys()));
  return setup.Commit(plan);
}

Status CheckIsSameCluster(const JoinToken& token, const NodeSetup& setup) {
  ASSIGN_OR_RETURN(const server::CertificateAuthority ca, server::LoadClusterCa(setup.tls()));
  ASSIGN_OR_RETURN(const std::string fingerprint, server::FingerprintOfPem(ca.pem().certificate));
  if (fingerprint == token.ca_fingerprint) return Status::Ok();
  return Status::FailedPrecondition(
      "this machine is a node of another cluster, so nothing was changed. Stop it, and move " +
      setup.member().string() + " away first");
}

// Uses this node's own key. A linearizable request succeeds only on a node that has caught up with a leader.
Result<etcdserverpb::MemberListResponse> ListMembersAt(const std::string& endpoints, bool is_linearizable,
                                                       const NodeSetup& setup) {
  ConnectionArguments connection;
  connection.endpoints = endpoints;
  connection.cacert = connection.cert = connection.key = setup.profile();
  connection.patient = true;
  ASSIGN_OR_RETURN(const std::unique_ptr<client::EtcdClient> client, MakeClient(connection));
  etcdserverpb::MemberListRequest request;
  request.set_linearizable(is_linearizable);
  return client->MemberList(request);
}

// A node with much data to fetch goes on by itself after this has given up.
bool AwaitCatchUp(const std::string& own_address, const NodeSetup& setup) {
  client::Retry retry({.pause = kCatchUpPollInterval, .timeout = kCatchUpWaitMax});
  return retry.Until([&] { return ListMembersAt(own_address, /*is_linearizable=*/true, setup).ok(); });
}

bool IsVoter(const std::string& name, const etcdserverpb::MemberListResponse& list) {
  return std::ranges::any_of(list.members(),
                             [&name](const auto& member) { return member.name() == name && !member.islearner(); });
}

Status ReportProgress(const JoinToken& token, const server::ServeFlags& node, bool is_running, const NodeSetup& setup) {
  const bool has_caught_up = is_running && AwaitCatchUp(node.listen_etcd, setup);

  // The cluster promotes a node shortly after it has caught up, unless its role is not to vote.
  client::Retry retry({.pause = kCatchUpPollInterval, .timeout = kPromotionWaitMax});
  const auto list_members = [&] { return ListMembersAt(token.endpoints, /*is_linearizable=*/false, setup); };
  const auto is_final = [&](const auto& list) { return !has_caught_up || (list.ok() && IsVoter(node.name, *list)); };
  ASSIGN_OR_RETURN(const etcdserverpb::MemberListResponse list, retry.Until(list_members, is_final));

  if (has_caught_up) {
    PrintLine("The node " + node.name + " has caught up, " +
              (IsVoter(node.name, list) ? "and votes." : "but does not vote: see quorate status --cluster."));
  } else if (is_running) {
    PrintLine(
        "The node " + node.name +
        " has not caught up yet: see quorate status --cluster. If all the nodes that it knew were replaced while it "
        "was down, stop it, move " +
        setup.member().string() + " away, and join again.");
  } else {
    PrintLine("The node " + node.name + " takes part once it has caught up. To wait for that, run: quorate wait");
  }
  if (list.members_size() == 2) PrintLine("A cluster of two nodes tolerates no failure. Join a third one.");
  return Status::Ok();
}

void ReportReplacement(const JoinToken& token, const std::string& name, const NodeSetup& setup) {
  const Result<etcdserverpb::MemberListResponse> list =
      ListMembersAt(token.endpoints, /*is_linearizable=*/false, setup);
  if (list.ok() && std::ranges::count(list->members(), name, &etcdserverpb::Member::name) != 0)
    PrintLine("This node takes the place of the member " + name + ", whose former directory no longer works.");
}

Status Join(const JoinArguments& arguments) {
  ASSIGN_OR_RETURN(const JoinToken token, ParseJoinToken(arguments.token));
  ASSIGN_OR_RETURN(const env::HostPort first, env::ParseHostPort(SplitList(token.endpoints).front()));
  std::string address = arguments.address;
  if (address.empty()) {
    ASSIGN_OR_RETURN(address, OwnHostToward(first));
  }
  ASSIGN_OR_RETURN(const NodePlan plan, PlanNode(arguments.name, address, first.port));

  ASSIGN_OR_RETURN(const std::unique_ptr<NodeSetup> setup, NodeSetup::Open(arguments.directory));
  server::ServeFlags node;
  node.name = plan.name;
  node.listen_etcd = plan.client.ToString();
  if (const std::optional<server::ServeFlags> existing = setup->ExistingNode()) {
    RETURN_IF_ERROR(CheckIsSameCluster(token, *setup));
    if (const Status listed = ListMembersAt(token.endpoints, /*is_linearizable=*/false, *setup).status();
        !listed.ok()) {
      return Status::FailedPrecondition(
          "this node has joined before, but the cluster does not let it in now: " + listed.message() +
          ". If it was removed, move " + setup->member().string() + " away, and join again");
    }
    node = *existing;
  } else {
    RETURN_IF_ERROR(Enroll(token, plan, *setup));
    ReportReplacement(token, plan.name, *setup);
  }

  ASSIGN_OR_RETURN(const bool is_running, setup->Start());
  setup->Finish();
  return ReportProgress(token, node, is_running, *setup);
}

}  // namespace
}  // namespace setup

void AddJoin(CLI::App& app, Action* action) {
  auto arguments = std::make_shared<setup::JoinArguments>();
  CLI::App* join = app.add_subcommand("join", "Make this machine a node of a cluster that `quorate init` has made.");
  join->add_option("JOIN_TOKEN", arguments->token, "token from `quorate init` or `quorate credentials token`")
      ->required();
  join->add_option("--address", arguments->address,
                   "HOST or HOST:PORT at which clients and other nodes reach this machine (default: the address by "
                   "which it reaches the cluster, and the cluster's port)");
  join->add_option("--name", arguments->name, "this node's name (default: the host name)");
  join->add_option("--dir", arguments->directory,
                   "directory for the node's settings and files (default: the package's, or else quorate.node)");
  join->footer(
      "With the package and systemd, it starts the service. Otherwise it prints the\n"
      "command that serves. The node votes once it has caught up. It is safe to repeat,\n"
      "and never replaces a store that has been written to. A node that has lost its\n"
      "disk joins again with its old name and address.");
  join->callback([arguments, action] {
    *action = [arguments] {
      const Status status = setup::Join(*arguments);
      return status.ok() ? kExitGood : FailToRun("join", status.message());
    };
  });
}

}  // namespace quorate::cli
