// The requests that a member answers by itself, from its tree as it is at that moment: reads and all about watches.
//
// Called by Connection, when a request's turn has come. Thread rule: the port's thread. A watch is set in the same step
// as its read, so no change can fall between the two.
#pragma once

#include <string_view>
#include <vector>

#include "coord/znode/feed.h"
#include "frontend/zookeeper/identity.h"
#include "frontend/zookeeper/watches.h"

namespace quorate::frontend::zookeeper {

bool IsRead(Op op);

struct Asker {
  const Options& options;
  const coord::ZnodeTree& tree;
  Watches& watches;
  ConnectionId connection = 0;
  SessionId session;
  const Identity& identity;
};

// The body of the answer, which means nothing unless the code is kOk. Not for the two that RestoreWatches has.
Code AnswerRead(const Asker& asker, Op op, std::string_view body, JuteWriter* out);
// setWatches and setWatches2: sets those that would not have fired meanwhile, and gives the events of the others.
Code RestoreWatches(const Asker& asker, Op op, std::string_view body, std::vector<coord::ZnodeEvent>* missed);

}  // namespace quorate::frontend::zookeeper
