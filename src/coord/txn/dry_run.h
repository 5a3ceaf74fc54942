// Rehearsal: a part's branches, run without writing. It gives what each would answer, and its writes in a form that
// needs no reading and cannot fail. So a vote can answer the client, and neither compaction nor the disk matter later.
//
// For coord/txn. Deterministic; thread rule: the state's. The rules are those of coord/kv/kv_executor.h, but that what
// the branch itself has written has the revision 0. While `reads` misses something, the result means nothing.
#pragma once

#include <vector>

#include "coord/command.h"
#include "coord/txn/messages.h"

namespace quorate::coord::cross_space {

struct DryRunResult {
  Status refusal = {};
  Branch branch = {};
  std::vector<Fence> fences = {};  // by its compares
};

Status CheckPart(const State& state, const PreparePart& part);  // the others REQUIRE it
bool ComparesOfPartHold(const State& state, const PreparePart& part, store::ReadSet* reads);
DryRunResult DryRun(const State& state, const TxnRequest& request, bool succeeded, store::ReadSet* reads);
Vote MakeVote(bool compares_hold, const DryRunResult& success, const DryRunResult& failure, Revision revision);

}  // namespace quorate::coord::cross_space
