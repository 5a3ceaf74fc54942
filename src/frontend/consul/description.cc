#include "frontend/consul/description.h"

#include <algorithm>
#include <functional>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

#include "coord/consul/instance_node.h"
#include "coord/consul/instances.h"
#include "frontend/consul/input.h"

namespace quorate::frontend::consul {
namespace {

bool IsBelowAny(const Route& route, std::initializer_list<std::string_view> paths) {
  return std::ranges::any_of(paths, [&route](std::string_view path) { return route.path.starts_with(path); });
}

template <class Record>
void NameAclObject(const char* kind, const PackedRecord& packed, requests::Request* description) {
  const std::optional<Record> record = Unpack<Record>(packed);
  if (!record) return;
  description->traits |= requests::kAdminChange;
  description->log_details().target = std::string(kind) + " " + record->id;
  if constexpr (requires { record->grants; }) {
    for (const std::string& policy : record->grants.policies) description->log_details().target += ", policy " + policy;
  } else if constexpr (requires { record->name; }) {
    description->log_details().target += " " + record->name;
  }
}

// This runs before authorization, so it parses only a small body.
unsigned TransactionTraitsOf(std::string_view body) {
  using enum requests::Trait;
  constexpr std::size_t kParsedBytesMax = 4 << 10;
  const bool may_unlock = body.find("\"unlock\"") != std::string_view::npos;
  if (may_unlock && body.size() <= kParsedBytesMax) {
    Input input(body);
    const auto is_unlock = [](const Value& item) {
      return item["KV"]["Verb"].Text() == "unlock" && !item["Node"] && !item["Service"] && !item["Check"];
    };
    if (std::ranges::all_of(input.root().Items(), is_unlock)) return kWrite | kUnlimited;
  }
  return kWrite;
}

}  // namespace

[[gnu::flatten]] unsigned RequestTraitsOf(const Route& route, const Request& request, const Store& store) {
  using enum requests::Trait;
  const bool is_read = route.method.empty() || route.method == "GET";
  if (route.path == "/v1/kv/") {
    if (is_read) return 0;
    return route.method == "PUT" && request.Has("release") ? kWrite | kUnlimited : unsigned{kWrite};
  }
  if (route.path == "/v1/txn") return TransactionTraitsOf(request.body);
  if (route.path == "/v1/session/destroy/") return kWrite | kUnlimited;
  if (route.path == "/v1/quorate/instance/") {
    if (route.method != "PUT") return kWrite | kUnlimited;
    // A limit on renewals would fail healthy instances, so it applies only to new ones.
    const bool is_new = NodesWithMeta(store, {{kInstanceMetaKey, request.name}}).empty();
    return is_new ? kWrite : kUnlimited;
  }
  if (route.Is(Route::kLogin)) return kLogin;
  if (!is_read && IsBelowAny(route, {"/v1/operator/raft/", "/v1/agent/force-leave/", "/v1/snapshot"}))
    return kAdminChange | kUnlimited;
  const bool is_renewal = IsBelowAny(route, {"/v1/session/renew/", "/v1/agent/check/pass/", "/v1/agent/check/warn/",
                                             "/v1/agent/check/fail/", "/v1/agent/check/update/"});
  const bool is_about_members =
      IsBelowAny(route, {"/v1/status/", "/v1/operator/", "/v1/agent/members", "/v1/agent/join/"});
  if (IsBelowAny(route, {"/v1/agent/self", "/v1/agent/metrics", "/v1/agent/health/"})) return kUnlimited;
  if (is_renewal || is_about_members || IsBelowAny(route, {"/v1/snapshot", "/v1/internal/agent/"})) return kUnlimited;
  return is_read ? 0 : unsigned{kWrite};
}

bool HasPublicName(const Route& route) {
  return IsBelowAny(route,
                    {"/v1/kv/", "/v1/catalog/", "/v1/health/", "/v1/agent/", "/v1/event/", "/v1/quorate/instance/"});
}

void DescribeWrite(const Operations& operations, requests::Request* description) {
  if (operations.empty() || !description->key().empty()) return;
  if (const std::optional<Entry> entry = Unpack<Entry>(operations.front().record)) description->SetKey(entry->key);
  if (!description->operation.starts_with("/v1/acl/")) return;
  for (const Operation& operation : operations) {
    NameAclObject<Token>("token", operation.record, description);
    NameAclObject<Policy>("policy", operation.record, description);
    NameAclObject<Role>("role", operation.record, description);
    NameAclObject<AuthMethod>("auth method", operation.record, description);
    NameAclObject<BindingRule>("binding rule", operation.record, description);
  }
}

void TrackSession(const Session& session, requests::Request* description) {
  if (description != nullptr) description->HoldLease(std::hash<std::string>()(session.id), session.ttl_ns);
}

}  // namespace quorate::frontend::consul
