// Functions that convert write requests to commands, and the commands' outcomes to responses. They may be called on any
// thread.
//
// If an operation is invalid regardless of the tree, the parser only marks it with ZnodeOp::refusal. The error is
// reported when the command is applied, because an earlier operation of a multi may fail first.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "frontend/zookeeper/identity.h"
#include "frontend/zookeeper/jute.h"

namespace quorate::frontend::zookeeper {

bool IsWrite(Op op);

struct ParsedWrite {
  coord::WriteZnodes command;
  std::vector<Op> multi_ops;  // For a multi, the op type to report in each operation's result.
};
// Returns nullopt if the request is malformed. REQUIRES IsWrite(op).
std::optional<ParsedWrite> ParseWrite(Op op, std::string_view body, const Identity& identity, const Options& options);

// Writes the body of the response, and returns the code for its header.
Code EncodeWriteResponse(Op op, const std::vector<Op>& multi_ops, const coord::ZnodesWritten& written, JuteWriter* out);

}  // namespace quorate::frontend::zookeeper
