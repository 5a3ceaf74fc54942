#include "backup/restore/keyspace_handover.h"

#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <system_error>
#include <utility>

#include "base/time_units.h"
#include "store/engine_rocksdb/rocks_engine.h"
#include "store/state_verifier.h"
#include "store/write_buffer.h"

namespace quorate::server {
namespace {

using store::Table;

// Returns the batch that turns the small tables of `view` into `small_rows`.
Result<store::EngineBatch> ReplacementBatch(const store::EngineView& view, const replica::SnapshotHeader& header,
                                            const std::vector<replica::SnapshotRow>& small_rows) {
  std::map<std::pair<Table, std::string>, std::optional<Bytes>> writes;
  for (const Table table : store::kReplicatedTables) {
    if (table >= Table::kKv) break;
    RETURN_IF_ERROR(view.Scan(table, {}, {}, [&writes, table](std::string_view key, std::string_view) {
      writes.try_emplace({table, std::string(key)}, std::nullopt);
      return true;
    }));
  }
  for (const replica::SnapshotRow& row : small_rows) writes[{static_cast<Table>(row.table), row.key}] = row.value;

  // This row is read again, because compaction may have removed more records since `small_rows` were read.
  ASSIGN_OR_RETURN(const std::optional<Bytes> stored, view.Get(Table::kLocal, store::LocalState::kKey));
  std::optional<store::LocalState> local = stored ? store::LocalState::Decode(stored->view()) : std::nullopt;
  if (!local) return Status::DataLoss("the converted keyspace has lost its bookkeeping");
  local->hash = header.state_hash;
  writes[{Table::kLocal, std::string(store::LocalState::kKey)}] = Bytes(local->Encode());

  store::EngineBatch batch;
  batch.applied = header.meta.last;
  for (auto& [place, value] : writes) batch.writes.push_back({place.first, place.second, std::move(value)});
  return batch;
}

Status ReplaceSmallTables(const std::string& directory, const replica::SnapshotHeader& header,
                          const std::vector<replica::SnapshotRow>& small_rows) {
  env::AsioExecutor executor;
  store::RocksOptions options;
  options.directory = directory;
  ASSIGN_OR_RETURN(const auto engine, store::RocksEngine::Open(std::move(options), executor));
  ASSIGN_OR_RETURN(store::EngineBatch batch, ReplacementBatch(*engine->Pin(), header, small_rows));

  std::optional<Status> written;
  engine->Write([batch = std::move(batch)]() mutable { return std::move(batch); },
                [&written](Status status) { written = std::move(status); });
  executor.RunUntil([&] { return written.has_value() || engine->out_of_room(); }, kHour);
  return written.value_or(Status::ResourceExhausted("the converted keyspace cannot be written: is its disk full?"));
}

// Opens the keyspace as a node would, and reads every row and value back from the disk.
Status Verify(const std::string& directory, const replica::SnapshotHeader& header) {
  ASSIGN_OR_RETURN(const std::unique_ptr<ReplayMachine> opened, ReplayMachine::Open(directory));
  if (opened->machine().applied() != header.meta.last || opened->machine().revision() != header.revision) {
    return Status::DataLoss("the converted keyspace differs from the state that was replayed");
  }

  store::StateVerifier verifier;
  RETURN_IF_ERROR(opened->Walk([&verifier](const std::vector<replica::SnapshotRow>& rows) {
    for (const replica::SnapshotRow& row : rows) {
      RETURN_IF_ERROR(verifier.Add(static_cast<Table>(row.table), row.key, row.value.view()));
    }
    return Status();
  }));
  return verifier.CheckAll(header.state_hash);
}

}  // namespace

Status HandOverKeyspace(ReplayMachine& machine, const replica::SnapshotHeader& header,
                        const std::vector<replica::SnapshotRow>& small_rows, const std::string& target) {
  ASSIGN_OR_RETURN(const std::string directory, machine.Close());
  RETURN_IF_ERROR(ReplaceSmallTables(directory, header, small_rows));
  RETURN_IF_ERROR(Verify(directory, header));

  std::error_code error;
  std::filesystem::rename(directory, target, error);
  return error ? Status::Internal("cannot rename " + directory + " to " + target + ": " + error.message()) : Status();
}

}  // namespace quorate::server
