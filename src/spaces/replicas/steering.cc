#include "spaces/replicas/steering.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/bug.h"
#include "coord/space/rows.h"
#include "coord/txn/participant.h"
#include "spaces/replicas/copy.h"

namespace quorate::fleet {
namespace {

constexpr std::uint64_t kSaveAgainNs = 60'000'000'000;  // each try may fill the disk
constexpr std::uint64_t kRestAfterFailureNs = 500'000'000;

}  // namespace

Reconciler::Reconciler(SpaceContext& context, Replica& replica)
    : context_(context), replica_(replica), control_(replica.host().group()), reconfiguration_(replica.spec().self, control_, true) {}

const coord::DesiredConfig& Reconciler::desired_config() const {
  return replica_.host().machine().spaces().desired_config();
}

const coord::Space* Reconciler::space() const {
  return context_.table().Find(replica_.spec().group);
}

Reconciler::Step Reconciler::Next() const {
  if (!control_.leads()) return Step::kNone;
  if (replica_.host().machine().feature_level() < context_.first_group.machine().feature_level()) return Step::kLevel;
  const coord::Space* row = space();
  if (row != nullptr && row->phase == coord::Space::Phase::kForced) return Step::kNone;
  const std::uint64_t followed = std::max<std::uint64_t>(desired_config().generation, 1);
  if (row != nullptr && row->generation > followed) return Step::kLogDesiredConfig;
  if (row != nullptr && row->generation < followed && QUORATE_BUG(fleet_follows_older_generation))
    return Step::kLogDesiredConfig;
  if (desired_config().closed) return row != nullptr && row->generation == followed ? Step::kEnd : Step::kNone;
  if (desired_config().generation == 0) return Step::kNone;
  const bool to_report = row != nullptr && row->generation == followed && row->moving();
  if (to_report && QUORATE_BUG(fleet_reports_before_the_move)) return Step::kReport;
  if (!MembersAreWanted()) return Step::kMembers;
  return to_report ? Step::kReport : Step::kNone;
}

void Reconciler::OnRowChanged(const coord::Space& row) {
  followed_ = {row.phase == coord::Space::Phase::kServing && !row.moving(), row.generation,
               context_.first_group.machine().feature_level()};
}

bool Reconciler::IsSettled() const {
  if (awaiting_ || !followed_.quiet || replica_.host().machine().feature_level() < followed_.level) return false;
  if (desired_config().closed || followed_.generation != std::max<std::uint64_t>(desired_config().generation, 1)) return false;
  return desired_config().generation == 0 || MembersAreWanted();
}

bool Reconciler::MembersAreWanted() const {
  const consensus::Membership& members = control_.membership();
  return members.voters == desired_config().wanted && members.outgoing.empty() && members.learners.empty();
}

void Reconciler::Tick() {
  if (awaiting_ || !replica_.host().catch_up_state().now() || context_.now_ns() < rest_until_ns_) return;
  coord::Backend& own = replica_.host().backend();
  switch (Next()) {
    case Step::kNone:
      return reconfiguration_.Tick({});
    case Step::kLevel:
      return ProposeAsServer(own, coord::RaiseFeatureLevel{context_.first_group.machine().feature_level(), {}}, Await());
    case Step::kLogDesiredConfig: {
      const coord::DesiredConfig next{space()->generation, space()->wanted, space()->phase == coord::Space::Phase::kClosing};
      return ProposeAsServer(own, coord::SetDesiredConfig{coord::RowOf(next)}, Await());
    }
    case Step::kMembers:
      return ChangeMembers();
    case Step::kReport:
      return Report();
    case Step::kEnd:
      return End();
  }
}

void Reconciler::ChangeMembers() {
  const std::vector<ReplicaId>& wanted = desired_config().wanted;
  const std::vector<ReplicaId>& voters = control_.membership().voters;
  const auto reachable = [this](ReplicaId replica) { return context_.Hears(replica); };
  const bool suffice =
      std::ranges::includes(voters, wanted) && 2 * std::ranges::count_if(wanted, reachable) > std::ssize(wanted);
  if (to_load_.generation != desired_config().generation) to_load_ = {desired_config().generation, replica_.host().machine().applied()};
  if (suffice && voters != wanted && !NewcomersHaveLoaded()) return;
  std::set<ReplicaId> ids(wanted.begin(), wanted.end());
  if (!suffice && !QUORATE_BUG(fleet_leaves_before_the_newcomer_votes)) ids.insert(voters.begin(), voters.end());
  std::vector<coord::MemberInfo> table;
  for (const ReplicaId id : ids) {
    replica_.links().Meet(id);
    table.push_back({id, {}, {}, {}, !reachable(id)});
  }
  reconfiguration_.Tick(table);
}

// A replica acknowledges a snapshot when it has the file, which may take long to load. The old replicas stay until all
// newcomers, and a majority of the wanted replicas, have loaded their state. The majority matters when a replica that
// an earlier change has added is still loading.
bool Reconciler::NewcomersHaveLoaded() {
  if (to_load_.reached || QUORATE_BUG(fleet_leaves_before_the_newcomer_has_loaded)) return true;
  const std::vector<ReplicaId>& wanted = desired_config().wanted;
  std::vector<ReplicaId> newcomers = wanted;
  if (const coord::Space* row = space()) {
    std::erase_if(newcomers, [row](ReplicaId replica) { return std::ranges::binary_search(row->voters, replica); });
  }
  const GroupId group = replica_.spec().group;
  context_.collect_status(group, [group, wanted, newcomers, index = to_load_.index,
                            done = Await([this] { to_load_.reached = true; })](Reports reports) {
    const auto has_loaded = [&](ReplicaId replica) {
      return std::ranges::any_of(reports[group], [&](const ReplicaReport& one) {
        return one.replica == replica && one.applied >= index && one.problem.empty();
      });
    };
    const bool enough = std::ranges::all_of(newcomers, has_loaded) &&
                        2 * std::ranges::count_if(wanted, has_loaded) > std::ssize(wanted);
    done(enough ? Status() : Status::Unavailable("a newcomer has not loaded its state"));
  });
  return false;
}

// That this leader knows of the change is not enough: if it dies, the others must not need those who have left in order
// to find out. So a majority of them has to hold an entry behind it.
void Reconciler::Report() {
  const std::uint64_t generation = desired_config().generation;
  if (sealed_.generation != generation) {
    return ProposeAsServer(replica_.host().backend(), coord::AdvanceTime{}, Await([this, generation] {
                             sealed_ = {generation, replica_.host().machine().applied()};
                           }));
  }
  std::size_t holders = 1;
  for (const auto& [id, peer] : replica_.host().group().progress()) {
    if (peer.match >= sealed_.index && std::ranges::binary_search(desired_config().wanted, id)) ++holders;
  }
  if (2 * holders <= desired_config().wanted.size()) return;
  coord::Space row = *space();
  row.voters = row.wanted;
  row.leaving.clear();
  context_.Put(std::move(row), Await());
}

void Reconciler::End() {
  if (replica_.host().machine().participant().needed() && !QUORATE_BUG(across_deleted_space_leaves_early)) return;
  rest_until_ns_ = context_.now_ns() + kSaveAgainNs;
  replica_.SaveFinalSnapshot(Await([this] {
    rest_until_ns_ = 0;
    if (Next() == Step::kEnd) context_.Erase(*space(), Await());
  }));
}

Done Reconciler::Await(std::function<void()> then) {
  awaiting_ = true;
  return [this, then = std::move(then), alive = std::weak_ptr<const bool>(alive_)](const Status& status) {
    if (alive.expired()) return;
    awaiting_ = false;
    if (status.ok()) return then();
    rest_until_ns_ = std::max(rest_until_ns_, context_.now_ns() + kRestAfterFailureNs);
  };
}

}  // namespace quorate::fleet
