#include "server/consul/liveness/member_node.h"

#include <algorithm>
#include <utility>

#include "coord/consul/store.h"
#include "frontend/consul/builtin_registrar.h"

namespace quorate::server::consul {
namespace {

using coord::consul::By;
using coord::consul::Check;
using coord::consul::kCritical;
using coord::consul::kSerfHealth;
using coord::consul::Node;
using coord::consul::NodeScopedKey;
using coord::consul::Service;
using coord::consul::Verb;
using frontend::consul::kConsulService;
using frontend::consul::kHostCheckPrefix;

constexpr std::size_t kNodeBatchBytes = 256 << 10;

// Appends operations until they have kNodeBatchBytes.
class BoundedBatch {
 public:
  explicit BoundedBatch(coord::consul::Operations* operations) : operations_(operations) {}
  template <class Record>
  bool Add(Verb verb, const Record& record) {
    if (bytes_ >= kNodeBatchBytes) return false;
    bytes_ += operations_->emplace_back(Op(verb, record)).record.bytes.size();
    return true;
  }

 private:
  coord::consul::Operations* const operations_;
  std::size_t bytes_ = 0;
};

// Returns the serfHealth check of the node that `member` has registered, or null if there is no such node.
const Check* SerfCheckOfMember(const coord::consul::Store& store, const std::string& member) {
  const Check* check = store.Find<Check>(NodeScopedKey(member, kSerfHealth));
  const Node* node = store.Find<Node>(coord::consul::Lower(member));
  if (check == nullptr || node == nullptr || check->run_by_agent) return nullptr;
  const bool registered = node->id == frontend::consul::NodeIdOf(member) ||
                          store.Find<Service>(NodeScopedKey(member, kConsulService)) != nullptr;
  return registered ? check : nullptr;
}

// The agent of a Consul server dies with its member, and nobody takes over its checks.
bool DependsOnHost(const coord::consul::Store& store, const Service& service, const Node& node) {
  for (const Check& check : store.Lookup<Check>(By::kInstance, KeyOf(service))) {
    if (check.run_by_agent) return true;
  }
  return service.address.empty() || service.address == node.address ||
         std::ranges::count(node.tagged_addresses, service.address, &coord::consul::Pair::value) > 0;
}

void SetSerfStatus(const Check& check, bool alive, BoundedBatch* batch) {
  if ((check.status != kCritical) == alive) return;
  batch->Add(Verb::kReport, Check{.node = check.node,
                                  .id = check.id,
                                  .status = alive ? coord::consul::kPassing : kCritical,
                                  .output = alive ? "Agent alive and reachable" : "Agent not live or unreachable"});
}

}  // namespace

std::size_t FailMemberNode(const coord::consul::Store& store, const std::string& member,
                           const frontend::consul::Options& options, coord::consul::Operations* operations) {
  const Check* serf_check = SerfCheckOfMember(store, member);
  if (serf_check == nullptr) return 0;
  const Node& node = *store.Find<Node>(coord::consul::Lower(member));
  BoundedBatch batch(operations);
  bool has_other_hosts = false;
  for (const Service& service : store.Lookup<Service>(By::kNode, KeyOf(node))) {
    if (service.id == kConsulService) continue;  // BuiltinRegistrar reports its health.
    const Check check{node.name,
                      kHostCheckPrefix + service.id,
                      "Member Host Status",
                      kCritical,
                      "",
                      "The member on this host does not answer",
                      service.id};
    const bool on_host = options.is_consul_server() || DependsOnHost(store, service, node);
    has_other_hosts = has_other_hosts || !on_host;
    if (on_host == (store.Find<Check>(KeyOf(check)) == nullptr)) batch.Add(on_host ? Verb::kSet : Verb::kDelete, check);
  }
  if (!options.end_sessions_of_dead_members) return 0;
  std::size_t sessions = 0;
  for (const auto& session : store.Lookup<coord::consul::Session>(By::kCheck, KeyOf(*serf_check))) {
    if (!batch.Add(Verb::kDelete, coord::consul::Session{session.id})) break;
    ++sessions;
  }
  SetSerfStatus(*serf_check, /*alive=*/has_other_hosts, &batch);
  return sessions;
}

std::size_t RetireMemberNode(const coord::consul::Store& store, const std::string& member,
                             const frontend::consul::Options& options, coord::consul::Operations* operations) {
  const std::size_t count_before = operations->size();
  const std::size_t sessions = FailMemberNode(store, member, options, operations);
  const Check* serf_check = SerfCheckOfMember(store, member);
  if (operations->size() == count_before && serf_check != nullptr && serf_check->status == kCritical &&
      options.end_sessions_of_dead_members)
    operations->push_back(Op(Verb::kDelete, Node{member}));
  return sessions;
}

std::vector<std::string> MembersBeforeRestore(const coord::consul::Store& store) {
  std::vector<std::string> members;
  const auto* floor = store.Find<coord::consul::TopicMark>("");  // See coord/consul/restore.h.
  if (floor == nullptr) return members;
  for (const Node& node : store.All<Node>()) {
    // An import sets a floor too, and Consul's own servers may still run.
    const Service* server = store.Find<Service>(NodeScopedKey(node.name, kConsulService));
    const bool is_imported =
        server != nullptr && std::ranges::count(server->meta, "raft_version", &coord::consul::Pair::name) != 0;
    if (node.modify_index < floor->index && !is_imported && SerfCheckOfMember(store, node.name) != nullptr)
      members.push_back(node.name);
  }
  return members;
}

void RestoreMemberNode(const coord::consul::Store& store, const std::string& member,
                       coord::consul::Operations* operations) {
  const Check* serf_check = SerfCheckOfMember(store, member);
  if (serf_check == nullptr) return;
  BoundedBatch batch(operations);
  SetSerfStatus(*serf_check, /*alive=*/true, &batch);
  for (const Check& check : store.All<Check>(NodeScopedKey(member, kHostCheckPrefix))) {
    if (!batch.Add(Verb::kDelete, Check{check.node, check.id})) break;
  }
}

}  // namespace quorate::server::consul
