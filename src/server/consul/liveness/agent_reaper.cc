#include "server/consul/liveness/agent_reaper.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "frontend/consul/agent_identity.h"
#include "frontend/consul/builtin_registrar.h"
#include "monitor/metrics/exposition.h"

namespace quorate::server::consul {
namespace {

using coord::consul::Check;
using coord::consul::kSerfHealth;
using coord::consul::Node;
using coord::consul::NodeScopedKey;
using coord::consul::Note;
using coord::consul::Verb;

constexpr std::uint64_t kSavesPerTimeout = 100;
constexpr std::uint64_t kReaperTickNsMin = 250 * kMillisecond, kReaperTickNsMax = 10 * kSecond;
constexpr std::size_t kReaperOperationsMax = 512;
// The node's key follows. The note's text is the check's modify index, a space, and the elapsed nanoseconds.
constexpr std::string_view kOutageNotePrefix = "outage/";

std::string OutageNoteId(const std::string& node) {
  return std::string(kOutageNotePrefix) + node;
}

// Returns the saved duration of the outage that began at the index `since`, or zero.
std::uint64_t SavedOutageNs(const coord::consul::Store& store, const std::string& node, coord::consul::Index since) {
  const Note* note = store.Find<Note>(OutageNoteId(node));
  const std::string prefix = std::to_string(since) + " ";
  std::uint64_t saved_ns = 0;
  if (note != nullptr && note->text.starts_with(prefix))
    std::from_chars(note->text.data() + prefix.size(), note->text.data() + note->text.size(), saved_ns);
  return saved_ns;
}

// Returns the serfHealth check of `node` if an agent keeps it alive, or else null.
const Check* SerfCheckOfAgent(const coord::consul::Store& store, const Node& node) {
  const Check* check = store.Find<Check>(NodeScopedKey(node.name, kSerfHealth));
  if (check == nullptr || !check->run_by_agent ||
      (check->definition.ttl_ns == 0 && frontend::consul::AgentTimeoutNs(*check) == 0))
    return nullptr;
  const bool is_member =
      store.Find<coord::consul::Service>(NodeScopedKey(node.name, frontend::consul::kConsulService)) != nullptr;
  return is_member ? nullptr : check;
}

}  // namespace

AgentReaper::AgentReaper(std::uint64_t timeout_ns, frontend::consul::GroupClient& group,
                         std::function<bool()> caught_up)
    : timeout_ns_(timeout_ns),
      save_interval_ns_(std::max(timeout_ns / kSavesPerTimeout, kReaperTickNsMin)),
      tick_ns_(std::min(save_interval_ns_, kReaperTickNsMax)),
      group_(group),
      caught_up_(std::move(caught_up)) {
  group_.After(tick_ns_, [this] { Tick(); });
}

void AgentReaper::Tick() {
  group_.After(tick_ns_, [this] { Tick(); });
  const bool was_caught_up = std::exchange(was_caught_up_, caught_up_());
  if (!was_caught_up_) return;
  CountOutages(was_caught_up ? tick_ns_ : 0);
  const frontend::consul::GroupClient::View view = group_.view();
  if (view.leader == view.self && !proposing_) ReapAndSave();
}

void AgentReaper::CountOutages(std::uint64_t passed_ns) {
  const coord::consul::Store& store = group_.store();
  std::map<std::string, Outage> previous = std::exchange(outages_, {});
  agents_ = 0;
  for (const Node& node : store.All<Node>()) {
    const Check* check = SerfCheckOfAgent(store, node);
    if (check == nullptr) continue;
    ++agents_;
    if (check->status != coord::consul::kCritical) continue;
    const std::string key = KeyOf(node);
    const Outage& before = previous[key];
    const std::uint64_t counted_ns = before.since == check->modify_index ? before.elapsed_ns + passed_ns : 0;
    const std::uint64_t saved_ns = SavedOutageNs(store, key, check->modify_index);
    outages_[key] = {check->modify_index, std::max(counted_ns, saved_ns), saved_ns};
  }
}

void AgentReaper::ReapAndSave() {
  coord::consul::Operations operations;
  coord::consul::Strings reaped;
  for (const auto& [node, outage] : outages_) {
    if (outage.elapsed_ns < timeout_ns_ || operations.size() >= kReaperOperationsMax) continue;
    operations.push_back(Op(Verb::kDeleteCas, Check{.node = node, .id = kSerfHealth, .modify_index = outage.since}));
    operations.push_back(Op(Verb::kDelete, Node{node}));
    reaped.push_back(node);
  }
  for (const Note& note : group_.store().All<Note>(kOutageNotePrefix)) {
    if (operations.size() < kReaperOperationsMax && !outages_.contains(note.id.substr(kOutageNotePrefix.size())))
      operations.push_back(Op(Verb::kDelete, note));
  }
  for (const auto& [node, outage] : outages_) {
    if (outage.elapsed_ns - outage.saved_ns < save_interval_ns_ || operations.size() >= kReaperOperationsMax) continue;
    operations.push_back(Op(
        Verb::kSet, Note{OutageNoteId(node), std::to_string(outage.since) + " " + std::to_string(outage.elapsed_ns)}));
  }
  if (operations.empty()) return;
  proposing_ = true;
  // The command declares no added bytes, because reaping must work even if the quota is used up.
  group_.Write({EncodeOperations(operations).operations, 0}, {}, 0,
               [this, reaped = std::move(reaped)](const Result<coord::consul::Outcome>& outcome) {
                 proposing_ = false;
                 if (!outcome.ok() || !outcome->failures.empty()) return;  // The next tick tries again.
                 reaped_ += reaped.size();
                 for (const std::string& node : reaped) {
                   LogInfo("deregistered the Consul node " + coord::consul::Quote(node) +
                           ", because its agent has been dead for reconnect_timeout");
                 }
               });
}

std::string AgentReaper::Metrics() const {
  Exposition page;
  page.Gauge("quorate_consul_agents", "Nodes in the catalog that belong to an agent.", agents_);
  page.Gauge("quorate_consul_agents_failed", "Agents that have missed their TTL and are not yet reaped.",
             outages_.size());
  page.Counter("quorate_consul_agents_reaped_total", "Nodes of dead agents that this member has deregistered.",
               reaped_);
  return page.Take();
}

}  // namespace quorate::server::consul
