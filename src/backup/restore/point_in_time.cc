#include "backup/restore/point_in_time.h"

#include <algorithm>
#include <ranges>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "base/quantities.h"
#include "coord/space/space_table.h"

namespace quorate::server {
namespace {

class PointInTimeLoader {
 public:
  PointInTimeLoader(const RestoreOptions& options, Rebuild* rebuild) : options_(options), rebuild_(*rebuild) {}

  Status Open() {
    for (const std::string& directory : options_.from_data_dirs) {
      ASSIGN_OR_RETURN(readers_.emplace_back(),
                       DataDirectoryReader::Open(directory, rebuild_.stores(), /*is_locked=*/false));
      if (readers_.back()->identity().cluster != first_reader().identity().cluster) return OfAnotherCluster(directory);
    }
    if (!options_.file.empty()) RETURN_IF_ERROR(ReadBackup());
    RETURN_IF_ERROR(DiscardUncommittedEntries());
    RETURN_IF_ERROR(SortReaders());
    for (const auto& reader : readers_)
      std::ranges::move(reader->LoggedSpaces(/*with_removed=*/true), std::back_inserter(known_rows_));
    return Status::Ok();
  }

  Status LoadAtTime(std::int64_t wall_ns, const std::string& name) {
    ASSIGN_OR_RETURN(const coord::Space row, FindRow(name));
    const SourceState* backup = BackupOf(row.group);
    const std::int64_t from_ns = backup == nullptr ? 0 : backup->header.created_wall_ns;
    const std::int64_t end_ns = LastWallNs();
    if (row.group == coord::kSystemGroup) RETURN_IF_ERROR(CheckLogContinuesBackup(row));
    if (wall_ns >= from_ns && (wall_ns <= end_ns || HasDamage())) return LoadAll({.wall_ns = wall_ns});
    ASSIGN_OR_RETURN(const RebuiltSpace latest, Load(row, {}));
    return Status::OutOfRange(absl::StrCat(
        FormatTime(wall_ns), " is not there: ",
        wall_ns < from_ns
            ? "the snapshot was made later than that: begin with an older one"
            : absl::StrCat("the log ends before that (--to-revision ", latest.report.revision, " restores all of it)"),
        ". From here, moments from ", from_ns == 0 ? "the log's beginning" : FormatTime(from_ns), " to ",
        FormatTime(end_ns), " can be restored, the log has ", DescribeLog(row.group)));
  }

  Status LoadAtRevision(Revision revision, const std::string& name) {
    ASSIGN_OR_RETURN(const coord::Space row, FindRow(name));
    RETURN_IF_ERROR(CheckLogContinuesBackup(row));
    ASSIGN_OR_RETURN(const RebuiltSpace chosen, Load(row, {.revision = revision}));
    if (chosen.base_revision > revision || (!chosen.reached_limit && !HasDamage())) {
      ASSIGN_OR_RETURN(const RebuiltSpace latest, Load(row, {}));
      return Status::OutOfRange(absl::StrCat("revision ", revision, " is not there: from here, revisions ",
                                             latest.base_revision, " to ", latest.report.revision,
                                             " can be restored, the log has ", DescribeLog(row.group)));
    }
    ReplayLimit others;
    if (chosen.reached_limit && !known_rows_.empty()) {
      ASSIGN_OR_RETURN(const RebuiltSpace next, Load(row, {.revision = revision + 1}));
      // Creating a space makes no revision, so the last revision of `default` stands for the end of its log.
      if (!next.reached_limit && row.group == coord::kSystemGroup) return LoadAll({});
      if (next.reached_limit) others.wall_ns = next.report.last_wall_ns - 1;
    }
    const auto load = [&](const coord::Space& other) -> Result<RebuiltSpace> {
      if (other.group != row.group) {
        coord::Space named = other;
        if (other.name == name) named.name += " (another space of that name)";
        return Load(named, others);
      }
      RebuiltSpace with_settings = chosen;
      with_settings.row = other;
      return with_settings;
    };
    RETURN_IF_ERROR(rebuild_.Load(load, known_rows_));
    return rebuild_.Add(chosen);  // It may have been deleted by then.
  }

  Result<RestoreRange> Range() {
    RETURN_IF_ERROR(CheckLogContinuesBackup(DefaultSpaceRow()));
    Revision base_revision = 0;
    const auto load = [&](const coord::Space& row) {
      Result<RebuiltSpace> space = Load(row, {});
      if (space.ok() && row.group == coord::kSystemGroup) base_revision = space->base_revision;
      return space;
    };
    RETURN_IF_ERROR(rebuild_.Load(load, known_rows_));
    const RebuildReport latest = rebuild_.Report();
    const wal::ArchiveRange log = first_reader().RangeOf(coord::kSystemGroup);
    return RestoreRange{log.first,
                        log.last,
                        latest.spaces.front().first_wall_ns,
                        LastWallNs(),
                        base_revision,
                        latest.spaces.front().revision,
                        first_reader().gap(),
                        first_reader().lost_end(),
                        latest};
  }

 private:
  DataDirectoryReader& first_reader() const { return *readers_.front(); }
  std::int64_t LastWallNs() const { return std::ranges::max(std::views::values(log_ends_ns_)); }
  const SourceState* BackupOf(GroupId group) const { return backups_.contains(group) ? &backups_.at(group) : nullptr; }
  // With damage, a point that cannot be reached is a loss that the operator may accept, and not a wrong argument.
  bool HasDamage() const {
    return std::ranges::any_of(
        readers_, [](const auto& reader) { return !reader->gap().empty() || !reader->lost_end().empty(); });
  }

  Status OfAnotherCluster(const std::string& path) const {
    return Status::FailedPrecondition(path + " and the log in " + first_reader().directory() +
                                      " are of different clusters");
  }

  std::string DescribeLog(GroupId group) const {
    const wal::ArchiveRange range = first_reader().RangeOf(group);
    return range.last ? absl::StrCat("entries ", range.first.value, " to ", range.last.value) : "no entries";
  }

  Status ReadBackup() {
    ASSIGN_OR_RETURN(std::vector<SpaceFilePart> parts, ReadSpaceFileParts(options_.file));
    if (parts.empty()) parts.push_back(WholeFile());
    for (SpaceFilePart& part : parts) {
      part.log_bytes = 0;  // The members' logs take the place of these entries.
      ASSIGN_OR_RETURN(const SourceState state, FromPart(options_.file, part, {}));
      const bool names_cluster = state.header.cluster.value != state.header.group.value;  // See BackupIdentity.
      if (names_cluster && state.header.cluster != first_reader().identity().cluster)
        return OfAnotherCluster(options_.file);
      backups_[state.header.group] = state;
      if (part.space) known_rows_.push_back(*part.space);
    }
    return Status::Ok();
  }

  Status DiscardUncommittedEntries() {
    std::map<GroupId, std::string> names = {{coord::kSystemGroup, std::string(coord::kDefaultSpace)}};
    for (const auto& reader : readers_) {
      for (const coord::Space& row : reader->LoggedSpaces(/*with_removed=*/true)) names.emplace(row.group, row.name);
    }
    for (const auto& [group, name] : names) RETURN_IF_ERROR(DiscardUncommittedEntriesOf(group, name));
    return Status::Ok();
  }

  Status DiscardUncommittedEntriesOf(GroupId group, const std::string& name) {
    std::vector<ReplicaLog> logs;
    std::vector<DataDirectoryReader*> owners;
    for (const auto& reader : readers_) {
      std::optional<ReplicaLog> log = reader->LogOf(group);
      if (!log) continue;
      logs.push_back(*std::move(log));
      owners.push_back(reader.get());
    }
    if (const SourceState* backup = BackupOf(group); backup != nullptr && !logs.empty()) {
      ReplicaLog& log = logs.emplace_back();
      log.protocol = logs.front().protocol;
      log.snapshot = backup->header.meta;
      log.end = log.snapshot.last;
    }
    if (logs.size() < 2) return Status::Ok();

    ASSIGN_OR_RETURN(const std::vector<LogIndex> last_usable, FindLastUsableEntries(logs));
    for (std::size_t i = 0; i < owners.size(); ++i) {
      if (last_usable[i] == logs[i].end) continue;
      LogWarn(absl::StrCat("space ", name, ": the entries after ", last_usable[i].value, " in ", owners[i]->directory(),
                           " are not used, because the other sources do not confirm that they were committed"));
      owners[i]->DiscardAfter(group, last_usable[i]);
    }
    return Status::Ok();
  }

  // Where several directories would do, the first one is used. All new members must make the same choice, so the
  // order comes from the content. The most advanced directory is first, because messages describe that one.
  Status SortReaders() {
    for (const auto& reader : readers_) {
      ASSIGN_OR_RETURN(log_ends_ns_[reader.get()], reader->LastWallNs());
    }
    std::ranges::sort(readers_, std::greater(), [this](const auto& reader) {
      return std::tuple(reader->RangeOf(coord::kSystemGroup).end, log_ends_ns_.at(reader.get()),
                        reader->identity().self, reader->directory());
    });
    return Status::Ok();
  }

  Result<coord::Space> FindRow(const std::string& name) const {
    if (name == coord::kDefaultSpace) return DefaultSpaceRow();
    const auto row = std::ranges::find(known_rows_, name, &coord::Space::name);
    if (row == known_rows_.end())
      return Status::NotFound("neither the backup nor the log has a space named " + name + ": give its name to --of");
    return *row;
  }

  Status CheckLogContinuesBackup(const coord::Space& row) {
    const wal::ArchiveRange range = first_reader().RangeOf(row.group);
    const LogIndex before_first = range.first ? range.first.Prev() : range.end;
    const SourceState* backup = BackupOf(row.group);
    const LogIndex base = backup == nullptr ? LogIndex() : backup->header.meta.last;
    if (base >= before_first || HasDamage()) return Status::Ok();
    ASSIGN_OR_RETURN(const RebuiltSpace latest, Load(row, {}));  // Another member or a snapshot file may close the gap.
    if (latest.report.last_index > base) return Status::Ok();
    if (backup == nullptr) {
      return Status::OutOfRange(absl::StrCat("the log in ", first_reader().directory(), " has ", DescribeLog(row.group),
                                             ": a snapshot to begin with is needed, made at entry ", before_first.value,
                                             " or later (quorate snapshot save)"));
    }
    return Status::OutOfRange(absl::StrCat(options_.file, " ends at entry ", base.value, ", and the log has ",
                                           DescribeLog(row.group),
                                           ": what is between them is missing; a newer snapshot is needed"));
  }

  Result<RebuiltSpace> Load(const coord::Space& row, const ReplayLimit& limit) {
    const SourceState* backup = BackupOf(row.group);
    if (backup != nullptr && backup->header.created_wall_ns > limit.wall_ns.value_or(INT64_MAX)) backup = nullptr;
    RebuiltSpace best;
    for (std::size_t i = 0; i < readers_.size(); ++i) {
      ASSIGN_OR_RETURN(RebuiltSpace space, readers_[i]->LoadEarlier(row, backup, limit));
      if (space.report.loss.empty() && space.reached_limit) return space;
      const std::int64_t log_end_ns = log_ends_ns_.at(readers_[i].get());
      if (space.report.loss.empty() && log_end_ns < limit.wall_ns.value_or(0))
        space.report.loss = "the log in " + readers_[i]->directory() + " ends at " + FormatTime(log_end_ns);
      if (i == 0 || space.IsBetterThan(best)) best = std::move(space);
    }
    if (best.report.hole && !HasDamage())
      best.report.loss += ". It needs a backup from after that entry, or from after its last restore";
    // An idle space looks like a replica that was cut off from its leader.
    best.report.may_lag = limit.wall_ns && best.report.loss.empty() && row.voters.size() != 1;
    return best;
  }

  Status LoadAll(const ReplayLimit& limit) {
    return rebuild_.Load([&](const coord::Space& row) { return Load(row, limit); }, known_rows_);
  }

  const RestoreOptions& options_;
  Rebuild& rebuild_;
  std::vector<std::unique_ptr<DataDirectoryReader>> readers_;
  std::map<const DataDirectoryReader*, std::int64_t> log_ends_ns_;  // The time of each reader's last command.
  std::map<GroupId, SourceState> backups_;
  std::vector<coord::Space> known_rows_;  // The spaces in the backup, and then those in the logs.
};

}  // namespace

Status LoadPointInTime(const RestoreOptions& options, const std::string& space, Rebuild* rebuild) {
  PointInTimeLoader loader(options, rebuild);
  RETURN_IF_ERROR(loader.Open());
  if (options.to_wall_ns) return loader.LoadAtTime(*options.to_wall_ns, space);
  return loader.LoadAtRevision(options.to_revision.value_or(0), space);
}

Result<RestoreRange> ShowRestoreRange(const RestoreOptions& options, const std::string& scratch) {
  Rebuild rebuild(scratch);
  PointInTimeLoader loader(options, &rebuild);
  RETURN_IF_ERROR(loader.Open());
  return loader.Range();
}

}  // namespace quorate::server
