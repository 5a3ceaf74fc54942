// The requests that a member answers by itself, from its tree as it is at that moment: reads and all about watches.
//
// Called by Connection, when a request's turn has come. Thread rule: the port's thread. A watch is set in the same step
// as its read, so no change can fall between the two.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "coord/znode/feed.h"
#include "frontend/zookeeper/identity.h"
#include "frontend/zookeeper/watches.h"

namespace quorate::frontend::zookeeper {

bool IsRead(Op op);

struct ReadContext {
  const Options& options;
  const coord::ZnodeTree& tree;
  Watches& watches;
  ConnectionId connection = 0;
  SessionId session;
  const Identity& identity;
};

// An answer above this size is a long one. It may have to wait for its turn (read_scheduler.h).
inline constexpr std::size_t kShortResponseBytes = 8 << 10;

// Writes the body of the answer, which means nothing unless the code is kOk. Not for the two that RestoreWatches has.
// If the answer is long and `may_be_long` is false, it stops early, sets no watch and returns nothing.
// Adds the bytes that it wrote or skipped to `work`.
std::optional<Code> ExecuteRead(const ReadContext& context, Op op, std::string_view body, bool may_be_long,
                                JuteWriter* out, std::size_t* work);
// Whether the answer would be long now. It has no effect.
bool IsLongRead(const ReadContext& context, Op op, std::string_view body);
// Whether the size of the answer depends on the tree.
bool ReadsData(Op op);
// setWatches and setWatches2: sets those that would not have fired meanwhile, and gives the events of the others.
Code RestoreWatches(const ReadContext& context, Op op, std::string_view body, std::vector<coord::ZnodeEvent>* missed);

}  // namespace quorate::frontend::zookeeper
