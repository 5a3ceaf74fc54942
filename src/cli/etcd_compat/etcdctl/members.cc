// `etcdctl member` and `move-leader`.
#include <string>
#include <vector>

#include "base/quantities.h"
#include "cli/common/fields.h"
#include "cli/common/json.h"
#include "cli/data/endpoint_print.h"
#include "cli/etcd_compat/etcdctl/commands.h"
#include "cli/etcd_compat/etcdctl/go_text.h"
#include "cli/etcd_compat/etcdctl/show.h"

namespace quorate::cli::etcdctl {
namespace {

std::vector<std::string> Urls(const google::protobuf::RepeatedPtrField<std::string>& urls) {
  return {urls.begin(), urls.end()};
}

std::vector<std::vector<std::string>> Rows(const etcdserverpb::MemberListResponse& response) {
  std::vector<std::vector<std::string>> rows;
  for (const etcdserverpb::Member& member : response.members()) {
    rows.push_back({Hex(member.id()), member.name().empty() ? "unstarted" : "started", member.name(),
                    Joined(Urls(member.peerurls()), ","), Joined(Urls(member.clienturls()), ","),
                    member.islearner() ? "true" : "false"});
  }
  return rows;
}

std::string Texts(const google::protobuf::RepeatedPtrField<std::string>& texts) {
  std::string list;
  for (const std::string& text : texts) list += (list.empty() ? "" : ",") + JsonString(text);
  return texts.empty() ? "null" : "[" + list + "]";
}

// --hex is about ids here, and has a form of its own.
std::string HexJson(const etcdserverpb::MemberListResponse& response) {
  std::string members;
  for (const etcdserverpb::Member& member : response.members()) {
    members += (members.empty() ? "" : ",") + ("{\"ID\":\"" + Hex(member.id()) + "\",\"name\":") +
               JsonString(member.name()) + ",\"peerURLs\":" + Texts(member.peerurls()) +
               ",\"clientURLS\":" + Texts(member.clienturls()) + "}";
  }
  return "{\"header\":{\"cluster_id\":\"" + Hex(response.header().cluster_id()) + "\",\"member_id\":\"" +
         Hex(response.header().member_id()) + "\",\"raft_term\":" + std::to_string(response.header().raft_term()) + "}" +
         (members.empty() ? "" : ",\"members\":[" + members + "]") + "}";
}

// "Member ID removed from cluster ID", each id in sixteen places.
void PrintMemberChange(std::uint64_t id, const char* done, const etcdserverpb::ResponseHeader& header) {
  const auto padded = [](std::uint64_t number) {
    const std::string hex = Hex(number);
    return std::string(16 - hex.size(), ' ') + hex;
  };
  PrintLine("Member " + padded(id) + " " + done + " cluster " + padded(header.cluster_id()));
}

// Runs `ask` with the one argument as a member's id.
template <class Handler>
int WithMember(Call& call, Handler handler) {
  if (call.arguments.size() != 1) return Refuse(kExitBadArguments, "member ID is not provided");
  const Result<std::uint64_t> id = ParseUint(call.arguments[0], 16);
  if (!id.ok()) {
    return Refuse(kExitBadArguments, "bad member ID arg (" + id.status().message() + "), expecting ID in Hex");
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

// What an etcd's start script reads.
void PrintNewMemberEnvironment(const std::string& name, const std::string& urls, const etcdserverpb::MemberAddResponse& added) {
  std::vector<std::string> cluster;
  for (const etcdserverpb::Member& member : added.members()) {
    const std::string& known = member.id() == added.member().id() ? name : member.name();
    for (const std::string& url : member.peerurls()) cluster.push_back(std::string(known).append("=").append(url));
  }
  PrintLine("\nETCD_NAME=" + GoQuoted(name));
  PrintLine("ETCD_INITIAL_CLUSTER=" + GoQuoted(Joined(cluster, ",")));
  PrintLine("ETCD_INITIAL_ADVERTISE_PEER_URLS=" + GoQuoted(urls));
  PrintLine("ETCD_INITIAL_CLUSTER_STATE=\"existing\"");
}

}  // namespace

int ListMembers(Call& call) {
  return WithClient(call, [&](client::EtcdClient& client) {
    etcdserverpb::MemberListRequest request;
    request.set_linearizable(true);
    const Result<etcdserverpb::MemberListResponse> members = client.MemberList(request);
    const std::string& form = call.connection.write_out;
    if (members.ok() && form == "table") {
      PrintTable({"ID", "Status", "Name", "Peer Addrs", "Client Addrs", "Is Learner"}, Rows(*members));
      return 0;
    }
    if (members.ok() && form == "json" && call.connection.hex) {
      PrintLine(HexJson(*members));
      return 0;
    }
    return PrintResponse(call, members, [](const auto& response) {
      for (const std::vector<std::string>& row : Rows(response)) PrintLine(Joined(row, ", "));
    });
  });
}

int AddMember(Call& call) {
  if (call.arguments.empty()) return Refuse(kExitBadArguments, "member name not provided");
  if (call.arguments.size() > 1) {
    std::string why = "too many arguments";
    for (const std::string& argument : call.arguments) {
      if (argument.starts_with("http")) why += ", did you mean --peer-urls=" + argument;
    }
    return Refuse(kExitBadArguments, why);
  }
  const std::string& urls = call.flags.Text("peer-urls");
  if (urls.empty()) return Refuse(kExitBadArguments, "member peer urls not provided");
  return WithClient(call, [&](client::EtcdClient& client) {
    etcdserverpb::MemberAddRequest request;
    if (const Status wrong = AddPeerUrls(urls, &request); !wrong.ok()) return Refuse(kExitError, wrong.message());
    request.set_islearner(call.flags.Is("learner"));
    return PrintResponse(call, client.MemberAdd(request), [&](const auto& added) {
      PrintMemberChange(added.member().id(), "added to", added.header());
      PrintNewMemberEnvironment(call.arguments[0], urls, added);
    });
  });
}

int RemoveMember(Call& call) {
  return WithMember(call, [&](std::uint64_t id) {
    return WithClient(call, [&](client::EtcdClient& client) {
      etcdserverpb::MemberRemoveRequest request;
      request.set_id(id);
      return PrintResponse(call, client.MemberRemove(request),
                  [&](const auto& response) { PrintMemberChange(id, "removed from", response.header()); });
    });
  });
}

int UpdateMember(Call& call) {
  return WithMember(call, [&](std::uint64_t id) {
    const std::string& urls = call.flags.Text("peer-urls");
    if (urls.empty()) return Refuse(kExitBadArguments, "member peer urls not provided");
    return WithClient(call, [&](client::EtcdClient& client) {
      etcdserverpb::MemberUpdateRequest request;
      request.set_id(id);
      if (const Status wrong = AddPeerUrls(urls, &request); !wrong.ok()) return Refuse(kExitError, wrong.message());
      return PrintResponse(call, client.MemberUpdate(request),
                  [&](const auto& response) { PrintMemberChange(id, "updated in", response.header()); });
    });
  });
}

int PromoteMember(Call& call) {
  return WithMember(call, [&](std::uint64_t id) {
    return WithClient(call, [&](client::EtcdClient& client) {
      etcdserverpb::MemberPromoteRequest request;
      request.set_id(id);
      return PrintResponse(call, client.MemberPromote(request),
                  [&](const auto& response) { PrintMemberChange(id, "promoted in", response.header()); });
    });
  });
}

// Only the leader takes the request, so the endpoints are asked which of them it is.
int MoveLeader(Call& call) {
  if (call.arguments.size() != 1) return Refuse(kExitBadArguments, "move-leader command needs 1 argument");
  const Result<std::uint64_t> target = ParseUint(call.arguments[0], 16);
  if (!target.ok()) return Refuse(kExitBadArguments, target.status().message());
  if (const int exit = ReadConnection(call); exit != 0) return exit;
  std::vector<std::string> tried;
  for (const std::string_view endpoint : SplitList(call.connection.endpoints)) {
    tried.emplace_back(endpoint);
    ConnectionArguments one = call.connection;
    one.endpoints = tried.back();
    const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(one);
    if (!client.ok()) return Refuse(kExitBadArguments, client.status().message());
    const Result<etcdserverpb::StatusResponse> status = (*client)->MemberStatus();
    if (!status.ok()) return ReportRpcError(status.status());
    const std::uint64_t leader = status->leader();
    if (status->header().member_id() != leader) continue;
    etcdserverpb::MoveLeaderRequest request;
    request.set_targetid(*target);
    return PrintResponse(call, (*client)->MoveLeader(request),
                [&](const auto&) { PrintLine("Leadership transferred from " + Hex(leader) + " to " + Hex(*target)); });
  }
  return Refuse(kExitBadArguments, "no leader endpoint given at [" + Joined(tried, " ") + "]");
}

}  // namespace quorate::cli::etcdctl
