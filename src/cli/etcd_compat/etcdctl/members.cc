// Implements `etcdctl member` and `etcdctl move-leader`.
#include <string>
#include <vector>

#include "absl/strings/str_join.h"
#include "base/quantities.h"
#include "cli/etcd_commands/key_requests.h"
#include "cli/etcd_commands/report.h"
#include "cli/etcd_compat/etcdctl/commands.h"
#include "toolkit/fields.h"
#include "toolkit/go_text.h"
#include "toolkit/json.h"

namespace quorate::cli::etcdctl {
namespace {

std::vector<std::string> Urls(const google::protobuf::RepeatedPtrField<std::string>& urls) {
  return {urls.begin(), urls.end()};
}

std::vector<std::vector<std::string>> MemberRows(const etcdserverpb::MemberListResponse& response) {
  std::vector<std::vector<std::string>> rows;
  for (const etcdserverpb::Member& member : response.members()) {
    rows.push_back({Hex(member.id()), member.name().empty() ? "unstarted" : "started", member.name(),
                    absl::StrJoin(Urls(member.peerurls()), ","), absl::StrJoin(Urls(member.clienturls()), ","),
                    member.islearner() ? "true" : "false"});
  }
  return rows;
}

std::string JsonStringArray(const google::protobuf::RepeatedPtrField<std::string>& strings) {
  std::string list;
  for (const std::string& text : strings) list += (list.empty() ? "" : ",") + JsonString(text);
  return strings.empty() ? "null" : "[" + list + "]";
}

// For `member list -w json`, --hex selects a separate layout with hexadecimal ids.
std::string MemberListHexJson(const etcdserverpb::MemberListResponse& response) {
  std::string members;
  for (const etcdserverpb::Member& member : response.members()) {
    members += (members.empty() ? "" : ",") + ("{\"ID\":\"" + Hex(member.id()) + "\",\"name\":") +
               JsonString(member.name()) + ",\"peerURLs\":" + JsonStringArray(member.peerurls()) +
               ",\"clientURLS\":" + JsonStringArray(member.clienturls()) + "}";
  }
  return "{\"header\":{\"cluster_id\":\"" + Hex(response.header().cluster_id()) + "\",\"member_id\":\"" +
         Hex(response.header().member_id()) + "\",\"raft_term\":" + std::to_string(response.header().raft_term()) +
         "}" + (members.empty() ? "" : ",\"members\":[" + members + "]") + "}";
}

// Prints for example "Member ID removed from cluster ID", with each id padded to 16 characters.
void PrintMemberChange(std::uint64_t id, const char* action, const etcdserverpb::ResponseHeader& header) {
  const auto padded = [](std::uint64_t number) {
    const std::string hex = Hex(number);
    return std::string(16 - hex.size(), ' ') + hex;
  };
  PrintLine("Member " + padded(id) + " " + action + " cluster " + padded(header.cluster_id()));
}

// Parses the single argument as a hexadecimal member id, and calls `handler`.
template <class Handler>
int WithMemberId(Invocation& call, Handler handler) {
  if (call.arguments.size() != 1) return ReportError(kExitBadArguments, "member ID is not provided");
  const Result<std::uint64_t> id = ParseUint(call.arguments[0], 16);
  if (!id.ok()) {
    return ReportError(kExitBadArguments, "bad member ID arg (" + id.status().message() + "), expecting ID in Hex");
  }
  return handler(*id);
}

Status CheckPeerUrl(const std::string& url) {
  if (url.starts_with("unix://") || url.starts_with("unixs://")) return Status::Ok();
  if (!url.starts_with("http://") && !url.starts_with("https://")) {
    return Status::InvalidArgument("URL scheme must be http, https, unix, or unixs: " + url);
  }
  const std::string address = url.substr(url.find("://") + 3);
  const std::size_t path = address.find('/');
  const std::string host = address.substr(0, path);
  const std::size_t colon = host.rfind(':');
  if (colon == std::string::npos || host.find(']', colon) != std::string::npos) {
    return Status::InvalidArgument("URL address does not have the form \"host:port\": " + url);
  }
  return path == std::string::npos ? Status::Ok() : Status::InvalidArgument("URL must not contain a path: " + url);
}

template <class Request>
Status AddPeerUrls(const std::string& urls, Request* request) {
  for (const std::string_view url : SplitList(urls)) {
    request->add_peerurls(std::string(url));
    RETURN_IF_ERROR(CheckPeerUrl(std::string(url)));
  }
  return Status::Ok();
}

// Prints the ETCD_ variables with which the new member is to be started.
void PrintNewMemberEnvironment(const std::string& name, const std::string& urls,
                               const etcdserverpb::MemberAddResponse& added) {
  std::vector<std::string> cluster;
  for (const etcdserverpb::Member& member : added.members()) {
    const std::string& member_name = member.id() == added.member().id() ? name : member.name();
    for (const std::string& url : member.peerurls())
      cluster.push_back(std::string(member_name).append("=").append(url));
  }
  PrintLine("\nETCD_NAME=" + GoQuoted(name));
  PrintLine("ETCD_INITIAL_CLUSTER=" + GoQuoted(absl::StrJoin(cluster, ",")));
  PrintLine("ETCD_INITIAL_ADVERTISE_PEER_URLS=" + GoQuoted(urls));
  PrintLine("ETCD_INITIAL_CLUSTER_STATE=\"existing\"");
}

}  // namespace

int ListMembers(Invocation& call) {
  return WithClient(call, [&](client::EtcdClient& client) {
    const Result<bool> serializable = IsSerializable(call.flags);
    if (!serializable.ok()) return FailUsage(call, serializable.status());
    etcdserverpb::MemberListRequest request;
    request.set_linearizable(!*serializable);
    const Result<etcdserverpb::MemberListResponse> members = client.MemberList(request);
    const std::string& format = call.connection.write_out;
    if (members.ok() && format == "table") {
      PrintTable({"ID", "Status", "Name", "Peer Addrs", "Client Addrs", "Is Learner"}, MemberRows(*members));
      return 0;
    }
    if (members.ok() && format == "json" && call.connection.hex) {
      PrintLine(MemberListHexJson(*members));
      return 0;
    }
    return PrintResponse(call, members, [](const auto& response) {
      for (const std::vector<std::string>& row : MemberRows(response)) PrintLine(absl::StrJoin(row, ", "));
    });
  });
}

int AddMember(Invocation& call) {
  if (call.arguments.empty()) return ReportError(kExitBadArguments, "member name not provided");
  if (call.arguments.size() > 1) {
    std::string reason = "too many arguments";
    for (const std::string& argument : call.arguments) {
      if (argument.starts_with("http")) reason += ", did you mean --peer-urls=" + argument;
    }
    return ReportError(kExitBadArguments, reason);
  }
  const std::string& urls = call.flags.GetString("peer-urls");
  if (urls.empty()) return ReportError(kExitBadArguments, "member peer urls not provided");
  return WithClient(call, [&](client::EtcdClient& client) {
    etcdserverpb::MemberAddRequest request;
    if (const Status status = AddPeerUrls(urls, &request); !status.ok())
      return ReportError(kExitError, status.message());
    request.set_islearner(call.flags.GetBool("learner"));
    return PrintResponse(call, client.MemberAdd(request), [&](const auto& added) {
      PrintMemberChange(added.member().id(), "added to", added.header());
      PrintNewMemberEnvironment(call.arguments[0], urls, added);
    });
  });
}

int RemoveMember(Invocation& call) {
  return WithMemberId(call, [&](std::uint64_t id) {
    return WithClient(call, [&](client::EtcdClient& client) {
      etcdserverpb::MemberRemoveRequest request;
      request.set_id(id);
      return PrintResponse(call, client.MemberRemove(request),
                           [&](const auto& response) { PrintMemberChange(id, "removed from", response.header()); });
    });
  });
}

int UpdateMember(Invocation& call) {
  return WithMemberId(call, [&](std::uint64_t id) {
    const std::string& urls = call.flags.GetString("peer-urls");
    if (urls.empty()) return ReportError(kExitBadArguments, "member peer urls not provided");
    return WithClient(call, [&](client::EtcdClient& client) {
      etcdserverpb::MemberUpdateRequest request;
      request.set_id(id);
      if (const Status status = AddPeerUrls(urls, &request); !status.ok())
        return ReportError(kExitError, status.message());
      return PrintResponse(call, client.MemberUpdate(request),
                           [&](const auto& response) { PrintMemberChange(id, "updated in", response.header()); });
    });
  });
}

int PromoteMember(Invocation& call) {
  return WithMemberId(call, [&](std::uint64_t id) {
    return WithClient(call, [&](client::EtcdClient& client) {
      etcdserverpb::MemberPromoteRequest request;
      request.set_id(id);
      return PrintResponse(call, client.MemberPromote(request),
                           [&](const auto& response) { PrintMemberChange(id, "promoted in", response.header()); });
    });
  });
}

// Only the leader accepts the request, so this first searches the endpoints for the leader.
int MoveLeader(Invocation& call) {
  if (call.arguments.size() != 1) return ReportError(kExitBadArguments, "move-leader command needs 1 argument");
  const Result<std::uint64_t> target = ParseUint(call.arguments[0], 16);
  if (!target.ok()) return ReportError(kExitBadArguments, target.status().message());
  if (const int exit = PrepareConnection(call); exit != 0) return exit;
  std::vector<std::string> tried;
  for (const std::string_view endpoint : SplitList(call.connection.endpoints)) {
    tried.emplace_back(endpoint);
    ConnectionArguments connection = call.connection;
    connection.endpoints = tried.back();
    const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(connection);
    if (!client.ok()) return ReportError(kExitBadArguments, client.status().message());
    const Result<etcdserverpb::StatusResponse> status = (*client)->MemberStatus();
    if (!status.ok()) return ReportRpcError(status.status());
    const std::uint64_t leader = status->leader();
    if (status->header().member_id() != leader) continue;
    etcdserverpb::MoveLeaderRequest request;
    request.set_targetid(*target);
    return PrintResponse(call, (*client)->MoveLeader(request), [&](const auto&) {
      PrintLine("Leadership transferred from " + Hex(leader) + " to " + Hex(*target));
    });
  }
  return ReportError(kExitBadArguments, "no leader endpoint given at [" + absl::StrJoin(tried, " ") + "]");
}

}  // namespace quorate::cli::etcdctl
