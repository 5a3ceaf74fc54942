// What the ledger (txn/sql/ledger.h) asks of the store, as etcd's transactions, and its answers back.
//
// Used by the server's own service and by recovery, which speaks to any etcd. Pure functions.
#pragma once

#include <cstdint>
#include <string>

#include "base/result.h"
#include "etcd/rpc.pb.h"
#include "quorate/transactions.pb.h"
#include "txn/sql/ledger.h"
#include "txn/sql/names.h"

namespace quorate::dtx {

// `program` brings its compares and operations, where the ledger has a place for them; may be null.
etcdserverpb::TxnRequest ToTxn(const txn::StoreTransaction& transaction, const v1::DecideRequest* user_request);
txn::StoreResponse FromTxn(const txn::StoreTransaction& transaction, const etcdserverpb::TxnResponse& response);
// One answer for several ranges that were read.
void AddRange(const etcdserverpb::RangeResponse& range, txn::StoreResponse* answer);

// INVALID_ARGUMENT: it touches the ledger's own keys, whose outcomes would then mean nothing.
Status ValidateUserRequest(const v1::DecideRequest& user_request);
// 16 hexadecimal digits that tell two programs' parts apart.
std::string Digest(const v1::DecideRequest& user_request);

v1::Transaction ToTransaction(const txn::Entry& entry, const std::string& service);

}  // namespace quorate::dtx
