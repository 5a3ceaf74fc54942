#include "agent/anti_entropy.h"

#include <algorithm>
#include <utility>

#include "agent/catalog_requests.h"
#include "base/log.h"
#include "frontend/consul/input.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/text_util.h"
#include "server/consul/checks/alias.h"
#include "server/consul/checks/target.h"
#include "toolkit/json.h"
#include "toolkit/output.h"

namespace quorate::cli::consul {
namespace {

using coord::consul::Check;
using coord::consul::Service;
using Sync = Registry::Sync;

constexpr std::size_t kChecksPerRegistrationMax = 64;

template <class Record>
Record UnpackFromReply(frontend::consul::Value json) {
  std::optional<Record> record = coord::consul::Unpack<Record>({Record::kKind, json.Base64()});
  if (!record) json.Fail("it has a record that this version cannot read");
  return record ? *std::move(record) : Record();
}

bool NeedsNoProbe(const Check& check) {
  return check.run_by_agent && (check.type == "ttl" || server::consul::IsAlias(check.definition));
}

// Returns true if nobody runs a check from the catalog, unless the agent has its definition.
bool LacksRunner(const Check& check) {
  if (check.run_by_agent) return !NeedsNoProbe(check);
  const bool run_by_members = server::consul::HasTarget(check.definition) || check.definition.interval_ns != 0;
  return !run_by_members && frontend::consul::NeedsDefinition(check);
}

}  // namespace

AntiEntropy::AntiEntropy(ServerLink& link, AgentState& state, LocalChecks& checks, Registry& registry, Options options)
    : link_(link), state_(state), checks_(checks), registry_(registry), options_(std::move(options)) {}

void AntiEntropy::OnJoined() {
  sent_all_ = false;
  RequestComparison();
}

void AntiEntropy::RetryRejected() {
  if (!rejected_.empty()) RequestComparison();
}

Status AntiEntropy::Run() {
  const std::uint64_t now_ns = net::Reactor::NowNs();
  Status result;
  if ((link_.offline() || now_ns >= comparison_due_ns_) && now_ns >= next_comparison_allowed_ns_) {
    comparison_due_ns_ = now_ns + options_.interval_ns;
    result = Compare();
    next_comparison_allowed_ns_ = net::Reactor::NowNs() + kSecond / 2;
  }
  for (auto& pending = registry_.pending(); !pending.empty() && !link_.offline(); link_.RunQueued()) {
    const EntryKey key = pending.extract(pending.begin()).value();
    const Status status = Send(key);
    if (status.code() == StatusCode::kUnavailable) pending.insert(key);
    if (status.ok()) rejected_.erase(key);
    if (status.ok() || status.code() == StatusCode::kPermissionDenied) registry_.SettleReplacement(key, status.ok());
    if (status.ok() || link_.offline()) continue;
    const LocalEntry* entry = state_.Find(key);
    const std::string file = entry == nullptr || entry->file.empty() ? "" : entry->file + ": ";
    result = Status(StatusCode::kAborted,
                    Printable(file + (key.is_check ? "check " : "service ") + key.id) + ": " + status.message());
    if (std::exchange(rejected_[key], result.message()) != result.message()) LogWarn(result.message());
  }
  if (!link_.offline()) checks_.SendPending();
  RETURN_IF_ERROR(state_.Save());
  return result;
}

Status AntiEntropy::Compare() {
  const Result<net::HttpReply> reply = link_.Call(link_.AsAgent(link_.servers().MakeGet("internal/agent/records")));
  if (const Status status = StatusOfReply(reply); !status.ok()) {
    for (const auto& [key, entry] : state_.entries()) {
      if (!link_.offline() && (!sent_all_ || rejected_.contains(key))) registry_.pending().insert(key);
    }
    sent_all_ = sent_all_ || !link_.offline();
    const bool too_old = reply.ok() && reply->status == 404;
    return {status.code(), "the catalog cannot be compared: " + (too_old ? "upgrade the members" : status.message())};
  }
  frontend::consul::Input input(reply->body);
  CatalogEntries catalog;
  for (const frontend::consul::Value& json : input["Services"].Items()) {
    const auto service = UnpackFromReply<Service>(json);
    catalog[EntryKey::OfService(service.id)].service = service;
  }
  for (const frontend::consul::Value& json : input["Checks"].Items()) {
    const auto check = UnpackFromReply<Check>(json);
    catalog[EntryKey::OfCheck(check.id)].check = check;
  }
  const auto node = input["Node"] ? UnpackFromReply<coord::consul::Node>(input["Node"]) : coord::consul::Node();
  RETURN_IF_ERROR(input.status("the catalog cannot be compared: "));
  if (!options_.verify_node(node)) {
    RequestComparison();
    link_.SetOffline();  // Nothing may be sent until the node is registered again.
    return Status::Ok();
  }
  CompareWith(catalog);
  // The token of an adopted check may be unknown, so the agent also reports such a failure in its own name.
  for (const auto& [key, in_catalog] : catalog) {
    const LocalEntry* entry = state_.FindLive(key);
    const Check& check = in_catalog.check;
    if (entry == nullptr || !entry->foreign || !LacksRunner(check) || check.status == coord::consul::kCritical)
      continue;
    const std::string path = "internal/agent/undefined/" + frontend::consul::EscapeUrl(check.id);
    if (IsOutage(link_.Call(link_.AsAgent(link_.servers().MakePut(path, ""))))) break;
  }
  return Status::Ok();
}

void AntiEntropy::CompareWith(const CatalogEntries& catalog) {
  if (state_.header.adopting) Adopt(catalog);
  if (!std::exchange(has_compared_, true) && options_.inherits_results) InheritResults(catalog);
  std::set<EntryKey> keys;
  for (const auto& entry : catalog) keys.insert(entry.first);
  for (const auto& entry : state_.entries()) keys.insert(entry.first);
  std::erase_if(rejected_, [&keys](const auto& rejected) { return !keys.contains(rejected.first); });
  for (const EntryKey& key : keys) CompareEntry(key, catalog.contains(key) ? &catalog.at(key) : nullptr);
}

void AntiEntropy::DropOutdated(const CatalogEntries& catalog) {
  std::vector<EntryKey> outdated;
  for (const auto& [key, entry] : state_.entries()) {
    if (entry.from_file || registry_.pending().contains(key)) continue;
    const auto in_catalog = catalog.find(key);
    if (in_catalog == catalog.end() || (!key.is_check && !IsSameService(entry.service, in_catalog->second.service)))
      outdated.push_back(key);
  }
  for (const EntryKey& key : outdated) registry_.Remove(key, std::nullopt, Sync::kInCatalog);
}

void AntiEntropy::Adopt(const CatalogEntries& catalog) {
  if (std::exchange(state_.header.outdated, false)) DropOutdated(catalog);
  for (const auto& [key, in_catalog] : catalog) {
    if (state_.Find(key) != nullptr) continue;
    LocalEntry entry = in_catalog;
    for (const EntryKey& check : state_.ChecksOf(key)) {  // A check's token may also write its service.
      if (!entry.token) entry.token = state_.Find(check)->token;
    }
    key.is_check ? AdoptCheck(key, std::move(entry)) : registry_.Put(key, std::move(entry), Sync::kInCatalog);
  }
  // An agent of version 0.6.1 dropped its checks only some time after their service was deregistered elsewhere.
  std::vector<EntryKey> orphans;
  for (const auto& [key, entry] : state_.entries()) {
    const std::string& service = entry.check.service_id;
    if (!entry.from_file && !service.empty() && !state_.Find(EntryKey::OfService(service))) orphans.push_back(key);
  }
  for (const EntryKey& key : orphans) registry_.Remove(key, std::nullopt, Sync::kInCatalog);
  state_.header.adopting = false;
  LogInfo("adopted the node's services and checks from the catalog");
}

void AntiEntropy::AdoptCheck(const EntryKey& key, LocalEntry entry) {
  const Check check = entry.check;
  const LocalEntry* service = state_.Find(EntryKey::OfService(check.service_id));
  if (service != nullptr && service->removed) return;
  if (service != nullptr) entry.token = service->token;
  entry.foreign = check.type != kMaintenanceType && !NeedsNoProbe(check);
  entry.check.service_tags = {};
  registry_.Put(key, std::move(entry), Sync::kInCatalog);
  if (!LacksRunner(check)) return;
  LogWarn("check " + Printable(check.id) + ": " + frontend::consul::kNoDefinitionOutput);
  checks_.SetResult(key, {coord::consul::kCritical, frontend::consul::kNoDefinitionOutput}, /*accepted=*/false);
}

// Otherwise the checks would be critical until their first result, which would end their sessions.
void AntiEntropy::InheritResults(const CatalogEntries& catalog) {
  for (const auto& [key, in_catalog] : catalog) {
    if (key.is_check && state_.FindLive(key) != nullptr) checks_.Reconcile(key, in_catalog.check);
  }
}

void AntiEntropy::CompareEntry(const EntryKey& key, const LocalEntry* in_catalog) {
  const LocalEntry* entry = state_.FindLive(key);
  if (registry_.pending().contains(key) || (in_catalog == nullptr && state_.Find(key) == nullptr)) return;
  if (entry != nullptr && in_catalog == nullptr) {
    const auto has_expired = [this](const EntryKey& check) {
      return state_.FindLive(check) != nullptr && checks_.IsCriticalForTooLong(check);
    };
    if (std::ranges::any_of(state_.ChecksOf(key), has_expired)) return registry_.Remove(key, {}, Sync::kInCatalog);
  }
  bool same = entry != nullptr && in_catalog != nullptr;
  if (same && key.is_check) {
    same = entry->foreign || IsSameCheck(entry->check, in_catalog->check);
    if (same) checks_.Reconcile(key, in_catalog->check);
  } else if (same) {
    LocalEntry overridden = *entry;
    if (entry->service.tag_override) overridden.service.tags = in_catalog->service.tags;
    same = IsSameService(overridden.service, in_catalog->service);
    if (Pack(overridden.service).bytes != Pack(entry->service).bytes)
      registry_.Put(key, std::move(overridden), Sync::kInCatalog);
  }
  if (!same) registry_.pending().insert(key);
}

// A client may change the entry while a request is in flight. The entry is then pending again.
Status AntiEntropy::Send(const EntryKey& key) {
  const LocalEntry* entry = state_.FindLive(key);
  if (entry == nullptr) return SendRemoval(key);
  if (!key.is_check) return SendService(key);
  Check check = entry->check;
  check.status = entry->foreign ? coord::consul::kCritical : checks_.ResultOf(key).status;
  const CatalogRequest request =
      entry->foreign ? MakeForeignCheckRegistration(check, options_.node) : MakeCheckRegistration(check);
  RETURN_IF_ERROR(StatusOfReply(link_.Call(link_.MakePut(request.path, request.body, entry->token))));
  if (state_.FindLive(key) != nullptr) checks_.Resend(key);
  return Status::Ok();
}

// The service's pending checks go in the same request, so that the service never appears healthy without them.
Status AntiEntropy::SendService(const EntryKey& key) {
  const LocalEntry& service = *state_.Find(key);
  std::vector<EntryKey> keys;
  std::vector<Check> checks;
  for (const EntryKey& check_key : state_.ChecksOf(key)) {
    const LocalEntry* entry = state_.FindLive(check_key);
    if (entry == nullptr || entry->foreign || entry->check.type == kMaintenanceType || entry->token != service.token ||
        keys.size() == kChecksPerRegistrationMax || registry_.pending().erase(check_key) == 0)
      continue;
    keys.push_back(check_key);
    checks.emplace_back(entry->check).status = checks_.ResultOf(check_key).status;
  }
  const CatalogRequest request = MakeServiceRegistration(service.service, checks);
  Status status = StatusOfReply(link_.Call(link_.MakePut(request.path, request.body, service.token)));
  for (const EntryKey& check_key : keys) {
    if (link_.offline()) registry_.pending().insert(check_key);
    if (status.ok() && state_.FindLive(check_key) != nullptr) checks_.Resend(check_key);
  }
  return status;
}

Status AntiEntropy::SendRemoval(const EntryKey& key) {
  const LocalEntry* entry = state_.Find(key);
  const EntryToken token = entry == nullptr ? std::nullopt : entry->removal_token;
  const std::string kind = key.is_check ? "check" : "service";
  const std::string body = JsonObject().Add("Node", options_.node).Add(kind + "id", key.id).Line();
  Status status = StatusOfReply(link_.Call(
      token ? link_.MakePut("agent/" + kind + "/deregister/" + frontend::consul::EscapeUrl(key.id), "", token)
            : link_.AsAgent(link_.MakePut("catalog/deregister", body, token))));
  if (state_.Find(key) == nullptr || registry_.pending().contains(key)) return status;
  if (status.ok()) state_.Erase(key);
  if (token && status.code() == StatusCode::kPermissionDenied) registry_.UndoRemoval(key);
  return status;
}

}  // namespace quorate::cli::consul
