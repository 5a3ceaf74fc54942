#include "frontend/consul/roster.h"

#include <algorithm>
#include <utility>

#include "frontend/consul/rights.h"
#include "frontend/consul/texts.h"

namespace quorate::frontend::consul {
namespace {

constexpr char kMemberCheck[] = "service:consul";

Node OwnNode(const Options& options) {
  Node node{options.node, NodeIdOf(options.node), options.address, options.datacenter, {}, options.node_meta};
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
  return UuidOf(Sha256Of(member));
}

void Roster::AddOwn(const std::vector<Member>& members, Operations* missing) const {
  const Store& store = group_.store();
  Node node = OwnNode(options_);
  const Node* has = store.Find<Node>(KeyOf(node));
  if (has != nullptr && !has->id.empty()) node.id = has->id;  // an import has brought it
  if (has == nullptr || has->id.empty() || has->address != node.address || has->datacenter != node.datacenter ||
      has->meta != node.meta)
    missing->push_back(Op(Verb::kSet, node));
  const auto self = std::ranges::find(members, group_.view().self, &Member::id);
  const Service service{.node = node.name,
                        .id = kConsulService,
                        .name = kConsulService,
                        .port = self == members.end() ? 0 : self->port,
                        .meta = {{"version", kConsulVersion}}};
  if (store.Find<Service>(KeyOf(service)) == nullptr) missing->push_back(Op(Verb::kSet, service));
  const Check alive{node.name, kSerfHealth, "Serf Health Status", kPassing, "", "Agent alive and reachable"};
  const Check* stored_check = store.Find<Check>(KeyOf(alive));
  if (stored_check == nullptr || stored_check->status != kPassing) missing->push_back(Op(Verb::kSet, alive));
}

void Roster::AddAcls(Operations* missing) const {
  const Store& store = group_.store();
  if (store.Find<Policy>(kManagementPolicy) == nullptr) {
    missing->push_back(
        Op(Verb::kAdd, Policy{kManagementPolicy, "global-management", "Builtin Policy that grants unlimited access",
                              FormatRules(ManagementRules())}));
  }
  const auto add = [&](Token token) {
    token.created_ns = group_.clock.WallNs();
    missing->push_back(Op(Verb::kAdd, token));
  };
  if (store.Find<Token>(kAnonymousToken) == nullptr) add({kAnonymousToken, kAnonymousSecret, "Anonymous Token"});
  const std::string& master = options_.acl.master_token;
  if (master.empty() || !store.Linked<Token>(By::kName, master).empty()) return;
  add({NewUuid(group_.random), master, "Master Token", {{kManagementPolicy}}, {}, "management"});
  missing->push_back(Op(Verb::kAdd, Note{kBootstrapNote}));
}

// The node of one that was removed stays as long as anything else is on it.
void Roster::AddOthers(const std::vector<Member>& members, Operations* missing) const {
  const Store& store = group_.store();
  for (const Service& service : store.Linked<Service>(By::kName, kConsulService)) {
    const Check down{service.node, kMemberCheck, "Member Status", kCritical, "", "The leader cannot reach it",
                     service.id};
    const Node* node = store.Find<Node>(Lower(service.node));
    if (const auto member = std::ranges::find(members, service.node, &Member::name); member != members.end()) {
      if (member->alive == (store.Find<Check>(KeyOf(down)) != nullptr))
        missing->push_back(Op(member->alive ? Verb::kDelete : Verb::kSet, down));
    } else if (node != nullptr && node->id == NodeIdOf(node->name) && node->name != options_.node) {
      const auto [first, end] = store.Linked<Service>(By::kNode, KeyOf(*node)).bounds;
      const bool bare = std::next(first) == end && store.Linked<Session>(By::kNode, KeyOf(*node)).empty();
      missing->push_back(bare ? Op(Verb::kDelete, *node) : Op(Verb::kDelete, service));
    }
  }
}

void Roster::WhenEnrolled(std::function<void(const Status&)> then) {
  waiting_.push_back(std::move(then));
  Reconcile();
}

void Roster::Reconcile() {
  constexpr int kAttempts = 3;  // members that begin together all bring the master token
  if (!std::exchange(mending_, true)) Reconcile(kAttempts);
}

void Roster::Reconcile(int attempts) {
  const std::vector<Member> members = group_.members();
  const Group::View view = group_.view();
  Operations missing;
  AddOwn(members, &missing);
  if (options_.acl.enabled) AddAcls(&missing);
  const bool all_named = !members.empty() && std::ranges::count(members, "", &Member::name) == 0;
  if (enrolled_ && view.leader == view.self && all_named) AddOthers(members, &missing);
  if (missing.empty() || attempts == 0) return End({});
  // It adds next to nothing, and a member over its quota must serve those who delete.
  group_.Write({CommandOf(missing).operations, 0}, {}, 1, [this, attempts](const Result<Outcome>& outcome) {
    outcome.ok() ? Reconcile(attempts - 1) : End(outcome.status());
  });
}

void Roster::End(const Status& status) {
  mending_ = false;
  enrolled_ = enrolled_ || status.ok();
  for (const auto& then : std::exchange(waiting_, {})) then(status);
}

}  // namespace quorate::frontend::consul
