#include "import/consul/source.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/time_units.h"
#include "frontend/consul/migration/import_checks.h"
#include "frontend/consul/text_util.h"

namespace quorate::cli::consul {
namespace {

namespace api = frontend::consul;
using api::RecordKind;
using api::migration::RecordsIn;
using api::migration::RowKeyOf;

constexpr std::uint64_t kListTimeoutNs = 120 * kSecond;

// Consul has no list of all configuration entries, and none of their kinds.
constexpr const char* kConfigEntryKinds[] = {"api-gateway",
                                             "control-plane-request-limit",
                                             "exported-services",
                                             "file-system-certificate",
                                             "http-route",
                                             "ingress-gateway",
                                             "inline-certificate",
                                             "jwt-provider",
                                             "mesh",
                                             "proxy-defaults",
                                             "sameness-group",
                                             "service-defaults",
                                             "service-intentions",
                                             "service-resolver",
                                             "service-router",
                                             "service-splitter",
                                             "tcp-route",
                                             "terminating-gateway"};

struct UnsupportedList {
  std::string name, path;
};

std::vector<UnsupportedList> UnsupportedLists() {
  std::vector<UnsupportedList> lists{{api::migration::kDroppedIntentions, "connect/intentions"},
                                     {api::migration::kDroppedPeerings, "peerings"},
                                     {"namespaces", "namespaces"},
                                     {"partitions", "partitions"}};
  for (const char* kind : kConfigEntryKinds)
    lists.push_back({api::migration::kDroppedConfigEntries, std::string("config/") + kind});
  return lists;
}

// Returns whether the reply says that the server's version, edition or configuration has no such list.
bool IsAbsentList(const net::HttpReply& reply) {
  if (reply.status == 200) return false;
  const auto says = [&reply](const char* text) { return reply.body.find(text) != std::string::npos; };
  return reply.status == 404 || reply.status == 501 || says("invalid config entry kind") || says("must be enabled");
}

// Returns the names of the list's records, except the namespace and the partition that always exist.
Result<std::vector<std::string>> NamesInUnsupportedList(Result<net::HttpReply> reply) {
  std::vector<std::string> names;
  if (reply.ok() && IsAbsentList(*reply)) return names;
  ASSIGN_OR_RETURN(const std::string body, BodyOf(std::move(reply)));

  api::Input input(body);
  for (const api::Value& item : input.root().Items()) {
    if (item["SourceName"]) {
      names.push_back(item["SourceName"].Text() + " => " + item["DestinationName"].Text());
    } else if (item["Kind"]) {
      names.push_back(item["Kind"].Text() + "/" + item["Name"].Text());
    } else if (item["Name"].Text() != "default") {
      names.push_back(item["Name"].Text());
    }
  }
  RETURN_IF_ERROR(input.status(""));
  return names;
}

// Consul's JSON has an escaped U+FFFD for each byte that is not UTF-8. It does not escape that character itself.
bool HasReplacedBytes(api::Value text) {
  return text.raw().find("\\ufffd") != std::string_view::npos && text.Text().find("\uFFFD") != std::string::npos;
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
  lists_.push_back({"policies", "acl/policies?", RecordKind::kPolicy, "acl/policy/", "ID"});
  lists_.push_back({"roles", "acl/roles?", RecordKind::kRole});
  lists_.push_back({"tokens", "acl/tokens?", RecordKind::kToken, "acl/token/", "AccessorID"});
  lists_.push_back({"auth methods", "acl/auth-methods?", RecordKind::kAuthMethod, "acl/auth-method/", "Name"});
  lists_.push_back({"binding rules", "acl/binding-rules?", RecordKind::kBindingRule});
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
  std::string changed_list;
  Status read = ReadLists(&changed_list);
  // A leader whose followers have just been stopped steps down, and fails the read that it was confirming.
  if (!read.ok() && !leaderless_) read = ReadLists(&changed_list);
  RETURN_IF_ERROR(read);
  return changed_list;
}

Status Source::ReadLists(std::string* changed_list) {
  ASSIGN_OR_RETURN(const std::string leader, BodyOf(servers_.SendAndWait(servers_.MakeGet("status/leader"))));
  leaderless_ = !asks_leader_ || Trim(leader) == "\"\"";
  const std::string consistency = leaderless_ ? "stale" : "consistent";
  for (List& list : lists_) {
    servers_.Cancel(std::exchange(list.watch, 0));
    list.pending_reply.reset();
    ASSIGN_OR_RETURN(const bool changed,
                     ApplyListReply(list, servers_.SendAndWait(MakeListRequest(list, consistency)), consistency));
    // Checks change without client writes.
    if (changed && list.kind != RecordKind::kService) *changed_list = list.name;
  }
  ReadUnsupportedLists(consistency);
  return Status::Ok();
}

// A list that cannot be read counts as dropped, so that the operator can decide to go on without knowing.
void Source::ReadUnsupportedLists(const std::string& consistency) {
  const std::string query = "?" + consistency;
  for (const auto& [name, path] : UnsupportedLists()) {
    const Result<std::vector<std::string>> names =
        NamesInUnsupportedList(servers_.SendAndWait(servers_.MakeGet(path + query)));
    // Some versions answer these lists only on a leader, and the switchover must work without one.
    if (!names.ok() && leaderless_ && unsupported_.contains(path)) continue;

    api::migration::DroppedFields& dropped = unsupported_[path].dropped;
    dropped.clear();
    if (!names.ok()) {
      dropped["lists that Consul did not send"] = {path + " (" + names.status().message() + ")"};
    } else if (!names->empty()) {
      dropped[name] = *names;
    }
  }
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
  ConvertedRecords records;
  FetchedRecords fetched;
  for (const api::Value& item : input.root().Items()) {
    if (list.record_path != nullptr) {
      RETURN_IF_ERROR(FetchRecord(list, item, consistency, &fetched));
    } else {
      ConvertRecord(list.kind, item, &records);
    }
    if (list.kind == RecordKind::kEntry && HasReplacedBytes(item["Key"]))
      records.dropped["keys: the bytes of a Key that are not UTF-8 (--from-snapshot keeps them)"].push_back(
          item["Key"].Text());
  }
  RETURN_IF_ERROR(input.status(error_prefix.c_str()));
  for (const auto& [id, record] : fetched) records.Add(record.records);
  list.records = std::move(records);
  list.fetched = std::move(fetched);
  return std::exchange(list.index, index) != index;
}

// Fetches the record only if it has changed.
Status Source::FetchRecord(const List& list, api::Value stub, const std::string& consistency, FetchedRecords* fetched) {
  const std::string id = stub[list.id_field].Text();
  const auto cached = list.fetched.find(id);
  if (cached != list.fetched.end() && cached->second.modify_index == stub["ModifyIndex"].Unsigned()) {
    fetched->insert(*cached);
    return Status::Ok();
  }
  const std::string path = list.record_path + api::EscapeUrl(id);
  const Result<std::string> body = BodyOf(servers_.SendAndWait(servers_.MakeGet(path + "?" + consistency)));
  if (!body.ok()) return Status::Unavailable(path + ": " + body.status().message());
  api::Input input(*body);
  FetchedRecord& record = (*fetched)[id];
  record.modify_index = input["ModifyIndex"].Unsigned();
  ConvertRecord(list.kind, input.root(), &record.records);
  return input.status((path + ": ").c_str());
}

ConvertedRecords Source::records() const {
  ConvertedRecords all;
  for (const List& list : lists_) all.Add(list.records);
  for (const auto& [path, records] : unsupported_) all.Add(records);
  for (const api::BindingRule& rule : RecordsIn<api::BindingRule>(all.rows)) {
    if (!all.rows.contains(RowKeyOf(api::AuthMethod{rule.auth_method}))) all.rows.erase(RowKeyOf(rule));
  }
  return all;
}

api::Index Source::index() const {
  return std::ranges::max_element(lists_, {}, &List::index)->index;
}

}  // namespace quorate::cli::consul
