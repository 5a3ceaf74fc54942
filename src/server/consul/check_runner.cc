#include "server/consul/check_runner.h"

#include <utility>

#include "base/log.h"
#include "coord/consul/feed.h"
#include "coord/consul/indexes.h"
#include "monitor/metrics/exposition.h"
#include "server/consul/checks/alias.h"
#include "server/consul/checks/target.h"

namespace quorate::server::consul {
namespace {

using coord::consul::Check;

constexpr std::uint64_t kCheckTickNs = 250'000'000;
constexpr int kTicksPerBeat = 5;
constexpr std::size_t kReportBytesAtOnce = 256 << 10;

}  // namespace

CheckRunner::CheckRunner(const Port::Context& context, const frontend::consul::Options& options,
                         const std::vector<net::IpNetwork>& networks, std::size_t connections_max)
    : host_(context.host),
      backend_(context.backend),
      calls_(!networks.empty()),
      discreet_(options.acl.enabled),
      sharing_(options.node),
      schedule_(context.reactor, context.executor, networks, connections_max,
                [this](const std::string& key) { untold_.insert(key); }),
      tick_(context.executor) {
  tick_.Set(kCheckTickNs, [this] { Tick(); });
}

void CheckRunner::Tick() {
  tick_.Set(kCheckTickNs, [this] { Tick(); });
  if (*proposing_ || !host_.catch_up_state().now()) return;
  const coord::consul::Store& store = host_.machine().consul().store();
  const coord::ClusterView cluster = backend_.cluster();
  const bool leads = cluster.leader == cluster.self;
  if (sharing_.Refresh(store) || leads != leads_ || IndexOfCatalog(store) != surveyed_) {
    leads_ = leads;
    Survey(store);
  }
  coord::consul::Operations operations;
  if (calls_ && has_targets_ && --ticks_to_beat_ <= 0) {
    ticks_to_beat_ = kTicksPerBeat;
    operations = sharing_.Beat(store);
  }
  AddReports(store, &operations);
  if (operations.empty()) return;
  *proposing_ = true;
  backend_.Propose({}, {{}, CommandOf(operations)}, [proposing = proposing_](const auto&) { *proposing = false; });
}

void CheckRunner::Survey(const coord::consul::Store& store) {
  surveyed_ = IndexOfCatalog(store);
  const bool had_targets = std::exchange(has_targets_, false);
  Schedule::Checks share;
  deduced_.clear();
  AliasEvaluator aliases(store, discreet_);
  for (const Check& check : store.All<Check>()) {
    if (IsAlias(check.definition)) {
      if (leads_) deduced_[KeyOf(check)] = aliases.Evaluate(check);
    } else if (HasTarget(check.definition) && !check.by_agent) {
      has_targets_ = true;
      const Sharing::Duty duty = calls_ ? sharing_.DutyOf(check) : Sharing::Duty::kNone;
      if (duty == Sharing::Duty::kRun) share[KeyOf(check)] = &check;
      if (duty != Sharing::Duty::kMourn) continue;
      deduced_[KeyOf(check)] = {coord::consul::kCritical,
                                "Only the member " + check.node + " can run this check, and it does not"};
    }
  }
  for (const auto& deduced : deduced_) untold_.insert(deduced.first);
  schedule_.Run(share);
  if (has_targets_ && !had_targets && !calls_) {
    LogWarn("the catalogue has HTTP, TCP or gRPC checks; without --check-networks this member runs none of them");
  }
}

void CheckRunner::AddReports(const coord::consul::Store& store, coord::consul::Operations* operations) {
  std::size_t bytes = 0;
  for (auto key = untold_.begin(); key != untold_.end() && bytes < kReportBytesAtOnce;) {
    const auto deduced = deduced_.find(*key);
    const Verdict* verdict = deduced != deduced_.end() ? &deduced->second : schedule_.VerdictOf(*key);
    const Check* check = store.Find<Check>(*key);
    if (verdict == nullptr || check == nullptr || *verdict == Verdict{check->status, check->output}) {
      key = untold_.erase(key);
      continue;
    }
    const Check report{.node = check->node, .id = check->id, .status = verdict->status, .output = verdict->output};
    bytes += operations->emplace_back(Op(coord::consul::Verb::kReport, report)).record.bytes.size();
    ++key;
  }
}

std::string CheckRunner::Metrics() const {
  Exposition page;
  page.Gauge("quorate_consul_checks_run", "HTTP, TCP and gRPC checks that this member runs.", schedule_.size());
  page.Counter("quorate_consul_probes_total", "Runs of such checks that have ended.", schedule_.probes());
  return page.Take();
}

}  // namespace quorate::server::consul
