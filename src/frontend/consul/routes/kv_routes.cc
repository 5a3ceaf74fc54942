// Handlers for /v1/kv.
#include <algorithm>
#include <deque>
#include <memory>
#include <optional>

#include "base/hex.h"
#include "base/limits/sliced_task.h"
#include "coord/backend.h"
#include "frontend/consul/call.h"
#include "frontend/consul/routes/format.h"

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
  std::deque<PageItem> items;
  std::string_view last;  // The last key covered, or empty on the final page.
  Index index = 0;
};

struct PageQuery {
  std::shared_ptr<const Rights> rights;
  std::string prefix;
  std::string from;
  std::string separator;
  std::uint64_t limit = 0;
};

// Returns nullopt if the page covers more than `keys_max` keys.
std::optional<Page> PageOf(const Store& store, const PageQuery& query, std::size_t keys_max) {
  Page page;
  std::string_view last_covered;
  for (const Entry& entry : store.All<Entry>(query.prefix, query.from)) {
    if (keys_max-- == 0) return std::nullopt;
    SlicedTask::CountWork(kCopyWork);
    if (!query.rights->CanRead(Resource::kKey, entry.key)) continue;

    std::string_view name = entry.key;
    const std::size_t cut =
        query.separator.empty() ? std::string_view::npos : FindSubstring(name, query.separator, query.prefix.size());
    if (cut != std::string_view::npos) name = name.substr(0, cut + query.separator.size());
    if (page.items.empty() || page.items.back().name != name) {
      if (query.limit != 0 && page.items.size() == query.limit) {
        page.last = last_covered;
        break;
      }
      page.items.push_back({name, &entry});
    }
    ++page.items.back().keys;
    page.items.back().value_bytes += entry.value.size();
    last_covered = entry.key;
  }

  page.index = IndexOfKeys(store, query.prefix, query.from, page.last);
  return page;
}

Status SendPage(Call& call, Page page, bool is_paged) {
  const Request& request = call.request;
  const bool keys_only = request.Has("keys");
  const bool with_sizes = keys_only && request.Has("sizes");
  if (call.BlockIfUnchanged(page.index, {TopicOf(TopicKind::kKey, request.name)}, true)) return {};
  if (is_paged) call.AddHeader("X-Quorate-Space-Id", Hex(call.api.group().backend.cluster().cluster.value));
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

Status ListKeys(Call& call) {
  constexpr std::size_t kKeysInOneStep = 16'384;
  const Request& request = call.request;
  if (call.options().acl.key_list_policy)
    RETURN_IF_ERROR(call.Authorize(AccessLevel::kList, Resource::kKey, request.name));
  PageQuery query{
      .rights = call.shared_rights(),
      .prefix = request.name,
      .from = request.Has("after") ? request["after"] + '\0' : "",
      .separator = request.Has("keys") ? request[request.Has("separator") ? "separator" : "seperator"] : ""};
  RETURN_IF_ERROR(ParseNumberParameter(request, "limit", &query.limit));
  const bool is_paged = query.limit != 0;

  if (!call.rights().CanReadAny(Resource::kKey, request.name)) {  // The answer can change only with the ACLs.
    return SendPage(call, {.items = {}, .last = {}, .index = IndexOf(call.store(), TopicOf(TopicKind::kAcls))},
                    is_paged);
  }
  if (std::optional<Page> page = PageOf(call.store(), query, kKeysInOneStep)) {
    return SendPage(call, *std::move(page), is_paged);
  }

  const auto page = std::make_shared<Page>();
  return call.WalkInSlices([query, page](const Store& store) { *page = PageOf(store, query, SIZE_MAX).value(); },
                           [page, is_paged](Call& resumed) { return SendPage(resumed, std::move(*page), is_paged); });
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
