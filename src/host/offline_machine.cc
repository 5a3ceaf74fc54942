#include "host/offline_machine.h"

#include <optional>
#include <string>

namespace quorate::host {
namespace {

using replica::SnapshotRow;

constexpr std::size_t kWalkBytes = 256 << 10;

Status TooSlow() {
  return Status::Internal("the temporary state cannot be written or read: is its disk full?");
}

}  // namespace

Status OfflineMachine::Await(const std::function<void(std::function<void(Status)>)>& begin) {
  std::optional<Status> status;
  begin([&status](Status ended) { status = std::move(ended); });
  return run_until_([&status] { return status.has_value(); }) ? status.value_or(Status()) : TooSlow();
}

Status OfflineMachine::Install(LogIndex last, std::uint64_t state_hash,
                               const std::function<Status(const Visit&)>& walk) {
  const std::unique_ptr<replica::SnapshotSink> sink = machine_->BeginInstall(last);
  if (sink == nullptr) return Status::Internal("the state machine takes no snapshot");
  RETURN_IF_ERROR(walk([&](std::vector<SnapshotRow> rows) {
    return Await([&](auto done) { sink->Add(std::move(rows), std::move(done)); });
  }));
  return Await([&](auto done) { sink->Finish(state_hash, std::move(done)); });
}

Result<std::unique_ptr<replica::Outcome>> OfflineMachine::ApplyEntry(const consensus::Entry& entry) {
  bool ready = false;
  while (!machine_->Prepare(entry, [&ready] { ready = true; })) {
    RETURN_IF_ERROR(machine_->halted());
    if (!run_until_([&ready] { return ready; })) return TooSlow();
    ready = false;
  }
  return machine_->Apply(entry);
}

Result<coord::CommandOutcome> OfflineMachine::Execute(coord::Command command) {
  constexpr consensus::Ballot kAfterAllLeaders{UINT64_MAX, {}};  // The command must not count as late.
  command.envelope.group = group_;
  command.envelope.auth_revision = coord::ServerIdentity().auth_revision;
  std::string encoded = coord::EncodeCommand(command);
  coord::StampCommand(encoded, 0, command.envelope.wall_time_ns, kAfterAllLeaders);
  ASSIGN_OR_RETURN(
      const std::unique_ptr<replica::Outcome> applied,
      ApplyEntry({machine_->applied().Next(), {}, consensus::EntryKind::kCommand, {}, Bytes(std::move(encoded))}));
  auto& outcome = dynamic_cast<coord::CommandOutcome&>(*applied);
  RETURN_IF_ERROR(outcome.status);
  return std::move(outcome);
}

Status OfflineMachine::Walk(const Visit& visit, store::Table first) {
  const std::shared_ptr<replica::SnapshotSource> source = machine_->OpenSnapshot();
  if (source == nullptr) return Status::Internal("the state machine gives no snapshot");
  auto table = static_cast<std::uint8_t>(first);
  std::string key;
  for (;;) {
    std::vector<SnapshotRow> rows;
    RETURN_IF_ERROR(Await([&](auto done) {
      source->Read(table, key, kWalkBytes, [&rows, done](Result<std::vector<SnapshotRow>> read) {
        const Status status = read.status();
        if (read.ok()) rows = *std::move(read);
        done(status);
      });
    }));
    if (rows.empty()) return Status::Ok();
    table = rows.back().table;
    key = rows.back().key;
    RETURN_IF_ERROR(visit(std::move(rows)));
  }
}

Status OfflineMachine::FlushAndClose() {
  RETURN_IF_ERROR(Await([this](auto done) { machine_->FlushAll(std::move(done)); }));
  machine_.reset();
  engine_.reset();
  return Status::Ok();
}

}  // namespace quorate::host
