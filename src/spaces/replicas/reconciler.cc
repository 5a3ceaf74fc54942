#include "spaces/replicas/reconciler.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/bug.h"
#include "base/time_units.h"
#include "coord/space/rows.h"
#include "coord/txn/participant.h"
#include "spaces/replicas/replica.h"

namespace quorate::spaces {
namespace {

constexpr std::uint64_t kSaveRetryNs = kMinute;  // Long, because each attempt may fill the disk.
constexpr std::uint64_t kFailureBackoffNs = 500 * kMillisecond;

}  // namespace

Reconciler::Reconciler(SpaceContext& context, Replica& replica)
    : context_(context),
      replica_(replica),
      control_(replica.host().group(), replica.host().peers()),
      reconfiguration_(replica.spec().self, control_, true) {}

const coord::DesiredConfig& Reconciler::desired_config() const {
  return replica_.host().machine().spaces().desired_config();
}

const coord::Space* Reconciler::space() const {
  return context_.table().Find(replica_.spec().group);
}

Reconciler::Step Reconciler::NextStep() const {
  if (!control_.leads()) return Step::kNone;
  if (replica_.host().machine().feature_level() < context_.system_group.machine().feature_level())
    return Step::kRaiseLevel;
  const coord::Space* row = space();
  if (row != nullptr && row->phase == coord::Space::Phase::kForceDeleting) return Step::kNone;
  const std::uint64_t logged_generation = std::max<std::uint64_t>(desired_config().generation, 1);
  if (row != nullptr && row->generation > logged_generation) return Step::kLogDesiredConfig;
  if (row != nullptr && row->generation < logged_generation && QUORATE_BUG(spaces_follows_older_generation))
    return Step::kLogDesiredConfig;
  if (desired_config().closed)
    return row != nullptr && row->generation == logged_generation ? Step::kDeleteSpace : Step::kNone;
  if (desired_config().generation == 0) return Step::kNone;
  const bool needs_report = row != nullptr && row->generation == logged_generation && row->moving();
  if (needs_report && QUORATE_BUG(spaces_reports_before_the_move)) return Step::kReportVoters;
  if (!HasDesiredMembers()) return Step::kChangeMembers;
  return needs_report ? Step::kReportVoters : Step::kNone;
}

void Reconciler::OnRowChanged(const coord::Space& row) {
  last_row_ = {row.phase == coord::Space::Phase::kServing && !row.moving(), row.generation,
               context_.system_group.machine().feature_level()};
}

bool Reconciler::IsConverged() const {
  if (step_in_flight_ || !last_row_.stable || replica_.host().machine().feature_level() < last_row_.level) return false;
  if (desired_config().closed || last_row_.generation != std::max<std::uint64_t>(desired_config().generation, 1))
    return false;
  return desired_config().generation == 0 || HasDesiredMembers();
}

bool Reconciler::HasDesiredMembers() const {
  const consensus::Membership& members = control_.membership();
  return members.voters == desired_config().desired && members.outgoing.empty() &&
         members.learners == desired_config().readers;
}

void Reconciler::Tick() {
  if (step_in_flight_ || !replica_.host().catch_up_state().caught_up() || context_.now_ns() < backoff_until_ns_) return;
  coord::Backend& backend = replica_.host().backend();
  switch (NextStep()) {
    case Step::kNone:
      return reconfiguration_.Tick({});
    case Step::kRaiseLevel:
      return ProposeAsServer(backend, coord::RaiseFeatureLevel{context_.system_group.machine().feature_level(), {}},
                             TrackStep());
    case Step::kLogDesiredConfig: {
      const coord::DesiredConfig next{space()->generation, space()->desired,
                                      space()->phase == coord::Space::Phase::kDeleting, space()->readers};
      return ProposeAsServer(backend, coord::SetDesiredConfig{coord::EncodeRow(next)}, TrackStep());
    }
    case Step::kChangeMembers:
      return ChangeMembers();
    case Step::kReportVoters:
      return ReportVoters();
    case Step::kDeleteSpace:
      return DeleteSpace();
  }
}

void Reconciler::ChangeMembers() {
  const std::vector<ReplicaId>& wanted = desired_config().desired;
  const std::vector<ReplicaId>& voters = control_.membership().voters;
  const auto reachable = [this](ReplicaId replica) { return context_.IsReachable(replica); };
  const bool desired_have_quorum =
      std::ranges::includes(voters, wanted) && 2 * std::ranges::count_if(wanted, reachable) > std::ssize(wanted);
  if (load_target_.generation != desired_config().generation)
    load_target_ = {desired_config().generation, replica_.host().machine().applied()};
  if (desired_have_quorum && voters != wanted && !NewReplicasHaveLoaded()) return;
  std::set<ReplicaId> ids(wanted.begin(), wanted.end());
  if (!desired_have_quorum && !QUORATE_BUG(spaces_removal_before_promotion)) ids.insert(voters.begin(), voters.end());
  const std::vector<ReplicaId>& readers = desired_config().readers;
  ids.insert(readers.begin(), readers.end());
  std::vector<coord::MemberInfo> table;
  for (const ReplicaId id : ids) {
    replica_.links().AddPeer(id);
    table.push_back({id, {}, {}, {}, !reachable(id) || std::ranges::binary_search(readers, id)});
  }
  reconfiguration_.Tick(table);
}

// A replica acknowledges a snapshot once it has the file, but loading the file may take long. The old replicas stay
// until all new replicas, and a majority of the desired replicas, have loaded their state. The majority matters if a
// replica from an earlier change is still loading.
bool Reconciler::NewReplicasHaveLoaded() {
  if (load_target_.reached || QUORATE_BUG(spaces_removal_before_snapshot_load)) return true;
  const std::vector<ReplicaId>& wanted = desired_config().desired;
  std::vector<ReplicaId> new_replicas = wanted;
  if (const coord::Space* row = space()) {
    std::erase_if(new_replicas, [row](ReplicaId replica) { return std::ranges::binary_search(row->voters, replica); });
  }
  const GroupId group = replica_.spec().group;
  context_.collect_status(group, [group, wanted, new_replicas, index = load_target_.index,
                                  done = TrackStep([this] { load_target_.reached = true; })](Reports reports) {
    const auto has_loaded = [&](ReplicaId replica) {
      return std::ranges::any_of(reports[group], [&](const ReplicaReport& report) {
        return report.replica == replica && report.applied >= index && report.problem.empty();
      });
    };
    const bool enough = std::ranges::all_of(new_replicas, has_loaded) &&
                        2 * std::ranges::count_if(wanted, has_loaded) > std::ssize(wanted);
    done(enough ? Status() : Status::Unavailable("a newcomer has not loaded its state"));
  });
  return false;
}

// It is not enough that this leader knows about the change. If it dies, the new voters must be able to elect a leader
// without the removed replicas. So a majority of the new voters must first hold an entry that follows the change.
void Reconciler::ReportVoters() {
  const std::uint64_t generation = desired_config().generation;
  if (marker_entry_.generation != generation) {
    return ProposeAsServer(replica_.host().backend(), coord::AdvanceTime{}, TrackStep([this, generation] {
                             marker_entry_ = {generation, replica_.host().machine().applied()};
                           }));
  }
  std::size_t acks = 1;
  for (const auto& [id, peer] : replica_.host().group().progress()) {
    if (peer.match >= marker_entry_.index && std::ranges::binary_search(desired_config().desired, id)) ++acks;
  }
  if (2 * acks <= desired_config().desired.size()) return;
  coord::Space row = *space();
  row.voters = row.desired;
  row.leaving.clear();
  context_.Put(std::move(row), TrackStep());
}

void Reconciler::DeleteSpace() {
  if (replica_.host().machine().participant().is_needed_for_recovery() &&
      !QUORATE_BUG(cross_space_deleted_space_leaves_early))
    return;
  backoff_until_ns_ = context_.now_ns() + kSaveRetryNs;
  replica_.SaveFinalSnapshot(TrackStep([this] {
    backoff_until_ns_ = 0;
    if (NextStep() == Step::kDeleteSpace) context_.Erase(*space(), TrackStep());
  }));
}

Done Reconciler::TrackStep(std::function<void()> on_success) {
  step_in_flight_ = true;
  return lifetime_.Guard([this, on_success = std::move(on_success)](const Status& status) {
    step_in_flight_ = false;
    if (status.ok()) return on_success();
    backoff_until_ns_ = std::max(backoff_until_ns_, context_.now_ns() + kFailureBackoffNs);
  });
}

}  // namespace quorate::spaces
