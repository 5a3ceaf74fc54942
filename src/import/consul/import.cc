#include "import/consul/import.h"

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <memory>
#include <set>
#include <utility>

#include "base/time_units.h"
#include "client/error_reasons.h"
#include "frontend/consul/migration/import_checks.h"
#include "frontend/consul/parse.h"
#include "frontend/consul/rights.h"
#include "import/consul/destination.h"
#include "import/consul/snapshot_file.h"
#include "import/consul/source.h"
#include "toolkit/consul/definitions.h"
#include "toolkit/interrupt.h"
#include "toolkit/json.h"
#include "toolkit/output.h"

namespace quorate::cli::consul {
namespace {

namespace api = frontend::consul;
using api::migration::DroppedFields;
using api::migration::LacksDefinition;

constexpr char kImportConsul[] = "import consul";
constexpr std::uint64_t kPollIntervalNs = 200 * kMillisecond;
constexpr std::uint64_t kRenewIntervalNs = kSecond;
constexpr std::uint64_t kQuietPeriodNs =
    500 * kMillisecond;  // Consul must see no writes for this long before a switchover.

void PrintNotice(const std::string& text) {
  std::fprintf(stderr, "%s\n", Printable(text).c_str());
}

Status WithPrefix(const char* prefix, const Status& status) {
  return status.ok() ? status : Status(status.code(), prefix + (": " + status.message()));
}

struct Datacenter {
  api::migration::DatacenterSettings settings;
  bool has_lan_port = false;  // Of Quorate's members, only those that run as `consul agent -server` have one.
};

// With ACLs enabled, this requires a management token, because Consul silently omits unreadable records from its lists.
Result<Datacenter> InspectDatacenter(ServerPool& servers, const std::string& token_flag) {
  const Result<net::HttpReply> token = servers.SendAndWait(servers.MakeGet("acl/token/self?stale"));
  RETURN_IF_ERROR(token.status());
  const bool has_acls = token->status != 401;
  if (has_acls && token->status != 403) RETURN_IF_ERROR(BodyOf(token).status());
  if (has_acls && std::ranges::count(api::ParseToken(api::Input(token->body).root()).grants.policies,
                                     api::kManagementPolicy) == 0) {
    return Status(StatusCode::kPermissionDenied, token_flag + " must name a token with the policy global-management");
  }
  ASSIGN_OR_RETURN(const std::string self, BodyOf(servers.SendAndWait(servers.MakeGet("agent/self"))));

  api::Input input(self);
  // Consul 1.11 has moved the default policy.
  const api::Value config = input["DebugConfig"];
  const api::Value acls = config["ACLResolverSettings"] ? config["ACLResolverSettings"] : config;
  const api::Value member = input["Member"];
  return Datacenter{.settings = {.name = input["Config"]["Datacenter"].Text(),
                                 .has_acls = has_acls,
                                 .denies_by_default = acls["ACLDefaultPolicy"].Text() == "deny"},
                    .has_lan_port = std::to_string(member["Port"].Number()) != member["Tags"]["port"].Text()};
}

void PrintNames(const std::string& heading, const std::vector<std::string>& names) {
  if (!names.empty()) PrintNotice(api::migration::ListSomeNames(heading, names));
}

class ConsulImporter final : public PreparedImport {
 public:
  ConsulImporter(ImportArguments arguments, bool is_prepared)
      : arguments_(std::move(arguments)), is_prepared_(is_prepared) {}

  Status Prepare() {
    RETURN_IF_ERROR(to_.Open(arguments_.to));
    if (arguments_.finish) return Status::Ok();
    if (is_prepared_) return OpenServers().status();  // The members have Consul's own settings.
    const Result<Datacenter> target_dc = InspectDatacenter(to_, "--token-file");
    const Result<Datacenter> source_dc =
        arguments_.snapshot.empty() ? OpenServers() : OpenSnapshot(target_dc.ok() ? target_dc->settings.name : "");
    RETURN_IF_ERROR(source_dc.status());
    RETURN_IF_ERROR(WithPrefix("the cluster", target_dc.ok() ? destination_.Read() : target_dc.status()));
    RETURN_IF_ERROR(api::migration::CheckDestination(source_dc->settings, target_dc->settings));
    if (target_dc->has_lan_port) rows_of_servers_ = destination_.existing();
    if (const std::size_t existing = destination_.ClaimExistingRecords(); existing != 0 && !arguments_.replace) {
      return Status::FailedPrecondition("the cluster already has " + std::to_string(existing) +
                                        " keys, sessions or catalog entries; use --replace to discard them");
    }
    return Status::Ok();
  }

  Status Run() {
    if (arguments_.finish) return FinishAbortedImport();
    RETURN_IF_ERROR(CopyAll());
    if (source_ && !arguments_.once) FollowUntilSwitch();
    RETURN_IF_ERROR(MarkFinished());
    PrintSummary();
    return Status::Ok();
  }

  Status CheckNothingIsDropped() override {
    source_->ReadUnsupportedLists("stale");
    return RequireNothingDropped();
  }

  Status CopyLastChanges() override {
    source_->set_asks_leader(false);
    Status switched = Switch();
    source_->set_asks_leader(true);
    return switched;
  }

  Status MarkFinished() override { return WithPrefix("the cluster", destination_.MarkFinished()); }

 private:
  Status FinishAbortedImport() {
    RETURN_IF_ERROR(WithPrefix("the cluster", destination_.Read()));
    if (!destination_.existing().contains({api::RecordKind::kNote, api::migration::kUnfinishedImportNote}))
      return Status::FailedPrecondition("the cluster has no unfinished import");
    RETURN_IF_ERROR(MarkFinished());
    PrintNotice("The import is finished, and the agents will follow.");
    return Status::Ok();
  }

  Result<Datacenter> OpenServers() {
    RETURN_IF_ERROR(from_.Open(arguments_.from));
    Result<Datacenter> datacenter = InspectDatacenter(from_, is_prepared_ ? "CONSUL_HTTP_TOKEN" : "--from-token-file");
    RETURN_IF_ERROR(WithPrefix("Consul", datacenter.status()));
    source_ = std::make_unique<Source>(from_, datacenter->settings.has_acls);
    return datacenter;
  }

  Result<Datacenter> OpenSnapshot(const std::string& default_datacenter) {
    ASSIGN_OR_RETURN(snapshot_, ReadConsulSnapshot(arguments_.snapshot, default_datacenter));
    return Datacenter{snapshot_.datacenter};
  }

  ConvertedRecords SourceRecords() const {
    ConvertedRecords records = source_ ? source_->records() : snapshot_.records;
    if (!rows_of_servers_.empty())
      api::migration::ReportEntriesOfServers(rows_of_servers_, records.rows, &records.dropped);
    if (!skipped_checks_.empty()) records.dropped["checks: the definitions in --from-dir"] = skipped_checks_;
    return records;
  }

  api::Index SourceIndex() const { return source_ ? source_->index() : snapshot_.index; }

  Status CopyAll() override {
    if (source_) RETURN_IF_ERROR(WithPrefix("Consul", source_->ReadAll().status()));
    RETURN_IF_ERROR(ReadDirectories());
    RETURN_IF_ERROR(RequireNothingDropped());
    RETURN_IF_ERROR(WithPrefix("the cluster", destination_.Read()));
    if (is_prepared_) destination_.ClaimAllRecords();
    RETURN_IF_ERROR(Write());
    return WithPrefix("the cluster", destination_.Verify(desired_));
  }

  void FollowUntilSwitch() {
    CatchInterrupts();
    std::signal(SIGTERM, SIG_DFL);  // Only Ctrl-C starts the switchover. SIGTERM just exits.
    PrintUnmanagedChecks();
    PrintNotice("Copied and checked " + FormatCounts() +
                "; following changes. To switch over, stop all writes to Consul and press Ctrl-C.");
    for (int seen_interrupts = 0;;) {
      while (Interruptions() == seen_interrupts) SyncChanges();
      seen_interrupts = Interruptions();
      const Status switched = Switch();
      if (switched.ok()) return;
      write_pending_ = true;
      PrintNotice("Cannot switch over: " + switched.message() + ". The copy is as of index " +
                  std::to_string(written_index_) +
                  ". Press Ctrl-C to try again, or Ctrl-\\ to exit. To use this copy as it is, then run the import "
                  "with --finish.");
    }
  }

  void SyncChanges() override {
    Pause(kPollIntervalNs);
    const Result<bool> changed = source_->PollChanges();
    write_pending_ = write_pending_ || (changed.ok() && *changed);
    Status status = write_pending_ ? Write() : Status::Ok();
    if (status.ok() && net::Reactor::NowNs() - renewed_ns_ >= kRenewIntervalNs) status = Renew();
    if (status.ok()) status = WithPrefix("Consul", changed.status());
    if (std::exchange(last_sync_failed_, !status.ok()) || status.ok()) return;
    PrintNotice("Trying again: " + status.message() + ".");
  }

  // The lists are read one at a time. They form a consistent snapshot if a second read finds all of them unchanged.
  Status Switch() {
    RETURN_IF_ERROR(CopyAll());
    Pause(kQuietPeriodNs);
    const Result<std::string> changed_list = source_->ReadAll();
    RETURN_IF_ERROR(WithPrefix("Consul", changed_list.status()));
    if (!changed_list->empty())
      return Status::FailedPrecondition("Consul's " + *changed_list + " are still being written");
    RETURN_IF_ERROR(RequireNothingDropped());
    RETURN_IF_ERROR(Write());
    return Renew();
  }

  // Prints each dropped field once, when it first appears.
  void PrintDroppedFields(const DroppedFields& dropped) {
    for (const auto& [field, names] : dropped) {
      if (printed_fields_.insert(field).second) PrintNotice(api::migration::DescribeDropped(field, names));
    }
  }

  // A field that appears while the import follows changes does not stop the copying, but it does stop the switchover.
  Status RequireNothingDropped() {
    const DroppedFields dropped = SourceRecords().dropped;
    PrintDroppedFields(dropped);
    if (dropped.empty() || arguments_.drop_unsupported) return Status::Ok();
    return Status::FailedPrecondition(
        "Consul has data that Quorate cannot keep, as listed above; use --drop-unsupported to go on without it");
  }

  Status ReadDirectories() {
    skipped_checks_.clear();
    for (const std::string& directory : arguments_.directories) {
      ASSIGN_OR_RETURN(const std::vector<AgentDefinition> stored_checks,
                       ReadConsulAgentChecks(directory, &skipped_checks_));
      for (const AgentDefinition& stored : stored_checks)
        definitions_[KeyOf(stored.checks.front())] = stored.checks.front().definition;
    }
    return Status::Ok();
  }

  Status Write() {
    ConvertedRecords records = SourceRecords();
    PrintDroppedFields(records.dropped);
    desired_ = std::move(records.rows);
    for (api::Check& check : RecordsIn<api::Check>(desired_)) {
      const auto known = definitions_.find(KeyOf(check));
      // A prepared member's host gets an agent, which has the definitions.
      api::migration::AdoptCheck(!is_prepared_ && destination_.IsMember(check.node),
                                 known == definitions_.end() ? nullptr : &known->second,
                                 static_cast<std::uint64_t>(arguments_.grace_seconds * kSecond), &check);
      AddRow(check, &desired_);
    }
    RETURN_IF_ERROR(WithPrefix("the cluster", destination_.Write(desired_, SourceIndex())));
    written_index_ = SourceIndex();
    write_pending_ = false;
    return Status::Ok();
  }

  Status Renew() {
    renewed_ns_ = net::Reactor::NowNs();
    return WithPrefix("the cluster", destination_.RenewTtls());
  }

  void Pause(std::uint64_t time_ns) {
    executor_.RunUntil([] { return false; }, time_ns);
  }

  std::vector<std::pair<const char*, std::uint64_t>> RecordCounts() const {
    using enum api::RecordKind;
    std::map<api::RecordKind, std::uint64_t> counts;
    for (const auto& row : desired_) ++counts[row.first.first];
    return {{"keys", counts[kEntry]},       {"sessions", counts[kSession]}, {"nodes", counts[kNode]},
            {"services", counts[kService]}, {"checks", counts[kCheck]},     {"queries", counts[kPreparedQuery]},
            {"policies", counts[kPolicy]},  {"roles", counts[kRole]},       {"tokens", counts[kToken]}};
  }

  std::vector<std::pair<const char*, std::uint64_t>> LoginRecordCounts() const {
    return {{"auth_methods", RecordsIn<api::AuthMethod>(desired_).size()},
            {"binding_rules", RecordsIn<api::BindingRule>(desired_).size()}};
  }

  std::string FormatCounts() const {
    std::string text;
    for (const auto& [name, count] : RecordCounts()) {
      if (count != 0 || text.empty()) text += (text.empty() ? "" : ", ") + std::to_string(count) + " " + name;
    }
    for (const auto& [name, count] : LoginRecordCounts()) {
      if (count != 0) text += ", " + std::to_string(count) + " " + name;
    }
    std::ranges::replace(text, '_', ' ');
    return text;
  }

  void PrintUnmanagedChecks() const {
    std::vector<std::string> unwatched, undefined, probed;
    for (const api::Check& check : RecordsIn<api::Check>(desired_)) {
      const bool on_member = destination_.IsMember(check.node);
      if (!on_member && check.id == api::kSerfHealth) unwatched.push_back(check.node);
      if (on_member && LacksDefinition(check)) undefined.push_back(check.node + "/" + check.id);
      if (on_member && check.definition_hidden && check.definition.interval_ns != 0)
        probed.push_back(check.node + "/" + check.id);
    }
    PrintNames("These nodes fail after the import unless `quorate agent` runs on them within --grace", unwatched);
    PrintNames("These checks fail, and their sessions end, unless the members have --check-networks", probed);
    PrintNames("These checks are critical until they are registered again (or see --from-dir)", undefined);
  }

  void PrintSummary() const {
    if (source_ && source_->leaderless())
      PrintNotice("Consul has no leader. The copy is complete if the remaining server was the last leader.");
    PrintUnmanagedChecks();
    if (!arguments_.json)
      return PrintLine("The cluster holds Consul's " + FormatCounts() + " as of index " +
                       std::to_string(written_index_) + ".");
    JsonObject line;
    for (const auto& [name, count] : RecordCounts()) line.Add(name, count);
    line.Add("index", written_index_);
    for (const auto& [name, count] : LoginRecordCounts()) line.Add(name, count);
    PrintLine(line.Line());
  }

  const ImportArguments arguments_;
  const bool is_prepared_;
  env::AsioExecutor executor_;
  net::Reactor reactor_{executor_.context()};
  ServerPool from_{executor_, reactor_}, to_{executor_, reactor_};
  std::unique_ptr<Source> source_;  // Null if a snapshot is imported.
  SnapshotContents snapshot_;
  Destination destination_{to_};
  std::map<std::string, api::CheckDefinition> definitions_;  // From --from-dir, indexed by the check's key.
  std::vector<std::string> skipped_checks_;                  // Those of --from-dir that Quorate cannot run.
  Rows rows_of_servers_;  // The cluster's rows before the import, if its members run as `consul agent -server`.
  Rows desired_;
  std::set<std::string> printed_fields_;
  api::Index written_index_ = 0;
  std::uint64_t renewed_ns_ = 0;
  bool write_pending_ = false, last_sync_failed_ = false;
};

}  // namespace

Result<std::unique_ptr<PreparedImport>> PreparedImport::Open(ImportArguments arguments) {
  auto importer = std::make_unique<ConsulImporter>(std::move(arguments), /*is_prepared=*/true);
  RETURN_IF_ERROR(importer->Prepare());
  return std::unique_ptr<PreparedImport>(std::move(importer));
}

int RunImport(const ImportArguments& arguments) {
  ConsulImporter importer(arguments, /*is_prepared=*/false);
  if (const Status ready = importer.Prepare(); !ready.ok()) return FailToRun(kImportConsul, Printable(ready.message()));
  const Status imported = importer.Run();
  if (imported.ok()) return kExitGood;
  // The errors of Consul's API arrive as text.
  return Fail(kImportConsul, client::WithReason(Status::FailedPrecondition(Printable(imported.message()))));
}

}  // namespace quorate::cli::consul
