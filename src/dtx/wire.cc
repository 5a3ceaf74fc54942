#include "dtx/wire.h"

#include <algorithm>
#include <utility>

#include "base/prefix.h"
#include "txn/sql/request.h"

namespace quorate::dtx {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::RequestOp;

Compare ToCompare(const txn::Guard& guard) {
  Compare compare;
  compare.set_key(guard.key);
  switch (guard.is) {
    case txn::Guard::Is::kAbsent:
    case txn::Guard::Is::kExists:
      compare.set_target(Compare::VERSION);
      compare.set_result(guard.is == txn::Guard::Is::kAbsent ? Compare::EQUAL : Compare::GREATER);
      compare.set_version(0);
      break;
    case txn::Guard::Is::kUnchanged:
      compare.set_target(Compare::MOD);
      compare.set_result(Compare::EQUAL);
      compare.set_mod_revision(guard.revision);
      break;
    case txn::Guard::Is::kMadeAfter:
      compare.set_target(Compare::CREATE);
      compare.set_result(Compare::GREATER);
      compare.set_create_revision(guard.revision);
      break;
  }
  return compare;
}

// Protobuf's messages, for txn/sql/request.h.
struct Make {
  const v1::DecideRequest* program;  // or null

  void Add(const txn::Guard& guard, etcdserverpb::TxnRequest* to) const { *to->add_compare() = ToCompare(guard); }
  void Add(const txn::Write& write, etcdserverpb::TxnRequest* to) const {
    if (write.value) {
      etcdserverpb::PutRequest& put = *to->add_success()->mutable_request_put();
      put.set_key(write.key);
      put.set_value(*write.value);
    } else {
      to->add_success()->mutable_request_delete_range()->set_key(write.key);
    }
  }
  void Add(const txn::KeyRange& range, etcdserverpb::TxnRequest* to) const {
    etcdserverpb::RangeRequest& read = *to->add_failure()->mutable_request_range();
    read.set_key(range.first);
    read.set_range_end(range.end);
  }
  void AddProgram(etcdserverpb::TxnRequest* to) const {
    if (program == nullptr) return;
    to->mutable_compare()->MergeFrom(program->compare());
    to->mutable_success()->MergeFrom(program->success());
  }
  etcdserverpb::TxnRequest* Nest(etcdserverpb::TxnRequest* to) const {
    return to->add_failure()->mutable_request_txn();
  }
};
struct Read {
  bool Succeeded(const etcdserverpb::TxnResponse& response) const { return response.succeeded(); }
  const etcdserverpb::TxnResponse& Nested(const etcdserverpb::TxnResponse& response) const {
    return response.responses_size() > 0 ? response.responses(0).response_txn() : response;
  }
  void AddFound(const etcdserverpb::TxnResponse& response, txn::StoreResponse* to) const {
    for (const etcdserverpb::ResponseOp& one : response.responses()) AddRange(one.response_range(), to);
  }
};

// Whether [key, end) as etcd means it meets the ledger's keys.
bool Touches(const std::string& key, const std::string& end) {
  const std::string first(txn::kLedgerPrefix);
  if (end.empty()) return key.starts_with(first);
  return key < PrefixEnd(first) && (end == std::string(1, '\0') || end > first);
}

bool Touches(const RequestOp& operation) {
  if (operation.has_request_put()) return Touches(operation.request_put().key(), "");
  if (operation.has_request_delete_range()) {
    return Touches(operation.request_delete_range().key(), operation.request_delete_range().range_end());
  }
  const auto any = [](const auto& operations) {
    return std::any_of(operations.begin(), operations.end(), [](const RequestOp& one) { return Touches(one); });
  };
  return operation.has_request_txn() &&
         (any(operation.request_txn().success()) || any(operation.request_txn().failure()));
}

}  // namespace

etcdserverpb::TxnRequest ToTxn(const txn::StoreTransaction& transaction, const v1::DecideRequest* program) {
  etcdserverpb::TxnRequest request;
  txn::FillRequest(transaction, Make{program}, &request);
  return request;
}

void AddRange(const etcdserverpb::RangeResponse& range, txn::StoreResponse* answer) {
  for (const mvccpb::KeyValue& stored : range.kvs()) {
    answer->found.push_back({stored.key(), stored.value(), stored.create_revision(), stored.mod_revision()});
  }
}

txn::StoreResponse FromTxn(const txn::StoreTransaction& transaction, const etcdserverpb::TxnResponse& response) {
  txn::StoreResponse result = txn::ParseResponse(transaction, Read(), response);
  result.cluster = response.header().cluster_id();
  result.revision = response.header().revision();
  return result;
}

Status CheckProgram(const v1::DecideRequest& program) {
  for (const RequestOp& operation : program.success()) {
    if (!Touches(operation)) continue;
    return Status::InvalidArgument("keys below " + std::string(txn::kLedgerPrefix) +
                                   " hold the outcomes of transactions: a transaction cannot write them itself");
  }
  return Status::Ok();
}

std::string Digest(const v1::DecideRequest& program) {
  v1::DecideRequest part;
  *part.mutable_compare() = program.compare();
  *part.mutable_success() = program.success();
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
    branch.set_xa_global(txn::GlobalPart(name));
    branch.set_xa_qualifier(database);
    branch.set_postgresql_name(txn::PostgresName(name));
  }
  transaction.set_outcome(static_cast<v1::Outcome>(entry.outcome));
  transaction.set_why(entry.why);
  transaction.set_begun_ms(static_cast<std::int64_t>(entry.begun_ms));
  transaction.set_limit_ms(static_cast<std::int64_t>(entry.limit_ms));
  transaction.set_decided_ms(static_cast<std::int64_t>(entry.decided_ms));
  return transaction;
}

}  // namespace quorate::dtx
