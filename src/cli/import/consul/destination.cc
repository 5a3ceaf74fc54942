#include "cli/import/consul/destination.h"

#include <utility>

namespace quorate::cli::consul {
namespace {

namespace state = coord::consul;
using state::RecordKind;
using state::Verb;

constexpr char kImportRoute[] = "quorate/import";
constexpr char kMembersService[] = "consul";
constexpr std::size_t kImportBytesAtOnce = 512 << 10;
constexpr std::uint64_t kReadTimeoutNs = 120 * kNsPerSecond;

// The keys of those in `held` that have the same `field` as one in `wanted`.
template <class Record>
void AddTwins(const Rows& existing, const Rows& wanted, std::string Record::*field, std::set<RowKey>* twins) {
  std::set<std::string> desired_values;
  for (const Record& record : RecordsIn<Record>(wanted)) desired_values.insert(record.*field);
  for (const Record& record : RecordsIn<Record>(existing)) {
    if (desired_values.contains(record.*field)) twins->insert(RowKeyOf(record));
  }
}

}  // namespace

Status Destination::Read() {
  Question question = servers_.Get(kImportRoute);
  question.timeout_ns = kReadTimeoutNs;
  Result<std::string> body = BodyOf(servers_.Await(std::move(question)));
  RETURN_IF_ERROR(body.status());
  const std::optional<state::Operations> operations = state::OperationsOf({*std::move(body)});
  if (!operations) return Status::InvalidArgument("its answer is not one of this version of Quorate");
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
  known_ = true;
  return Status::Ok();
}

bool Destination::IsOwn(const RowKey& key) const {
  if (key.first == RecordKind::kNode) return members_.contains(key.second);
  for (const std::string& member : members_) {
    if (key.first == RecordKind::kService && key.second == state::OnNode(member, kMembersService)) return true;
    if (key.first == RecordKind::kCheck && key.second == state::OnNode(member, state::kSerfHealth)) return true;
  }
  return false;
}

std::size_t Destination::ClaimExistingRecords() {
  const std::set kinds{RecordKind::kEntry,   RecordKind::kSession, RecordKind::kNode,
                       RecordKind::kService, RecordKind::kCheck,   RecordKind::kPreparedQuery};
  for (const auto& [key, record] : existing_) {
    if (kinds.contains(key.first) && !IsOwn(key)) imported_.insert(key);
  }
  return imported_.size();
}

state::Operations Destination::Differences(const Rows& wanted) const {
  state::Operations operations;
  for (const auto& [key, record] : wanted) {
    const auto existing = existing_.find(key);
    if ((existing == existing_.end() || existing->second.bytes != record.bytes) && !IsOwn(key))
      operations.push_back({Verb::kImport, record});
  }
  for (const auto& [key, record] : existing_) {
    if (!wanted.contains(key) && imported_.contains(key) && !IsOwn(key)) operations.push_back({Verb::kForget, record});
  }
  return operations;
}

Status Destination::Write(const Rows& wanted, state::Index index) {
  if (!known_) RETURN_IF_ERROR(Read());
  for (const auto& row : wanted) imported_.insert(row.first);
  AddTwins(existing_, wanted, &state::Token::secret, &imported_);
  AddTwins(existing_, wanted, &state::Policy::name, &imported_);
  AddTwins(existing_, wanted, &state::Role::name, &imported_);
  state::Operations operations = Differences(wanted);
  operations.push_back(Op(Verb::kLift, state::Mark{"", index}));
  known_ = false;
  RETURN_IF_ERROR(Send(operations));
  std::erase_if(existing_, [this](const auto& row) { return imported_.contains(row.first); });
  std::erase_if(imported_, [&wanted](const RowKey& key) { return !wanted.contains(key); });
  existing_.insert(wanted.begin(), wanted.end());
  known_ = true;
  return Status::Ok();
}

Status Destination::Verify(const Rows& wanted) {
  RETURN_IF_ERROR(Read());
  state::Operations left = Differences(wanted);
  std::erase_if(left, [](const state::Operation& operation) { return operation.record.kind == RecordKind::kCheck; });
  if (left.empty()) return Status::Ok();
  return Status::FailedPrecondition(std::to_string(left.size()) +
                                    " records are not as they were sent: has it clients already?");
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
    for (std::size_t bytes = 0; next != operations.end() && bytes < kImportBytesAtOnce; ++next) {
      bytes += batch.emplace_back(*next).record.bytes.size();
    }
    RETURN_IF_ERROR(BodyOf(servers_.Await(servers_.Put(kImportRoute, CommandOf(batch).operations))).status());
  }
  return Status::Ok();
}

}  // namespace quorate::cli::consul
