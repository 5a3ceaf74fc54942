// `quorate snapshot`: save the state of a running cluster, look at a saved one.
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

#include "backup/etcd/state.h"
#include "backup/restore/progress.h"
#include "backup/restore/restore_spaces.h"
#include "base/hex.h"
#include "cli/admin/commands.h"
#include "cli/admin/snapshot/backup_folder.h"
#include "cli/admin/snapshot/content_columns.h"
#include "cli/admin/snapshot/snapshot_parts.h"
#include "cli/admin/space/transfer.h"
#include "cli/common/connection.h"
#include "cli/common/incoming_file.h"
#include "cli/common/interrupt.h"
#include "cli/common/json.h"
#include "cli/common/table.h"
#include "coord/space/rows.h"
#include "host/snapshot_check.h"
#include "replica/snapshot_file.h"
#include "store/engine.h"
#include "store/record.h"

namespace quorate::cli {
namespace {

constexpr double kPinningSeconds = 60;
constexpr std::size_t kReadBytes = 1 << 20;

struct SaveArguments {
  ConnectionArguments connection;
  std::string file;
  BackupPlan plan;
  bool all_spaces = false;
  std::string ignore;
};
struct StatusArguments {
  std::string file;
  bool json = false;
};

// Those that the table of a saved `default` names.
void NoteSpaces(const std::vector<replica::SnapshotRow>& rows, std::vector<std::string>* names) {
  for (const replica::SnapshotRow& row : rows) {
    if (row.table != static_cast<std::uint8_t>(store::Table::kSpace)) continue;
    const std::optional<coord::Space> one = coord::DecodeSpaceRow(row.value.view());
    if (one && one->phase == coord::Space::Phase::kServing) names->push_back(one->name);
  }
}

int SaveAllTo(const std::string& path, client::EtcdClient& client, const SaveArguments& arguments) {
  v1::PinRequest request;
  for (const std::string_view name : SplitList(arguments.ignore)) request.add_ignore(std::string(name));
  const Result<v1::BackupParts> parts = space::SaveSpaces(client, request, path);
  if (!parts.ok()) return Fail("snapshot save", parts.status());
  if (arguments.connection.json) {
    std::puts(JsonObject().AddBytes("file", path).Add("spaces", parts->parts_size() - 1).Line().c_str());
  } else {
    std::printf("%s: default, and other spaces: %d\n", path.c_str(), parts->parts_size() - 1);
  }
  return kExitGood;
}

// None, and nothing is saved: this is a schedule, whose warnings nobody reads, and the cluster has other spaces.
std::optional<int> SaveOneTo(const std::string& path, client::EtcdClient& client, const SaveArguments& arguments) {
  IncomingFile file(path);
  const Status opened = file.Open();
  if (!opened.ok()) return FailToRun("snapshot save", opened.message());
  replica::SnapshotReader saved({.content = host::MakeStateHashCheck});  // checks it on the way
  std::vector<std::string> others;
  const auto too_little = [&] { return !others.empty() && !arguments.plan.folder.empty(); };
  std::optional<server::ProgressStep> step(std::in_place, "Saving the snapshot");
  Status status = client.Snapshot([&](const etcdserverpb::SnapshotResponse& piece) {
    if (Interrupted() != 0) return Status(StatusCode::kCancelled, "interrupted");
    RETURN_IF_ERROR(saved.Add(piece.blob()));
    NoteSpaces(saved.TakeRows(), &others);
    if (too_little()) return Status(StatusCode::kCancelled, "there are other spaces");
    step->set_remaining_bytes(piece.blob().size() + piece.remaining_bytes());
    step->Advance(piece.blob().size());
    return file.Append(piece.blob());
  });
  step.reset();
  if (too_little()) return std::nullopt;
  if (status.ok()) status = saved.Finish();
  if (status.ok()) status = file.Commit();
  if (!status.ok()) return Fail("snapshot save", status);
  if (!others.empty()) {
    std::ranges::sort(others);
    std::fprintf(stderr, "warning: this is the space default alone. --all-spaces saves these too: %s\n",
                 server::AbbreviateNames(others).c_str());
  }
  const std::string hash = HexBytes(saved.digest());
  if (arguments.connection.json) {
    JsonObject line;
    line.Add("file", path).Add("bytes", saved.offset()).Add("sha256", hash);
    line.Add("revision", std::int64_t{saved.header()->revision});
    line.Add("endpoint", client.current().ToString());
    std::puts(line.Line().c_str());
  } else {
    std::printf("%s: %llu bytes, revision %lld, SHA-256 %s\n", path.c_str(),
                static_cast<unsigned long long>(saved.offset()), static_cast<long long>(saved.header()->revision),
                hash.c_str());
  }
  return kExitGood;
}

int SaveTo(const std::string& path, client::EtcdClient& client, const SaveArguments& arguments) {
  if (arguments.all_spaces) return SaveAllTo(path, client, arguments);
  if (const std::optional<int> exit = SaveOneTo(path, client, arguments)) return *exit;
  ConnectionArguments patient = arguments.connection;
  patient.timeout_seconds = std::max(patient.timeout_seconds, kPinningSeconds);
  const Result<client::ClientOptions> options = OptionsOf(patient);
  if (!options.ok()) return FailToRun("snapshot save", options.status().message());
  client::EtcdClient same_member({client.current()}, *options);
  return SaveAllTo(path, same_member, arguments);
}

// From a member that has all that was acknowledged: the stale state of one that is cut off would push good backups out.
int SaveCurrent(const std::string& path, const SaveArguments& arguments) {
  const Result<std::vector<client::Endpoint>> endpoints = Endpoints(arguments.connection);
  if (!endpoints.ok()) return FailToRun("snapshot save", endpoints.status().message());
  const Result<client::ClientOptions> options = OptionsOf(arguments.connection);
  if (!options.ok()) return FailToRun("snapshot save", options.status().message());
  etcdserverpb::MemberListRequest barrier;
  barrier.set_linearizable(true);
  Status current;
  for (const client::Endpoint& endpoint : *endpoints) {
    client::EtcdClient client({endpoint}, *options);
    current = client.MemberList(barrier).status();
    if (current.ok()) return SaveTo(path, client, arguments);
  }
  return Fail("snapshot save", current);
}

int Save(const SaveArguments& arguments) {
  if (arguments.file.empty() == arguments.plan.folder.empty())
    return FailToRun("snapshot save", "say where to: FILE, or --to FOLDER");
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(arguments.connection);
  if (!client.ok()) return FailToRun("snapshot save", client.status().message());
  if (!arguments.file.empty()) {
    server::ProgressDisplay progress;
    return SaveTo(arguments.file, **client, arguments);
  }
  return SaveBackups(arguments.plan, [&arguments](const std::string& path) { return SaveCurrent(path, arguments); });
}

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
  std::fputs((arguments.json ? JsonObject().Add("spaces", spaces).Line() + "\n" : table.Text()).c_str(), stdout);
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
  return kExitGood;
}

}  // namespace

Status SaveEtcdSnapshot(client::EtcdClient& client, const std::string& path) {
  IncomingFile file(path);
  RETURN_IF_ERROR(file.Open());
  const auto add = [&file](const etcdserverpb::SnapshotResponse& piece) { return file.Append(piece.blob()); };
  RETURN_IF_ERROR(client.Snapshot(add, true));
  const auto saved = server::etcd_file::EtcdFileReader::Open(path + ".part");
  RETURN_IF_ERROR(saved.status());
  if ((*saved)->digest().empty()) return Status::DataLoss("what arrived has no SHA-256 at its end");
  return file.Commit();
}

Result<SnapshotSummary> Summarize(const std::string& path) {
  KeyCount count;
  const Result<SeenFile> seen = ReadOurFile(path, &count);
  if (!seen.ok()) return seen.status();
  return SnapshotSummary{static_cast<std::uint32_t>(seen->header.state_hash), seen->header.revision, count.records(),
                         seen->bytes};
}

void AddSnapshot(CLI::App& app, Action* action) {
  CLI::App* snapshot = app.add_subcommand("snapshot", "Save, inspect and restore snapshots of a cluster.");
  snapshot->require_subcommand(1);

  auto saving = std::make_shared<SaveArguments>();
  CLI::App* save = snapshot->add_subcommand("save", "Save the state of a running cluster to a file.");
  save->add_option("FILE", saving->file, "output file; written to FILE.part first");
  CLI::Option* to = save->add_option("--to", saving->plan.folder,
                                     "save to quorate-<UTC time>.snap in this directory instead of FILE");
  to->type_name("FOLDER");
  save->add_option("--every", saving->plan.interval_seconds,
                   "keep running and save a snapshot at this interval, like 1h")
      ->check(CLI::Range(1, 366 * 86'400))
      ->needs(to);
  save->add_option("--keep", saving->plan.keep_count,
                   "number of newest snapshots to keep; older ones are deleted (default: keep all)")
      ->check(CLI::Range(1, 1'000'000))
      ->needs(to);
  CLI::Option* all =
      save->add_flag("--all-spaces", saving->all_spaces, "save all spaces in one file, at a single point in time");
  save->add_option("--ignore", saving->ignore, "comma-separated spaces to skip")->needs(all);
  AddEndpointOptions(*save, &saving->connection);
  AddDataDirOption(*save, &saving->connection);
  save->add_option("--timeout", saving->connection.timeout_seconds, "fail if no data arrives for this long")
      ->check(CLI::Range(0.001, 86400.0))
      ->capture_default_str();
  save->footer(
      "Saves the current state of the first endpoint that responds, without blocking\n"
      "writes. The file is verified as it arrives. With --to, all spaces are saved, and\n"
      "only from a member that is in contact with the majority.\n"
      "Examples:\n"
      "  quorate snapshot save --to /var/backups/quorate --every 1h --keep 24\n"
      "  quorate snapshot save backup.snap --endpoints 10.0.0.1:2379,10.0.0.2:2379");
  save->callback([save, saving, action] {
    if (saving->all_spaces && save->count("--timeout") == 0) saving->connection.timeout_seconds = kPinningSeconds;
    *action = [saving] { return Save(*saving); };
  });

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
