#include "agent/registry.h"

#include <map>
#include <utility>

#include "base/log.h"
#include "frontend/consul/parse.h"
#include "toolkit/output.h"

namespace quorate::cli::consul {
namespace {

std::map<EntryKey, LocalEntry> EntriesOf(const std::vector<AgentDefinition>& files, const std::string& fallback_token) {
  std::map<EntryKey, LocalEntry> entries;
  for (const AgentDefinition& definition : files) {
    const bool is_check = definition.kind == "check";
    if (IsReserved(is_check ? EntryKey::OfCheck(definition.id) : EntryKey::OfService(definition.id))) {
      LogWarn(Printable(definition.file + ": " + definition.kind + " " + definition.id) +
              " is skipped: its id is reserved");
      continue;
    }
    const std::string& token = definition.token.empty() ? fallback_token : definition.token;
    const LocalEntry common{.token = token.empty() ? std::nullopt : EntryToken(token),
                            .from_file = true,
                            .file = definition.file.empty() ? "the configuration" : definition.file};
    for (const coord::consul::Check& check : definition.checks) {
      const EntryKey key = EntryKey::OfCheck(check.id);
      if (!IsReserved(key)) (entries[key] = common).check = check;
    }
    if (is_check) continue;
    const auto registration = frontend::consul::ParseAgentService(definition.body, frontend::consul::Scripts::kAccept);
    if (registration.ok()) (entries[EntryKey::OfService(definition.id)] = common).service = registration->service;
  }
  return entries;
}

}  // namespace

Registry::Registry(AgentState& state, LocalChecks& checks) : state_(state), checks_(checks) {
  for (const auto& [key, entry] : state_.entries()) {
    if (entry.removed) pending_.insert(key);
    if (entry.removed || !key.is_check) continue;
    checks_.Track(key);
    // A stored status is the initial one. It must not make a check pass that has failed or expired since.
    if (!entry.from_file && !entry.report) checks_.Reconcile(key, {.status = coord::consul::kCritical});
  }
}

Status Registry::Apply(const LocalChange& change, const std::string& token, Sync sync) {
  if (change.removed) Remove(*change.removed, token, sync);
  std::set<EntryKey> added;
  for (const coord::consul::Check& check : change.checks) {
    const EntryKey key = *added.insert(EntryKey::OfCheck(check.id)).first;
    if (check.type != kMaintenanceType || state_.FindLive(key) == nullptr)
      PutFromClient(key, {.check = check, .token = token}, sync);
    if (sync == Sync::kInCatalog && checks_.LatestProbe(key) != nullptr) checks_.Resend(key);
  }
  if (change.service) {
    const EntryKey key = EntryKey::OfService(change.service->id);
    PutFromClient(key, {.service = *change.service, .token = token}, sync);
    for (const EntryKey& check : change.replaces_checks ? state_.ChecksOf(key) : std::vector<EntryKey>()) {
      if (!added.contains(check)) Remove(check, token, sync);
    }
  }
  return state_.Save();
}

void Registry::PutFromClient(const EntryKey& key, LocalEntry entry, Sync sync) {
  const LocalEntry* old = state_.FindLive(key);
  if (sync == Sync::kInCatalog) replaced_.erase(key);
  if (sync == Sync::kPending && old != nullptr && old->token != entry.token) replaced_.try_emplace(key, *old);
  Put(key, std::move(entry), sync);
}

void Registry::SettleReplacement(const EntryKey& key, bool accepted) {
  if (pending_.contains(key)) return;
  for (const EntryKey& check : state_.ChecksOf(key)) SettleReplacement(check, accepted);
  auto replaced = replaced_.extract(key);
  if (replaced && !accepted) Put(key, std::move(replaced.mapped()), Sync::kPending);
}

Status Registry::SetFiles(const std::vector<AgentDefinition>& files, const std::string& fallback_token) {
  std::map<EntryKey, LocalEntry> wanted = EntriesOf(files, fallback_token);
  std::vector<EntryKey> unwanted;
  for (const auto& [key, entry] : state_.entries()) {
    if (entry.from_file && !entry.removed && !wanted.contains(key)) unwanted.push_back(key);
  }
  for (const EntryKey& key : unwanted) Remove(key, std::nullopt, Sync::kPending);
  for (auto& [key, entry] : wanted) PutFromFile(key, std::move(entry));
  return state_.SaveUnlessDiskIsFull();
}

// An unchanged entry is not sent again, because that would restart its TTL and undo a tag override.
void Registry::PutFromFile(const EntryKey& key, LocalEntry entry) {
  const LocalEntry* old = state_.FindLive(key);
  if (old != nullptr && old->service.tag_override && entry.service.tag_override) entry.service.tags = old->service.tags;
  const bool unchanged = old != nullptr && Pack(old->service).bytes == Pack(entry.service).bytes &&
                         Pack(old->check).bytes == Pack(entry.check).bytes;
  replaced_.erase(key);
  if (unchanged && old->token == entry.token && old->file == entry.file) return;
  if (unchanged && old->report) {  // Tracking the check again would restart its TTL.
    entry.report = old->report;
    state_.Put(key, std::move(entry));
    return;
  }
  Put(key, std::move(entry), unchanged ? Sync::kInCatalog : Sync::kPending);
}

void Registry::Put(const EntryKey& key, LocalEntry entry, Sync sync) {
  state_.Put(key, std::move(entry));
  if (key.is_check) checks_.Track(key);
  if (sync == Sync::kPending) pending_.insert(key);
}

void Registry::Remove(const EntryKey& key, const EntryToken& token, Sync sync) {
  if (key.is_check) checks_.Untrack(key);
  replaced_.erase(key);
  for (const EntryKey& check : state_.ChecksOf(key)) Remove(check, token, sync);
  if (sync == Sync::kInCatalog) {
    pending_.erase(key);
    return state_.Erase(key);
  }
  const LocalEntry* live = state_.FindLive(key);
  if (live == nullptr) return;
  LocalEntry entry = *live;
  entry.removed = true;
  entry.removal_token = token;
  state_.Put(key, std::move(entry));
  pending_.insert(key);
}

void Registry::UndoRemoval(const EntryKey& key) {
  LocalEntry entry = *state_.Find(key);
  const std::string& service = entry.check.service_id;
  if (!service.empty() && state_.FindLive(EntryKey::OfService(service)) == nullptr) return state_.Erase(key);
  entry.removed = false;
  entry.removal_token.reset();
  Put(key, std::move(entry), Sync::kInCatalog);
}

}  // namespace quorate::cli::consul
