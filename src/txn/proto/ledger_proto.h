// Converts between the ledger's store requests and responses (txn/sql/ledger.h) and etcd's protobuf messages. Any
// thread.
#pragma once

#include <cstdint>
#include <string>

#include "base/result.h"
#include "etcd/rpc.pb.h"
#include "quorate/transactions.pb.h"
#include "txn/sql/ledger.h"
#include "txn/sql/names.h"

namespace quorate::dtx {

// If `transaction` has with_client_txn set, the compares and operations of `user_request` are merged in. `user_request`
// may be null.
etcdserverpb::TxnRequest ToTxn(const txn::StoreTransaction& transaction, const v1::DecideRequest* user_request);
txn::StoreResponse FromTxn(const txn::StoreTransaction& transaction, const etcdserverpb::TxnResponse& response);
// Appends the keys and values of `range` to `answer`.
void AddRange(const etcdserverpb::RangeResponse& range, txn::StoreResponse* answer);

// Returns INVALID_ARGUMENT if the request writes the ledger's own keys, which could falsify outcomes.
Status ValidateUserRequest(const v1::DecideRequest& user_request);
// Returns a digest of the request's compares and operations, as 16 hexadecimal digits.
std::string Digest(const v1::DecideRequest& user_request);

v1::Transaction ToTransaction(const txn::Entry& entry, const std::string& service);

}  // namespace quorate::dtx
