#include "agent/consul_files.h"

#include <openssl/evp.h>
#include <openssl/md5.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <limits>
#include <ranges>
#include <utility>

#include "agent/catalog_requests.h"
#include "agent/local_change.h"
#include "base/hex.h"
#include "base/log.h"
#include "base/quantities.h"
#include "base/time_units.h"
#include "env/posix/posix_disk.h"
#include "env/posix/text_file.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/routes/agent_responses.h"
#include "frontend/consul/text_util.h"
#include "node/process/lock_out.h"
#include "toolkit/consul/definitions.h"
#include "toolkit/output.h"

namespace quorate::cli::consul {
namespace {

constexpr char kServicesFolder[] = "services", kChecksFolder[] = "checks", kReportsFolder[] = "checks/state";
constexpr char kIncompleteFile[] = "quorate.part";  // Consul would load it if it were in one of those folders.
constexpr std::int64_t kNsPerSecond = kSecond;

// Consul 1.8 knows only these names. Later versions read them, and rename the files.
std::string StoredPathOf(const std::string& folder, std::string_view id) {
  std::string digest(MD5_DIGEST_LENGTH, '\0');
  EVP_Q_digest(nullptr, "MD5", nullptr, id.data(), id.size(), reinterpret_cast<unsigned char*>(digest.data()), nullptr);
  return folder + "/" + HexBytes(digest);
}

// Consul rejects a field that it does not know, so those of later versions are written only if they are set.
void WriteCheckType(frontend::consul::Output& out, const coord::consul::Check& check) {
  const coord::consul::CheckDefinition& definition = check.definition;
  out.Object("ChkType").Text("CheckID", check.id).Text("Name", check.name).Text("Notes", check.notes);
  out.Text("HTTP", definition.http).Text("Method", definition.method).TextIfNotEmpty("Body", definition.body);
  std::map<std::string, coord::consul::Strings> headers;
  for (const auto& [name, value] : frontend::consul::HeaderOf(definition)) headers[name].push_back(value);
  out.Object("Header");
  for (const auto& [name, values] : headers) out.Key(name).List({}, values);
  out.End();

  out.Text(frontend::consul::IsUdp(definition) ? "UDP" : "TCP", definition.tcp);
  out.Text("GRPC", definition.grpc).Bool("GRPCUseTLS", definition.grpc_tls);
  out.Bool("TLSSkipVerify", definition.tls_skip_verify);
  out.TextIfNotEmpty("TLSServerName", frontend::consul::ServerNameOf(definition));
  if (frontend::consul::UsesTcpWithTls(definition)) out.Bool("TCPUseTLS", true);
  if (!frontend::consul::FollowsRedirects(definition)) out.Bool("DisableRedirects", true);

  out.Text("AliasNode", definition.alias_node).Text("AliasService", definition.alias_service);
  out.Number("Interval", definition.interval_ns).Number("Timeout", definition.timeout_ns);
  out.Number("TTL", definition.ttl_ns).Number("DeregisterCriticalServiceAfter", definition.deregister_after_ns);
  out.Signed("SuccessBeforePassing", definition.successes_before_passing);
  out.Signed("FailuresBeforeCritical", definition.failures_before_critical);
  const std::int64_t failures_before_warning = frontend::consul::FailuresBeforeWarning(definition);
  if (failures_before_warning != definition.failures_before_critical)
    out.Signed("FailuresBeforeWarning", failures_before_warning);
  out.Signed("OutputMaxSize", definition.output_max).End();
}

// A check that this agent cannot run becomes a foreign one, which is critical.
void ReadStoredCheck(frontend::consul::Value stored, const std::string& file, LocalEntry* entry) {
  const frontend::consul::Value json = stored["Check"];
  const std::string id = json["CheckID"].Text(), service = json["ServiceID"].Text();
  const coord::consul::Check maintenance = frontend::consul::MaintenanceCheck("", service, json["Notes"].Text());
  if (id == maintenance.id) {
    entry->check = maintenance;
    return;
  }

  const Result<AgentDefinition> definition = ParseStoredCheck(stored);
  if (definition.ok()) {
    entry->check = definition->checks.front();
    return;
  }
  LogWarn(Printable("the check in " + file + " is critical: " + definition.status().message()));
  entry->foreign = true;
  entry->check = {.id = id,
                  .name = json["Name"].Text(),
                  .status = coord::consul::kCritical,
                  .notes = json["Notes"].Text(),
                  .service_id = service,
                  .type = json["Type"].Text()};
}

}  // namespace

bool ConsulRanLast(const std::string& consul_dir, const std::string& agent_dir) {
  std::error_code missing;  // The time of a missing file is the earliest there is.
  const auto time_of = [&missing](const std::string& file) { return std::filesystem::last_write_time(file, missing); };
  const auto consul = std::max(time_of(consul_dir + "/node-id"), time_of(consul_dir + "/" + kConsulGossipFile));
  return consul > std::max(time_of(agent_dir + "/agent.json"), time_of(agent_dir + "/agent.journal"));
}

Status ConsulFiles::Load(AgentState& state) {
  Entries entries;
  RETURN_IF_ERROR(ReadEntries(kServicesFolder, state, &entries));
  RETURN_IF_ERROR(ReadEntries(kChecksFolder, state, &entries));
  if (options_.consul_ran_last || state.header.mirrored || state.is_new()) ReplaceEntries(std::move(entries), state);
  RETURN_IF_ERROR(ReadReports(state));
  if (options_.consul_ran_last) RETURN_IF_ERROR(TakeNodeId(state));

  state.header.mirrored = false;
  const std::string& directory = options_.directory;
  if (::access(directory.c_str(), W_OK) != 0 || server::IsOpenForWriting(directory + "/" + kConsulGossipFile)) {
    LogWarn("Consul will not find what programs register from now on: " + directory + " is read-only, or in use");
    return Status::Ok();
  }

  ASSIGN_OR_RETURN(disk_, env::PosixDisk::Open(directory, executor_));
  std::set<EntryKey> keys(std::from_range, state.entries() | std::views::keys);
  keys.insert_range(files_ | std::views::keys);
  const Status saved = Save(state, keys);
  state.header.mirrored = saved.ok();
  if (!saved.ok()) LogWarn("Consul's files are not kept up to date until the next start: " + saved.message());
  return Status::Ok();
}

// A file that is skipped stays as it is, for Consul.
Status ConsulFiles::ReadEntries(const char* folder, const AgentState& state, Entries* entries) {
  ASSIGN_OR_RETURN(const std::vector<std::string> files, ListStoredFiles(options_.directory + "/" + folder));
  for (const std::string& file : files) {
    ASSIGN_OR_RETURN(const std::string text, env::ReadTextFile(file));
    frontend::consul::Input stored(text);
    const bool is_check = folder == std::string_view(kChecksFolder);
    LocalEntry entry;
    if (const std::string token = stored["Token"].Text(); !token.empty()) entry.token = token;
    if (!stored.status().ok()) {
      has_damaged_file_ = true;
    } else if (is_check) {
      ReadStoredCheck(stored.root(), file, &entry);
    } else {
      entry.service = frontend::consul::ParseStoredService(stored["Service"]);
      frontend::consul::RejectMeshFields(stored["Service"]);
    }

    const EntryKey key = is_check ? EntryKey::OfCheck(entry.check.id) : EntryKey::OfService(entry.service.id);
    if (key.id.empty() || IsReserved(key)) stored.root().Fail("it has no valid id");
    if (const Status read = stored.status(""); !read.ok()) {
      LogWarn(Printable(file + " is skipped: " + read.message()));
      continue;
    }

    // The journal knows more about an entry than the file can hold.
    const LocalEntry* known = state.FindLive(key);
    if (known != nullptr && !known->from_file && Render(key, *known) == text) entry = *known;
    files_[key] = {folder + file.substr(file.rfind('/')), Render(key, entry)};
    (*entries)[key] = std::move(entry);
  }
  return Status::Ok();
}

void ConsulFiles::ReplaceEntries(Entries entries, AgentState& state) {
  // A damaged file may be that of a failing check, which the journal or the catalog still has.
  if (has_damaged_file_ && options_.consul_ran_last) state.header.adopting = true;
  std::vector<EntryKey> gone;
  for (const auto& [key, entry] : state.entries()) {
    const bool has_no_file =
        entry.from_file || ((entry.removed || entry.foreign || has_damaged_file_) && !options_.consul_ran_last);
    if (!has_no_file && !entries.contains(key)) gone.push_back(key);
  }
  for (const EntryKey& key : gone) state.Erase(key);

  for (auto& [key, entry] : entries) {  // Services come first.
    const EntryKey service = EntryKey::OfService(entry.check.service_id);
    if (!service.id.empty() && state.FindLive(service) == nullptr && !options_.configured_services.contains(service)) {
      files_.erase(key);
      state.Erase(key);
      continue;
    }
    const LocalEntry* known = state.FindLive(key);
    if (known == nullptr || known->from_file || Render(key, *known) != files_.at(key).text)
      state.Put(key, std::move(entry));
  }
}

Status ConsulFiles::ReadReports(AgentState& state) {
  constexpr std::int64_t kSecondsMax = std::numeric_limits<std::int64_t>::max() / kNsPerSecond;
  for (const auto& [key, entry] : state.entries()) {
    if (options_.consul_ran_last && entry.report) state.SetReport(key, std::nullopt);
  }

  ASSIGN_OR_RETURN(const std::vector<std::string> files, ListStoredFiles(options_.directory + "/" + kReportsFolder));
  for (const std::string& file : files) {
    ASSIGN_OR_RETURN(const std::string text, env::ReadTextFile(file));
    frontend::consul::Input stored(text);
    const EntryKey key = EntryKey::OfCheck(stored["CheckID"].Text());
    report_paths_[key] = kReportsFolder + file.substr(file.rfind('/'));

    const LocalEntry* entry = state.FindLive(key);
    const TtlReport report{stored["Status"].Text(), stored["Output"].Text(),
                           std::clamp<std::int64_t>(stored["Expires"].Number(), 0, kSecondsMax) * kNsPerSecond};
    const bool is_ttl_check = entry != nullptr && entry->check.definition.ttl_ns != 0;
    if (options_.consul_ran_last && is_ttl_check && frontend::consul::IsValidCheckStatus(report.status))
      state.SetReport(key, report);
  }
  return Status::Ok();
}

Status ConsulFiles::TakeNodeId(AgentState& state) const {
  const std::string file = options_.directory + "/node-id";
  if (std::error_code ignored; !std::filesystem::exists(file, ignored)) return Status::Ok();
  ASSIGN_OR_RETURN(const std::string text, env::ReadTextFile(file));
  if (!frontend::consul::IsUuid(Trim(text))) return Status::InvalidArgument(file + " does not hold a UUID");
  state.header.node = options_.node;
  state.header.node_id = coord::consul::Lower(Trim(text));
  return Status::Ok();
}

std::string ConsulFiles::Render(const EntryKey& key, const LocalEntry& entry) const {
  frontend::consul::Output out;
  out.Object().Text("Token", entry.token.value_or(""));
  if (!key.is_check) {
    out.Text("Source", "remote").Object("Service").Text("Service", entry.service.name);
    WriteServiceWithoutName(out, entry.service);
    return out.Take();
  }

  const coord::consul::Check& check = entry.check;
  const bool is_maintenance = check.type == kMaintenanceType;
  out.Text("Source", is_maintenance ? "local" : "remote");
  out.Object("Check").Text("Node", options_.node).Text("CheckID", check.id).Text("Name", check.name);
  out.Text("Status", coord::consul::kCritical).Text("Notes", check.notes);
  out.Text("ServiceID", check.service_id).Text("Type", check.type).End();
  if (!is_maintenance) WriteCheckType(out, check);
  return out.Take();
}

Status ConsulFiles::Save(const AgentState& state, const std::set<EntryKey>& keys) {
  // Checks come first, so that a crash leaves no service that looks healthy because its checks are missing.
  std::vector<EntryKey> unwanted;
  for (const EntryKey& key : keys | std::views::reverse) {
    const LocalEntry* entry = state.FindLive(key);
    if (entry == nullptr || entry->from_file) {
      if (files_.contains(key)) unwanted.push_back(key);
      continue;
    }
    const StoredFile old = files_.contains(key) ? files_.at(key) : StoredFile();
    const StoredFile file{
        key.is_check ? StoredPathOf(kChecksFolder, entry->check.id) : StoredPathOf(kServicesFolder, entry->service.id),
        Render(key, *entry)};
    if (entry->foreign || file.text == old.text) continue;
    RETURN_IF_ERROR(ReplaceFile(old.path, file.path, file.text, /*syncs=*/true));
    files_[key] = file;
  }

  for (const EntryKey& key : unwanted | std::views::reverse) {
    const std::string path = files_.at(key).path;
    if (disk_->Exists(path)) RETURN_IF_ERROR(disk_->Remove(path));
    unsynced_folders_.insert(path.substr(0, path.rfind('/')));
    files_.erase(key);
  }

  for (const std::string& folder : unsynced_folders_) RETURN_IF_ERROR(disk_->SyncDirectory(folder));
  unsynced_folders_.clear();
  return Status::Ok();
}

// An outdated report is worse than none, so a failure removes the file.
void ConsulFiles::SaveReport(const EntryKey& key, const LocalEntry* entry) {
  const auto old = report_paths_.extract(key);
  const std::string old_path = old ? old.mapped() : "";
  if (entry != nullptr && entry->report) {
    frontend::consul::Output out;
    out.Object().Text("CheckID", entry->check.id).Text("Output", entry->report->output);
    out.Text("Status", entry->report->status).Signed("Expires", entry->report->expires_ns / kNsPerSecond);
    const std::string path = StoredPathOf(kReportsFolder, entry->check.id);
    if (ReplaceFile(old_path, path, out.Take(), /*syncs=*/false).ok()) {
      report_paths_[key] = path;
      return;
    }
  }
  if (old) static_cast<void>(disk_->Remove(old_path));
}

Status ConsulFiles::ReplaceFile(const std::string& old_path, const std::string& path, const std::string& text,
                                bool syncs) {
  const std::string folder = path.substr(0, path.rfind('/'));
  for (const std::string& needed : {path.substr(0, path.find('/')), folder}) {
    if (disk_->Exists(needed)) continue;
    RETURN_IF_ERROR(disk_->CreateDirectory(needed));
    GiveToOwner(needed);
    unsynced_folders_.insert(".");
  }

  if (disk_->Exists(kIncompleteFile)) RETURN_IF_ERROR(disk_->Remove(kIncompleteFile));
  ASSIGN_OR_RETURN(const std::unique_ptr<env::File> file, disk_->Create(kIncompleteFile));
  RETURN_IF_ERROR(file->Write(0, text));
  GiveToOwner(kIncompleteFile);
  if (syncs) {
    RETURN_IF_ERROR(file->Sync());
    unsynced_folders_.insert(folder);
  }
  RETURN_IF_ERROR(disk_->Rename(kIncompleteFile, path));
  return old_path.empty() || old_path == path || !disk_->Exists(old_path) ? Status::Ok() : disk_->Remove(old_path);
}

// If this agent runs as root, Consul's user must still be able to read the files.
void ConsulFiles::GiveToOwner(const std::string& path) const {
  struct stat directory {};
  if (::geteuid() != 0 || ::stat(options_.directory.c_str(), &directory) != 0) return;
  if (::lchown((options_.directory + "/" + path).c_str(), directory.st_uid, directory.st_gid) != 0)
    LogWarn("Consul may be unable to read " + options_.directory + "/" + path);
}

}  // namespace quorate::cli::consul
