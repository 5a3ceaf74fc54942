// The part of Transaction that handles nodes, services, checks, events, prepared queries and ACLs.
#include "coord/consul/check_tags.h"
#include "coord/consul/instance_node.h"
#include "coord/consul/transaction.h"

namespace quorate::coord::consul {
namespace {

constexpr std::size_t kEventsMax = 256;

Status RequireNode(const Store& store, std::string_view name) {
  return store.Find<Node>(Lower(name)) != nullptr ? Status() : Status::NotFound("Missing node registration");
}

// A node may take the name of a node with another id only if that node's serfHealth check is missing or critical.
Status CheckNameIsFree(const Store& store, const Node& node, bool renamed) {
  const Node* other = store.Find<Node>(KeyOf(node));
  if (other == nullptr || Lower(other->id) == Lower(node.id) || (other->id.empty() && !renamed)) return {};
  const Check* serf_check = store.Find<Check>(NodeScopedKey(node.name, kSerfHealth));
  if (serf_check == nullptr || serf_check->status == kCritical) return {};
  return Status::FailedPrecondition(
      "Error while renaming Node ID: " + Quote(node.id) + (renamed ? " (" + node.address + ")" : "") + ": Node name " +
      node.name + " is reserved by node " + other->id + " with name " + other->name + " (" + other->address + ")");
}

template <class Record>
bool IsNameTaken(const Store& store, const Record& record, const std::string& name) {
  const Record* other = store.Lookup<Record>(By::kName, name).first();
  return other != nullptr && KeyOf(*other) != KeyOf(record);
}

}  // namespace

Status Transaction::Set(Node node) {
  if (node.name.find('\0') != std::string::npos) return Status::InvalidArgument("a node's name has no zero byte");
  if (!node.id.empty()) {
    const Node* same_id_node = store_.Lookup<Node>(By::kName, Lower(node.id)).first();
    RETURN_IF_ERROR(CheckNameIsFree(store_, node, same_id_node != nullptr));
    if (same_id_node != nullptr && KeyOf(*same_id_node) != KeyOf(node)) {  // A rename keeps only the create index.
      Delete(*same_id_node);
      store_.Put(Node{.name = node.name, .create_index = same_id_node->create_index});
    }
  }
  return UpsertAndReturn(std::move(node));
}

void Transaction::Delete(const Node& node) {
  for (const Service* service : ToVector(store_.Lookup<Service>(By::kNode, KeyOf(node)))) RemoveWithChecks(*service);
  DeleteAll(store_.Lookup<Check>(By::kNode, KeyOf(node)));
  DeleteAll(store_.Lookup<Session>(By::kNode, KeyOf(node)));
  if (const Note* coordinate = store_.Find<Note>(kCoordinateNotePrefix + KeyOf(node))) Remove(*coordinate);
  Remove(node);
}

Status Transaction::Set(Service service) {
  RETURN_IF_ERROR(RequireNode(store_, service.node));
  if (service.id.empty()) return Status::InvalidArgument("failed inserting service: object missing primary index");
  return UpsertAndReturn(std::move(service));
}

void Transaction::RemoveWithChecks(const Service& service) {
  DeleteAll(store_.Lookup<Check>(By::kInstance, KeyOf(service)));
  Remove(service);
}

void Transaction::Delete(const Service& service) {
  RemoveWithChecks(service);
  if (level_ < kInstanceNodeLevel) return;
  const Node* node = store_.Find<Node>(Lower(service.node));
  if (node != nullptr && IsInstanceNode(*node) && store_.Lookup<Service>(By::kNode, KeyOf(*node)).empty())
    Delete(*node);
}

Status Transaction::Set(Check check) {
  RETURN_IF_ERROR(RequireNode(store_, check.node));
  if (check.status.empty()) check.status = kCritical;
  if (!check.service_id.empty()) {
    const Service* service = store_.Find<Service>(NodeScopedKey(check.node, check.service_id));
    if (service == nullptr) return Status::NotFound("Missing service registration");
    check.service_name = service->name;
    check.service_tags = TagsToStore(*service, level_);
  }
  if (check.id.empty()) return Status::InvalidArgument("failed inserting check: object missing primary index");
  results_.AddRecord(StoreCheck(std::move(check)));
  return {};
}

const Check& Transaction::StoreCheck(Check check) {
  if (check.status == kCritical) DeleteAll(store_.Lookup<Session>(By::kCheck, KeyOf(check)));
  RestartTimers(check);
  return Upsert(std::move(check));
}

void Transaction::RestartTimers(const Check& check) {
  const std::string key = KeyOf(check);
  SetTimer(TimerKind::kCheck, key, check.definition.ttl_ns);
  const bool failing = check.status == kCritical && !check.service_id.empty();
  const std::uint64_t deregister_after_ns = failing ? check.definition.deregister_after_ns : 0;
  const bool timer_running = store_.Find<Timer>(TimerName(TimerKind::kCriticalService, key)) != nullptr;
  if (timer_running != (deregister_after_ns != 0)) SetTimer(TimerKind::kCriticalService, key, deregister_after_ns);
}

Status Transaction::RunSpecificVerb(Verb verb, Check check) {
  const std::string key = KeyOf(check);
  const Check* old = store_.Find<Check>(key);
  switch (verb) {
    case Verb::kRedefine:
      if (old != nullptr) {
        check.status = old->status;
        check.output = old->output;
      }
      return Set(std::move(check));
    case Verb::kReport:
      if (old != nullptr) {
        Check reported = *old;
        reported.status = std::move(check.status);
        reported.output = std::move(check.output);
        results_.AddRecord(StoreCheck(std::move(reported)));
      }
      return {};
    case Verb::kRenew:
      if (old != nullptr && store_.Find<Timer>(TimerName(TimerKind::kCheck, key)) != nullptr) RestartTimers(*old);
      return {};
    default:
      return NoSuchOperation();
  }
}

void Transaction::ExpireCheck(TimerKind kind, const Check& check) {
  if (kind == TimerKind::kCriticalService) {
    if (const Service* service = store_.Find<Service>(NodeScopedKey(check.node, check.service_id))) Delete(*service);
    return;
  }
  Check expired = check;
  expired.status = kCritical;
  if (!check.output.starts_with("TTL expired")) {
    expired.output =
        check.output.empty() ? "TTL expired" : "TTL expired (last output before timeout follows): " + check.output;
  }
  SetTimer(TimerKind::kCheck, KeyOf(StoreCheck(std::move(expired))), 0);
}

void Transaction::Delete(const Check& check) {
  DeleteAll(store_.Lookup<Session>(By::kCheck, KeyOf(check)));
  Remove(check);
}

Status Transaction::Set(Event event) {
  if (store_.count<Event>() >= kEventsMax) Remove(*store_.All<Event>().begin());
  return UpsertAndReturn(std::move(event));
}

Status Transaction::Set(PreparedQuery query) {
  if ((!query.name.empty() || !query.template_type.empty()) && IsNameTaken(store_, query, Lower(query.name))) {
    return Status::InvalidArgument(query.name.empty() ? "a query template with an empty name already exists"
                                                      : "name '" + query.name + "' aliases an existing query name");
  }
  if (store_.Find<PreparedQuery>(Lower(query.name)) != nullptr) {
    return Status::InvalidArgument("name '" + query.name + "' aliases an existing query ID");
  }
  if (!query.session.empty() && store_.Find<Session>(Lower(query.session)) == nullptr) {
    return Status::InvalidArgument("invalid session " + Quote(query.session));
  }
  return UpsertAndReturn(std::move(query));
}

Status Transaction::Set(Policy policy) {
  if (IsNameTaken(store_, policy, Lower(policy.name))) {
    return Status::InvalidArgument("Invalid Policy: A Policy with Name " + Quote(policy.name) + " already exists");
  }
  return UpsertAndReturn(std::move(policy));
}

Status Transaction::Set(Role role) {
  if (IsNameTaken(store_, role, Lower(role.name))) {
    return Status::InvalidArgument("Invalid Role: A Role with Name " + Quote(role.name) + " already exists");
  }
  return UpsertAndReturn(std::move(role));
}

Status Transaction::Set(Token token) {
  if (IsNameTaken(store_, token, token.secret))
    return Status::InvalidArgument("Invalid Token: SecretID is already in use");
  // A login may race with the deletion of its method. An imported token can be updated without its method.
  if (!token.auth_method.empty() && store_.Find<Token>(KeyOf(token)) == nullptr)
    RETURN_IF_ERROR(RequireAuthMethod(token.auth_method));
  RestartTimers(token);
  return UpsertAndReturn(std::move(token));
}

// The API rejects an expired token by wall-clock time. This timer only deletes the record, and never fires earlier.
void Transaction::RestartTimers(const Token& token) {
  const auto ttl_ns = static_cast<std::uint64_t>(token.expires_ns) - static_cast<std::uint64_t>(token.created_ns);
  SetTimer(TimerKind::kToken, KeyOf(token), token.expires_ns == 0 ? 0 : ttl_ns);
}

Status Transaction::RequireAuthMethod(const std::string& name) const {
  if (store_.Find<AuthMethod>(Lower(name)) != nullptr) return {};
  return Status::NotFound("cannot find auth method with name " + Quote(name));
}

Status Transaction::Set(AuthMethod method) {
  return UpsertAndReturn(std::move(method));
}

void Transaction::Delete(const AuthMethod& method) {
  Remove(method);
  DeleteAll(store_.Lookup<BindingRule>(By::kAuthMethod, KeyOf(method)));
  DeleteAll(store_.Lookup<Token>(By::kAuthMethod, KeyOf(method)));
}

Status Transaction::Set(BindingRule rule) {
  RETURN_IF_ERROR(RequireAuthMethod(rule.auth_method));
  return UpsertAndReturn(std::move(rule));
}

Status Transaction::Set(Note note) {
  return UpsertAndReturn(std::move(note));
}

}  // namespace quorate::coord::consul
