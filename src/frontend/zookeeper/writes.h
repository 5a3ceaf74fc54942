// The requests that change znodes as commands, and their outcomes as answers.
//
// Called by Connection. Plain functions. What can be refused without a look at the tree is marked here, and refused in
// its turn: in a multi an earlier operation may fail first.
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
  std::vector<Op> multi_ops;  // of a multi: as what each is answered
};
// Nothing: it cannot be read. REQUIRES IsWrite(op).
std::optional<ParsedWrite> ParseWrite(Op op, std::string_view body, const Identity& identity, const Options& options);

// The body of the answer, and the code for its header.
Code EncodeWriteResponse(Op op, const std::vector<Op>& multi_ops, const coord::ZnodesWritten& written, JuteWriter* out);

}  // namespace quorate::frontend::zookeeper
