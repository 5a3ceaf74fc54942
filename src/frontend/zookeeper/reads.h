// Functions that serve reads and watch requests from the local replica's current tree, without going through the log.
// They run on the main thread. A watch is set in the same step as its read, so no change can fall between the two.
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
  // Set once the connection has read ClickHouse Keeper's feature flags, as ClickHouse does before it uses multiRead.
  // ClickHouse expects a failed part of a multiRead to keep its op type and to have no body. Java's client expects the
  // op type -1 and the code as the body.
  bool& is_clickhouse;
};

// A response above this size counts as long, and may have to wait for its turn (read_scheduler.h).
inline constexpr std::size_t kShortResponseBytes = 8 << 10;

// Writes the body of the response, which is meaningful only if the returned code is kOk. If the response is long and
// `may_be_long` is false, stops early, sets no watch and returns nullopt. Adds the bytes written or skipped to `*work`.
// For setWatches and setWatches2, use RestoreWatches instead.
std::optional<Code> ExecuteRead(const ReadContext& context, Op op, std::string_view body, bool may_be_long,
                                JuteWriter* out, std::size_t* work);
// Returns true if the response would be long in the current state. Has no side effects.
bool IsLongRead(const ReadContext& context, Op op, std::string_view body);
// Returns true if the size of the response depends on the tree.
bool ReadsData(Op op);
// Serves setWatches and setWatches2. If a one-shot watch would have fired since the client's last zxid, and the
// client may read the znode, appends its event to `missed`. Sets all other watches again.
Code RestoreWatches(const ReadContext& context, Op op, std::string_view body, std::vector<coord::ZnodeEvent>* missed);

}  // namespace quorate::frontend::zookeeper
