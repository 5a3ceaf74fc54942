#include "export/source.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <thread>
#include <utility>

#include "backup/restore/backup_identity.h"
#include "backup/restore/directory_set.h"
#include "coord/consul/indexes.h"
#include "coord/consul/records.h"
#include "coord/space/space_table.h"
#include "coord/znode/paths.h"
#include "coord/znode/rows.h"
#include "host/restore_rows.h"
#include "toolkit/interrupt.h"

namespace quorate::cli {
namespace {

// A cluster counts as quiet if nothing was written for at least this long after its snapshot.
constexpr std::chrono::seconds kQuietPeriod{1};

// Returns the space's revision, from a member that has every acknowledged write.
Result<Revision> ReadCurrentRevision(client::EtcdClient& client) {
  etcdserverpb::RangeRequest request;
  request.set_key("/");
  request.set_count_only(true);
  ASSIGN_OR_RETURN(const etcdserverpb::RangeResponse response, client.Range(request));
  return response.header().revision();
}

Result<server::SourceState> DownloadState(client::EtcdClient& client, const std::string& name,
                                          StagingDirectory& staging) {
  ASSIGN_OR_RETURN(StagedFile file, staging.CreateFile(name));
  RETURN_IF_ERROR(
      client.Snapshot([&file](const etcdserverpb::SnapshotResponse& piece) { return file.Append(piece.blob()); }));
  RETURN_IF_ERROR(file.Close());
  return server::FromPart(staging.PathOf(name), server::WholeFile(), {});
}

// A renewal changes only a timer. Members that run checks send their heartbeats by rewriting notes.
bool IsConsulBookkeeping(std::string_view key) {
  using coord::consul::RecordKind;
  if (key.empty()) return false;

  const auto kind = static_cast<RecordKind>(key[0]);
  if (kind == RecordKind::kTopicMark) return key.substr(1) == coord::consul::TopicOf(coord::consul::TopicKind::kNotes);
  return kind == RecordKind::kTimer || kind == RecordKind::kNote;
}

// Leaves out what changes without a client's write and is not exported.
std::uint64_t HashOfExportedPart(const replica::SnapshotRow& row) {
  if (IsInTable(row, store::Table::kConsul) && IsConsulBookkeeping(row.key)) return 0;

  // The leader rewrites this znode some seconds after the members have changed. Only its ACL is exported.
  static const std::string config_key = coord::RowKey(coord::ZnodeRow::kNode, coord::kConfigZnode);
  if (IsInTable(row, store::Table::kZnode) && row.key == config_key) {
    if (const std::optional<coord::Znode> config = coord::DecodeZnode(row.value.view())) return config->acl;
  }
  return host::HashOfRows({row});
}

Result<std::uint64_t> HashOfTable(const server::SourceState& state, store::Table table) {
  std::uint64_t hash = 0;
  RETURN_IF_ERROR(ForEachRow(state, table, [&hash](const replica::SnapshotRow& row) {
    hash += HashOfExportedPart(row);
    return Status::Ok();
  }));
  return hash;
}

Status ConfirmUnchanged(client::EtcdClient& client, const server::SourceState& exported, store::Table table,
                        StagingDirectory& staging) {
  ASSIGN_OR_RETURN(const Revision revision, ReadCurrentRevision(client));
  if (revision == exported.header.revision) return Status::Ok();
  Status changed = Status::DataLoss(
      "clients are still writing, or the cluster has made a change of its own, such as an expiry: the export is of "
      "revision " +
      std::to_string(exported.header.revision) + ", and the cluster has reached " + std::to_string(revision) +
      ". Stop the clients or the cluster, and try again");
  // etcd's clients see every revision. The clients of the other protocols do not miss each other's writes.
  if (table == store::Table::kKv) return changed;

  ASSIGN_OR_RETURN(const server::SourceState later, DownloadState(client, "later.snap", staging));
  ASSIGN_OR_RETURN(const std::uint64_t later_hash, HashOfTable(later, table));
  ASSIGN_OR_RETURN(const std::uint64_t exported_hash, HashOfTable(exported, table));
  return later.header.revision >= revision && later_hash == exported_hash ? Status::Ok() : changed;
}

// Returns the directories that have the best replica of some space. The rebuild then seldom holds two replicas at once.
Result<std::vector<std::string>> ChooseDirectories(const std::vector<std::string>& directories, ClusterId cluster,
                                                   StagingDirectory& staging) {
  if (directories.size() == 1) return directories;

  std::map<GroupId, std::pair<server::RebuiltSpaceReport, std::string>> best;
  for (const std::string& directory : directories) {
    ASSIGN_OR_RETURN(const server::ReplicaReports reports,
                     server::InspectDirectory(directory, cluster, staging.PathOf("inspect")));
    for (const auto& [group, report] : reports) {
      const auto known = best.find(group);
      if (known == best.end() || server::SourceRank(report) > server::SourceRank(known->second.first))
        best[group] = {report, directory};
    }
  }

  std::set<std::string> chosen;
  for (const auto& [group, replica] : best) chosen.insert(replica.second);
  return chosen.empty() ? directories : std::vector(chosen.begin(), chosen.end());
}

using DirectoryReaders = std::vector<std::unique_ptr<server::DataDirectoryReader>>;

// An acknowledged write is on a majority of the voters, so a set of directories has it if they are a majority too.
// Returns an empty string if they are. A directory does not count if it may have lost the end of its log.
std::string DoubtAboutMajority(const DirectoryReaders& readers, const std::vector<ReplicaId>& voters, GroupId group) {
  std::set<ReplicaId> present;
  for (const auto& reader : readers) {
    const std::optional<server::ReplicaLog> log = reader->LogOf(group);
    const bool is_intact = log && log->is_whole && reader->gap().empty();
    if (is_intact && std::ranges::count(voters, log->replica) != 0) present.insert(log->replica);
  }
  if (2 * present.size() > voters.size()) return {};
  return "only " + std::to_string(present.size()) + " of the " + std::to_string(voters.size()) +
         " voters have an intact directory here, so acknowledged writes may be missing. Pass those of a majority";
}

std::string DoubtAboutDirectories(const DirectoryReaders& readers, server::Rebuild& rebuild,
                                  const coord::Space& space) {
  if (const std::vector<std::string> losses = rebuild.Report(space.name).Losses(); !losses.empty())
    return losses.front();
  if (space.group != coord::kSystemGroup) {
    // While a replica moves, either set can be the one that acknowledged the last writes.
    const std::string doubt = DoubtAboutMajority(readers, space.desired, space.group);
    return doubt.empty() && !space.voters.empty() ? DoubtAboutMajority(readers, space.voters, space.group) : doubt;
  }

  std::vector<ReplicaId> voters;
  for (const coord::MemberInfo& member : rebuild.system_group()->machine().members()) {
    if (!member.learner) voters.push_back(member.id);
  }
  return DoubtAboutMajority(readers, voters, space.group);
}

}  // namespace

Result<ExportSource> OpenCluster(const ConnectionArguments& connection, StagingDirectory& staging) {
  ASSIGN_OR_RETURN(const std::vector<client::Endpoint> endpoints, Endpoints(connection));
  ASSIGN_OR_RETURN(const client::ClientOptions options, OptionsOf(connection));

  // Prefer a member that is in contact with the majority. If there is none, any that answers is better than nothing.
  std::shared_ptr<client::EtcdClient> client;
  for (const client::Endpoint& endpoint : endpoints) {
    auto candidate = std::make_shared<client::EtcdClient>(std::vector{endpoint}, options);
    const Status read = ReadCurrentRevision(*candidate).status();
    if (IsAway(read)) continue;
    RETURN_IF_ERROR(read);
    client = std::move(candidate);
    break;
  }

  ExportSource source;
  if (client == nullptr) {
    client = std::make_shared<client::EtcdClient>(endpoints, options);
    source.doubt =
        "no member is in contact with a majority, so acknowledged writes may be missing. Stop the members, "
        "and export from the data directories of a majority";
  }
  ASSIGN_OR_RETURN(source.state, DownloadState(*client, "source.snap", staging));

  const auto quiet_until = std::chrono::steady_clock::now() + kQuietPeriod;
  source.confirm_unchanged = [client, state = source.state, quiet_until, &staging](store::Table table) {
    std::this_thread::sleep_until(quiet_until);
    return ConfirmUnchanged(*client, state, table, staging);
  };
  return source;
}

Result<ExportSource> OpenBackup(const std::string& file_or_folder, const std::string& space,
                                StagingDirectory& staging) {
  ASSIGN_OR_RETURN(const std::string path, server::ChooseBackup(file_or_folder));
  ASSIGN_OR_RETURN(const std::vector<server::SpaceFilePart> parts, server::ReadSpaceFileParts(path));
  const bool is_named = !space.empty() && space != coord::kDefaultSpace;
  const Status absent = Status::NotFound(path + " has no space named " + space);

  ExportSource source;
  source.doubt = "a backup lacks the writes that were made after it";
  if (parts.empty()) {
    server::RestoreOptions options;
    options.file = path;
    ASSIGN_OR_RETURN(source.state, server::FromFile(options));
    // The plain snapshot of one space does not have the space's name.
    if (is_named && source.state.header.group == coord::kSystemGroup) return absent;
    return source;
  }

  const auto part = space.empty() ? parts.begin() : std::ranges::find(parts, space, &server::SpaceFilePart::name);
  if (part == parts.end()) return absent;
  ASSIGN_OR_RETURN(source.state, server::FromPart(path, *part, staging.PathOf("replay")));
  return source;
}

Result<ExportSource> OpenDataDirectories(const std::vector<std::string>& directories, const std::string& space,
                                         StagingDirectory& staging) {
  struct Resources {
    explicit Resources(std::string scratch) : rebuild(std::move(scratch)) {}
    server::Rebuild rebuild;
    DirectoryReaders readers;  // Their locks keep servers from starting on the directories.
  };
  const auto resources = std::make_shared<Resources>(staging.PathOf("replay"));
  server::Rebuild& rebuild = resources->rebuild;
  for (const std::string& directory : directories) {
    ASSIGN_OR_RETURN(resources->readers.emplace_back(),
                     server::DataDirectoryReader::Open(directory, rebuild.stores(), /*is_locked=*/false));
  }

  server::RestoreOptions options;
  options.latest_of_cluster = resources->readers.front()->identity().cluster;
  ASSIGN_OR_RETURN(options.from_data_dirs, ChooseDirectories(directories, options.latest_of_cluster, staging));
  RETURN_IF_ERROR(server::LoadDirectorySet(options, &rebuild));
  const std::string name = space.empty() ? std::string(coord::kDefaultSpace) : space;
  ASSIGN_OR_RETURN(const server::SourceSpace found, rebuild.SpaceState(name, /*accept_loss=*/true));

  ExportSource source;
  source.resources = resources;
  source.doubt = DoubtAboutDirectories(resources->readers, rebuild, found.row);
  ASSIGN_OR_RETURN(source.state, found.open());
  return source;
}

Status ForEachRow(const server::SourceState& state, const RowVisitor& visit) {
  return state.WalkWithProgress("Reading", [&visit](const std::vector<replica::SnapshotRow>& rows) {
    if (Interrupted() != 0) return Status(StatusCode::kCancelled, "interrupted");
    for (const replica::SnapshotRow& row : rows) RETURN_IF_ERROR(visit(row));
    return Status::Ok();
  });
}

Status ForEachRow(const server::SourceState& state, store::Table table, const RowVisitor& visit) {
  bool is_past_table = false;
  const Status walked = ForEachRow(state, [&](const replica::SnapshotRow& row) {
    is_past_table = row.table > static_cast<std::uint8_t>(table);
    if (is_past_table) return Status(StatusCode::kCancelled, "the remaining rows are not needed");
    return IsInTable(row, table) ? visit(row) : Status::Ok();
  });
  return is_past_table ? Status::Ok() : walked;
}

}  // namespace quorate::cli
