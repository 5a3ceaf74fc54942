#include "agent/agent_state.h"

#include <algorithm>

#include "base/crc32c.h"
#include "base/hex.h"
#include "base/log.h"
#include "env/posix/posix_disk.h"
#include "frontend/consul/input.h"
#include "toolkit/json.h"

namespace quorate::cli::consul {
namespace {

constexpr char kStateFile[] = "agent.json", kTempStateFile[] = "agent.json.part", kJournalFile[] = "agent.journal";
constexpr char kReportsFile[] = "agent.reports";
constexpr int kStateFormat = 2;  // Version 0.7 ignores the checksums and reports, so a downgrade is possible.
constexpr std::uint64_t kJournalBytesMin = 64 << 10;

// Returns the end of a line, given all that precedes it.
std::string ChecksumSuffix(std::string_view fields) {
  return R"(,"crc32c":")" + Hex(Crc32c(fields), 8) + "\"}\n";
}

bool HasValidChecksum(std::string_view line) {
  const std::size_t suffix_bytes = std::min(ChecksumSuffix("").size(), line.size());
  return line.ends_with(ChecksumSuffix(line.substr(0, line.size() - suffix_bytes)));
}

// A crash can cut the last line short, or leave zeros in it. Any other defect is damage to an acknowledged change.
bool IsTornLine(std::string_view line) {
  if (line.front() == '\0' || line.back() == '\0' || line.find(std::string(2, '\0')) != line.npos) return true;
  return line.back() != '\n' && !HasValidChecksum(std::string(line.substr(0, line.size() - 1)) + "\n");
}

EntryToken ReadEntryToken(frontend::consul::Value json) {
  return json ? EntryToken(json.Base64()) : std::nullopt;
}

std::optional<TtlReport> ReadTtlReport(frontend::consul::Value json) {
  if (!json) return std::nullopt;
  return TtlReport{json["status"].Text(), json["output"].Base64(), json["ExpiresNs"].Number(),
                   ReadEntryToken(json["token"])};
}

template <class Record>
Status ReadStoredRecord(frontend::consul::Value stored, Record* record) {
  std::optional<Record> unpacked = coord::consul::Unpack<Record>({Record::kKind, stored["record"].Base64()});
  if (!unpacked) return Status::DataLoss("a record is damaged");
  *record = *std::move(unpacked);
  return Status::Ok();
}

// Format 1 has only the checks that the agent runs, and the names of the entries that came from files.
Status LoadFormat1(frontend::consul::Input& input, AgentState* state) {
  for (const frontend::consul::Value& stored : input["checks"].Items()) {
    LocalEntry entry;
    RETURN_IF_ERROR(ReadStoredRecord(stored, &entry.check));
    if (const std::string token = stored["token"].Base64(); !token.empty()) entry.token = token;
    state->Put(EntryKey::OfCheck(entry.check.id), entry);
  }
  for (const frontend::consul::Value& stored : input["files"].Items()) {
    const std::string name = stored["name"].Text(), id = name.substr(name.find('/') + 1);
    const EntryKey key = name.starts_with("check/") ? EntryKey::OfCheck(id) : EntryKey::OfService(id);
    state->Put(key, {.service = {.id = id}, .check = {.id = id}, .from_file = true, .removed = true});
  }
  state->header.adopting = true;
  return input.status("");
}

}  // namespace

Status AgentState::Open(const std::string& directory, env::Executor& executor, StateMirror* mirror) {
  ASSIGN_OR_RETURN(disk_, env::PosixDisk::Open(directory, executor));
  RETURN_IF_ERROR(disk_->Lock("agent.lock"));
  is_new_ = !disk_->Exists(kStateFile);
  if (const Status loaded = is_new_ ? Status::Ok() : Load(); !loaded.ok()) {
    return Status::DataLoss(directory + "/" + loaded.message() + ". To start without the stored state, delete " +
                            directory + "/" + kStateFile +
                            ". Then register again the services and checks that are not in a config file");
  }
  auto journal = disk_->Exists(kJournalFile) ? disk_->Open(kJournalFile) : disk_->Create(kJournalFile);
  RETURN_IF_ERROR(journal.status());
  journal_ = *std::move(journal);
  OpenReports();
  mirror_ = mirror;
  if (mirror_ == nullptr) header.mirrored = false;
  if (mirror_ != nullptr) RETURN_IF_ERROR(mirror_->Load(*this));
  if (has_journal_) {
    RETURN_IF_ERROR(SaveUnlessDiskIsFull());
    return unsaved_.empty() && header == saved_header_ ? CompactJournal() : Status::Ok();
  }
  RETURN_IF_ERROR(journal_->Truncate(0));  // Its contents belong to a snapshot that was deleted.
  RETURN_IF_ERROR(journal_->Sync());
  return WriteSnapshot();
}

Result<std::string> AgentState::ReadFile(const char* name) {
  if (!disk_->Exists(name)) return std::string();
  const Result<std::unique_ptr<env::File>> file = disk_->Open(name);
  const Result<std::uint64_t> size = file.ok() ? (*file)->Size() : file.status();
  return size.ok() ? (*file)->Read(0, *size) : size.status();
}

Status AgentState::Load() {
  const Result<std::string> snapshot = ReadFile(kStateFile), journal = ReadFile(kJournalFile);
  const auto in_file = [](const std::string& name, const Status& status) {
    return status.ok() ? status : Status::DataLoss(name + ": " + status.message());
  };
  RETURN_IF_ERROR(in_file(kStateFile, snapshot.ok() ? LoadObject(*snapshot) : snapshot.status()));
  RETURN_IF_ERROR(in_file(kJournalFile, journal.status()));
  for (std::string_view rest = *journal; has_journal_ && !rest.empty();) {
    const std::string_view line = rest.substr(0, std::min(rest.find('\n'), rest.size()) + 1);
    rest.remove_prefix(line.size());
    if (rest.empty() && IsTornLine(line)) break;
    RETURN_IF_ERROR(in_file(kJournalFile, LoadObject(line)));
    journal_bytes_ += line.size();
  }
  snapshot_bytes_ = snapshot->size();
  unsaved_.clear();
  saved_header_ = header;
  return Status::Ok();
}

Status AgentState::LoadObject(std::string_view text) {
  frontend::consul::Input input(text);
  const std::int64_t format = input["format"].Number();
  const bool predates_checksums = (format == 1 || format == 2) && !input["crc32c"];
  if (!predates_checksums && !HasValidChecksum(text)) return Status::DataLoss("the file is damaged (wrong checksum)");
  if (format == 1) return LoadFormat1(input, this);
  if (format > kStateFormat) return Status::DataLoss("format " + std::to_string(format) + " needs a newer version");
  has_journal_ = true;
  header = {input["node"].Text(),         input["NodeID"].Text(),   input["address"].Text(), input["adopting"].Bool(),
            input["ACLsDisabled"].Bool(), input["outdated"].Bool(), input["mirrored"].Bool()};
  for (const frontend::consul::Value& stored : input["entries"].Items()) {
    const EntryKey key{stored["kind"].Text() == "check", stored["id"].Base64()};
    Erase(key);
    if (!stored["record"]) continue;
    LocalEntry entry{.token = ReadEntryToken(stored["token"]),
                     .from_file = stored["FromFile"].Bool(),
                     .foreign = stored["foreign"].Bool(),
                     .removed = stored["removed"].Bool(),
                     .removal_token = ReadEntryToken(stored["RemovalToken"])};
    entry.report = ReadTtlReport(stored["report"]);
    RETURN_IF_ERROR(key.is_check ? ReadStoredRecord(stored, &entry.check) : ReadStoredRecord(stored, &entry.service));
    Put(key, std::move(entry));
  }
  return input.status("");
}

std::string AgentState::Encode(const std::set<EntryKey>& keys) const {
  std::vector<JsonObject> items;
  for (const EntryKey& key : keys) {
    JsonObject& item = items.emplace_back().Add("kind", key.is_check ? "check" : "service").Add("id", Base64(key.id));
    const LocalEntry* entry = Find(key);
    if (entry == nullptr) continue;
    item.Add("record", Base64((key.is_check ? Pack(entry->check) : Pack(entry->service)).bytes));
    if (entry->token) item.Add("token", Base64(*entry->token));
    item.Add("from_file", entry->from_file).Add("foreign", entry->foreign).Add("removed", entry->removed);
    if (entry->removal_token) item.Add("removal_token", Base64(*entry->removal_token));
    if (!entry->report) continue;
    JsonObject report;
    report.Add("status", entry->report->status).Add("output", Base64(entry->report->output));
    if (entry->report->client) report.Add("token", Base64(*entry->report->client));
    item.Add("report", report.Add("expires_ns", entry->report->expires_ns));
  }
  JsonObject object;
  object.Add("format", kStateFormat).Add("node", header.node).Add("node_id", header.node_id);
  object.Add("address", header.address).Add("adopting", header.adopting).Add("acls_disabled", header.acls_disabled);
  if (header.outdated) object.Add("outdated", true);
  if (header.mirrored) object.Add("mirrored", true);
  std::string fields = object.Add("entries", items).Line();
  fields.pop_back();  // The suffix closes the object.
  return fields + ChecksumSuffix(fields);
}

void AgentState::OpenReports() {
  unsaved_reports_.clear();
  const Result<std::string> text = is_new_ ? std::string() : ReadFile(kReportsFile);
  for (std::string_view rest = text.ok() ? *text : std::string_view(); !rest.empty();) {
    const std::string_view line = rest.substr(0, rest.find('\n') + 1);
    if (!HasValidChecksum(line)) break;
    frontend::consul::Input input(line);
    for (const frontend::consul::Value& stored : input["entries"].Items()) {
      const EntryKey key = EntryKey::OfCheck(stored["id"].Base64());
      if (Find(key) != nullptr) entries_.at(key).report = ReadTtlReport(stored["report"]);
    }
    rest.remove_prefix(line.size());
    reports_bytes_ += line.size();
  }
  auto file = disk_->Exists(kReportsFile) ? disk_->Open(kReportsFile) : disk_->Create(kReportsFile);
  if (file.ok() && (*file)->Truncate(reports_bytes_).ok()) reports_ = *std::move(file);
}

void AgentState::SaveReports() {
  if (unsaved_reports_.empty() || reports_ == nullptr) return;
  if (header.mirrored) {
    for (const EntryKey& key : unsaved_reports_) mirror_->SaveReport(key, FindLive(key));
  }
  if (reports_bytes_ > 4 * std::max(snapshot_bytes_, kJournalBytesMin) && reports_->Truncate(0).ok()) {
    reports_bytes_ = 0;
    for (const auto& [key, entry] : entries_) {
      if (entry.check.definition.ttl_ns != 0) unsaved_reports_.insert(key);
    }
  }
  const std::string line = Encode(unsaved_reports_);
  if (!reports_->Write(reports_bytes_, line).ok()) {  // An outdated report is worse than none.
    if (reports_->Truncate(0).ok()) reports_bytes_ = 0;
    return;
  }
  reports_bytes_ += line.size();
  unsaved_reports_.clear();
}

Status AgentState::Save() {
  SaveReports();
  if (unsaved_.empty() && header == saved_header_) return Status::Ok();
  if (header.mirrored) RETURN_IF_ERROR(mirror_->Save(*this, unsaved_));
  const std::string line = Encode(unsaved_);
  RETURN_IF_ERROR(journal_->Truncate(journal_bytes_));  // Drops what a failed attempt has left.
  RETURN_IF_ERROR(journal_->Write(journal_bytes_, line));
  RETURN_IF_ERROR(journal_->Sync());
  journal_bytes_ += line.size();
  unsaved_.clear();
  saved_header_ = header;
  return journal_bytes_ > std::max(snapshot_bytes_, kJournalBytesMin) ? CompactJournal() : Status::Ok();
}

Status AgentState::SaveUnlessDiskIsFull() {
  const bool identity_is_saved = header.node == saved_header_.node && header.node_id == saved_header_.node_id &&
                                 (saved_header_.adopting || !header.adopting);
  Status saved = Save();
  if (saved.code() != StatusCode::kResourceExhausted || !identity_is_saved) return saved;
  LogDebug("the agent's state is saved later: " + saved.message());
  return Status::Ok();
}

// A new snapshot only shortens the journal, so it can wait until the disk has space.
Status AgentState::CompactJournal() {
  Status written = WriteSnapshot();
  if (written.code() != StatusCode::kResourceExhausted) return written;
  LogWarn("the agent's journal is compacted later: " + written.message());
  return disk_->Exists(kTempStateFile) ? disk_->Remove(kTempStateFile) : Status::Ok();
}

Status AgentState::WriteSnapshot() {
  std::set<EntryKey> keys;
  for (const auto& entry : entries_) keys.insert(keys.end(), entry.first);
  const std::string text = Encode(keys);
  if (disk_->Exists(kTempStateFile)) RETURN_IF_ERROR(disk_->Remove(kTempStateFile));
  ASSIGN_OR_RETURN(const std::unique_ptr<env::File> file, disk_->Create(kTempStateFile));
  RETURN_IF_ERROR(file->Write(0, text));
  RETURN_IF_ERROR(file->Sync());
  RETURN_IF_ERROR(disk_->Rename(kTempStateFile, kStateFile));
  RETURN_IF_ERROR(disk_->SyncDirectory("."));
  snapshot_bytes_ = text.size();
  unsaved_.clear();
  saved_header_ = header;
  RETURN_IF_ERROR(journal_->Truncate(0));
  journal_bytes_ = 0;
  return journal_->Sync();
}

const LocalEntry* AgentState::Find(const EntryKey& key) const {
  const auto found = entries_.find(key);
  return found == entries_.end() ? nullptr : &found->second;
}

const LocalEntry* AgentState::FindLive(const EntryKey& key) const {
  const LocalEntry* entry = Find(key);
  return entry == nullptr || entry->removed ? nullptr : entry;
}

std::vector<EntryKey> AgentState::ChecksOf(const EntryKey& service) const {
  std::vector<EntryKey> keys;
  auto at = checks_by_service_.lower_bound({service, {}});
  for (; at != checks_by_service_.end() && at->first == service; ++at) keys.push_back(at->second);
  return keys;
}

void AgentState::Put(const EntryKey& key, LocalEntry entry) {
  Erase(key);
  if (!entry.check.service_id.empty()) checks_by_service_.emplace(EntryKey::OfService(entry.check.service_id), key);
  entries_.emplace(key, std::move(entry));
  unsaved_.insert(key);
}

void AgentState::SetReport(const EntryKey& key, std::optional<TtlReport> report) {
  entries_.at(key).report = std::move(report);
  unsaved_reports_.insert(key);
}

void AgentState::Erase(const EntryKey& key) {
  const auto old = entries_.extract(key);
  if (!old) return;
  if (old.mapped().report) unsaved_reports_.insert(key);
  checks_by_service_.erase({EntryKey::OfService(old.mapped().check.service_id), key});
  unsaved_.insert(key);
}

}  // namespace quorate::cli::consul
