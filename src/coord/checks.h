// Stateless validation of etcd requests. The checks run in etcd's order and return etcd's error messages. Frontends run
// them before a request enters the log, and apply runs them again.
//
// The functions may be called from any thread.
#pragma once

#include <cstddef>

#include "base/result.h"
#include "coord/command.h"

namespace quorate::coord {

Status CheckRange(const RangeRequest& request);
Status CheckPut(const PutRequest& request);
Status CheckDeleteRange(const DeleteRangeRequest& request);
Status CheckTxn(const TxnRequest& request, std::size_t max_ops = 128);

// Returns true if every operation is a plain Range. As in etcd, a nested transaction goes through the log even if it
// only reads.
bool IsReadOnly(const TxnRequest& request);
// Returns true if applying the command may load values into memory and into its response. The proposer of such a
// command first sends a SizeQuery to learn their size.
bool ReadsValues(const CommandBody& body);

}  // namespace quorate::coord
