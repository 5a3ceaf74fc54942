#include "sim/checkers/model.h"

#include <algorithm>
#include <memory>
#include <sstream>
#include <utility>
#include <variant>

#include "base/time_units.h"
#include "coord/space/rows.h"
#include "coord/time/cluster_time.h"
#include "sim/checkers/consul_model.h"
#include "sim/checkers/znode_model.h"

namespace quorate::sim {
namespace {

using coord::Compare;
using Order = coord::RangeRequest::SortOrder;
using Target = coord::RangeRequest::SortTarget;
using NestedTxn = std::shared_ptr<const coord::TxnRequest>;

constexpr std::int64_t kMinLeaseTtl = 2;

coord::CommandOutcome Refused(StatusCode code) {
  coord::CommandOutcome outcome;
  outcome.status = Status(code, "");
  return outcome;
}
template <class Response>
coord::CommandOutcome Good(Response response) {
  coord::CommandOutcome outcome;
  outcome.body = std::move(response);
  return outcome;
}

template <class T>
bool Related(Compare::Result result, const T& a, const T& b) {
  switch (result) {
    case Compare::Result::kEqual:
      return a == b;
    case Compare::Result::kNotEqual:
      return a != b;
    case Compare::Result::kGreater:
      return a > b;
    case Compare::Result::kLess:
      return a < b;
  }
  return false;
}

bool HoldsFor(const Compare& compare, const store::KeyValue& kv) {
  switch (compare.target) {
    case Compare::Target::kVersion:
      return Related(compare.result, kv.version, compare.number);
    case Compare::Target::kCreate:
      return Related(compare.result, kv.create_revision, compare.number);
    case Compare::Target::kMod:
      return Related(compare.result, kv.mod_revision, compare.number);
    case Compare::Target::kLease:
      return Related(compare.result, kv.lease, compare.number);
    case Compare::Target::kValue:
      return Related(compare.result, kv.value.ToString(), compare.value);
  }
  return false;
}

bool HasBounds(const coord::RangeRequest& range) {
  return range.min_mod != 0 || range.max_mod != 0 || range.min_create != 0 || range.max_create != 0;
}

bool IsWithin(const coord::RangeRequest& range, const store::KeyValue& kv) {
  const auto within = [](Revision revision, Revision least, Revision most) {
    return revision >= least && (most == 0 || revision <= most);
  };
  return within(kv.mod_revision, range.min_mod, range.max_mod) &&
         within(kv.create_revision, range.min_create, range.max_create);
}

std::pair<std::int64_t, std::string> SortedBy(Target target, const store::KeyValue& kv) {
  switch (target) {
    case Target::kKey:
      return {0, kv.key.ToString()};
    case Target::kVersion:
      return {kv.version, ""};
    case Target::kCreate:
      return {kv.create_revision, ""};
    case Target::kMod:
      return {kv.mod_revision, ""};
    case Target::kValue:
      return {0, kv.value.ToString()};
  }
  return {};
}

// Whether it may write a value, whichever way its compares go.
bool Grows(const coord::TxnRequest& txn) {
  const auto grows = [](const coord::RequestOp& op) {
    const auto* nested = std::get_if<NestedTxn>(&op);
    return std::holds_alternative<coord::PutRequest>(op) || (nested != nullptr && Grows(**nested));
  };
  return std::any_of(txn.success.begin(), txn.success.end(), grows) ||
         std::any_of(txn.failure.begin(), txn.failure.end(), grows);
}
bool Grows(const coord::CommandBody& body) {
  if (const auto* txn = std::get_if<coord::TxnRequest>(&body)) return Grows(*txn);
  if (const auto* change = std::get_if<coord::ChangeConsul>(&body)) return change->adds_bytes != 0;
  return std::holds_alternative<coord::PutRequest>(body) || std::holds_alternative<coord::IncrementRequest>(body) ||
         std::holds_alternative<coord::LeaseGrantRequest>(body);
}

const std::vector<coord::RequestOp>& Branch(const coord::TxnRequest& txn, bool succeeded) {
  return succeeded ? txn.success : txn.failure;
}

}  // namespace

Model::Model()
    : znodes_(std::make_unique<zookeeper::ZnodeModel>(*this)), consul_(std::make_unique<consul::ConsulModel>()) {}
Model::~Model() = default;

template <class Body>
  requires(coord::ZnodeKinds::kContains<Body>)
coord::CommandOutcome Model::Run(const Body& body) {
  const auto response = znodes_->Run(body);
  return response.ok() ? Good(*response) : Refused(response.status().code());
}

coord::CommandOutcome Model::Run(const coord::SetDesiredConfig& follow) {
  closed_ = closed_ || coord::DecodeDesiredConfigRow(follow.row).value().closed;
  return {};
}

coord::CommandOutcome Model::Run(const coord::ChangeConsul& change) {
  if (level_ < coord::kConsulLevel) return Refused(StatusCode::kFailedPrecondition);
  const auto index = static_cast<consul::Index>(newest());
  coord::CommandOutcome outcome = Good(consul_->Run(change, index, time_ns_));
  if (consul_->changed_at() == index) ++revision_;
  return outcome;
}

coord::CommandOutcome Model::Execute(const coord::Command& command) {
  // What a former leader stamped says nothing behind a later one.
  if (command.envelope.leader >= newest_leader_) {
    newest_leader_ = command.envelope.leader;
    time_ns_ = std::max(time_ns_, command.envelope.cluster_time_ns);
  } else if (level_ >= coord::kLateCommandsLevel) {
    coord::CommandOutcome late = Refused(StatusCode::kUnavailable);
    late.revision = revision_;
    return late;
  }
  envelope_ = command.envelope;
  shown_.clear();
  coord::CommandOutcome outcome;
  outcome.status = TakeTurn(command.envelope);
  if (closed_ && coord::RulesOf(command.body).auth_rule != coord::AuthRule::kInternal)
    outcome = Refused(StatusCode::kFailedPrecondition);
  if (outcome.status.ok()) {
    outcome = !short_of_room_.empty() && Grows(command.body)
                  ? Refused(StatusCode::kResourceExhausted)
                  : std::visit([this](const auto& body) { return Run(body); }, command.body);
  }
  if (events_.contains(revision_ + 1)) ++revision_;
  znodes_->AfterCommand(command.body);
  locks_.AfterCommand();
  outcome.revision = revision_;
  return outcome;
}

std::optional<store::KeyValue> Model::At(const std::string& key, Revision revision) const {
  const auto found = versions_.find(key);
  if (found == versions_.end()) return std::nullopt;
  for (auto kv = found->second.rbegin(); kv != found->second.rend(); ++kv) {
    if (kv->mod_revision > revision) continue;
    if (kv->version == 0) return std::nullopt;
    return *kv;
  }
  return std::nullopt;
}

std::vector<std::string> Model::KeysIn(const std::string& key, const std::string& end) const {
  if (end.empty()) return {key};
  const bool open = end == std::string(1, '\0');
  std::vector<std::string> keys;
  for (auto it = versions_.lower_bound(key); it != versions_.end() && (open || it->first < end); ++it) {
    keys.push_back(it->first);
  }
  return keys;
}

// etcd cuts before it sorts, one above the limit, unless it was asked for an order that is not the keys' own, or for
// bounds.
coord::RangeResponse Model::Range(const coord::RangeRequest& request) const {
  const Revision at = request.revision > 0 ? request.revision : newest();
  coord::RangeResponse response;
  std::vector<store::KeyValue>& kvs = response.kvs;
  for (const std::string& key : KeysIn(request.key, request.end)) {
    if (std::optional<store::KeyValue> kv = At(key, at)) kvs.push_back(*std::move(kv));
  }
  response.count = static_cast<std::int64_t>(kvs.size());
  if (request.count_only) kvs.clear();
  const auto limit = request.limit > 0 ? static_cast<std::size_t>(request.limit) : kvs.size();
  const bool in_key_order = request.order == Order::kAscend && request.target == Target::kKey;
  const bool sees_all = (request.order != Order::kNone && !in_key_order) || HasBounds(request);
  if (!sees_all && kvs.size() > limit) kvs.resize(limit + 1);
  std::erase_if(kvs, [&](const store::KeyValue& kv) { return !IsWithin(request, kv); });
  std::stable_sort(kvs.begin(), kvs.end(), [&](const store::KeyValue& a, const store::KeyValue& b) {
    if (request.order == Order::kDescend) return SortedBy(request.target, b) < SortedBy(request.target, a);
    return SortedBy(request.target, a) < SortedBy(request.target, b);
  });
  response.more = kvs.size() > limit;
  if (response.more) kvs.resize(limit);
  for (store::KeyValue& kv : kvs) {
    if (request.keys_only) kv.value = Bytes();
  }
  return response;
}

coord::TxnResponse Model::ReadTxn(const coord::TxnRequest& txn, Revision at) const {
  coord::TxnResponse response;
  response.succeeded = Hold(txn.compares, at);
  for (const coord::RequestOp& op : Branch(txn, response.succeeded)) {
    coord::RangeRequest range = std::get<coord::RangeRequest>(op);
    range.revision = at;
    response.responses.emplace_back(Range(range));
  }
  return response;
}

std::vector<std::string> Model::KeysOfLease(std::int64_t lease, Revision at) const {
  std::vector<std::string> keys;
  for (const auto& [key, versions] : versions_) {
    const std::optional<store::KeyValue> kv = At(key, at);
    if (kv && kv->lease == lease) keys.push_back(key);
  }
  return keys;
}

const std::vector<store::Event>& Model::EventsOf(Revision revision) const {
  static const std::vector<store::Event> none;
  const auto found = events_.find(revision);
  return found == events_.end() ? none : found->second;
}

void Model::Write(store::KeyValue kv, store::Event::Type type) {
  kv.mod_revision = revision_ + 1;
  events_[revision_ + 1].push_back({type, kv});
  versions_[kv.key.ToString()].push_back(std::move(kv));
}

void Model::Erase(const std::string& key) {
  const std::optional<store::KeyValue> before = Latest(key);
  if (before->lease != 0) leases_.at(before->lease).keys.erase(key);
  store::KeyValue tombstone;
  tombstone.key = Bytes::Copy(key);
  Write(std::move(tombstone), store::Event::Type::kDelete);
}

// ---- the commands

coord::CommandOutcome Model::Run(const coord::PutRequest& put) {
  const Status valid = Validate(put);
  if (valid.ok() && !MayWrite(put.key)) return Refused(StatusCode::kFailedPrecondition);
  return valid.ok() ? Good(Perform(put)) : Refused(valid.code());
}

// Simulated clients increment only keys that hold small numbers.
coord::CommandOutcome Model::Run(const coord::IncrementRequest& increment) {
  if (!MayWrite(increment.key)) return Refused(StatusCode::kFailedPrecondition);

  const std::optional<store::KeyValue> before = Latest(increment.key);
  const std::int64_t sum = (before ? std::stoll(std::string(before->value.view())) : 0) + increment.by;
  Perform(coord::PutRequest{.key = increment.key, .value = Bytes(std::to_string(sum)), .ignore_lease = true});
  return Good(coord::IncrementResponse{sum});
}

coord::CommandOutcome Model::Run(const coord::DeleteRangeRequest& erase) {
  if (!MayWrite(erase.key, erase.end)) return Refused(StatusCode::kFailedPrecondition);
  return Good(Perform(erase));
}

coord::CommandOutcome Model::Run(const coord::TxnRequest& txn) {
  Path path;
  Choose(txn, &path);
  std::size_t at = 0;
  if (const Status valid = Validate(txn, path, &at); !valid.ok()) return Refused(valid.code());
  at = 0;
  if (!MayWrite(txn, path, &at)) return Refused(StatusCode::kFailedPrecondition);
  at = 0;
  return Good(Perform(txn, path, &at));
}

coord::CommandOutcome Model::Run(const coord::CompactRequest& compact) {
  if (compact.revision == 0 && compacted_ == 0) return Good(coord::CompactResponse{});  // as etcd answers it
  if (compact.revision <= compacted_ || compact.revision > revision_) return Refused(StatusCode::kOutOfRange);
  compacted_ = compact.revision;
  return Good(coord::CompactResponse{});
}

coord::CommandOutcome Model::Run(const coord::LeaseGrantRequest& grant) {
  if (leases_.contains(grant.id)) return Refused(StatusCode::kFailedPrecondition);
  Lease& lease = leases_[grant.id];
  lease.ttl = std::max(grant.ttl, kMinLeaseTtl);
  lease.deadline_ns = time_ns_ + static_cast<std::uint64_t>(lease.ttl) * kSecond;
  return Good(coord::LeaseGrantResponse{grant.id, lease.ttl});
}

coord::CommandOutcome Model::Run(const coord::LeaseRevokeRequest& revoke) {
  if (FindLease(revoke.id) == nullptr) return Refused(StatusCode::kNotFound);
  if (!MayEnd(revoke.id)) return Refused(StatusCode::kFailedPrecondition);
  End(revoke.id);
  return Good(coord::LeaseRevokeResponse{});
}

coord::CommandOutcome Model::Run(const coord::LeaseRenewRequest& renew) {
  Lease* lease = FindLease(renew.id);
  if (lease == nullptr) return Good(coord::LeaseRenewResponse{0});
  lease->deadline_ns = time_ns_ + static_cast<std::uint64_t>(lease->ttl) * kSecond;
  return Good(coord::LeaseRenewResponse{lease->ttl});
}

// ---- native sessions

Model::Lease* Model::FindLease(std::int64_t id) {
  const auto found = leases_.find(id);
  return found == leases_.end() || found->second.ttl_ms != 0 ? nullptr : &found->second;
}

Model::Lease* Model::FindSession(SessionId id) {
  const auto found = leases_.find(static_cast<std::int64_t>(id.value));
  return found == leases_.end() || found->second.ttl_ms == 0 ? nullptr : &found->second;
}

Status Model::TakeTurn(const coord::Envelope& envelope) {
  if (!envelope.session) return {};
  Lease* session = FindSession(envelope.session);
  if (session == nullptr) return Status::NotFound("");
  if (session->last_sequence + 1 != envelope.sequence) return Status::FailedPrecondition("");
  ++session->last_sequence;
  return {};
}

coord::CommandOutcome Model::Run(const coord::OpenSessionRequest& open) {
  const auto id = static_cast<std::int64_t>(open.id.value);
  if (!KnowsSessions() || leases_.contains(id)) return Refused(StatusCode::kFailedPrecondition);
  Lease& session = leases_[id];
  session.ttl_ms = open.ttl_ms;
  session.deadline_ns = time_ns_ + open.ttl_ms * kMillisecond;
  return Good(coord::OpenSessionResponse{});
}

coord::CommandOutcome Model::Run(const coord::CloseSessionRequest& close) {
  if (!KnowsSessions()) return Refused(StatusCode::kFailedPrecondition);
  if (FindSession(close.id) == nullptr) return Refused(StatusCode::kNotFound);
  if (!MayEnd(static_cast<std::int64_t>(close.id.value))) return Refused(StatusCode::kFailedPrecondition);
  End(static_cast<std::int64_t>(close.id.value));
  return Good(coord::CloseSessionResponse{});
}

coord::CommandOutcome Model::Run(const coord::RenewSessionsRequest& renew) {
  if (!KnowsSessions()) return Refused(StatusCode::kFailedPrecondition);
  coord::RenewSessionsResponse response;
  for (const SessionId id : renew.ids) {
    Lease* session = FindSession(id);
    if (session == nullptr) continue;
    session->deadline_ns = time_ns_ + session->ttl_ms * kMillisecond;
    ++session->renewals;
    response.alive.push_back(id);
  }
  return Good(std::move(response));
}

// All that one command ends takes one revision, its keys in byte order.
coord::CommandOutcome Model::Run(const coord::ExpireRequest& expire) {
  std::set<std::string> keys;
  std::set<std::int64_t> over;
  for (const std::int64_t id : expire.leases) {
    const auto found = leases_.find(id);
    if (found == leases_.end() || found->second.deadline_ns > time_ns_) continue;
    over.insert(id);
    keys.insert(found->second.keys.begin(), found->second.keys.end());
  }
  for (const std::string& key : keys) Erase(key);
  for (const std::int64_t id : over) leases_.erase(id);
  return Good(coord::ExpireResponse{});
}

coord::CommandOutcome Model::Run(const coord::AdvanceTime&) {
  return Good(coord::AdvanceTimeResponse{});
}
coord::CommandOutcome Model::Run(const coord::PublishMember&) {
  return Good(coord::PublishMemberResponse{});
}
coord::CommandOutcome Model::Run(const coord::RaiseFeatureLevel& raise) {
  level_ = std::max(level_, raise.level);
  return Good(coord::RaiseFeatureLevelResponse{raise.level});
}
coord::CommandOutcome Model::Run(const coord::AddMember&) {
  return Good(coord::MembersResponse{});
}
coord::CommandOutcome Model::Run(const coord::RemoveMember&) {
  return Good(coord::MembersResponse{});
}
coord::CommandOutcome Model::Run(const coord::UpdateMember&) {
  return Good(coord::MembersResponse{});
}
coord::CommandOutcome Model::Run(const coord::PromoteMember&) {
  return Good(coord::MembersResponse{});
}
coord::CommandOutcome Model::Run(const coord::ReplaceMember&) {
  return Good(coord::MembersResponse{});
}
coord::CommandOutcome Model::Run(const coord::AlarmRequest& alarm) {
  if (level_ < 2) return Refused(StatusCode::kFailedPrecondition);
  if (alarm.activate) {
    short_of_room_.insert(alarm.alarm.member);
  } else {
    short_of_room_.erase(alarm.alarm.member);
  }
  return Good(coord::AlarmResponse{});
}

bool Model::MayEnd(std::int64_t lease) {
  shown_ = locks_.FencesOf(lease);
  const std::set<std::string>& keys = leases_.at(lease).keys;
  return std::all_of(keys.begin(), keys.end(), [this](const std::string& key) { return MayWrite(key); });
}

void Model::Prolong(std::int64_t lease) {
  Lease& kept = leases_.at(lease);
  kept.deadline_ns = time_ns_ + static_cast<std::uint64_t>(kept.ttl) * kSecond + kept.ttl_ms * kMillisecond;
}

void Model::End(std::int64_t lease) {
  const std::set<std::string> keys = leases_.at(lease).keys;
  for (const std::string& key : keys) Erase(key);
  leases_.erase(lease);
}

// ---- transactions: all compares first, then all that could be refused, then the operations in order

bool Model::Holds(const Compare& compare, Revision at) const {
  if (const std::optional<coord::Fence> fence = LockModel::FenceOf(compare)) return locks_.HolderOf(*fence) != nullptr;
  std::vector<store::KeyValue> present;
  for (const std::string& key : KeysIn(compare.key, compare.end)) {
    if (std::optional<store::KeyValue> kv = At(key, at)) present.push_back(*std::move(kv));
  }
  if (present.empty()) return compare.target != Compare::Target::kValue && HoldsFor(compare, store::KeyValue{});
  return std::all_of(present.begin(), present.end(), [&](const auto& kv) { return HoldsFor(compare, kv); });
}

bool Model::Hold(const std::vector<Compare>& compares, Revision at) const {
  return std::all_of(compares.begin(), compares.end(), [&](const Compare& compare) { return Holds(compare, at); });
}

void Model::Choose(const coord::TxnRequest& txn, Path* path) {
  for (const Compare& compare : txn.compares) {
    if (const std::optional<coord::Fence> fence = LockModel::FenceOf(compare)) shown_.push_back(*fence);
  }
  const bool succeeded = Hold(txn.compares, newest());
  path->push_back(succeeded);
  for (const coord::RequestOp& op : Branch(txn, succeeded)) {
    if (const auto* nested = std::get_if<NestedTxn>(&op)) Choose(**nested, path);
  }
}

bool Model::MayWrite(const coord::TxnRequest& txn, const Path& path, std::size_t* at) const {
  const std::vector<coord::RequestOp>& ops = Branch(txn, path[(*at)++]);
  return std::all_of(ops.begin(), ops.end(), [&](const coord::RequestOp& op) {
    if (const auto* put = std::get_if<coord::PutRequest>(&op)) return MayWrite(put->key);
    if (const auto* erase = std::get_if<coord::DeleteRangeRequest>(&op)) return MayWrite(erase->key, erase->end);
    const auto* nested = std::get_if<NestedTxn>(&op);
    return nested == nullptr || MayWrite(**nested, path, at);
  });
}

Status Model::ValidateRevision(Revision revision) const {
  const bool bad = revision != 0 && (revision > revision_ || revision < compacted_ || revision < 0);
  return bad ? Status::OutOfRange("") : Status();
}

Status Model::Validate(const coord::PutRequest& put) const {
  if (put.lease != 0 && !leases_.contains(put.lease)) return Status::NotFound("");
  const bool keeps = put.ignore_value || put.ignore_lease;
  return keeps && !Latest(put.key) ? Status::InvalidArgument("") : Status();
}

Status Model::Validate(const coord::TxnRequest& txn, const Path& path, std::size_t* at) const {
  for (const coord::RequestOp& op : Branch(txn, path[(*at)++])) {
    if (const auto* range = std::get_if<coord::RangeRequest>(&op)) RETURN_IF_ERROR(ValidateRevision(range->revision));
    if (const auto* put = std::get_if<coord::PutRequest>(&op)) RETURN_IF_ERROR(Validate(*put));
    if (const auto* nested = std::get_if<NestedTxn>(&op)) RETURN_IF_ERROR(Validate(**nested, path, at));
  }
  return {};
}

coord::TxnResponse Model::Perform(const coord::TxnRequest& txn, const Path& path, std::size_t* at) {
  coord::TxnResponse response;
  response.succeeded = path[(*at)++];
  for (const coord::RequestOp& op : Branch(txn, response.succeeded)) {
    if (const auto* range = std::get_if<coord::RangeRequest>(&op)) {
      response.responses.emplace_back(Range(*range));
    } else if (const auto* put = std::get_if<coord::PutRequest>(&op)) {
      response.responses.emplace_back(Perform(*put));
    } else if (const auto* erase = std::get_if<coord::DeleteRangeRequest>(&op)) {
      response.responses.emplace_back(Perform(*erase));
    } else {
      const coord::TxnRequest& nested = *std::get<NestedTxn>(op);
      response.responses.emplace_back(std::make_shared<const coord::TxnResponse>(Perform(nested, path, at)));
    }
  }
  return response;
}

coord::PutResponse Model::Perform(const coord::PutRequest& put) {
  const std::optional<store::KeyValue> before = Latest(put.key);
  store::KeyValue kv;
  kv.key = Bytes::Copy(put.key);
  kv.value = put.ignore_value && before ? before->value : put.value;
  kv.lease = put.ignore_lease && before ? before->lease : put.lease;
  if (before && before->lease != 0) leases_.at(before->lease).keys.erase(put.key);
  if (kv.lease != 0) leases_.at(kv.lease).keys.insert(put.key);
  kv.create_revision = before ? before->create_revision : revision_ + 1;
  kv.version = before ? before->version + 1 : 1;
  Write(std::move(kv), store::Event::Type::kPut);
  coord::PutResponse response;
  if (put.prev_kv) response.prev_kv = before;
  return response;
}

coord::DeleteRangeResponse Model::Perform(const coord::DeleteRangeRequest& erase) {
  coord::DeleteRangeResponse response;
  for (const std::string& key : KeysIn(erase.key, erase.end)) {
    const std::optional<store::KeyValue> before = Latest(key);
    if (!before) continue;
    ++response.deleted;
    if (erase.prev_kv) response.prev_kvs.push_back(*before);
    Erase(key);
  }
  return response;
}

// ---- digests

namespace {

struct BodyPrinter {
  std::ostream& out;
  void operator()(std::monostate) const { out << "nothing"; }
  void operator()(const coord::PutResponse& put) const { out << "put " << (put.prev_kv ? Digest(*put.prev_kv) : "-"); }
  void operator()(const coord::DeleteRangeResponse& erased) const {
    out << "deleted " << erased.deleted;
    for (const store::KeyValue& kv : erased.prev_kvs) out << " " << Digest(kv);
  }
  void operator()(const coord::IncrementResponse& increment) const { out << "incremented to " << increment.value; }
  void operator()(const coord::RangeResponse& range) const { out << Digest(range); }
  void operator()(const std::shared_ptr<const coord::TxnResponse>& nested) const { (*this)(*nested); }
  void operator()(const coord::TxnResponse& txn) const {
    out << "txn " << (txn.succeeded ? "then" : "else") << " (";
    for (const coord::ResponseOp& op : txn.responses) {
      std::visit(*this, op);
      out << "; ";
    }
    out << ")";
  }
  void operator()(const coord::CompactResponse&) const { out << "compacted"; }
  void operator()(const coord::LeaseGrantResponse& grant) const {
    out << "granted " << grant.id << " for " << grant.ttl;
  }
  void operator()(const coord::LeaseRevokeResponse&) const { out << "revoked"; }
  void operator()(const coord::LeaseRenewResponse& renew) const { out << "renewed for " << renew.ttl; }
  void operator()(const coord::ExpireResponse&) const { out << "expired"; }
  void operator()(const coord::AdvanceTimeResponse&) const { out << "time"; }
  void operator()(const coord::PublishMemberResponse&) const { out << "published"; }
  void operator()(const coord::RaiseFeatureLevelResponse&) const { out << "feature level"; }
  void operator()(const coord::MembersResponse&) const { out << "members"; }
  void operator()(const coord::AlarmResponse&) const { out << "alarms"; }
  void operator()(const coord::OpenSessionResponse&) const { out << "session opened"; }
  void operator()(const coord::CloseSessionResponse&) const { out << "session closed"; }
  void operator()(const coord::RenewSessionsResponse& renew) const {
    out << "renewed";
    for (const SessionId id : renew.alive) out << " " << id.value;
  }
  void operator()(const coord::AuthResponse&) const { out << "auth"; }
  void operator()(const coord::AssignTokenResponse& token) const { out << "token " << token.index.value; }
  void operator()(const coord::TokensResponse&) const { out << "tokens"; }
  void operator()(const coord::TicketState& state) const {
    out << "ticket " << state.ticket.id << " token " << state.ticket.token << " end "
        << static_cast<int>(state.end_status.code());
  }
  void operator()(const coord::ZnodesWritten& written) const { out << "znodes " << static_cast<int>(written.code); }
  void operator()(const coord::ZnodeSessionAttached& attached) const { out << "attached " << attached.sequence; }
  void operator()(const coord::ZnodesChanged& changed) const { out << "znodes changed " << changed.count; }
  void operator()(const coord::PartReply&) const { out << "part"; }
  void operator()(const coord::ConsulChanged& changed) const { out << consul::Digest(changed); }
  void operator()(const coord::LocksChanged& changed) const { out << "locks changed " << changed.count; }
};

}  // namespace

std::string Digest(const store::KeyValue& kv) {
  std::ostringstream out;
  out << kv.key.view() << "=" << kv.value.view() << "@" << kv.create_revision << "/" << kv.mod_revision << " version "
      << kv.version << " lease " << kv.lease;
  return out.str();
}

std::string Digest(const coord::RangeResponse& range) {
  std::ostringstream out;
  out << "range of " << range.count << (range.more ? " and more:" : ":");
  for (const store::KeyValue& kv : range.kvs) out << " " << Digest(kv);
  return out.str();
}

std::string Digest(const coord::CommandOutcome& outcome) {
  std::ostringstream out;
  out << "revision " << outcome.revision << ", ";
  if (!outcome.status.ok()) {
    out << "refused with " << static_cast<int>(outcome.status.code());
  } else {
    std::visit(BodyPrinter{out}, outcome.body);
  }
  return out.str();
}

}  // namespace quorate::sim
