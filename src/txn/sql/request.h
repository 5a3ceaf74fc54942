// What the ledger asks (txn/sql/ledger.h) in the shape of etcd's transactions, whichever library's values hold them.
//
// Used by dtx/wire.cc over protobuf's messages, and by the C++ client over its own values. `Make` and `Read` know
// those. Pure functions.
#pragma once

#include "txn/sql/ledger.h"

namespace quorate::txn {

// Make: Add(Guard | Write | KeyRange, Request*), of which a KeyRange is read where a condition does not hold;
// AddProgram(Request*); Nest(Request*), which gives a transaction that runs there, too.
template <class Make, class Request>
void FillRequest(const StoreTransaction& transaction, const Make& make, Request* to) {
  for (const Guard& guard : transaction.guards) make.Add(guard, to);
  for (const Write& write : transaction.writes) make.Add(write, to);
  if (transaction.with_program) {
    make.AddProgram(to);
    // Either a guard does not hold or a compare of the program's. Only the store can tell which, in the same breath.
    to = make.Nest(to);
    for (const Guard& guard : transaction.guards) make.Add(guard, to);
    for (const Write& write : transaction.otherwise) make.Add(write, to);
  }
  for (const KeyRange& range : transaction.reads) make.Add(range, to);
}

// Read: Succeeded(answer), Nested(answer), AddFound(answer, StoreAnswer*). Cluster and revision are left to the caller.
template <class Read, class Response>
StoreResponse ParseResponse(const StoreTransaction& transaction, const Read& read, const Response& response) {
  StoreResponse result;
  result.ran = StoreResponse::Ran::kWrites;
  if (read.Succeeded(response)) return result;
  const Response* inner = &response;
  if (transaction.with_program) {
    inner = &read.Nested(response);
    result.ran = StoreResponse::Ran::kOtherwise;
    if (read.Succeeded(*inner)) return result;
  }
  result.ran = StoreResponse::Ran::kReads;
  read.AddFound(*inner, &result);
  return result;
}

}  // namespace quorate::txn
