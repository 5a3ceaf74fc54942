#include "backup/restore/rebuild.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/hex.h"
#include "coord/space/space_table.h"
#include "host/revision_bump.h"

namespace quorate::server {
namespace {

// A row that was made from the log lacks the space's settings.
bool HasSettings(const coord::Space& row) {
  return row.version != 0 || row.group == coord::kSystemGroup;
}

}  // namespace

Status Rebuild::Add(Result<RebuiltSpace> space) {
  RETURN_IF_ERROR(space.status());
  if (spaces_.contains(space->row.group)) return Status::Ok();
  if (space->state != nullptr) {
    if (space->state->machine().spaces().desired_config().closed) return Status::Ok();  // It was deleted.
    RETURN_IF_ERROR(transactions_.Inspect(*space->state));
  }
  const GroupId group = space->row.group;
  spaces_[group] = *std::move(space);
  return Status::Ok();
}

Status Rebuild::Load(const Loader& load, const std::vector<coord::Space>& other_rows) {
  RETURN_IF_ERROR(Add(load(DefaultSpaceRow())));
  std::map<GroupId, coord::Space> rows;
  if (system_group() != nullptr) {
    for (const auto& [group, row] : system_group()->machine().spaces().all()) {
      if (row.phase == coord::Space::Phase::kServing) rows[group] = row;
    }
  }
  if (!spaces_.at(coord::kSystemGroup).report.loss.empty()) {
    for (const coord::Space& row : other_rows) rows.emplace(row.group, row);
  }
  for (const auto& [group, row] : rows) RETURN_IF_ERROR(Add(load(row)));
  return Status::Ok();
}

Status Rebuild::LoadDirectory(DataDirectoryReader& reader) {
  return Load([&reader](const coord::Space& row) { return reader.LoadLatest(row); },
              reader.LoggedSpaces(/*with_removed=*/false));
}

Status Rebuild::LoadInconsistentBackup(const std::string& path, const std::vector<SpaceFilePart>& parts) {
  for (const SpaceFilePart& part : parts) {
    if (part.log_bytes != 0) return Status::DataLoss(path + ": a backup of this version cannot have log entries");
    RebuiltSpace space = RebuiltSpace::Absent(part.space.value_or(DefaultSpaceRow()), {});
    ASSIGN_OR_RETURN(const SourceState snapshot, FromPart(path, part, {}));
    ASSIGN_OR_RETURN(space.state, stores_.OpenEmpty(space.row.group));
    RETURN_IF_ERROR(space.Install(snapshot));
    space.UpdatePosition();
    RETURN_IF_ERROR(Add(std::move(space)));
  }
  const auto is_saved = [this](GroupId group) { return spaces_.contains(group); };
  for (const spaces::IncompleteTransaction& cut : CutTransactions()) {
    // If all its spaces are saved and none has committed it, it was not acknowledged before the backup began.
    if (cut.present_in.empty() && std::ranges::all_of(cut.missing_in, is_saved)) continue;
    for (const GroupId group : cut.missing_in) {
      if (is_saved(group)) spaces_.at(group).report.loss = "it lacks its part of transaction " + cut.id;
    }
  }
  return Status::Ok();
}

std::vector<std::string> Rebuild::NamesOf(const std::vector<GroupId>& groups) const {
  std::vector<std::string> names;
  names.reserve(groups.size());
  for (const GroupId group : groups)
    names.push_back(spaces_.contains(group) ? spaces_.at(group).row.name : "(" + Hex(group.value) + ")");
  return names;
}

std::vector<spaces::IncompleteTransaction> Rebuild::CutTransactions() const {
  std::vector<spaces::IncompleteTransaction> all = transactions_.IncompleteTransactions();
  if (promoted_ns_) return all;
  // Only a standby has all spaces. Elsewhere, every recent transaction with an absent space would be listed.
  const auto is_absent = [this](GroupId group) {
    return !spaces_.contains(group) || spaces_.at(group).state == nullptr;
  };
  std::erase_if(
      all, [&](const auto& cut) { return !cut.present_in.empty() && std::ranges::all_of(cut.missing_in, is_absent); });
  return all;
}

RebuildReport Rebuild::Report(const std::string& name) const {
  constexpr std::array kStates = {"partial", "rolled back", "undecided", "decision lost", "undecided in its space"};
  RebuildReport report;
  for (const auto& [group, space] : spaces_) {
    if (name.empty() && !HasSettings(space.row)) {
      const std::string loss =
          "the lost part of `default` has its settings. Restore it afterwards with quorate space restore "
          "--from-data-dir";
      report.spaces.push_back(RebuiltSpace::Absent(space.row, loss).report);
    } else if (name.empty() || space.row.name == name) {
      report.spaces.push_back(space.report);
    }
  }
  std::ranges::sort(report.spaces, {},
                    [](const auto& space) { return space.name == coord::kDefaultSpace ? "" : space.name; });
  for (const spaces::IncompleteTransaction& found : CutTransactions()) {
    CutTransaction cut{found.id, kStates.at(static_cast<std::size_t>(found.state)), NamesOf(found.present_in),
                       NamesOf(found.missing_in), found.databases};
    if (name.empty() || std::ranges::count(cut.present_in, name) + std::ranges::count(cut.missing_in, name) != 0)
      report.transactions.push_back(std::move(cut));
  }
  return report;
}

SourceState Rebuild::StateOf(RebuiltSpace& space) {
  space.UpdatePosition();
  SourceState state;
  state.header = space.header;
  state.title = "space " + space.row.name;
  state.walk = [machine = space.state](const Visit& visit) { return machine->Walk(visit); };
  state.finish = std::bind_front(&Rebuild::Finish, this, space);
  return state;
}

Status Rebuild::Finish(RebuiltSpace space, Revision bump, SourceState* state) {
  const bool commits = transactions_.CommitsIn(*space.state);
  if (commits && bump != 0) {
    ASSIGN_OR_RETURN(std::unique_ptr<ReplayMachine> raised, stores_.OpenEmpty(space.row.group));
    RETURN_IF_ERROR(host::CopyWithBump(*space.state, bump, *raised));
    space.state = std::move(raised);
  }
  if (promoted_ns_) {
    ASSIGN_OR_RETURN(state->ended_holders, host::LockPlaceholders::Of(*space.state));
    RETURN_IF_ERROR(transactions_.Prepare(*space.state, *promoted_ns_));
  } else if (commits) {
    RETURN_IF_ERROR(transactions_.FinishTransactions(*space.state));
  }
  const SourceState finished = StateOf(space);
  state->walk = finished.walk;
  state->header = finished.header;
  if (commits) state->header.revision -= bump;  // The restore adds the bump.
  return Status::Ok();
}

Result<SourceState> Rebuild::ClusterState(bool accept_loss) {
  if (spaces_.empty()) return Status::DataLoss("the source has only a deleted space");
  RebuiltSpace& first = spaces_.begin()->second;  // This is `default`, except in a backup of one space.
  const Status refusal = RefuseLosses(Report().Losses(), accept_loss);
  if (first.state == nullptr && refusal.ok())
    return Status::DataLoss("a cluster needs `default`, so use another member or a backup: " + first.report.ToString());
  RETURN_IF_ERROR(refusal);
  SourceState cluster = StateOf(first);
  for (auto& [group, space] : spaces_) {
    if (&space == &first || space.state == nullptr || !HasSettings(space.row)) continue;
    coord::Space row = space.row;
    if (promoted_ns_) {  // The nodes and zones of the first site are gone.
      row.nodes.clear();
      row.distinct_zones = false;
      row.leader_zones.clear();
    }
    cluster.spaces.push_back({row, [state = StateOf(space)] { return state; }});
    cluster.spaces_hash += space.header.state_hash + space.header.meta.last.value;
  }
  return cluster;
}

Result<SourceSpace> Rebuild::SpaceState(const std::string& name, bool accept_loss) {
  const RebuildReport report = Report(name);
  if (report.spaces.empty()) return Status::NotFound("the source has no space named " + name);
  RETURN_IF_ERROR(RefuseLosses(report.Losses(), accept_loss));
  std::vector<RebuiltSpace*> found;
  for (auto& [group, space] : spaces_) {
    if (space.row.name == name && space.state != nullptr) found.push_back(&space);
  }
  if (found.empty()) return Status::NotFound("the source has no complete replica of space " + name);
  if (found.size() > 1)
    return Status::DataLoss("several spaces were named " + name +
                            ", and the source lacks the part of `default` that tells them apart");
  return SourceSpace{found.front()->row, [state = StateOf(*found.front())] { return state; }};
}

}  // namespace quorate::server
