// Registers `quorate snapshot`, and implements `quorate snapshot status`.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <unordered_set>
#include <utility>
#include <vector>

#include "backup/etcd/etcd_database_lock.h"
#include "backup/etcd/state.h"
#include "backup/restore/restore_spaces.h"
#include "base/hex.h"
#include "cli/admin/commands.h"
#include "cli/admin/snapshot/content_columns.h"
#include "cli/admin/snapshot/snapshot_parts.h"
#include "cli/common/rebuild_output.h"
#include "host/snapshot_check.h"
#include "replica/snapshot_file.h"
#include "store/engine.h"
#include "store/record.h"
#include "toolkit/connection.h"
#include "toolkit/json.h"
#include "toolkit/table.h"

namespace quorate::cli {
namespace {

constexpr std::size_t kReadBytes = 1 << 20;

struct StatusArguments {
  std::string file;
  bool json = false;
};

// etcd's keys that are there in the end: records come in the order in which they were made, so the last one of a key
// counts.
class KeyCount {
 public:
  void Add(const std::vector<replica::SnapshotRow>& rows) {
    others_.Add(rows);
    for (const replica::SnapshotRow& row : rows) {
      if (row.table != static_cast<std::uint8_t>(store::Table::kKv)) continue;
      ++records_;
      const std::optional<store::RecordRow> record = store::DecodeRow(row.value.view());
      if (!record || record->model != store::Model::kEtcd) continue;
      if (record->tombstone) {
        live_.erase(std::string(record->key));
      } else {
        live_.emplace(record->key);
      }
    }
  }
  std::uint64_t records() const { return records_; }
  std::uint64_t keys() const { return live_.size(); }
  const server::ContentCounts& others() const { return others_; }

 private:
  std::uint64_t records_ = 0;
  std::unordered_set<std::string> live_;
  server::ContentCounts others_;
};

struct SeenFile {
  replica::SnapshotHeader header;
  std::uint64_t bytes = 0;
  std::string digest;  // empty: it has none
};

Result<SeenFile> ReadEtcdFile(const std::string& path, KeyCount* count) {
  ASSIGN_OR_RETURN(const auto lock, server::etcd_file::DatabaseLock::Acquire(path));
  const Result<std::shared_ptr<server::etcd_file::EtcdState>> state = server::etcd_file::EtcdState::Open(path);
  if (!state.ok()) return state.status();
  RETURN_IF_ERROR((*state)->Walk([count](const std::vector<replica::SnapshotRow>& rows) {
    count->Add(rows);
    return Status::Ok();
  }));
  return SeenFile{(*state)->header(), (*state)->file().size_bytes(), (*state)->file().digest()};
}

Status ReadAll(std::ifstream& input, replica::SnapshotReader* reader, KeyCount* count) {
  std::string piece(kReadBytes, '\0');
  for (;;) {
    input.read(piece.data(), static_cast<std::streamsize>(piece.size()));
    const auto length = static_cast<std::size_t>(input.gcount());
    if (length == 0) return reader->Finish();
    RETURN_IF_ERROR(reader->Add(std::string_view(piece).substr(0, length)));
    count->Add(reader->TakeRows());
  }
}

Result<SeenFile> ReadOurFile(const std::string& path, KeyCount* count) {
  std::ifstream input(path, std::ios::binary);
  if (!input) return Status::NotFound(path + ": cannot be opened: " + std::string(std::strerror(errno)));
  replica::SnapshotReader reader({.content = host::MakeStateHashCheck});
  const Status read = ReadAll(input, &reader, count);
  if (!read.ok()) return Status(read.code(), path + ": " + read.message());
  return SeenFile{*reader.header(), reader.offset(), reader.digest()};
}

int ShowParts(const StatusArguments& arguments, const std::vector<server::SpaceFilePart>& parts) {
  Table table(WithContentTitles({"SPACE", "REVISION", "KEYS", "BYTES", "LOG ENTRIES", "TIME"}));
  std::vector<JsonObject> spaces;
  for (server::SpaceFilePart part : parts) {
    std::uint64_t entries = 0;
    KeyCount count;
    Status read = server::WalkPartLog(arguments.file, part, [&entries](const consensus::Entry&) {
      ++entries;
      return Status();
    });
    const std::uint64_t bytes = part.snapshot_bytes + std::exchange(part.log_bytes, 0);
    const Result<server::SourceState> state = read.ok() ? server::FromPart(arguments.file, part, {}) : read;
    if (!state.ok()) return Fail("snapshot status", state.status());
    read = state->walk([&count](const std::vector<replica::SnapshotRow>& rows) {
      count.Add(rows);
      return Status();
    });
    if (!read.ok()) return Fail("snapshot status", read);
    const std::string made = FormatTime(state->header.created_wall_ns);
    table.Add(WithContentCells({part.name(), std::to_string(state->header.revision), std::to_string(count.keys()),
                                std::to_string(bytes), std::to_string(entries), made},
                               count.others()));
    JsonObject& one = spaces.emplace_back().Add("name", part.name()).Add("revision", state->header.revision);
    one.Add("keys", count.keys()).Add("bytes", bytes).Add("log_entries", entries).Add("time", made);
    AddContentCounts(count.others(), one);
  }
  const Result<server::BackupIdentity> identity = server::ReadBackupIdentity(arguments.file);
  std::fputs(
      (arguments.json ? AddBackupIdentity(identity, JsonObject().Add("spaces", spaces)).Line() + "\n" : table.Text())
          .c_str(),
      stdout);
  if (!arguments.json) PrintBackupIdentity(identity);
  return kExitGood;
}

int ShowStatus(const StatusArguments& arguments) {
  const Result<std::vector<server::SpaceFilePart>> parts = server::ReadSpaceFileParts(arguments.file);
  if (!parts.ok()) return Fail("snapshot status", parts.status());
  if (!parts->empty()) return ShowParts(arguments, *parts);
  KeyCount count;
  const bool etcds = server::etcd_file::EtcdFileReader::Recognizes(arguments.file);
  const Result<SeenFile> seen = etcds ? ReadEtcdFile(arguments.file, &count) : ReadOurFile(arguments.file, &count);
  if (!seen.ok()) return Fail("snapshot status", seen.status());
  const replica::SnapshotHeader& header = seen->header;
  const std::string hash = HexBytes(seen->digest);
  const bool timed = header.created_wall_ns != 0;  // etcd's files do not say it
  const std::string made = timed ? FormatTime(header.created_wall_ns) : "-";
  if (arguments.json) {
    JsonObject line;
    line.Add("sha256", hash).Add("revision", std::int64_t{header.revision}).Add("keys", count.keys());
    line.Add("records", count.records()).Add("bytes", seen->bytes).AddHex("cluster_id", header.cluster.value);
    line.Add("applied_index", header.meta.last.value).Add("term", header.meta.ballot.number);
    line.Add("members", std::uint64_t{header.meta.members.voters.size()}).AddHex("state_hash", header.state_hash);
    line.Add("feature_level", header.feature_level).Add("time", made);
    AddBackupIdentity(server::ReadBackupIdentity(arguments.file), line);
    std::puts(AddContentCounts(count.others(), line).Line().c_str());
    return kExitGood;
  }
  Table table(WithContentTitles({"REVISION", "KEYS", "RECORDS", "BYTES", "CLUSTER", "APPLIED", "TIME"}));
  table.Add(WithContentCells(
      {std::to_string(header.revision), std::to_string(count.keys()), std::to_string(count.records()),
       std::to_string(seen->bytes), Hex(header.cluster.value), std::to_string(header.meta.last.value), made},
      count.others()));
  std::fputs(table.Text().c_str(), stdout);
  std::printf("SHA-256 %s\n", hash.c_str());
  PrintBackupIdentity(server::ReadBackupIdentity(arguments.file));
  return kExitGood;
}

}  // namespace

Result<SnapshotSummary> Summarize(const std::string& path) {
  KeyCount count;
  const Result<SeenFile> seen = ReadOurFile(path, &count);
  if (!seen.ok()) return seen.status();
  return SnapshotSummary{static_cast<std::uint32_t>(seen->header.state_hash), seen->header.revision, count.records(),
                         seen->bytes};
}

void AddSnapshot(CLI::App& app, Action* action, const std::vector<std::string>* tail) {
  CLI::App* snapshot = app.add_subcommand("snapshot", "Save, inspect and restore snapshots of a cluster.");
  snapshot->require_subcommand(1);

  AddSnapshotSave(*snapshot, action, tail);

  auto showing = std::make_shared<StatusArguments>();
  CLI::App* status = snapshot->add_subcommand("status", "Check a saved snapshot and summarize its contents.");
  status->add_option("FILE", showing->file, "snapshot saved by Quorate or etcdctl")->required();
  status->add_flag("--json", showing->json, "print one JSON object");
  status->footer(
      "Reads and checks every byte. Exit status is 1 if the file is damaged, truncated\n"
      "or not a snapshot.");
  status->callback([showing, action] { *action = [showing] { return ShowStatus(*showing); }; });

  AddSnapshotVerify(*snapshot, action);
  AddSnapshotRestore(*snapshot, action);
}

}  // namespace quorate::cli
