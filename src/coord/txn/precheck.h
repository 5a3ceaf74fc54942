// MakePrecheckQuery builds the query that asks a space whether the caller is authorized to run a part. The coordinator
// sends it before it reads or proposes the part, and Participant::AnswerQuery answers it. The function may be called
// from any thread.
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
