// The query that asks a space whether it would refuse a part, before the part is read or proposed.
//
// Plain functions, any thread. Participant::Answer answers the query.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "base/codec.h"
#include "coord/txn/commands.h"
#include "coord/txn/messages.h"

namespace quorate::coord::cross_space {

inline PartQuery MakePrecheckQuery(const TxnRequest& request, const std::vector<UnchangedRange>& unchanged) {
  const std::shared_ptr<const TxnRequest> unowned(std::shared_ptr<void>(), &request);
  Writer out;
  EncodeBody(PreparePart{{}, unowned, unchanged}, &out);
  return {Encode(Precheck{std::move(out).Take()})};
}

}  // namespace quorate::coord::cross_space
