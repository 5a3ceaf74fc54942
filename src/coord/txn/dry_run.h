// A dry run evaluates one branch of a transaction's part without writing anything. It produces the branch's responses,
// and its writes as a list of changes that need no reads and cannot fail. A vote can therefore carry the client's
// responses, and neither a compaction nor a disk read can fail the later commit.
//
// The semantics are those of coord/kv/kv_executor.h, except that keys written by the branch itself have revision 0 in
// the responses. If `reads` has missing records after a call, the result is meaningless; load the records and call
// again.
//
// The functions are deterministic and run on the space's strand.
#pragma once

#include <vector>

#include "coord/command.h"
#include "coord/txn/messages.h"

namespace quorate::coord::cross_space {

struct DryRunResult {
  Status refusal = {};  // Not OK if the branch cannot run.
  Branch branch = {};
  std::vector<Fence> fences = {};  // The tokens that the compares present.
};

// Validates the part and its read size. ComparesOfPartHold and DryRun REQUIRE that this check has passed.
Status CheckPart(const State& state, const PreparePart& part);
bool ComparesOfPartHold(const State& state, const PreparePart& part, store::ReadSet* reads);
// Runs the success branch if `succeeded` is true, and otherwise the failure branch.
DryRunResult DryRun(const State& state, const TxnRequest& request, bool succeeded, store::ReadSet* reads);
Vote MakeVote(bool compares_hold, const DryRunResult& success, const DryRunResult& failure, Revision revision);

}  // namespace quorate::coord::cross_space
