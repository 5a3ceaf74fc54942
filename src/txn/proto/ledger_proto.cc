#include "txn/proto/ledger_proto.h"

#include <algorithm>
#include <utility>

#include "base/prefix.h"
#include "txn/sql/request.h"

namespace quorate::dtx {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::RequestOp;

Compare ToCompare(const txn::Condition& guard) {
  Compare compare;
  compare.set_key(guard.key);
  switch (guard.type) {
    case txn::Condition::Type::kAbsent:
    case txn::Condition::Type::kExists:
      compare.set_target(Compare::VERSION);
      compare.set_result(guard.type == txn::Condition::Type::kAbsent ? Compare::EQUAL : Compare::GREATER);
      compare.set_version(0);
      break;
    case txn::Condition::Type::kUnchanged:
      compare.set_target(Compare::MOD);
      compare.set_result(Compare::EQUAL);
      compare.set_mod_revision(guard.revision);
      break;
    case txn::Condition::Type::kCreatedAfter:
      compare.set_target(Compare::CREATE);
      compare.set_result(Compare::GREATER);
      compare.set_create_revision(guard.revision);
      break;
  }
  return compare;
}

// Adapts etcd's protobuf messages to txn/sql/request.h.
struct RequestBuilder {
  const v1::DecideRequest* user_request;  // May be null.

  void Add(const txn::Condition& guard, etcdserverpb::TxnRequest* out) const { *out->add_compare() = ToCompare(guard); }
  void Add(const txn::Write& write, etcdserverpb::TxnRequest* out) const {
    if (write.value) {
      etcdserverpb::PutRequest& put = *out->add_success()->mutable_request_put();
      put.set_key(write.key);
      put.set_value(*write.value);
    } else {
      out->add_success()->mutable_request_delete_range()->set_key(write.key);
    }
  }
  void Add(const txn::KeyRange& range, etcdserverpb::TxnRequest* out) const {
    etcdserverpb::RangeRequest& read = *out->add_failure()->mutable_request_range();
    read.set_key(range.first);
    read.set_range_end(range.end);
  }
  void AddProgram(etcdserverpb::TxnRequest* out) const {
    if (user_request == nullptr) return;
    out->mutable_compare()->MergeFrom(user_request->compare());
    out->mutable_success()->MergeFrom(user_request->success());
  }
  etcdserverpb::TxnRequest* Nest(etcdserverpb::TxnRequest* out) const {
    return out->add_failure()->mutable_request_txn();
  }
};
struct ResponseReader {
  bool Succeeded(const etcdserverpb::TxnResponse& response) const { return response.succeeded(); }
  const etcdserverpb::TxnResponse& Nested(const etcdserverpb::TxnResponse& response) const {
    return response.responses_size() > 0 ? response.responses(0).response_txn() : response;
  }
  void AddFound(const etcdserverpb::TxnResponse& response, txn::StoreResponse* out) const {
    for (const etcdserverpb::ResponseOp& op : response.responses()) AddRange(op.response_range(), out);
  }
};

// Returns whether the etcd key range [key, end) overlaps the ledger's keys.
bool TouchesLedger(const std::string& key, const std::string& end) {
  const std::string first(txn::kLedgerPrefix);
  if (end.empty()) return key.starts_with(first);
  return key < PrefixEnd(first) && (end == std::string(1, '\0') || end > first);
}

bool TouchesLedger(const RequestOp& operation) {
  if (operation.has_request_put()) return TouchesLedger(operation.request_put().key(), "");
  if (operation.has_request_delete_range()) {
    return TouchesLedger(operation.request_delete_range().key(), operation.request_delete_range().range_end());
  }
  const auto any_touches = [](const auto& operations) {
    return std::any_of(operations.begin(), operations.end(), [](const RequestOp& op) { return TouchesLedger(op); });
  };
  return operation.has_request_txn() &&
         (any_touches(operation.request_txn().success()) || any_touches(operation.request_txn().failure()));
}

}  // namespace

etcdserverpb::TxnRequest ToTxn(const txn::StoreTransaction& transaction, const v1::DecideRequest* user_request) {
  etcdserverpb::TxnRequest request;
  txn::FillRequest(transaction, RequestBuilder{user_request}, &request);
  return request;
}

void AddRange(const etcdserverpb::RangeResponse& range, txn::StoreResponse* answer) {
  for (const mvccpb::KeyValue& kv : range.kvs()) {
    answer->values.push_back({kv.key(), kv.value(), kv.create_revision(), kv.mod_revision()});
  }
}

txn::StoreResponse FromTxn(const txn::StoreTransaction& transaction, const etcdserverpb::TxnResponse& response) {
  txn::StoreResponse result = txn::ParseResponse(transaction, ResponseReader(), response);
  result.cluster = response.header().cluster_id();
  result.revision = response.header().revision();
  return result;
}

Status ValidateUserRequest(const v1::DecideRequest& user_request) {
  for (const RequestOp& operation : user_request.success()) {
    if (!TouchesLedger(operation)) continue;
    return Status::InvalidArgument("keys below " + std::string(txn::kLedgerPrefix) +
                                   " hold the outcomes of transactions: a transaction cannot write them itself");
  }
  return Status::Ok();
}

std::string Digest(const v1::DecideRequest& user_request) {
  v1::DecideRequest part;
  *part.mutable_compare() = user_request.compare();
  *part.mutable_success() = user_request.success();
  return txn::DigestOf(part.SerializeAsString());
}

v1::Transaction ToTransaction(const txn::Entry& entry, const std::string& service) {
  v1::Transaction transaction;
  transaction.set_id(entry.id);
  transaction.set_attempt(entry.attempt);
  for (const std::string& database : entry.databases) {
    const txn::BranchName name{service, entry.id, entry.attempt, database};
    v1::Branch& branch = *transaction.add_branches();
    branch.set_database(database);
    branch.set_xa_format(txn::kXaFormat);
    branch.set_xa_global(txn::XaGlobalId(name));
    branch.set_xa_qualifier(database);
    branch.set_postgresql_name(txn::PostgresName(name));
  }
  transaction.set_outcome(static_cast<v1::Outcome>(entry.outcome));
  transaction.set_why(entry.reason);
  transaction.set_begun_ms(static_cast<std::int64_t>(entry.begin_ms));
  transaction.set_limit_ms(static_cast<std::int64_t>(entry.deadline_ms));
  transaction.set_decided_ms(static_cast<std::int64_t>(entry.decided_ms));
  return transaction;
}

}  // namespace quorate::dtx
