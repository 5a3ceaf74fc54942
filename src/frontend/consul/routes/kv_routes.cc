// Handlers for /v1/kv.
#include <algorithm>

#include "base/hex.h"
#include "coord/backend.h"
#include "frontend/consul/call.h"
#include "frontend/consul/format.h"

namespace quorate::frontend::consul {
namespace {

Status ParseNumberParameter(const Request& request, const char* parameter, std::uint64_t* number) {
  if (!request.Has(parameter)) return {};
  const Result<std::uint64_t> parsed = ParseUnsigned(request[parameter]);
  if (parsed.ok()) *number = *parsed;
  return parsed.status();
}

Status CheckExclusiveFlags(const Request& request, std::initializer_list<const char*> flags) {
  if (std::ranges::count_if(flags, [&request](const char* flag) { return request.Has(flag); }) < 2) return {};
  std::string conflicting;
  for (const char* flag : flags) {
    if (request.Has(flag))
      conflicting.append(conflicting.empty() ? "" : "&").append(flag).append("=").append(EscapeUrl(request[flag]));
  }
  return BadRequest("Conflicting flags: " + conflicting);
}

struct PageItem {
  std::string_view name;  // A key, cut after the separator.
  const Entry* entry = nullptr;
  std::uint64_t keys = 0, value_bytes = 0;  // Of all readable keys that have this name.
};

struct Page {
  std::vector<PageItem> items;
  std::string_view last;  // The last key covered, or empty on the final page.
};

Page PageOf(const Call& call, const std::string& from, std::string_view separator, std::uint64_t limit) {
  const std::string& prefix = call.request.name;
  Page page;
  for (const Entry& entry : call.store().All<Entry>(prefix, from)) {
    if (!call.rights().CanRead(Resource::kKey, entry.key)) continue;
    std::string_view name = entry.key;
    const std::size_t cut = separator.empty() ? name.npos : FindSubstring(name, separator, prefix.size());
    if (cut != name.npos) name = name.substr(0, cut + separator.size());
    if (page.items.empty() || page.items.back().name != name) {
      if (limit != 0 && page.items.size() == limit) return page;
      page.items.push_back({name, &entry});
    }
    ++page.items.back().keys;
    page.items.back().value_bytes += entry.value.size();
    page.last = entry.key;
  }
  page.last = {};
  return page;
}

Status ListKeys(Call& call) {
  const Request& request = call.request;
  if (call.options().acl.key_list_policy)
    RETURN_IF_ERROR(call.Authorize(AccessLevel::kList, Resource::kKey, request.name));
  std::uint64_t limit = 0;
  RETURN_IF_ERROR(ParseNumberParameter(request, "limit", &limit));
  const bool keys_only = request.Has("keys");
  const bool with_sizes = keys_only && request.Has("sizes");
  const std::string from = request.Has("after") ? request["after"] + '\0' : "";
  Page page;
  Index index = 0;
  if (call.rights().CanReadAny(Resource::kKey, request.name)) {
    page = PageOf(call, from, keys_only ? request[request.Has("separator") ? "separator" : "seperator"] : "", limit);
    index = IndexOfKeys(call.store(), request.name, from, page.last);
  } else {  // The answer is empty, and can change only with the ACLs.
    index = IndexOf(call.store(), TopicOf(TopicKind::kAcls));
  }
  if (call.BlockIfUnchanged(index, {TopicOf(TopicKind::kKey, request.name)}, true)) return {};
  if (limit != 0) call.AddHeader("X-Quorate-Space-Id", Hex(call.api.group().backend.cluster().cluster.value));
  if (page.items.empty() && !(keys_only && request.name.empty())) return call.Send(404);
  if (!page.last.empty()) call.AddHeader("X-Quorate-After", EscapeUrl(page.last));
  return call.RenderArray(std::move(page.items), [keys_only, with_sizes](Output& out, const PageItem& item) {
    if (with_sizes) {
      out.Object().Text("Key", item.name).Number("Count", item.keys).Number("Bytes", item.value_bytes).End();
    } else if (keys_only) {
      out.Text({}, item.name);
    } else {
      WriteJson(out, *item.entry);
    }
  });
}

Status GetKey(Call& call) {
  const Request& request = call.request;
  if (request.Has("keys") || request.Has("recurse")) return ListKeys(call);
  if (request.name.empty()) return BadRequest("Missing key name");
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kRead, Resource::kKey, request.name));
  const Entry* entry = call.store().Find<Entry>(request.name);
  if (entry != nullptr && request.index == 0) {
    call.AddIndexHeaders(entry->modify_index);
  } else if (call.BlockIfUnchanged(TopicKind::kKey, request.name)) {
    return {};
  }
  if (entry == nullptr) return call.Send(404);
  if (request.Has("raw")) {
    call.AddHeader("X-Content-Type-Options", "nosniff");
    call.AddHeader("Content-Security-Policy", "sandbox");
    return call.Send(200, "text/plain", entry->value);
  }
  Output out;
  WriteJson(out.Array(), *entry);
  return call.SendJson(out);
}

Status RespondWithSuccessFlag(Call& call, const Outcome& outcome) {
  if (!outcome.failures.empty())
    return outcome.failures[0].declined ? call.SendJson("false") : Error(outcome.failures[0].message);
  if (!outcome.results.empty() && call.request.Has("modify-index")) {
    call.AddHeader("X-Consul-ModifyIndex",
                   std::to_string(Unpack<Entry>(outcome.results[0]).value_or(Entry()).modify_index));
  }
  return call.SendJson("true");
}

Status PutKey(Call& call) {
  Request& request = call.request;
  RETURN_IF_ERROR(CheckExclusiveFlags(request, {"acquire", "cas", "release"}));
  const Verb verb = request.Has("cas")       ? Verb::kCas
                    : request.Has("acquire") ? Verb::kLock
                    : request.Has("release") ? Verb::kUnlock
                                             : Verb::kSet;
  Entry entry{.key = request.name, .session = request[verb == Verb::kLock ? "acquire" : "release"]};
  RETURN_IF_ERROR(ParseNumberParameter(request, "flags", &entry.flags));
  RETURN_IF_ERROR(ParseNumberParameter(request, "cas", &entry.modify_index));
  RETURN_IF_ERROR(call.CheckBodySize(call.options().value_bytes_max, "kv_max_value_size"));
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kKey, entry.key));
  if (verb == Verb::kLock && !entry.session.empty()) RETURN_IF_ERROR(CheckIdLength("session", entry.session));
  entry.value = std::move(request.body);
  Operations operations;
  operations.push_back(Op(verb, entry));
  request.body = std::move(entry.value);  // The handler may run again.
  return call.Propose(std::move(operations), RespondWithSuccessFlag);
}

Status DeleteKey(Call& call) {
  const Request& request = call.request;
  RETURN_IF_ERROR(CheckExclusiveFlags(request, {"cas", "recurse"}));
  Entry entry{request.name};
  if (request.Has("recurse"))
    return call.rights().CanWriteTree(entry.key) ? call.Propose({Op(Verb::kDeleteTree, entry)}, RespondWithSuccessFlag)
                                                 : Denied();
  if (entry.key.empty()) return BadRequest("Missing key name");
  RETURN_IF_ERROR(ParseNumberParameter(request, "cas", &entry.modify_index));
  RETURN_IF_ERROR(call.Authorize(AccessLevel::kWrite, Resource::kKey, entry.key));
  return call.Propose({Op(request.Has("cas") ? Verb::kDeleteCas : Verb::kDelete, entry)}, RespondWithSuccessFlag);
}

}  // namespace

Routes KvRoutes() {
  return {
      {"GET", "/v1/kv/", GetKey},
      {"PUT", "/v1/kv/", PutKey, Route::kBlindWrite | Route::kLargeBody, "Missing key name"},
      {"DELETE", "/v1/kv/", DeleteKey, Route::kBlindWrite},
  };
}

}  // namespace quorate::frontend::consul
