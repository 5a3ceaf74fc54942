#include "cli/import/consul/source.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/time_units.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/text_util.h"

namespace quorate::cli::consul {
namespace {

namespace api = frontend::consul;
using api::RecordKind;

constexpr std::uint64_t kListTimeoutNs = 120 * kSecond;

// Skips the "consul" service of the old servers, service mesh proxies and gateways, and the checks of those services.
void AddServicesAndChecks(api::Value node, Rows* rows) {
  for (const api::Value& json : node["Services"].Items()) {
    api::Service service = api::ParseService(json);
    service.node = node["Node"].Text();
    if (service.id != "consul" && json["Kind"].Text().empty()) AddRow(service, rows);
  }
  for (const api::Value& json : node["Checks"].Items()) {
    const api::Check check = api::ParseCheck(json);
    if (check.service_id.empty() || rows->contains(RowKeyOf(api::Service{check.node, check.service_id})))
      AddRow(check, rows);
  }
}

void AddParsed(RecordKind kind, api::Value json, Rows* rows) {
  if (kind == RecordKind::kEntry) AddRow(api::ParseEntry(json), rows);
  if (kind == RecordKind::kSession) AddRow(api::ParseSession(json), rows);
  if (kind == RecordKind::kNode) AddRow(api::ParseNode(json), rows);
  if (kind == RecordKind::kService) AddServicesAndChecks(json, rows);
  if (kind == RecordKind::kPreparedQuery) AddRow(api::ParseQuery(json), rows);
  if (kind == RecordKind::kPolicy) AddRow(api::ParsePolicy(json), rows);
  if (kind == RecordKind::kRole) AddRow(api::ParseRole(json), rows);
  if (kind == RecordKind::kToken) AddRow(api::ParseToken(json), rows);
}

api::Index IndexOfAclRecord(const api::PackedRecord& packed) {
  const auto token = api::Unpack<api::Token>(packed);
  return token ? token->modify_index : api::Unpack<api::Policy>(packed)->modify_index;
}

}  // namespace

Source::Source(ServerPool& servers, bool with_acls)
    : servers_(servers),
      lists_{{"keys", "kv/?recurse&", RecordKind::kEntry},
             {"sessions", "session/list?", RecordKind::kSession},
             {"nodes", "catalog/nodes?", RecordKind::kNode},
             {"services", "internal/ui/nodes?", RecordKind::kService},  // The only complete list.
             {"prepared queries", "query?", RecordKind::kPreparedQuery}} {
  if (!with_acls) return;
  lists_.push_back({"policies", "acl/policies?", RecordKind::kPolicy});
  lists_.push_back({"roles", "acl/roles?", RecordKind::kRole});
  lists_.push_back({"tokens", "acl/tokens?", RecordKind::kToken});
}

ServerRequest Source::MakeListRequest(const List& list, const std::string& parameters) const {
  ServerRequest server_request = servers_.MakeGet(list.path + parameters);
  server_request.timeout_ns = kListTimeoutNs;
  return server_request;
}

Result<bool> Source::PollChanges() {
  Status failure;
  bool changed = false;
  for (List& list : lists_) {
    if (list.pending_reply) {
      const Result<bool> applied = ApplyListReply(list, *std::exchange(list.pending_reply, std::nullopt), "stale");
      if (!applied.ok()) failure = applied.status();
      changed = changed || (applied.ok() && *applied);
      list.watch = 0;
    }
    if (list.watch != 0) continue;
    list.watch = servers_.Send(MakeListRequest(list, "stale&wait=60s&index=" + std::to_string(list.index)),
                               [&list](Result<net::HttpReply> reply) { list.pending_reply = std::move(reply); });
  }
  if (!changed) RETURN_IF_ERROR(failure);
  return changed;
}

Result<std::string> Source::ReadAll() {
  const Result<std::string> leader = BodyOf(servers_.SendAndWait(servers_.MakeGet("status/leader")));
  RETURN_IF_ERROR(leader.status());
  leaderless_ = Trim(*leader) == "\"\"";
  const std::string consistency = leaderless_ ? "stale" : "consistent";
  std::string changed_list;
  for (List& list : lists_) {
    servers_.Cancel(std::exchange(list.watch, 0));
    list.pending_reply.reset();
    const Result<bool> changed =
        ApplyListReply(list, servers_.SendAndWait(MakeListRequest(list, consistency)), consistency);
    RETURN_IF_ERROR(changed.status());
    // Checks change without client writes.
    if (*changed && list.kind != RecordKind::kService) changed_list = list.name;
  }
  return changed_list;
}

Result<bool> Source::ApplyListReply(List& list, Result<net::HttpReply> reply, const std::string& consistency) {
  RETURN_IF_ERROR(reply.status());
  const std::string error_prefix = std::string("the list of ") + list.name + ": ";
  const std::string* header = net::FindHeader(reply->headers, "x-consul-index");
  const api::Index index = header == nullptr ? 0 : std::strtoull(header->c_str(), nullptr, 10);
  const Result<std::string> body = reply->status == 404 && index != 0 ? std::string("[]") : BodyOf(std::move(reply));
  if (!body.ok()) return Status(body.status().code(), error_prefix + body.status().message());
  if (index < list.index && consistency == "stale")
    return Status::Unavailable(error_prefix + "this server is behind another");
  api::Input input(*body);
  Rows rows;
  for (const api::Value& item : input.root().Items()) {
    if (list.kind == RecordKind::kPolicy || list.kind == RecordKind::kToken) {
      RETURN_IF_ERROR(FetchAclRecord(list, item, consistency, &rows));
    } else {
      AddParsed(list.kind, item, &rows);
    }
  }
  RETURN_IF_ERROR(input.status(error_prefix.c_str()));
  list.rows = std::move(rows);
  return std::exchange(list.index, index) != index;
}

// The lists of policies and tokens omit rules and secrets, so each changed record is fetched separately.
Status Source::FetchAclRecord(const List& list, api::Value stub, const std::string& consistency, Rows* rows) {
  const bool is_token = list.kind == RecordKind::kToken;
  const std::string id = stub[is_token ? "AccessorID" : "ID"].Text();
  const auto cached = list.rows.find({list.kind, api::Lower(id)});
  if (cached != list.rows.end() && IndexOfAclRecord(cached->second) == stub["ModifyIndex"].Unsigned()) {
    rows->insert(*cached);
    return Status::Ok();
  }
  const std::string path = (is_token ? "acl/token/" : "acl/policy/") + api::EscapeUrl(id);
  const Result<std::string> body = BodyOf(servers_.SendAndWait(servers_.MakeGet(path + "?" + consistency)));
  if (!body.ok()) return Status::Unavailable(path + ": " + body.status().message());
  api::Input input(*body);
  AddParsed(list.kind, input.root(), rows);
  return input.status((path + ": ").c_str());
}

Rows Source::rows() const {
  Rows all;
  for (const List& list : lists_) all.insert(list.rows.begin(), list.rows.end());
  return all;
}

api::Index Source::index() const {
  return std::ranges::max_element(lists_, {}, &List::index)->index;
}

}  // namespace quorate::cli::consul
