#include "sim/checkers/consul_model.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/check.h"

namespace quorate::sim::consul {

namespace real = coord::consul;

std::string ModelQuery::target() const {
  if (kind == Kind::kSessions) return "session/list?";
  if (kind == Kind::kService) return "health/service/" + name + "?";
  return "kv/" + name + (kind == Kind::kPrefix ? "?recurse&" : "?");
}

const std::vector<ModelQuery>& ModelQueries() {
  using enum ModelQuery::Kind;
  static const std::vector<ModelQuery> all{{kKey, "lock/0"},       {kKey, "data/0"},   {kKey, "never"},
                                           {kPrefix, "lock/"},     {kPrefix, "data/"}, {kService, "service0"},
                                           {kService, "service1"}, {kSessions, ""}};
  return all;
}

std::string FormatRecord(const std::string& label, Index modify_index) {
  return label + "@" + std::to_string(modify_index) + " ";
}

std::string FormatRecord(const real::Entry& entry) {
  return FormatRecord(entry.key + "=" + entry.value + "," + entry.session + "#" + std::to_string(entry.lock_index) +
                          "," + std::to_string(entry.create_index),
                      entry.modify_index);
}

std::string Digest(const coord::ConsulChanged& changed) {
  return real::DecodeOutcome(changed).failures.empty() ? "Consul's operations done" : "Consul's operations failed";
}

ConsulModel::ConsulModel() {
  for (const ModelQuery& query : ModelQueries()) results_[query.target()] = {{1, ""}};
}

Index ConsulModel::IndexAt(const ModelQuery& query, Index revision) const {
  return std::prev(ResultsOf(query).upper_bound(revision))->first;
}

coord::ConsulChanged ConsulModel::Run(const coord::ChangeConsul& change, Index index, std::uint64_t now_ns) {
  index_ = index;
  now_ns_ = now_ns;
  State before = state_;
  for (const real::Operation& operation : real::DecodeOperations(change).value_or(real::Operations())) {
    if (!Run(operation)) {
      state_ = std::move(before);
      return real::EncodeOutcome({{}, {real::Failure()}});
    }
    DropOrphans();
  }
  for (const auto& [key, entry] : before.keys) {
    if (!state_.keys.contains(key)) key_changes_[index][key] = true;
  }
  for (const auto& [key, entry] : state_.keys) {
    if (entry.modify_index == index) key_changes_[index][key] = false;
  }
  for (const ModelQuery& query : ModelQueries()) {
    ResultHistory& results = results_[query.target()];
    if (std::string result = Evaluate(query); result != results.rbegin()->second) results[index] = std::move(result);
  }
  return real::EncodeOutcome({});
}

template <class Record>
bool ConsulModel::Write(Verb verb, std::map<std::string, Record>& table, Record record) {
  const std::string key = real::KeyOf(record);
  if (verb == Verb::kDelete) {
    if (table.erase(key) != 0) state_.changed_at = index_;
    return true;
  }
  CHECK(verb == Verb::kSet) << "the model does not know verb " << static_cast<int>(verb);
  Record& stored = table[key];
  record.create_index = stored.create_index == 0 ? index_ : stored.create_index;
  record.modify_index = stored.modify_index;
  if (real::Pack(record).bytes != real::Pack(stored).bytes) record.modify_index = state_.changed_at = index_;
  stored = std::move(record);
  return true;
}

bool ConsulModel::Run(const real::Operation& operation) {
  const auto& [verb, record] = operation;
  if (const auto entry = real::Unpack<real::Entry>(record)) return Run(verb, *entry);
  if (const auto session = real::Unpack<real::Session>(record)) return Run(verb, *session);
  if (const auto check = real::Unpack<real::Check>(record)) return Run(verb, *check);
  if (const auto node = real::Unpack<real::Node>(record)) return Write(verb, state_.nodes, *node);
  if (const auto service = real::Unpack<real::Service>(record)) return Write(verb, state_.services, *service);
  const std::string timer = real::Unpack<real::Timer>(record).value_or(real::Timer()).name;
  CHECK(!timer.empty()) << "the model does not know records of kind " << static_cast<int>(record.kind);
  if (const std::string id = timer.substr(1); HasSession(id) && state_.expiry_ns[id] <= now_ns_) InvalidateSession(id);
  return true;
}

bool ConsulModel::Run(Verb verb, real::Entry entry) {
  const real::Entry old = state_.keys.contains(entry.key) ? state_.keys[entry.key] : real::Entry();
  const bool holds = old.session == entry.session;
  switch (verb) {
    case Verb::kCheckSession:
      return holds;
    case Verb::kDeleteTree:
      if (std::erase_if(state_.keys, [&](const auto& row) { return row.first.starts_with(entry.key); }) != 0)
        state_.changed_at = index_;
      return true;
    case Verb::kLock:
      if (!HasSession(entry.session) || state_.delayed_until_ns[entry.key] > now_ns_) return false;
      entry.lock_index = old.lock_index + (holds ? 0 : 1);
      return (holds || old.session.empty()) && Write(Verb::kSet, state_.keys, entry);
    case Verb::kUnlock:
      entry.lock_index = old.lock_index;
      entry.session.clear();
      return holds && Write(Verb::kSet, state_.keys, entry);
    case Verb::kCas:
      return entry.modify_index == old.modify_index && Run(Verb::kSet, entry);
    default:
      entry.session = old.session;
      return Write(verb, state_.keys, entry);
  }
}

bool ConsulModel::Run(Verb verb, const real::Session& session) {
  if (verb == Verb::kSet && !(IsSessionValid(session) && Write(verb, state_.sessions, session))) return false;
  if (!HasSession(session.id)) return true;
  state_.expiry_ns[session.id] = now_ns_ + 2 * state_.sessions[session.id].ttl_ns;
  if (verb == Verb::kDelete) InvalidateSession(session.id);
  return true;
}

bool ConsulModel::Run(Verb verb, real::Check check) {
  check.service_name.clear();  // The name is derived from the service id, whatever the client sent.
  const bool orphan =
      !check.service_id.empty() && !state_.services.contains(real::NodeScopedKey(check.node, check.service_id));
  return !orphan && Write(verb, state_.checks, check);
}

bool ConsulModel::IsSessionValid(const real::Session& session) const {
  const auto is_healthy = [&](const std::string& id) {
    const auto check = state_.checks.find(real::NodeScopedKey(session.node, id));
    return check != state_.checks.end() && check->second.status != real::kCritical;
  };
  return state_.nodes.contains(session.node) && std::ranges::all_of(session.node_checks, is_healthy);
}

void ConsulModel::InvalidateSession(const std::string& id) {
  const real::Session session = state_.sessions[id];
  for (auto& [key, entry] : std::map(state_.keys)) {
    if (std::exchange(entry.session, "") != id) continue;
    state_.delayed_until_ns[key] = now_ns_ + session.lock_delay_ns;
    Write(session.deletes_keys ? Verb::kDelete : Verb::kSet, state_.keys, entry);
  }
  state_.expiry_ns.erase(id);
  Write(Verb::kDelete, state_.sessions, session);
}

void ConsulModel::DropOrphans() {
  std::erase_if(state_.services, [this](const auto& row) { return !state_.nodes.contains(row.second.node); });
  std::erase_if(state_.checks, [this](const auto& row) {
    const real::Check& check = row.second;
    return check.service_id.empty() ? !state_.nodes.contains(check.node)
                                    : !state_.services.contains(real::NodeScopedKey(check.node, check.service_id));
  });
  for (const auto& [id, session] : std::map(state_.sessions)) {
    if (!IsSessionValid(session)) InvalidateSession(id);
  }
}

std::string ConsulModel::Evaluate(const ModelQuery& query) const {
  if (query.kind == ModelQuery::Kind::kService) return FormatInstances(query.name);
  std::string result;
  if (query.kind == ModelQuery::Kind::kSessions) {
    for (const auto& [id, session] : state_.sessions) result += FormatRecord(id, session.modify_index);
    return result;
  }
  for (const auto& [key, entry] : state_.keys) {
    if (query.kind == ModelQuery::Kind::kKey ? key == query.name : key.starts_with(query.name))
      result += FormatRecord(entry);
  }
  return result;
}

std::string ConsulModel::FormatInstances(const std::string& name) const {
  std::string result;
  for (const auto& [service_key, service] : state_.services) {
    if (service.name != name) continue;
    result += FormatRecord(service.node, state_.nodes.at(service.node).modify_index);
    result += FormatRecord(service.id, service.modify_index);
    for (const std::string& owner : {std::string(), service.id}) {
      for (const auto& [key, check] : state_.checks) {
        if (check.node == service.node && check.service_id == owner)
          result += FormatRecord(check.status, check.modify_index);
      }
    }
  }
  return result;
}

}  // namespace quorate::sim::consul
