// What the ledger asks (txn/sql/ledger.h) in the shape of etcd's transactions, whichever library's values hold them.
//
// Used by dtx/ledger_proto.cc over protobuf's messages, and by the C++ client over its own values. `Make` and `Read`
// know those. Pure functions.
#pragma once

#include "txn/sql/ledger.h"

namespace quorate::txn {

// Make: Add(Guard | Write | KeyRange, Request*), of which a KeyRange is read where a condition does not hold;
// AddProgram(Request*); Nest(Request*), which gives a transaction that runs there, too.
template <class Builder, class Request>
void FillRequest(const StoreTransaction& transaction, const Builder& builder, Request* request) {
  for (const Condition& condition : transaction.conditions) builder.Add(condition, request);
  for (const Write& write : transaction.writes) builder.Add(write, request);
  if (transaction.with_client_txn) {
    builder.AddProgram(request);
    // Either a guard does not hold or a compare of the program's. Only the store can tell which, in the same breath.
    request = builder.Nest(request);
    for (const Condition& condition : transaction.conditions) builder.Add(condition, request);
    for (const Write& write : transaction.abort_writes) builder.Add(write, request);
  }
  for (const KeyRange& range : transaction.reads) builder.Add(range, request);
}

// Read: Succeeded(answer), Nested(answer), AddFound(answer, StoreAnswer*). Cluster and revision are left to the caller.
template <class Parser, class Response>
StoreResponse ParseResponse(const StoreTransaction& transaction, const Parser& parser, const Response& response) {
  StoreResponse result;
  result.executed = StoreResponse::Executed::kWrites;
  if (parser.Succeeded(response)) return result;
  const Response* inner = &response;
  if (transaction.with_client_txn) {
    inner = &parser.Nested(response);
    result.executed = StoreResponse::Executed::kAbortWrites;
    if (parser.Succeeded(*inner)) return result;
  }
  result.executed = StoreResponse::Executed::kReads;
  parser.AddFound(*inner, &result);
  return result;
}

}  // namespace quorate::txn
