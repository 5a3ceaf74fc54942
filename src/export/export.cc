#include "export/export.h"

#include <array>
#include <cstdio>
#include <map>
#include <utility>

#include "backup/restore/content_counts.h"
#include "backup/restore/progress.h"
#include "backup/restore/restore_spaces.h"
#include "coord/consul/locks.h"
#include "coord/lock/rows.h"
#include "coord/space/rows.h"
#include "coord/txn/messages.h"
#include "coord/znode/paths.h"
#include "env/posix/posix_clock.h"
#include "export/source.h"
#include "export/writers.h"
#include "store/record.h"
#include "toolkit/interrupt.h"
#include "toolkit/json.h"
#include "toolkit/output.h"

namespace quorate::cli {
namespace {

struct FormatInfo {
  const char* command;
  store::Table table;  // The table whose writes the export must not miss.
};

constexpr std::array<FormatInfo, 3> kExportFormats = {{
    {"export etcd", store::Table::kKv},
    {"export zookeeper", store::Table::kZnode},
    {"export consul", store::Table::kConsul},
}};

struct Inventory {
  server::ContentCounts counts;
  std::map<ExportFormat, std::uint64_t> guards;  // By the kind of data that they protect.
  bool has_etcd_keys = false;
  bool has_open_transactions = false;
  std::vector<std::string> spaces;
};

ExportFormat FormatGuardedBy(const coord::Guard& guard) {
  if (guard.prefix.starts_with(coord::kZnodeGuardPrefix)) return ExportFormat::kZooKeeper;
  return guard.prefix.starts_with(coord::consul::kGuardPrefix) ? ExportFormat::kConsul : ExportFormat::kEtcd;
}

// The table also has finished attempts, watermarks and reservations, none of which holds a write.
bool IsPreparedIntent(const replica::SnapshotRow& row) {
  namespace txn = coord::cross_space;
  if (!row.key.starts_with('i')) return false;
  const std::optional<txn::Intent> intent = txn::Decode<txn::Intent>(row.value.view());
  return !intent || intent->state.stage == txn::Stage::kPrepared;
}

void AddToInventory(const replica::SnapshotRow& row, Inventory* inventory) {
  if (IsInTable(row, store::Table::kKv)) {
    const std::optional<store::RecordRow> record = store::DecodeRow(row.value.view());
    if (record && record->model == store::Model::kEtcd) inventory->has_etcd_keys = true;
  } else if (IsInTable(row, store::Table::kSpace)) {
    const std::optional<coord::Space> space = coord::DecodeSpaceRow(row.value.view());
    if (space && space->phase == coord::Space::Phase::kServing) inventory->spaces.push_back(space->name);
  } else if (IsInTable(row, store::Table::kIntent)) {
    if (IsPreparedIntent(row)) inventory->has_open_transactions = true;
  } else if (IsInTable(row, store::Table::kLock) && row.key.starts_with(static_cast<char>(coord::LockRow::kGuard))) {
    const std::optional<coord::Guard> guard = coord::DecodeFieldsRow<coord::Guard>(row.value.view());
    if (guard) ++inventory->guards[FormatGuardedBy(*guard)];
  } else {
    inventory->counts.Add({row});
  }
}

// Reads every row, and so verifies the whole source.
Result<Inventory> TakeInventory(const server::SourceState& state) {
  Inventory inventory;
  RETURN_IF_ERROR(ForEachRow(state, [&inventory](const replica::SnapshotRow& row) {
    AddToInventory(row, &inventory);
    return Status::Ok();
  }));
  return inventory;
}

// Adds the data that the writer of the format has not seen. The data of another protocol is no loss, because the
// command names its protocol. Nor are the other spaces, if the command names its space.
void ReportOtherData(const Inventory& inventory, const ExportArguments& arguments, WrittenExport* written) {
  const ExportFormat format = arguments.format;
  const server::ContentCounts& counts = inventory.counts;
  std::vector<std::string>& others = written->left_out;
  if (format != ExportFormat::kEtcd && inventory.has_etcd_keys)
    others.emplace_back("the etcd keys, which `quorate export etcd` writes");
  if (format != ExportFormat::kZooKeeper && counts.znodes != 0)
    others.push_back(CountOf(counts.znodes, "znode") + ", which `quorate export zookeeper` writes");
  if (format != ExportFormat::kConsul && counts.consul_keys + counts.consul_services != 0) {
    others.push_back(CountOf(counts.consul_keys, "Consul key") + " and " + CountOf(counts.consul_services, "service") +
                     ", which `quorate export consul` writes");
  }
  if (counts.locks != 0) others.push_back(CountOf(counts.locks, "held lock") + " of Quorate's own kind");

  if (const auto guards = inventory.guards.find(format); guards != inventory.guards.end())
    written->dropped.push_back(CountOf(guards->second, "guard") + ", so writes are no longer fenced");
  // A transaction writes only etcd keys here. It may have committed in its other spaces or databases already.
  if (format == ExportFormat::kEtcd && inventory.has_open_transactions)
    written->dropped.emplace_back("the open transactions, which `quorate dtx ls` lists");
  if (!inventory.spaces.empty()) {
    std::vector<std::string>& list = arguments.connection.space.empty() ? written->dropped : others;
    list.push_back("the other spaces (export each with --space, and this one with --space default): " +
                   server::AbbreviateNames(inventory.spaces));
  }
}

Status RequireNothingDropped(const WrittenExport& written) {
  if (written.dropped.empty()) return Status::Ok();
  for (const std::string& item : written.dropped)
    std::fprintf(stderr, "Cannot carry over %s.\n", Printable(item).c_str());
  return Status::FailedPrecondition(
      "the export would lack the data that is listed above; use --drop-unsupported to go on without it");
}

Result<WrittenExport> WriteFormat(const ExportArguments& arguments, const server::SourceState& state, Revision bump,
                                  StagingDirectory& staging) {
  if (arguments.format == ExportFormat::kEtcd) return WriteEtcdSnapshot(state, bump, staging);
  if (arguments.format == ExportFormat::kConsul) return WriteConsulSnapshot(state, bump, staging);
  return WriteZooKeeperDirectory(state, bump, arguments.zookeeper, staging);
}

Result<ExportSource> OpenExportSource(const ExportArguments& arguments, StagingDirectory& staging) {
  const std::string& space = arguments.connection.space;
  if (!arguments.backup.empty()) return OpenBackup(arguments.backup, space, staging);
  if (!arguments.data_directories.empty()) return OpenDataDirectories(arguments.data_directories, space, staging);
  return OpenCluster(arguments.connection, staging);
}

Status WithWayToAccept(const Status& status) {
  if (status.code() != StatusCode::kDataLoss) return status;
  return Status::DataLoss(status.message() + ". To export without those writes, use " + server::kAcceptLossFlag);
}

Result<Revision> ChooseBump(const ExportArguments& arguments, ExportSource* source) {
  if (!source->doubt.empty() && !arguments.accept_loss) return WithWayToAccept(Status::DataLoss(source->doubt));
  if (!source->doubt.empty()) std::fprintf(stderr, "warning: %s\n", Printable(source->doubt).c_str());

  // If the loss is accepted, a running cluster is not checked for later writes, so it must be assumed to have some.
  source->state.is_complete = source->doubt.empty() && !(arguments.accept_loss && source->confirm_unchanged);
  server::RestoreOptions options;
  options.bump = arguments.bump;
  options.now_ns = env::PosixClock().WallNs();
  options.progress = [](const std::string& line) { std::fprintf(stderr, "%s\n", line.c_str()); };
  server::WarnAboutBump(options, source->state);
  return server::PrepareBump(options, &source->state);
}

void PrintExport(const ExportArguments& arguments, Revision revision, const WrittenExport& written) {
  if (arguments.connection.json) {
    JsonObject line;
    line.AddBytes("path", arguments.target).Add("revision", revision).Add("continues_from", written.continues_from);
    PrintLine(
        line.Add("contents", written.contents).Add("left_out", written.left_out).Add("needs", written.needs).Line());
    return;
  }

  PrintLine("Exported revision " + std::to_string(revision) + " to " + Printable(arguments.target) + ": " +
            written.contents + ".");
  if (written.continues_from != revision)
    PrintLine("The server continues from " + std::to_string(written.continues_from) + ".");
  for (const std::string& item : written.left_out) PrintLine("Not carried over: " + Printable(item) + ".");
  for (const std::string& step : written.needs) PrintLine(step);
}

Status Export(const ExportArguments& arguments, const FormatInfo& format, StagingDirectory& staging) {
  ASSIGN_OR_RETURN(ExportSource source, OpenExportSource(arguments, staging));
  ASSIGN_OR_RETURN(const Revision bump, ChooseBump(arguments, &source));
  ASSIGN_OR_RETURN(const Inventory inventory, TakeInventory(source.state));
  ASSIGN_OR_RETURN(WrittenExport written, WriteFormat(arguments, source.state, bump, staging));
  ReportOtherData(inventory, arguments, &written);
  if (!arguments.drop_unsupported) RETURN_IF_ERROR(RequireNothingDropped(written));
  written.left_out.insert(written.left_out.begin(), written.dropped.begin(), written.dropped.end());

  if (source.confirm_unchanged && !arguments.accept_loss)
    RETURN_IF_ERROR(WithWayToAccept(source.confirm_unchanged(format.table)));
  RETURN_IF_ERROR(staging.Publish());
  PrintExport(arguments, source.state.header.revision, written);
  return Status::Ok();
}

}  // namespace

int RunExport(const ExportArguments& arguments) {
  const FormatInfo& format = kExportFormats.at(static_cast<std::size_t>(arguments.format));
  CatchInterrupts();  // The temporary files hold secrets, so they are removed after Ctrl-C too.
  CatchHangup();
  const Result<std::unique_ptr<StagingDirectory>> staging = StagingDirectory::Create(arguments.target);
  if (!staging.ok()) return FailToRun(format.command, Printable(staging.status().message()));

  const server::ProgressDisplay progress;
  const Status exported = Export(arguments, format, **staging);
  return exported.ok() ? kExitGood : Fail(format.command, exported);
}

}  // namespace quorate::cli
