#include "backup/restore/promote.h"

#include <algorithm>
#include <utility>

#include "backup/restore/rebuild.h"
#include "backup/restore/recover.h"
#include "backup/restore/restore_spaces.h"
#include "base/hex.h"
#include "base/text.h"
#include "coord/cluster/members.h"
#include "coord/space/rows.h"
#include "coord/space/space_table.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_clock.h"
#include "env/posix/posix_disk.h"
#include "lifecycle/lineage.h"
#include "node/directory/data_archive.h"
#include "node/directory/data_directory.h"
#include "node/directory/sealed_file.h"
#include "node/membership/join.h"
#include "node/membership/member_revisions.h"
#include "node/membership/old_site.h"

namespace quorate::server {
namespace {

constexpr char kPromotionFile[] = "promotion.txt";

std::string ListOf(const google::protobuf::RepeatedPtrField<std::string>& names) {
  return AbbreviateNames({names.begin(), names.end()});
}

// Builds the new directory, up to the commit point. FinishRecovery() then moves it into place.
class StandbyPromoter {
 public:
  StandbyPromoter(env::Disk& disk, const PromoteOptions& options, ClusterFile cluster)
      : disk_(disk), options_(options), cluster_(std::move(cluster)) {}

  Result<v1::PromotionReport> Run() {
    ASSIGN_OR_RETURN(const auto reader,
                     DataDirectoryReader::Open(options_.data_dir, rebuild_.stores(), /*is_locked=*/true));
    RestoreOptions restore;
    restore.bump = options_.bump;
    restore.now_ns = env::PosixClock().WallNs();
    restore.keeps_identity = true;
    restore.config.protocol = reader->identity().protocol;
    rebuild_.PromoteAt(restore.now_ns);
    RETURN_IF_ERROR(rebuild_.Load([&](const coord::Space& row) { return LoadSpace(*reader, row); },
                                  reader->LoggedSpaces(/*with_removed=*/false)));
    AddToReport(rebuild_.Report());
    ASSIGN_OR_RETURN(SourceState old, rebuild_.ClusterState(options_.accept_loss));
    restore.member_revision = AskForHighestRevision(rebuild_.system_group()->machine().members(), cluster_.self);
    RETURN_IF_ERROR(ChooseMembers(&restore.config, &old));
    // The report must be durable before the commit point, because it cannot be made again afterwards.
    restore.before_commit = [this](const RestoreReport& restored) {
      report_.set_revision(restored.revision);
      report_.set_sessions_ended(rebuild_.sessions_ended());
      return WriteWhole(disk_, std::string(kRecoveryFolder) + "/" + kPromotionFile, PromotionText(report_));
    };
    RETURN_IF_ERROR(RestoreInPlace(disk_, options_.data_dir, old, restore).status());
    return report_;
  }

 private:
  Result<RebuiltSpace> LoadSpace(DataDirectoryReader& reader, const coord::Space& row) const {
    if (options_.quarantined.contains(row.group)) return RebuiltSpace::Absent(row, "the replica is quarantined");
    const KnownCommit commit =
        options_.committed.contains(row.group) ? options_.committed.at(row.group) : KnownCommit();
    ASSIGN_OR_RETURN(RebuiltSpace space, reader.LoadLatest(row, commit));
    if (space.state == nullptr && space.report.loss.empty()) space.report.loss = "the standby has no replica of it yet";
    return space;
  }

  void AddToReport(const RebuildReport& rebuilt) {
    for (const RebuiltSpaceReport& space : rebuilt.spaces) {
      report_.add_replicas(space.ToString());
      if (space.name == coord::kDefaultSpace) continue;
      *(space.last_index ? report_.add_spaces() : report_.add_missing_spaces()) = space.name;
    }
    for (const CutTransaction& cut : rebuilt.transactions) {
      v1::PromotionReport::Transaction& transaction = *report_.add_transactions();
      transaction.set_id(cut.id);
      transaction.set_state(cut.state);
      transaction.mutable_present_in()->Assign(cut.present_in.begin(), cut.present_in.end());
      transaction.mutable_missing_in()->Assign(cut.missing_in.begin(), cut.missing_in.end());
      transaction.mutable_databases()->Assign(cut.databases.begin(), cut.databases.end());
    }
  }

  // The token is random, so that two standbys that are both promoted by mistake do not mix their clusters.
  Status ChooseMembers(ServeConfig* config, SourceState* old) {
    const auto self = std::ranges::find(cluster_.members, cluster_.self, &Member::id);
    if (self == cluster_.members.end()) return Status::DataLoss("the file \"cluster\" does not list this member");
    config->name = self->name;
    config->token = RestoredToken(RecoveredToken(cluster_.token, cluster_.cluster), Hex(env::OsRandom().Next()));
    config->members = {{MakeReplicaId(self->name, self->peer, config->token), self->name, self->peer}};
    SetIdentities(config);
    ReplayMachine& system_group = *rebuild_.system_group();
    coord::PlacementPolicy policy = system_group.machine().spaces().policy();
    for (coord::MemberInfo member : system_group.machine().members()) {
      const bool is_self = member.id == cluster_.self;
      const std::vector<Member> addresses = AddressesOf({member});
      const bool joins = policy.RoleOf(member.name, member.learner) == coord::NodeRole::kStandby &&
                         policy.ZoneOf(member.name) == policy.ZoneOf(self->name) && !addresses.empty();
      if (!is_self && !addresses.empty()) {
        AddOldAddress(addresses.front().peer, cluster_.cluster, &policy);
        for (const std::string& url : member.client_urls) AddOldClientUrl(addresses.front().peer, url, &policy);
      }
      if (!is_self && !joins) continue;
      if (!is_self) report_.add_joining_nodes(member.name);
      member = is_self
                   ? coord::MemberInfo{config->self, member.name, member.peer_urls, member.client_urls}
                   : coord::MemberInfo{
                         MakeReplicaId(member.name, addresses.front().peer, config->token), {}, member.peer_urls, {}};
      auto [key, value] = coord::Members::EncodeRow(member, /*removed=*/false);
      old->member_rows.push_back(
          {static_cast<std::uint8_t>(store::Table::kMembership), std::move(key), Bytes(std::move(value))});
    }
    std::ranges::sort(old->member_rows, {}, &replica::SnapshotRow::key);
    std::sort(report_.mutable_joining_nodes()->begin(), report_.mutable_joining_nodes()->end());
    policy.roles.clear();
    policy.leader_zones.clear();
    ++policy.version;
    for (const coord::Alarm& alarm : system_group.machine().alarms())  // An alarm could refuse the policy.
      RETURN_IF_ERROR(system_group.Execute({{}, coord::AlarmRequest{false, alarm}}).status());
    return system_group.Execute({{}, coord::PutPolicy{coord::EncodeRow(policy)}}).status();
  }

  env::Disk& disk_;
  const PromoteOptions& options_;
  const ClusterFile cluster_;
  Rebuild rebuild_{options_.data_dir + "/recovery.scratch"};
  v1::PromotionReport report_;
};

std::string TransactionLine(const v1::PromotionReport::Transaction& transaction) {
  const auto names = [](const auto& field) { return std::vector<std::string>(field.begin(), field.end()); };
  const CutTransaction cut{transaction.id(), transaction.state(), names(transaction.present_in()),
                           names(transaction.missing_in()), names(transaction.databases())};
  return "  " + cut.ToString() + "\n";
}

}  // namespace

Result<v1::PromotionReport> Promote(const PromoteOptions& options) {
  env::AsioExecutor executor;
  ASSIGN_OR_RETURN(const std::unique_ptr<env::PosixDisk> disk, env::PosixDisk::Open(options.data_dir, executor));
  RETURN_IF_ERROR(disk->Lock("lock"));
  ASSIGN_OR_RETURN(ClusterFile cluster, ReadClusterFile(*disk));
  Result<v1::PromotionReport> report = StandbyPromoter(*disk, options, std::move(cluster)).Run();
  if (!report.ok()) return report;
  ASSIGN_OR_RETURN(const std::optional<std::string> folder, FinishRecovery(*disk));
  report->set_old_data_path(options.data_dir + "/" + folder.value_or(""));
  return report;
}

std::string PromotionText(const v1::PromotionReport& report) {
  std::string text =
      "The standby is now a new cluster. The space default is at revision " + std::to_string(report.revision()) + ".\n";
  if (!report.spaces().empty()) text += "Other spaces: " + ListOf(report.spaces()) + "\n";
  if (!report.missing_spaces().empty())
    text += "LEFT OUT, because the node had no usable replica: " + ListOf(report.missing_spaces()) +
            ". Restore them from a backup.\n";
  if (!report.replicas().empty()) text += "The node had:\n";
  for (const std::string& line : report.replicas()) text += "  " + line + "\n";
  if (!report.joining_nodes().empty())
    text += "Standbys that join it as voters: " + ListOf(report.joining_nodes()) + "\n";
  text += "Leases and sessions ended: " + std::to_string(report.sessions_ended()) +
          ". Locks that are built on them are free at once. Those of `quorate locks` stay blocked for one TTL.\n";
  text += report.transactions().empty() ? "Every transaction across spaces is whole, or absent from all spaces.\n"
                                        : "These transactions may have been acknowledged, and are not whole:\n";
  for (const auto& transaction : report.transactions()) text += TransactionLine(transaction);
  if (report.transactions_omitted() != 0) text += "  and " + std::to_string(report.transactions_omitted()) + " more\n";
  if (!report.old_data_path().empty())
    text += "The node's earlier data, and this report as " + std::string(kPromotionFile) + ", are in " +
            ShellQuote(report.old_data_path()) + ".\n";
  return text +
         "\nNext steps:\n"
         "  1. Keep clients away from the old site. It may serve until it is fenced, which quorate doctor shows.\n"
         "  2. If transactions use SQL databases, decide each open one: quorate dtx resolve ID commit|abort --why "
         "promotion\n"
         "     Then run this, which rolls back all that are still open: quorate dtx resolve --restored\n"
         "     Each space has its own transactions, so repeat both with --space wherever clients use SQL.\n"
         "  3. Add the old site's machines again, for example: quorate member add NAME --peer HOST:PORT --role "
         "standby\n";
}

}  // namespace quorate::server
