#include "server/consul/check_runner.h"

#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "coord/consul/change_feed.h"
#include "coord/consul/indexes.h"
#include "frontend/consul/agent_identity.h"
#include "frontend/consul/builtin_registrar.h"
#include "frontend/consul/parse.h"
#include "monitor/health/finding.h"
#include "monitor/metrics/exposition.h"
#include "server/consul/checks/alias.h"
#include "server/consul/checks/network_policy.h"
#include "server/consul/checks/target.h"

namespace quorate::server::consul {
namespace {

using coord::consul::Check;
using frontend::consul::kNoDefinitionOutput;
using frontend::consul::NeedsDefinition;

constexpr std::uint64_t kCheckTickNs = 250 * kMillisecond;
constexpr int kTicksPerHeartbeat = 5;
constexpr std::uint64_t kUnprobedAfterTicks = 3 * kTicksPerHeartbeat;
constexpr std::size_t kReportBatchBytes = 256 << 10;
constexpr char kUnprobedOutput[] = "No member runs this check, because none that is up has --check-networks";

std::string LoopbackOutput(const Check& check) {
  return "Only the member " + check.node + " can run this check, and it is down or has no --check-networks";
}

// A check from the catalogue API that has an output may be run by another program, such as consul-esm.
bool IsLeftToMembers(const Check& check) {
  return check.definition_hidden || check.output.empty() || check.output == kUnprobedOutput;
}

bool IsOnMember(const coord::consul::Store& store, const Check& check) {
  const std::string key = coord::consul::NodeScopedKey(check.node, frontend::consul::kConsulService);
  return store.Find<coord::consul::Service>(key) != nullptr;
}

// Returns false for the checks that ScanChecks would skip, which are nearly all in a datacenter with agents.
bool ConcernsMembers(const Check& check) {
  const bool describes_host =
      check.id == coord::consul::kSerfHealth &&
      (frontend::consul::AwaitsAgent(check) || !frontend::consul::IgnoredSettingsOf(check).empty());
  if (describes_host || IsAlias(check.definition)) return true;
  return !check.run_by_agent && (HasTarget(check.definition) || (check.definition_hidden && NeedsDefinition(check)));
}

}  // namespace

CheckRunner::CheckRunner(const Port::Context& context, const frontend::consul::Options& options,
                         const std::vector<net::IpNetwork>& networks, std::size_t connections_max)
    : host_(context.host),
      backend_(context.backend),
      options_(options),
      probes_enabled_(!options_.is_consul_server() && !networks.empty()),
      redact_output_(options.acl.enabled),
      relevant_(context.host.machine().consul(), ConcernsMembers),
      assigner_(options.node),
      scheduler_(context.reactor, context.executor, networks, connections_max,
                 [this](const std::string& key) { unreported_.insert(key); }),
      blocked_{context.space},
      hosts_{context.space},
      tick_timer_(context.executor) {
  tick_timer_.Set(kCheckTickNs, [this] { Tick(); });
}

void CheckRunner::Tick() {
  tick_timer_.Set(kCheckTickNs, [this] { Tick(); });
  if (*proposing_ || !host_.catch_up_state().caught_up()) return;
  const coord::consul::Store& store = host_.machine().consul().store();
  const coord::ClusterView cluster = backend_.cluster();
  const bool is_leader = cluster.leader == cluster.self;
  const bool members_changed = assigner_.Refresh(store);
  if (is_leader != is_leader_) ticks_without_heartbeat_ = 0;
  const bool no_member_probes = NoMemberProbes();
  if (members_changed || is_leader != is_leader_ || no_member_probes != no_member_probes_ ||
      HaveProbesLapsed() != probes_lapsed_ || IndexOfCatalog(store) != scanned_index_) {
    is_leader_ = is_leader;
    no_member_probes_ = no_member_probes;
    probes_lapsed_ = HaveProbesLapsed();
    ScanChecks(store);
  }
  coord::consul::Operations operations;
  if (probes_enabled_ && has_targets_ && --ticks_to_heartbeat_ <= 0) {
    ticks_to_heartbeat_ = kTicksPerHeartbeat;
    operations = assigner_.MakeHeartbeat(store);
  }
  AddReports(store, &operations);
  if (operations.empty()) return;
  *proposing_ = true;
  backend_.Propose({}, {{}, EncodeOperations(operations)},
                   [proposing = proposing_](const auto&) { *proposing = false; });
}

// Call once per tick. A member that has --check-networks sends heartbeats as soon as there is a check to probe.
bool CheckRunner::NoMemberProbes() {
  if (probes_enabled_) return false;
  const bool heard = std::exchange(seen_heartbeat_, assigner_.last_heartbeat()) != assigner_.last_heartbeat();
  ticks_without_heartbeat_ = heard || !has_targets_ ? 0 : ticks_without_heartbeat_ + 1;
  const consensus::Membership& members = host_.group().membership();
  return ticks_without_heartbeat_ >= kUnprobedAfterTicks || (members.voters.size() == 1 && members.learners.empty());
}

// A member that has run checks before may only be restarting.
bool CheckRunner::HaveProbesLapsed() const {
  const std::uint64_t timeout_ns =
      seen_heartbeat_ == 0 ? options_.member_timeout_ns : options_.stopped_member_timeout_ns;
  return ticks_without_heartbeat_ * kCheckTickNs >= timeout_ns;
}

void CheckRunner::CountIfBlocked(const Check& check) {
  const bool is_own = coord::consul::Lower(check.node) == assigner_.self();
  if (!probes_enabled_ &&
      ((no_member_probes_ && IsLeftToMembers(check)) || (is_own && check.output == LoopbackOutput(check)))) {
    ++blocked_.not_run;
  } else if (check.status == coord::consul::kCritical &&
             check.output.find(kAddressRefused) < check.output.find(" Output: ")) {  // A response body follows that.
    ++blocked_.refused;
  }
}

void CheckRunner::NoteHost(const Check& serf_check) {
  constexpr std::size_t kWaitingNamedMax = 50, kIgnoringNamedMax = 10;
  if (frontend::consul::AwaitsAgent(serf_check)) {
    ++hosts_.waiting_count;
    if (hosts_.waiting.size() < kWaitingNamedMax) hosts_.waiting.push_back(serf_check.node);
  }

  const coord::consul::Strings ignored = frontend::consul::IgnoredSettingsOf(serf_check);
  if (ignored.empty() || serf_check.status == coord::consul::kCritical) return;
  ++hosts_.ignoring_count;
  if (hosts_.ignoring.size() < kIgnoringNamedMax)
    hosts_.ignoring.push_back(serf_check.node + ": " + health::FormatNames(ignored));
}

void CheckRunner::ScanChecks(const coord::consul::Store& store) {
  scanned_index_ = IndexOfCatalog(store);
  const bool had_targets = std::exchange(has_targets_, false);
  ProbeScheduler::Checks assigned;
  derived_results_.clear();
  blocked_.not_run = blocked_.refused = 0;
  hosts_ = {hosts_.space};
  AliasEvaluator aliases(store, redact_output_);
  relevant_.Refresh();
  for (const Check& check : relevant_.checks()) {
    if (check.id == coord::consul::kSerfHealth) NoteHost(check);
    if (IsAlias(check.definition)) {
      if (is_leader_) derived_results_[KeyOf(check)] = aliases.Evaluate(check);
    } else if (check.run_by_agent) {
      continue;
    } else if (check.definition_hidden && NeedsDefinition(check)) {
      if (is_leader_) derived_results_[KeyOf(check)] = {coord::consul::kCritical, kNoDefinitionOutput};
    } else if (HasTarget(check.definition) && options_.is_consul_server() && check.definition_hidden &&
               IsOnMember(store, check)) {
      if (coord::consul::Lower(check.node) == assigner_.self()) assigned[KeyOf(check)] = &check;
    } else if (HasTarget(check.definition)) {
      has_targets_ = true;
      CountIfBlocked(check);
      if (is_leader_ && no_member_probes_ && IsLeftToMembers(check))
        derived_results_[KeyOf(check)] = {
            check.definition_hidden && probes_lapsed_ ? coord::consul::kCritical : check.status, kUnprobedOutput};
      const CheckAssigner::Assignment assignment =
          probes_enabled_ ? assigner_.AssignmentOf(check) : CheckAssigner::Assignment::kNone;
      if (assignment == CheckAssigner::Assignment::kRun) assigned[KeyOf(check)] = &check;
      if (assignment == CheckAssigner::Assignment::kMarkCritical)
        derived_results_[KeyOf(check)] = {coord::consul::kCritical, LoopbackOutput(check)};
    }
  }
  for (const auto& derived : derived_results_) unreported_.insert(derived.first);
  scheduler_.SetChecks(assigned);
  if (has_targets_ && !had_targets && !probes_enabled_) {
    LogWarn("the catalog has HTTP, TCP or gRPC checks; without --check-networks this member runs none of them");
  }
}

void CheckRunner::AddReports(const coord::consul::Store& store, coord::consul::Operations* operations) {
  std::size_t bytes = 0;
  for (auto key = unreported_.begin(); key != unreported_.end() && bytes < kReportBatchBytes;) {
    const auto derived = derived_results_.find(*key);
    const CheckResult* result = derived != derived_results_.end() ? &derived->second : scheduler_.LastResult(*key);
    const Check* check = store.Find<Check>(*key);
    if (result == nullptr || check == nullptr || *result == CheckResult{check->status, check->output}) {
      key = unreported_.erase(key);
      continue;
    }
    const Check report{.node = check->node, .id = check->id, .status = result->status, .output = result->output};
    bytes += operations->emplace_back(Op(coord::consul::Verb::kReport, report)).record.bytes.size();
    ++key;
  }
}

std::string CheckRunner::Metrics() const {
  Exposition page;
  page.Gauge("quorate_consul_checks_run", "HTTP, TCP and gRPC checks that this member runs.", scheduler_.size());
  page.Counter("quorate_consul_probes_total", "Completed runs of HTTP, TCP and gRPC checks.",
               scheduler_.probes_completed());
  page.Gauge("quorate_consul_checks_blocked", "Checks that do not run because of --check-networks.",
             blocked_.not_run + blocked_.refused);
  return page.Take();
}

}  // namespace quorate::server::consul
