#include "backup/restore/promote.h"

#include <algorithm>
#include <array>
#include <utility>

#include "backup/restore/restore_spaces.h"
#include "backup/restore/scratch_directory.h"
#include "base/hex.h"
#include "base/text.h"
#include "coord/cluster/members.h"
#include "coord/space/rows.h"
#include "coord/space/space_table.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_clock.h"
#include "env/posix/posix_disk.h"
#include "node/directory/data_archive.h"
#include "node/directory/data_directory.h"
#include "node/directory/lineage.h"
#include "node/directory/sealed_file.h"
#include "node/membership/join.h"
#include "spaces/standby/promotion.h"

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
    RETURN_IF_ERROR(disk_.CreateDirectory("recovery.scratch"));
    RecoverReport loaded;
    ASSIGN_OR_RETURN(SourceState old, recovery_.LoadState(&loaded));
    RETURN_IF_ERROR(promotion_.Inspect(recovery_.system_group()));
    RETURN_IF_ERROR(InspectSpaces(&old));
    AddTransactions();
    RestoreOptions restore;
    restore.bump = options_.bump;
    restore.keeps_identity = true;
    restore.config.protocol = loaded.protocol;
    restore.config.data_dir = options_.data_dir + "/" + kRecoveredDirectory;
    RETURN_IF_ERROR(promotion_.Prepare(recovery_.system_group(), wall_ns_));
    RETURN_IF_ERROR(ChooseMembers(&restore.config, &old));
    DescribeState(recovery_.machine(), &old);
    RETURN_IF_ERROR(disk_.CreateDirectory(kRecoveryFolder));
    RETURN_IF_ERROR(disk_.SyncDirectory(""));
    // The report must be durable before the commit point, because it cannot be made again afterwards.
    restore.before_commit = [this](const RestoreReport& restored) {
      report_.set_revision(restored.revision);
      report_.set_sessions_ended(promotion_.sessions_ended());
      return WriteWhole(disk_, std::string(kRecoveryFolder) + "/" + kPromotionFile, PromotionText(report_));
    };
    RETURN_IF_ERROR(RestoreFrom(old, restore).status());
    return report_;
  }

 private:
  Status InspectSpaces(SourceState* old) {
    const auto inspect = [this](host::OfflineMachine& space) { return promotion_.Inspect(space); };
    const auto prepare = [this](host::OfflineMachine& space) { return promotion_.Prepare(space, wall_ns_); };
    for (const auto& [group, row] : recovery_.machine().spaces().all()) {
      if (row.phase != coord::Space::Phase::kServing) continue;
      Status status = Status::DataLoss("the replica is not usable");
      if (options_.committed.contains(group)) status = recovery_.LoadSpace(group, inspect).status();
      if (!status.ok() && status.code() != StatusCode::kDataLoss) return status;
      status.ok() ? report_.add_spaces(row.name) : report_.add_missing_spaces(row.name);
      if (!status.ok()) continue;
      coord::Space unconstrained = row;  // The nodes and zones of the first site are gone.
      unconstrained.nodes.clear();
      unconstrained.distinct_zones = false;
      unconstrained.leader_zones.clear();
      old->spaces.push_back({unconstrained, [this, id = group, prepare] { return recovery_.LoadSpace(id, prepare); }});
    }
    std::sort(report_.mutable_spaces()->begin(), report_.mutable_spaces()->end());
    std::sort(report_.mutable_missing_spaces()->begin(), report_.mutable_missing_spaces()->end());
    return Status::Ok();
  }

  std::string SpaceName(GroupId group) {
    if (group == coord::kSystemGroup) return std::string(coord::kDefaultSpace);
    const coord::Space* row = recovery_.machine().spaces().Find(group);
    return row != nullptr ? row->name : "(" + Hex(group.value) + ")";
  }

  void AddTransactions() {
    constexpr std::array kStates = {"partial", "rolled back", "undecided", "decision lost"};
    for (const spaces::IncompleteTransaction& found : promotion_.IncompleteTransactions()) {
      v1::PromotionReport::Transaction& transaction = *report_.add_transactions();
      transaction.set_id(found.id);
      transaction.set_state(kStates.at(static_cast<std::size_t>(found.state)));
      for (const GroupId group : found.present_in) transaction.add_present_in(SpaceName(group));
      for (const GroupId group : found.missing_in) transaction.add_missing_in(SpaceName(group));
      for (const std::string& database : found.databases) transaction.add_databases(database);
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
    coord::PlacementPolicy policy = recovery_.machine().spaces().policy();
    for (coord::MemberInfo member : recovery_.machine().members()) {
      const bool is_self = member.id == cluster_.self;
      const std::vector<Member> addresses = AddressesOf({member});
      const bool joins = policy.RoleOf(member.name, member.learner) == coord::NodeRole::kStandby &&
                         policy.ZoneOf(member.name) == policy.ZoneOf(self->name) && !addresses.empty();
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
    return recovery_.system_group().Execute({{}, coord::PutPolicy{coord::EncodeRow(policy)}}).status();
  }

  env::Disk& disk_;
  const PromoteOptions& options_;
  const ClusterFile cluster_;
  const std::int64_t wall_ns_ = env::PosixClock().WallNs();
  const ScratchDirectory scratch_{options_.data_dir + "/recovery.scratch"};
  NodeRecovery recovery_{disk_, options_.data_dir, scratch_.path(), options_.committed};
  spaces::Promotion promotion_;
  v1::PromotionReport report_;
};

std::string TransactionLine(const v1::PromotionReport::Transaction& transaction) {
  std::string line = "  " + ShellQuote(transaction.id()) + ": " + transaction.state();
  if (!transaction.present_in().empty()) line += "; written in " + ListOf(transaction.present_in());
  if (!transaction.missing_in().empty()) line += "; not written in " + ListOf(transaction.missing_in());
  if (!transaction.databases().empty()) line += "; has the databases " + ListOf(transaction.databases());
  if (transaction.state() == "decision lost")
    line +=
        "\n    It has committed. Run: quorate dtx resolve " + ShellQuote(transaction.id()) + " commit --why promotion";
  return line + "\n";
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
  if (!report.joining_nodes().empty())
    text += "Standbys that join it as voters: " + ListOf(report.joining_nodes()) + "\n";
  text += "Leases and sessions ended: " + std::to_string(report.sessions_ended()) + ". All locks are free.\n";
  text += report.transactions().empty() ? "Every transaction across spaces is whole, or absent from all spaces.\n"
                                        : "These transactions may have been acknowledged, and are not whole:\n";
  for (const auto& transaction : report.transactions()) text += TransactionLine(transaction);
  if (report.transactions_omitted() != 0) text += "  and " + std::to_string(report.transactions_omitted()) + " more\n";
  if (!report.old_data_path().empty())
    text += "The node's earlier data, and this report as " + std::string(kPromotionFile) + ", are in " +
            ShellQuote(report.old_data_path()) + ".\n";
  return text +
         "\nNext steps:\n"
         "  1. Keep clients away from the old site. It stops when it reaches this node, and may serve until then.\n"
         "  2. If transactions use SQL databases, decide each open one: quorate dtx resolve ID commit|abort\n"
         "     Then run this, which rolls back all that are still open: quorate dtx resolve --restored\n"
         "  3. Add the old site's machines again, for example: quorate member add NAME --peer HOST:PORT --role "
         "standby\n";
}

}  // namespace quorate::server
