// The messages of transactions across spaces, from txn's values and into them. For AcrossService. Plain functions.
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

// All but who asks. Keys and values are moved out of `wire`.
Result<txn::Part> ParsePart(v1::Part& wire, const NamedGroup& space, std::size_t operations_max);
// A part's responses that would take it beyond `bytes_max` (0: none) are left out: it has happened, and must be told.
std::string EncodeRunAnswer(txn::TransactionResult answer, const std::vector<NamedGroup>& spaces,
                            std::uint64_t bytes_max);
v1::HeldPart HeldPartToProto(const txn::PreparedPart& part);  // but for the member's name

}  // namespace quorate::server
