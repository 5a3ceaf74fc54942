#include "frontend/consul/builtin_registrar.h"

#include <algorithm>
#include <utility>

#include "base/sha256.h"
#include "frontend/consul/rights.h"
#include "frontend/consul/text_util.h"

namespace quorate::frontend::consul {
namespace {

constexpr char kMemberCheck[] = "service:consul";

Node LocalNode(const Options& options) {
  Node node{options.node, NodeIdOf(options.node), options.address, options.datacenter, {}, options.node_meta};
  if (options.current_node_meta) node.meta = options.current_node_meta();
  const std::string family = IpFamilyOf(options.address);
  for (const char* network : {"lan", "wan"}) {
    node.tagged_addresses.push_back({network, options.address});
    if (!family.empty()) node.tagged_addresses.push_back({network + ("_" + family), options.address});
  }
  const Pair segment{"consul-network-segment"};
  node.meta.insert(std::ranges::lower_bound(node.meta, segment.name, {}, &Pair::name), segment);
  return node;
}

}  // namespace

std::string NodeIdOf(std::string_view member) {
  return UuidOf(Sha256::Of(member));
}

void BuiltinRegistrar::AddLocalNode(const std::vector<Member>& members, Operations* missing) const {
  const Store& store = group_.store();
  Node node = LocalNode(options_);
  const Node* stored = store.Find<Node>(KeyOf(node));
  if (stored != nullptr && !stored->id.empty()) node.id = stored->id;  // Keep an id that came from an import.
  if (stored == nullptr || stored->id.empty() || stored->address != node.address ||
      stored->datacenter != node.datacenter || stored->meta != node.meta)
    missing->push_back(Op(Verb::kSet, node));
  const auto self = std::ranges::find(members, group_.view().self, &Member::id);
  const Service service{.node = node.name,
                        .id = kConsulService,
                        .name = kConsulService,
                        .port = self == members.end() ? 0 : self->port,
                        .meta = {{"version", options_.version}}};
  const Service* stored_service = store.Find<Service>(KeyOf(service));
  const bool is_outdated = stored_service != nullptr && !registered_ && stored_service->meta != service.meta;
  if (stored_service == nullptr || is_outdated) missing->push_back(Op(Verb::kSet, service));
  const Check serf_check{node.name, kSerfHealth, "Serf Health Status", kPassing, "", "Agent alive and reachable"};
  const Check* stored_check = store.Find<Check>(KeyOf(serf_check));
  if (stored_check == nullptr || stored_check->status != kPassing) missing->push_back(Op(Verb::kSet, serf_check));
}

void BuiltinRegistrar::AddAcls(Operations* missing) const {
  const Store& store = group_.store();
  if (store.Find<Policy>(kManagementPolicy) == nullptr) {
    missing->push_back(
        Op(Verb::kAdd, Policy{kManagementPolicy, "global-management", "Builtin Policy that grants unlimited access",
                              FormatRules(ManagementRules())}));
  }
  if (store.Find<Policy>(kReadOnlyPolicy) == nullptr && store.Lookup<Policy>(By::kName, kReadOnlyPolicyName).empty()) {
    std::vector<Rule> rules = ManagementRules();
    for (Rule& rule : rules) rule.level = AccessLevel::kRead;
    missing->push_back(Op(Verb::kAdd, Policy{kReadOnlyPolicy, kReadOnlyPolicyName,
                                             "Builtin Policy that grants unlimited read-only access to all components",
                                             FormatRules(rules)}));
  }
  const auto add = [&](Token token) {
    token.created_ns = group_.clock.WallNs();
    missing->push_back(Op(Verb::kAdd, token));
  };
  if (store.Find<Token>(kAnonymousToken) == nullptr) add({kAnonymousToken, kAnonymousSecret, "Anonymous Token"});
  const std::string& master = options_.acl.master_token;
  if (master.empty() || !store.Lookup<Token>(By::kName, master).empty()) return;
  add({NewUuid(group_.random), master, "Master Token", {{kManagementPolicy}}, {}, "management"});
  missing->push_back(Op(Verb::kAdd, Note{kBootstrapNote}));
}

// Runs on the leader. Updates the checks that mark unreachable members, and deregisters removed members. The node of a
// removed member is kept if it still has other services or sessions.
void BuiltinRegistrar::AddPeerChanges(const std::vector<Member>& members, Operations* missing) const {
  const Store& store = group_.store();
  for (const Service& service : store.Lookup<Service>(By::kName, kConsulService)) {
    const Check down_check{service.node, kMemberCheck, "Member Status", kCritical, "", "The leader cannot reach it",
                           service.id};
    const Node* node = store.Find<Node>(Lower(service.node));
    if (const auto member = std::ranges::find(members, service.node, &Member::name); member != members.end()) {
      if (member->alive == (store.Find<Check>(KeyOf(down_check)) != nullptr))
        missing->push_back(Op(member->alive ? Verb::kDelete : Verb::kSet, down_check));
    } else if (node != nullptr && node->id == NodeIdOf(node->name) && node->name != options_.node) {
      const auto [first, end] = store.Lookup<Service>(By::kNode, KeyOf(*node)).bounds;
      const bool node_unused = std::next(first) == end && store.Lookup<Session>(By::kNode, KeyOf(*node)).empty();
      missing->push_back(node_unused ? Op(Verb::kDelete, *node) : Op(Verb::kDelete, service));
    }
  }
}

void BuiltinRegistrar::WhenRegistered(std::function<void(const Status&)> then) {
  waiters_.push_back(std::move(then));
  Reconcile();
}

void BuiltinRegistrar::Reconcile() {
  constexpr int kAttempts = 3;  // Members that start together race to add the master token.
  if (!std::exchange(reconciling_, true)) Reconcile(kAttempts);
}

void BuiltinRegistrar::Reconcile(int attempts) {
  const std::vector<Member> members = group_.members();
  const GroupClient::View view = group_.view();
  Operations missing;
  AddLocalNode(members, &missing);
  if (options_.acl.enabled) AddAcls(&missing);
  const bool all_named = !members.empty() && std::ranges::count(members, "", &Member::name) == 0;
  if (registered_ && view.leader == view.self && all_named) AddPeerChanges(members, &missing);
  if (missing.empty() || attempts == 0) return Finish({});
  // The command declares no added bytes, so it passes the quota check. It is small, and a member that is over its quota
  // must still register in order to serve deletions.
  group_.Write({EncodeOperations(missing).operations, 0}, {}, 1, [this, attempts](const Result<Outcome>& outcome) {
    outcome.ok() ? Reconcile(attempts - 1) : Finish(outcome.status());
  });
}

void BuiltinRegistrar::Finish(const Status& status) {
  reconciling_ = false;
  registered_ = registered_ || status.ok();
  for (const auto& then : std::exchange(waiters_, {})) then(status);
}

}  // namespace quorate::frontend::consul
