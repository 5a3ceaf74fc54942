// `quorate member`: who belongs to the cluster.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/quantities.h"
#include "cli/admin/commands.h"
#include "cli/common/connection_flags.h"
#include "cli/common/start_command.h"
#include "client/retry.h"
#include "coord/errors.h"
#include "coord/space/types.h"
#include "monitor/health/health_report.h"
#include "quorate/credentials.pb.h"
#include "quorate/spaces.pb.h"
#include "toolkit/blocking_http.h"
#include "toolkit/connection.h"
#include "toolkit/connection_report.h"
#include "toolkit/json.h"
#include "toolkit/output.h"
#include "toolkit/program_name.h"
#include "toolkit/table.h"

namespace quorate::cli {
namespace {

std::string Join(const google::protobuf::RepeatedPtrField<std::string>& urls) {
  std::string text;
  for (const std::string& url : urls) text += (text.empty() ? "" : ",") + url;
  return text.empty() ? "-" : text;
}

std::vector<std::string> ToVector(const google::protobuf::RepeatedPtrField<std::string>& urls) {
  return {urls.begin(), urls.end()};
}

struct MemberArguments : ConnectionArguments {
  std::string target;  // a name or a hexadecimal id
  std::string name;    // of the new member
  std::string peer;
  bool learner = false;
  std::string zone;
  std::string role;
};

// "HOST:PORT,..." as the URLs that etcd's calls want; a URL stays one.
void AddPeerUrls(const std::string& peers, google::protobuf::RepeatedPtrField<std::string>* urls) {
  for (const std::string_view peer : SplitList(peers)) {
    std::string url = peer.find("://") == std::string::npos ? "http://" : "";
    urls->Add(std::move(url.append(peer)));
  }
}

Result<etcdserverpb::MemberListResponse> AskMembers(client::EtcdClient& client) {
  etcdserverpb::MemberListRequest request;
  request.set_linearizable(true);
  return client.MemberList(request);
}

// A degraded member serves no linearizable read. Its own list still tells the operator which other members to use.
Result<etcdserverpb::MemberListResponse> AskMembersEvenIfDegraded(client::EtcdClient& client) {
  Result<etcdserverpb::MemberListResponse> current = AskMembers(client);
  if (current.ok() || !HasSteppedAside(client.current())) return current;
  std::fputs("This member is degraded: this is its own view, and it may be stale.\n", stderr);
  return client.MemberList({});
}

// A name is looked for first: one that looks like an id must be one.
Result<std::uint64_t> FindMember(client::EtcdClient& client, const std::string& target) {
  const Result<etcdserverpb::MemberListResponse> members = AskMembers(client);
  if (!members.ok()) return members.status();
  std::uint64_t found = 0;
  int matches = 0;
  for (const etcdserverpb::Member& member : members->members()) {
    const bool same = member.name() == target || Hex(member.id()) == target;
    if (same) found = member.id();
    matches += same ? 1 : 0;
  }
  if (matches == 1) return found;
  if (matches > 1) return Status::FailedPrecondition("several members are called " + target + ": say which by its id");
  std::uint64_t id = 0;
  const auto [end, error] = std::from_chars(target.data(), target.data() + target.size(), id, 16);
  if (error == std::errc() && end == target.data() + target.size()) return id;  // the server knows what is wrong
  return Status::NotFound("no member is called " + target +
                          ": see quorate member list. One that has never started has no name yet, only its id");
}

// Sets the zone and role of `arguments` to those of the member `name`. A server that does not know them sets neither.
void ReadZoneAndRole(client::EtcdClient& client, const std::string& name, MemberArguments* arguments) {
  v1::ListSpacesRequest request;
  request.set_serializable(true);
  v1::ListSpacesResponse list;
  if (!client.Invoke("/quorate.v1.Spaces/List", request, &list, client::EtcdClient::Effect::kRead).ok()) return;
  for (const auto& node : list.nodes()) {
    if (name.empty() || node.name() != name) continue;
    arguments->zone = node.zone();
    arguments->role = node.role() == "regular" ? "" : node.role();
  }
}

// A role is stored by name, so a later member of that name would inherit it.
void ForgetRole(client::EtcdClient& client, const std::string& name) {
  v1::FleetPolicyRequest request;
  request.set_node(name);
  request.set_role("");
  v1::ListSpacesResponse unused;
  const Status forgotten =
      client.Invoke("/quorate.v1.Spaces/SetPolicy", request, &unused, client::EtcdClient::Effect::kWrite);
  if (forgotten.ok()) return;
  const std::string fix = WithProgramName("quorate space node ") + QuoteForShell(name) + " --role ''";
  std::fprintf(stderr, "The name may still have its role. To clear it, run: %s\n", fix.c_str());
}

// What was not said of the new member is as the old one has it.
Status Inherit(client::EtcdClient& client, std::uint64_t id, MemberArguments* arguments) {
  const Result<etcdserverpb::MemberListResponse> members = AskMembers(client);
  if (!members.ok()) return members.status();
  for (const etcdserverpb::Member& member : members->members()) {
    if (member.id() != id) continue;
    if (arguments->peer.empty()) arguments->peer = Join(member.peerurls());
    if (arguments->name.empty()) arguments->name = member.name();
    ReadZoneAndRole(client, member.name(), arguments);
    if (!arguments->name.empty()) return Status::Ok();
    return Status::FailedPrecondition("member " + Hex(id) +
                                      " has never started and has no name: say the new one's name");
  }
  return coord::errors::MemberNotFound();
}

// A new member must have --require-auth if the others have it, because it would otherwise serve their data to anyone.
bool ClusterRequiresAuth(const ConnectionArguments& arguments) {
  constexpr double kTimeoutSeconds = 2;
  const Result<std::vector<client::Endpoint>> endpoints = Endpoints(arguments);
  if (!endpoints.ok()) return false;
  for (const client::Endpoint& endpoint : *endpoints) {
    const Result<net::HttpReply> reply = SendHttp(endpoint, {"GET", "/vitals", ""}, kTimeoutSeconds);
    if (!reply.ok()) continue;
    if (reply->status_text.starts_with("403")) return true;  // With the flag, the page needs a certificate.
    const auto reports = server::health::DecodeHealthReports(reply->body);
    return reports && std::ranges::any_of(*reports, [](const auto& report) { return report.access.RequiresAuth(); });
  }
  return false;
}

// What to run on the new member's machine.
std::string ServeCommand(const etcdserverpb::MemberAddResponse& response, const std::string& name) {
  std::string others;
  for (const etcdserverpb::Member& member : response.members()) {
    if (member.id() == response.member().id() || member.name().empty() || member.peerurls().empty()) continue;
    std::string_view url = member.peerurls(0);
    if (const std::size_t scheme = url.find("://"); scheme != std::string_view::npos) url.remove_prefix(scheme + 3);
    others += (others.empty() ? "" : ",") + member.name() + "=" + std::string(url);
  }
  std::string_view peer = response.member().peerurls_size() > 0 ? std::string_view(response.member().peerurls(0)) : "";
  if (const std::size_t scheme = peer.find("://"); scheme != std::string_view::npos) peer.remove_prefix(scheme + 3);
  return "quorate serve --join --name " + QuoteForShell(name) + " --listen-peer " + QuoteForShell(peer) +
         " --initial-cluster " + QuoteForShell(others) + " --data-dir DIR";
}

// Returns an empty string if the member has not started, or cannot be found.
std::string NameOfMember(client::EtcdClient& client, std::uint64_t id) {
  const Result<etcdserverpb::MemberListResponse> list = client.MemberList({});
  if (!list.ok()) return "";
  const auto member = std::ranges::find(list->members(), id, &etcdserverpb::Member::id);
  return member == list->members().end() ? "" : member->name();
}

// Returns the id of a node's listed key, which is empty if it has none. Returns nothing if `quorate init` has not made
// the cluster.
std::optional<std::string> FindKeyOfNode(client::EtcdClient& client, const std::string& name) {
  v1::CredentialList list;
  const auto effect = client::EtcdClient::Effect::kRead;
  if (!client.Invoke("/quorate.v1.Credentials/List", v1::ListCredentialsRequest(), &list, effect).ok())
    return std::nullopt;
  for (const v1::Credential& key : list.credentials()) {
    if (key.kind() == v1::Credential::NODE && key.name() == name) return key.id();
  }
  return "";
}

// The leader withdraws a removed node's key too, but only after a moment, and not if a new member has taken its
// address.
void RevokeKeyOfFormerMember(client::EtcdClient& client, const std::optional<std::string>& id) {
  if (id.value_or("").empty()) return;
  v1::RevokeCredentialsRequest request;
  request.set_id_or_name(*id);
  v1::CredentialList revoked;
  const Status status =
      client.Invoke("/quorate.v1.Credentials/Revoke", request, &revoked, client::EtcdClient::Effect::kWrite);
  if (status.ok() || status.code() == StatusCode::kNotFound) return;
  std::fprintf(stderr, "warning: check on another node that quorate credentials list no longer has the key %s\n",
               id->c_str());
}

// In a cluster that `quorate init` has made, only `quorate join` gives the new node a key.
std::string NewMemberCommand(client::EtcdClient& client, const MemberArguments& arguments,
                             const etcdserverpb::MemberAddResponse& response) {
  const Result<env::HostPort> peer =
      server::ParseAddress(response.member().peerurls().empty() ? "" : response.member().peerurls(0));
  if (peer.ok() && FindKeyOfNode(client, arguments.name).has_value()) {
    const env::HostPort address{peer->host, static_cast<std::uint16_t>(peer->port - 1)};
    return "quorate join TOKEN --name " + QuoteForShell(arguments.name) + " --address " +
           QuoteForShell(address.ToString()) + "  # quorate credentials token prints the TOKEN";
  }
  return ServeCommand(response, arguments.name) + (arguments.role == "tie-breaker" ? "" : " --listen-etcd HOST:PORT") +
         (arguments.zone.empty() ? "" : " --zone " + QuoteForShell(arguments.zone)) +
         (arguments.role.empty() ? "" : " --role " + QuoteForShell(arguments.role)) +
         (ClusterRequiresAuth(arguments) ? " --require-auth --tls-dir FOLDER" : "");
}

int PrintAdded(client::EtcdClient& client, const MemberArguments& arguments,
               const etcdserverpb::MemberAddResponse& response, const char* done) {
  const std::string serve = NewMemberCommand(client, arguments, response);
  if (arguments.json) {
    JsonObject line;
    line.AddHex("id", response.member().id()).Add("name", arguments.name);
    line.Add("peer_urls", ToVector(response.member().peerurls())).Add("learner", response.member().islearner());
    line.Add("serve", serve);
    std::puts(line.Line().c_str());
  } else {
    std::printf("Member %s %s cluster %s. Start it with:\n  %s\n", Hex(response.member().id()).c_str(), done,
                Hex(response.header().cluster_id()).c_str(), serve.c_str());
  }
  return kExitGood;
}

int PrintDone(const MemberArguments& arguments, std::uint64_t id, const char* done, std::uint64_t cluster) {
  if (arguments.json) {
    std::puts(JsonObject().AddHex("id", id).Line().c_str());
  } else {
    std::printf("Member %s %s cluster %s\n", Hex(id).c_str(), done, Hex(cluster).c_str());
  }
  return kExitGood;
}

// The server's words are etcd's, which clients know; what to do about it is said here.
std::string_view Advice(const Status& status) {
  switch (status.reason()) {
    case Reason::kPeerUrlExists:
      return "A member has this peer address: see quorate member list. If that one has lost its disk: quorate member "
             "replace.";
    case Reason::kUnhealthyCluster:
      return "A member cannot be reached, or those that are left would have no quorum: see quorate status. Start what "
             "is down first; if a member is lost for good, it is the one to remove or to replace.";
    case Reason::kNotEnoughStarted:
      return "Members that were added have not been started yet: see quorate member list. Start or remove them first.";
    case Reason::kMemberNotFound:
      return "See quorate member list.";
    case Reason::kLearnerNotReady:
      return "It is still being taught: see quorate status, and try again when it has caught up.";
    case Reason::kTooManyLearners:
      return "Promote or remove the learner that there is: see quorate member list.";
    case Reason::kTimedOut:
      return "Is there a leader and a quorum? See quorate status. Without a quorum the members cannot change: start "
             "those that are down; if most are lost for good: quorate recover makes a new cluster of a survivor.";
    default:
      return {};
  }
}

int FailMember(const std::string& command, const Status& status) {
  const int exit = Fail(command, status);
  if (const std::string_view advice = Advice(status); exit == kExitRefused && !advice.empty()) {
    std::fprintf(stderr, "%s\n", WithProgramName(std::string(advice)).c_str());
  }
  return exit;
}

// Two members of one name could not be told apart on the command line.
Status CheckNameIsFree(client::EtcdClient& client, const std::string& name) {
  const Result<etcdserverpb::MemberListResponse> members = AskMembers(client);
  if (!members.ok()) return members.status();
  for (const etcdserverpb::Member& member : members->members()) {
    if (member.name() != name) continue;
    return Status::FailedPrecondition("a member is called " + name +
                                      " already: choose another name, or put the new one in its place with quorate "
                                      "member replace " +
                                      name + " --peer HOST:PORT");
  }
  return Status::Ok();
}

// The zone and role are set before the member is added, so that it never gets a replica that it should not have.
Status SetZoneAndRole(client::EtcdClient& client, const MemberArguments& arguments) {
  if (arguments.zone.empty() && arguments.role.empty()) return Status::Ok();
  v1::FleetPolicyRequest request;
  request.set_node(arguments.name);
  request.set_before_join(true);
  if (!arguments.zone.empty()) request.set_zone(arguments.zone);
  if (!arguments.role.empty()) request.set_role(arguments.role);
  v1::ListSpacesResponse unused;
  return client.Invoke("/quorate.v1.Spaces/SetPolicy", request, &unused, client::EtcdClient::Effect::kWrite);
}

// For a moment after a recovery or a restore, a node lists its members as started but has not yet stored them. It
// refuses to add a member until it has.
Result<etcdserverpb::MemberAddResponse> AddWhenReady(client::EtcdClient& client,
                                                     const etcdserverpb::MemberAddRequest& request) {
  client::Retry retry({.pause = std::chrono::milliseconds(200), .attempts_max = 50});
  const auto has_started = [](const etcdserverpb::Member& member) { return !member.name().empty(); };
  for (;;) {
    Result<etcdserverpb::MemberAddResponse> response = client.MemberAdd(request);
    if (response.status().reason() != Reason::kNotEnoughStarted) return response;
    const Result<etcdserverpb::MemberListResponse> list = AskMembers(client);
    if (!list.ok() || !std::all_of(list->members().begin(), list->members().end(), has_started) || !retry.Pause())
      return response;
  }
}

int Add(const MemberArguments& arguments) {
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  if (!client.ok()) return FailToRun("member add", client.status().message());
  if (const Status free = CheckNameIsFree(**client, arguments.name); !free.ok()) return FailMember("member add", free);
  etcdserverpb::MemberAddRequest request;
  AddPeerUrls(arguments.peer, request.mutable_peerurls());
  if (const Status set = SetZoneAndRole(**client, arguments); !set.ok()) return FailMember("member add", set);
  const Result<coord::NodeRole> role = coord::ParseNodeRole(arguments.role);
  request.set_islearner(arguments.learner || (role.ok() && coord::NeverVotes(*role)));
  const Result<etcdserverpb::MemberAddResponse> response = AddWhenReady(**client, request);
  const bool refused = !response.ok() && response.status().code() == StatusCode::kFailedPrecondition;
  if (refused && !arguments.role.empty()) ForgetRole(**client, arguments.name);
  if (!response.ok()) return FailMember("member add", response.status());
  return PrintMessage(*response, arguments) ? kExitGood : PrintAdded(**client, arguments, *response, "added to");
}

int Replace(const MemberArguments& given) {
  MemberArguments arguments = given;
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  if (!client.ok()) return FailToRun("member replace", client.status().message());
  const Result<std::uint64_t> old = FindMember(**client, arguments.target);
  if (!old.ok()) return FailMember("member replace", old.status());
  if (const Status known = Inherit(**client, *old, &arguments); !known.ok()) return FailMember("member replace", known);
  quoratepb::MemberReplaceRequest request;
  request.set_old_id(*old);
  AddPeerUrls(arguments.peer, request.mutable_peer_urls());
  const std::optional<std::string> key = FindKeyOfNode(**client, NameOfMember(**client, *old));
  const Result<etcdserverpb::MemberAddResponse> response = (*client)->MemberReplace(request);
  if (!response.ok()) return FailMember("member replace", response.status());
  RevokeKeyOfFormerMember(**client, key);
  return PrintAdded(**client, arguments, *response, ("takes the place of " + Hex(*old) + " in").c_str());
}

int Remove(const MemberArguments& arguments) {
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  if (!client.ok()) return FailToRun("member remove", client.status().message());
  const Result<std::uint64_t> id = FindMember(**client, arguments.target);
  if (!id.ok()) return FailMember("member remove", id.status());
  MemberArguments removed;
  removed.name = NameOfMember(**client, *id);
  ReadZoneAndRole(**client, removed.name, &removed);
  const std::optional<std::string> key = FindKeyOfNode(**client, removed.name);
  etcdserverpb::MemberRemoveRequest request;
  request.set_id(*id);
  const Result<etcdserverpb::MemberRemoveResponse> response = (*client)->MemberRemove(request);
  if (!response.ok()) return FailMember("member remove", response.status());
  if (!removed.role.empty()) ForgetRole(**client, removed.name);
  RevokeKeyOfFormerMember(**client, key);
  if (PrintMessage(*response, arguments)) return kExitGood;
  return PrintDone(arguments, *id, "removed from", response->header().cluster_id());
}

int Update(const MemberArguments& arguments) {
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  if (!client.ok()) return FailToRun("member update", client.status().message());
  const Result<std::uint64_t> id = FindMember(**client, arguments.target);
  if (!id.ok()) return FailMember("member update", id.status());
  etcdserverpb::MemberUpdateRequest request;
  request.set_id(*id);
  AddPeerUrls(arguments.peer, request.mutable_peerurls());
  const Result<etcdserverpb::MemberUpdateResponse> response = (*client)->MemberUpdate(request);
  if (!response.ok()) return FailMember("member update", response.status());
  if (PrintMessage(*response, arguments)) return kExitGood;
  return PrintDone(arguments, *id, "updated in", response->header().cluster_id());
}

int Promote(const MemberArguments& arguments) {
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  if (!client.ok()) return FailToRun("member promote", client.status().message());
  const Result<std::uint64_t> id = FindMember(**client, arguments.target);
  if (!id.ok()) return FailMember("member promote", id.status());
  etcdserverpb::MemberPromoteRequest request;
  request.set_id(*id);
  const Result<etcdserverpb::MemberPromoteResponse> response = (*client)->MemberPromote(request);
  if (!response.ok()) return FailMember("member promote", response.status());
  if (PrintMessage(*response, arguments)) return kExitGood;
  return PrintDone(arguments, *id, "promoted in", response->header().cluster_id());
}

int ListAsEtcdctl(const etcdserverpb::MemberListResponse& response) {
  const auto joined = [](const auto& urls) { return urls.empty() ? "" : Join(urls); };
  for (const etcdserverpb::Member& member : response.members()) {
    PrintLine(Hex(member.id()) + ", " + (member.name().empty() ? "unstarted" : "started") + ", " + member.name() +
              ", " + joined(member.peerurls()) + ", " + joined(member.clienturls()) + ", " +
              (member.islearner() ? "true" : "false"));
  }
  return kExitGood;
}

int List(const MemberArguments& arguments) {
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments);
  if (!client.ok()) return FailToRun("member list", client.status().message());
  const Result<etcdserverpb::MemberListResponse> response = AskMembersEvenIfDegraded(**client);
  if (!response.ok()) return FailMember("member list", response.status());
  if (PrintMessage(*response, arguments)) return kExitGood;
  if (FormatOf(arguments) == Format::kSimple) return ListAsEtcdctl(*response);
  Table table({"ID", "STATUS", "NAME", "PEER", "CLIENT", "LEARNER"});
  for (const etcdserverpb::Member& member : response->members()) {
    const bool started = !member.name().empty();  // a member publishes its name when it starts for the first time
    if (arguments.json) {
      JsonObject line;
      line.AddHex("id", member.id()).Add("name", member.name()).Add("started", started);
      line.Add("peer_urls", ToVector(member.peerurls())).Add("client_urls", ToVector(member.clienturls()));
      line.Add("learner", member.islearner());
      std::puts(line.Line().c_str());
    } else {
      table.Add({Hex(member.id()), started ? "started" : "unstarted", started ? member.name() : "-",
                 Join(member.peerurls()), Join(member.clienturls()), member.islearner() ? "yes" : "no"});
    }
  }
  if (!arguments.json) std::fputs(table.Text().c_str(), stdout);
  return kExitGood;
}

using Run = int (*)(const MemberArguments& arguments);

CLI::App* AddOne(CLI::App& member, Action* action, const char* name, const char* help, Run run,
                 const std::shared_ptr<MemberArguments>& arguments) {
  CLI::App* command = member.add_subcommand(name, help);
  // Of this command alone: what a variable says for another must not replace what a flag says here.
  const auto connection = std::make_shared<ConnectionArguments>();
  AddConnectionOptions(*command, connection.get());
  AddDataDirOption(*command, connection.get());
  AddOutputOptions(*command, connection.get());
  command->callback([arguments, connection, action, run] {
    static_cast<ConnectionArguments&>(*arguments) = *connection;
    *action = [arguments, run] { return run(*arguments); };
  });
  return command;
}

}  // namespace

void AddMember(CLI::App& app, Action* action) {
  CLI::App* member = app.add_subcommand("member", "Manage the members of the cluster.");
  member->require_subcommand(1);
  const auto arguments = std::make_shared<MemberArguments>();
  AddOne(*member, action, "list", "List the members of the cluster.", List, arguments)
      ->footer(
          "IDs are hexadecimal, as in etcdctl. To see which members are up, run\n"
          "`quorate status`.\n"
          "Example:\n"
          "  quorate member list --json | jq -r .client_urls[]");
  CLI::App* add = AddOne(*member, action, "add", "Add a member and print the command that starts it.", Add, arguments);
  add->add_option("NAME", arguments->name, "name of the new member")->required();
  add->add_option("--peer,--peer-urls", arguments->peer, "peer address of the member, as HOST:PORT")->required();
  add->add_flag("--learner", arguments->learner, "add a learner, which does not vote until it is promoted");
  add->add_option("--zone", arguments->zone, "the member's site or rack");
  add->add_option("--role", arguments->role, "regular, tie-breaker, read-replica or standby");
  add->footer(
      "The new member catches up first, and then becomes a voter automatically.\n"
      "A read replica or standby never votes.\n"
      "Examples:\n"
      "  quorate member add n4 --peer 10.0.0.4:2380\n"
      "  quorate member add r1 --peer 10.1.0.1:2380 --zone west --role read-replica");
  const auto with_target = [&](CLI::App* command) {
    command->add_option("MEMBER", arguments->target, "member name or ID")->required();
    return command;
  };
  with_target(AddOne(*member, action, "remove", "Remove a member permanently.", Remove, arguments));
  with_target(AddOne(*member, action, "promote", "Promote a learner to a voting member.", Promote, arguments));
  with_target(AddOne(*member, action, "update", "Change a member's peer address.", Update, arguments))
      ->add_option("--peer,--peer-urls", arguments->peer, "peer address of the member, as HOST:PORT")
      ->required();
  CLI::App* replace = with_target(
      AddOne(*member, action, "replace", "Replace a dead or damaged member with a new one.", Replace, arguments));
  replace->add_option("NAME", arguments->name, "name of the new member (default: the old name)");
  replace->add_option("--peer,--peer-urls", arguments->peer,
                      "peer address of the new member, as HOST:PORT (default: the old address)");
  replace->footer(
      "Removes the old member and adds the new one in one step. The new member may\n"
      "reuse the old address, with an empty data directory.\n"
      "Example:\n"
      "  quorate member replace n2\n"
      "  quorate member replace n2 n4 --peer 10.0.0.4:2380");
}

}  // namespace quorate::cli
