#include "sim/workloads/sites/promotion_drill.h"

#include <algorithm>
#include <list>
#include <utility>

#include "base/probe.h"
#include "base/time_units.h"
#include "coord/txn/participant.h"
#include "host/restore_rows.h"
#include "host/revision_bump.h"
#include "sim/world/space_runtime.h"
#include "txn/sql/names.h"

namespace quorate::sim {
namespace {

constexpr std::string_view kMarkPrefix = "E/";                  // Sorts before the keys that other workloads delete.
constexpr std::int64_t kStartWallNs = 1'800'000'000 * kSecond;  // In 2027. The bump ignores a clock before 2026.
constexpr std::int64_t kNsPerWrite = 20'000;  // The pace at which a promoted cluster is taken to work.

// Holds state machines on a scheduler of their own, so that they do not disturb the run.
class OfflineMachines {
 public:
  host::OfflineMachine& Open(GroupId group, const store::MemoryStorage::Image& rows) {
    store::MemoryStorage& storage = storages_.emplace_back();
    storage.Replace(rows);
    auto engine = std::make_unique<store::MemoryEngine>(storage, executor_);
    coord::MachineOptions options;
    options.group = group;
    Result<std::unique_ptr<coord::Machine>> machine = coord::Machine::Open(options, *engine);
    CHECK(machine.ok()) << machine.status().message();
    const auto run_until = [this](const std::function<bool()>& done) {
      return done() || !scheduler_.RunUntil(scheduler_.now() + kSecond, done);
    };
    return machines_.emplace_back(group, run_until, std::move(engine), *std::move(machine));
  }

 private:
  TraceHash trace_;
  Scheduler scheduler_{trace_};
  SimExecutor executor_{scheduler_, kSimulator, {}};
  std::list<store::MemoryStorage> storages_;
  std::list<host::OfflineMachine> machines_;
};

Status RestoreInto(host::OfflineMachine& old, Revision bump, host::OfflineMachine& restored) {
  host::RestoreRows filter(old.machine().revision() + bump, /*compacted=*/true);
  std::vector<replica::SnapshotRow> rows;
  RETURN_IF_ERROR(old.Walk([&](std::vector<replica::SnapshotRow> some) {
    std::ranges::move(filter.Pass(std::move(some)), std::back_inserter(rows));
    return Status();
  }));
  std::ranges::move(filter.End(), std::back_inserter(rows));
  return restored.Install(old.machine().applied(), old.machine().StateHash() + filter.hash_change(),
                          [&rows](const host::OfflineMachine::Visit& visit) { return visit(rows); });
}

}  // namespace

void PromotionDrill::Start(const Member& standby) {
  standby_ = &standby;
  if (runs_transactions_) RunTransaction();
  Promote();
}

// Each transaction writes its id into each of its spaces.
void PromotionDrill::RunTransaction() {
  if (stopped_) return;
  driver_.AfterRandomDelay(300 * kMillisecond, [this] { RunTransaction(); });
  const std::string id = driver_.NewId() + "-drill";
  const coord::TxnRequest mark{{}, {coord::PutRequest{std::string(kMarkPrefix) + id, {}}}, {}};
  std::vector<txn::Part> parts = driver_.Spaces();
  std::erase_if(parts, [this](const txn::Part&) { return driver_.random.Chance(400); });
  const bool has_record = driver_.random.Chance(300);
  if (!has_record && !parts.empty() && driver_.random.Chance(300))
    parts.push_back({std::string(coord::kDefaultSpace), coord::kSystemGroup, {}});
  for (txn::Part& part : parts) {
    part.request = mark;
    participants_[id].insert(part.group);
  }
  if (parts.empty()) return driver_.AtAnyNode([](Member&) {});  // This gives the driver the time for its ids.
  if (!has_record) return driver_.Run({id, parts}, [](const auto&) {});
  participants_[id].insert(coord::kSystemGroup);
  driver_.RunWithRecord(
      {id, parts}, [](const auto&) {}, mark);
}

void PromotionDrill::Promote() {
  if (stopped_) return;
  driver_.AfterRandomDelay(8 * kSecond, [this] { Promote(); });
  OfflineMachines machines;
  std::vector<host::OfflineMachine*> groups{
      &machines.Open(coord::kSystemGroup, *standby_->DurableRows(coord::kSystemGroup)->image())};
  if (groups.front()->machine().feature_level() < coord::kSitesLevel) return;  // It has flushed almost nothing yet.
  for (const auto& [group, row] : groups.front()->machine().spaces().all()) {
    const store::MemoryStorage* rows = standby_->DurableRows(group);
    if (row.phase == coord::Space::Phase::kServing && rows != nullptr && rows->image()->applied)
      groups.push_back(&machines.Open(group, *rows->image()));
  }
  spaces::Promotion promotion;
  std::erase_if(groups, [&](host::OfflineMachine* group) {
    const Status inspected = promotion.Inspect(*group);
    if (inspected.code() != StatusCode::kDataLoss) Report(inspected);
    return !inspected.ok();
  });
  SpacesById written;
  for (host::OfflineMachine* group : groups) {
    const Revision standby_revision = group->machine().revision();
    Promotions& earlier = promotions_[group->group()];
    Revision bump = ChooseBump({standby_revision}, &earlier.last);
    if (earlier.first) {
      ChooseBump(*earlier.first, &earlier.last_of_rebuilt_site);
    } else {
      earlier.first = earlier.last;
    }
    if (promotion.CommitsIn(*group)) {
      host::OfflineMachine& raised = machines.Open(group->group(), {});
      Report(host::CopyWithBump(*group, std::exchange(bump, 0), raised));
      group = &raised;
    }
    Report(promotion.Prepare(*group, /*wall_ns=*/1));
    CheckFinishedWrites(*group, standby_revision);
    host::OfflineMachine& promoted = machines.Open(group->group(), {});
    Report(RestoreInto(*group, bump, promoted));
    CheckSpace(promoted, &written);
  }
  CheckTransactions(written, promotion.IncompleteTransactions());
}

Revision PromotionDrill::ChooseBump(const Position& state, std::optional<Position>* last_promotion) {
  const std::int64_t now_ns = kStartWallNs + static_cast<std::int64_t>(cluster_.scheduler().now());
  const Revision bump = host::BumpFromClock(state.revision, state.wall_ns, now_ns);
  const std::optional<Position> last = std::exchange(*last_promotion, Position{state.revision + bump, now_ns});
  if (last && state.revision + bump < last->revision + (now_ns - last->wall_ns) / kNsPerWrite)
    Report(Status::Internal(Numbered("a second promotion repeats the revisions after ", state.revision + bump)));
  return bump;
}

void PromotionDrill::CheckFinishedWrites(host::OfflineMachine& finished, Revision standby_revision) {
  const std::string all_keys(1, '\0');
  const Result<coord::RangeResponse> keys = finished.machine().Range({all_keys, all_keys});
  Report(keys.status());
  if (!keys.ok()) return;
  const Revision highest = HighestRevision(finished.group());
  for (const store::KeyValue& kv : keys->kvs) {
    if (kv.mod_revision > standby_revision && kv.mod_revision <= highest)
      Report(Status::Internal(Numbered("a transaction was finished at the used revision ", kv.mod_revision)));
  }
}

void PromotionDrill::CheckSpace(host::OfflineMachine& promoted, SpacesById* written) {
  coord::Machine& machine = promoted.machine();
  if (!machine.Leases().empty() || !machine.NativeSessions().empty() || !machine.participant().intents().all().empty())
    return Report(Status::Internal("a lease, a session or an intent lock is left"));
  const Result<coord::RangeResponse> marks = machine.Range({std::string(kMarkPrefix), "E0"});
  if (!marks.ok()) return Report(marks.status());
  for (const store::KeyValue& mark : marks->kvs)
    (*written)[std::string(mark.key.view().substr(kMarkPrefix.size()))].insert(promoted.group());
  if (machine.feature_level() < coord::kSitesLevel) return;  // The replica has only the first entries of its space.
  const Result<coord::CommandOutcome> acquired = promoted.Execute(
      {{}, coord::AcquireLock{.lock = "L0", .owner = {}, .session = 1, .ttl_ms = 1'000, .no_wait = true}});
  if (!acquired.ok()) return Report(acquired.status());
  const Revision token = std::get<coord::TicketState>(acquired->body).ticket.token;
  if (const Revision highest = HighestRevision(promoted.group()); token <= highest) {
    Report(Status::Internal(Numbered("the first fencing token is ", token) +
                            Numbered(", but the old cluster may have granted ", highest)));
  }
}

void PromotionDrill::CheckTransactions(const SpacesById& written,
                                       const std::vector<spaces::IncompleteTransaction>& reported) {
  std::int64_t wall_ms = 0;
  for (const auto& member : cluster_.members())
    wall_ms = std::max(wall_ms, member->running() ? NsToMs(member->clock().WallNs()) : INT64_MAX);
  for (const auto& [id, groups] : written) {
    if (std::cmp_less(txn::IdTimeMs(id).value_or(0) + cross_space::kOutcomesKeptMs, wall_ms)) continue;
    const auto report = std::ranges::find(reported, id, &spaces::IncompleteTransaction::id);
    const bool is_whole = groups == participants_.at(id);
    if (!is_whole) QUORATE_PROBE(sim_promotion_splits_a_transaction);
    if (!is_whole && report == reported.end())
      return Report(Status::Internal("transaction " + id + " has written in only some spaces, and is not reported"));
    if (report == reported.end()) continue;
    if (is_whole || groups != std::set(report->present_in.begin(), report->present_in.end()))
      return Report(Status::Internal("the report is wrong about the spaces that have transaction " + id));
  }
}

Revision PromotionDrill::HighestRevision(GroupId group) const {
  Revision highest = 0;
  for (const auto& member : cluster_.members()) {
    if (!member->running()) continue;
    const spaces::Replica* replica = member->spaces().manager().replicas().Find(group);
    if (group == coord::kSystemGroup) highest = std::max(highest, member->machine().revision());
    if (replica != nullptr) highest = std::max(highest, replica->HostUnchecked().machine().revision());
  }
  return highest;
}

void PromotionDrill::Report(const Status& status) {
  if (!status.ok()) cluster_.monitor().Report("promotion", status.message());
}

}  // namespace quorate::sim
