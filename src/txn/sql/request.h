// Translates the ledger's StoreTransaction (txn/sql/ledger.h) into an etcd transaction, and the etcd response into a
// StoreResponse. The functions are templates, so that they work both with protobuf messages and with the C++ client's
// own types. They may be called from any thread.
#pragma once

#include "txn/sql/ledger.h"

namespace quorate::txn {

// Fills `request` from `transaction`. `builder` must provide:
// - Add(Condition, Request*), which adds a compare.
// - Add(Write, Request*), which adds a write to the success branch.
// - Add(KeyRange, Request*), which adds a read to the failure branch.
// - AddProgram(Request*), which adds the client's compares and operations.
// - Nest(Request*), which adds a nested transaction to the failure branch and returns it.
template <class Builder, class Request>
void FillRequest(const StoreTransaction& transaction, const Builder& builder, Request* request) {
  for (const Condition& condition : transaction.conditions) builder.Add(condition, request);
  for (const Write& write : transaction.writes) builder.Add(write, request);
  if (transaction.with_client_txn) {
    builder.AddProgram(request);
    // On failure, a nested transaction determines atomically whether a condition or a client's compare failed.
    request = builder.Nest(request);
    for (const Condition& condition : transaction.conditions) builder.Add(condition, request);
    for (const Write& write : transaction.abort_writes) builder.Add(write, request);
  }
  for (const KeyRange& range : transaction.reads) builder.Add(range, request);
}

// Parses the response to a request from FillRequest. `parser` must provide Succeeded(response), Nested(response) and
// AddFound(response, StoreResponse*). The caller sets `cluster` and `revision` in the result.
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
