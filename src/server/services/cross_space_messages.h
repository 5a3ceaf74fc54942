// Converts between the protobuf messages of cross-space transactions and the types in namespace txn. Any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "quorate/transactions.pb.h"
#include "txn/cross_space/transaction.h"

namespace quorate::server {

struct NamedGroup {
  std::string name;
  GroupId group;
};

// Validates and converts one part, except for its credential. Moves the keys and values out of `wire`.
Result<txn::Part> ParsePart(v1::Part& wire, const NamedGroup& space, std::size_t operations_max);
// Serializes a RunResponse. The transaction has already happened, so its outcome must reach the client: responses that
// would exceed `bytes_max` in total are left out and marked `responses_lost`. Zero means no limit.
std::string EncodeRunAnswer(txn::TransactionResult answer, const std::vector<NamedGroup>& spaces,
                            std::uint64_t bytes_max);
v1::HeldPart HeldPartToProto(const txn::PreparedPart& part);  // The caller fills in the coordinator's name.

}  // namespace quorate::server
