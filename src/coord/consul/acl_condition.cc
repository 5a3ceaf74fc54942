#include "coord/consul/acl_condition.h"

#include <optional>
#include <span>
#include <string>
#include <utility>

#include "base/codec.h"
#include "base/reason.h"
#include "coord/consul/indexes.h"
#include "coord/consul/store.h"

namespace quorate::coord::consul {
namespace {

// The rights on keys, events and sessions depend only on the ACLs and on names that never change. The rights on the
// catalog also depend on the records that a write would replace.
std::string AuthorizationInputs(const Store& store, std::span<const Operation> operations) {
  Writer inputs;
  inputs.PutVarint(IndexOf(store, TopicOf(TopicKind::kAcls)));
  const auto add_version = [&inputs](const auto* stored) {
    inputs.PutVarint(stored == nullptr ? 0 : stored->modify_index);
  };
  for (const Operation& operation : operations) {
    if (const auto node = Unpack<Node>(operation.record)) {
      add_version(store.Find<Node>(KeyOf(*node)));
      add_version(store.Lookup<Node>(By::kName, Lower(node->id)).first());
    } else if (const auto service = Unpack<Service>(operation.record)) {
      add_version(store.Find<Node>(Lower(service->node)));
      add_version(store.Find<Service>(KeyOf(*service)));
    } else if (const auto check = Unpack<Check>(operation.record)) {
      add_version(store.Find<Node>(Lower(check->node)));
      add_version(store.Find<Service>(NodeScopedKey(check->node, check->service_id)));
      const Check* stored = store.Find<Check>(KeyOf(*check));
      add_version(stored);
      if (stored != nullptr) add_version(store.Find<Service>(NodeScopedKey(stored->node, stored->service_id)));
    }
  }
  return std::move(inputs).Take();
}

}  // namespace

void AppendAclCondition(const Store& store, Operations* operations) {
  operations->push_back(Op(Verb::kCheckAcls, Note{.text = AuthorizationInputs(store, *operations)}));
}

Status TakeAclConditions(const Store& store, Operations* operations) {
  auto first = operations->begin();
  for (auto it = first; it != operations->end(); ++it) {
    if (it->verb != Verb::kCheckAcls) continue;
    const std::optional<Note> expected = Unpack<Note>(it->record);
    if (!expected || expected->text != AuthorizationInputs(store, {first, it}))
      return {StatusCode::kFailedPrecondition, "quorate: the ACLs have changed since the authorization",
              Reason::kAclsChanged};
    first = it + 1;
  }
  std::erase_if(*operations, [](const Operation& operation) { return operation.verb == Verb::kCheckAcls; });
  return {};
}

}  // namespace quorate::coord::consul
