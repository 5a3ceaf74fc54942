#include "import/consul/destination.h"

#include <utility>

#include "base/time_units.h"
#include "frontend/consul/migration/import_checks.h"
#include "frontend/consul/rights.h"

namespace quorate::cli::consul {
namespace {

namespace state = coord::consul;
using state::RecordKind;
using state::Verb;

constexpr char kImportRoute[] = "quorate/import";
constexpr char kMembersService[] = "consul";
constexpr std::size_t kImportBatchBytes = 512 << 10;
constexpr std::uint64_t kReadTimeoutNs = 120 * kSecond;

state::Note UnfinishedNote() {
  return {frontend::consul::migration::kUnfinishedImportNote};
}

// Adds the keys of the `existing` records whose `field` equals that of a record in `desired`.
template <class Record>
void AddConflictingKeys(const Rows& existing, const Rows& desired, std::string Record::*field,
                        std::set<RowKey>* conflicts) {
  std::set<std::string> desired_values;
  for (const Record& record : RecordsIn<Record>(desired)) desired_values.insert(record.*field);
  for (const Record& record : RecordsIn<Record>(existing)) {
    if (desired_values.contains(record.*field)) conflicts->insert(RowKeyOf(record));
  }
}

}  // namespace

Status Destination::Read() {
  ServerRequest server_request = servers_.MakeGet(kImportRoute);
  server_request.timeout_ns = kReadTimeoutNs;
  ASSIGN_OR_RETURN(std::string body, BodyOf(servers_.SendAndWait(server_request)));
  const std::optional<state::Operations> operations = state::DecodeOperations({std::move(body)});
  if (!operations)
    return Status::InvalidArgument("cannot decode the response: the server is not this version of Quorate");
  existing_.clear();
  for (const state::Operation& operation : *operations) {
#define QUORATE_HOLD(Record) \
  if (const auto record = state::Unpack<state::Record>(operation.record)) AddRow(*record, &existing_);
    QUORATE_CONSUL_CLIENT_RECORDS(QUORATE_HOLD)
#undef QUORATE_HOLD
  }
  for (const state::Service& service : RecordsIn<state::Service>(existing_)) {
    if (service.id == kMembersService) members_.insert(state::Lower(service.node));
  }
  existing_valid_ = true;
  return Status::Ok();
}

bool Destination::IsMemberRecord(const RowKey& key) const {
  if (key.first == RecordKind::kNode) return members_.contains(key.second);
  for (const std::string& member : members_) {
    if (key.first == RecordKind::kService && key.second == state::NodeScopedKey(member, kMembersService)) return true;
    if (key.first == RecordKind::kCheck && key.second == state::NodeScopedKey(member, state::kSerfHealth)) return true;
  }
  return false;
}

std::size_t Destination::ClaimExistingRecords() {
  const std::set kinds{RecordKind::kEntry,   RecordKind::kSession, RecordKind::kNode,
                       RecordKind::kService, RecordKind::kCheck,   RecordKind::kPreparedQuery};
  for (const auto& [key, record] : existing_) {
    if (kinds.contains(key.first) && !IsMemberRecord(key)) imported_.insert(key);
  }
  return imported_.size();
}

void Destination::ClaimAllRecords() {
  ClaimExistingRecords();
  using enum RecordKind;
  const std::set kinds{kPolicy, kRole, kToken, kAuthMethod, kBindingRule};
  const std::set<RowKey> builtin{{kPolicy, frontend::consul::kManagementPolicy},
                                 {kPolicy, frontend::consul::kReadOnlyPolicy},
                                 {kToken, frontend::consul::kAnonymousToken}};
  for (const auto& [key, record] : existing_) {
    if (kinds.contains(key.first) && !builtin.contains(key)) imported_.insert(key);
  }
}

state::Operations Destination::Differences(const Rows& desired) const {
  state::Operations operations;
  for (const auto& [key, record] : desired) {
    const auto existing = existing_.find(key);
    if ((existing == existing_.end() || existing->second.bytes != record.bytes) && !IsMemberRecord(key))
      operations.push_back({Verb::kImport, record});
  }
  for (const auto& [key, record] : existing_) {
    if (!desired.contains(key) && imported_.contains(key) && !IsMemberRecord(key))
      operations.push_back({Verb::kErase, record});
  }
  return operations;
}

Status Destination::Write(const Rows& desired, state::Index index) {
  if (!existing_valid_) RETURN_IF_ERROR(Read());
  for (const auto& row : desired) imported_.insert(row.first);
  AddConflictingKeys(existing_, desired, &state::Token::secret, &imported_);
  AddConflictingKeys(existing_, desired, &state::Policy::name, &imported_);
  AddConflictingKeys(existing_, desired, &state::Role::name, &imported_);
  state::Operations operations = Differences(desired);
  operations.insert(operations.begin(), Op(Verb::kImport, UnfinishedNote()));
  operations.push_back(Op(Verb::kRaiseIndex, state::TopicMark{"", index}));
  existing_valid_ = false;
  RETURN_IF_ERROR(Send(operations));
  std::erase_if(existing_, [this](const auto& row) { return imported_.contains(row.first); });
  std::erase_if(imported_, [&desired](const RowKey& key) { return !desired.contains(key); });
  existing_.insert(desired.begin(), desired.end());
  existing_valid_ = true;
  return Status::Ok();
}

Status Destination::Verify(const Rows& desired) {
  RETURN_IF_ERROR(Read());
  state::Operations differences = Differences(desired);
  std::erase_if(differences,
                [](const state::Operation& operation) { return operation.record.kind == RecordKind::kCheck; });
  if (differences.empty()) return Status::Ok();
  return Status::FailedPrecondition(std::to_string(differences.size()) +
                                    " records differ from what was sent: are clients already writing to it?");
}

Status Destination::MarkFinished() {
  return Send({Op(Verb::kErase, UnfinishedNote())});
}

Status Destination::RenewTtls() {
  state::Operations renewals;
  for (const state::Session& session : RecordsIn<state::Session>(existing_)) {
    if (session.ttl_ns != 0) renewals.push_back(Op(Verb::kRenew, state::Session{session.id}));
  }
  for (const state::Check& check : RecordsIn<state::Check>(existing_)) {
    if (check.definition.ttl_ns != 0) renewals.push_back(Op(Verb::kRenew, state::Check{check.node, check.id}));
  }
  return Send(renewals);
}

Status Destination::Send(const state::Operations& operations) {
  for (auto next = operations.begin(); next != operations.end();) {
    state::Operations batch;
    for (std::size_t bytes = 0; next != operations.end() && bytes < kImportBatchBytes; ++next) {
      bytes += batch.emplace_back(*next).record.bytes.size();
    }
    RETURN_IF_ERROR(
        BodyOf(servers_.SendAndWait(servers_.MakePut(kImportRoute, EncodeOperations(batch).operations))).status());
  }
  return Status::Ok();
}

}  // namespace quorate::cli::consul
