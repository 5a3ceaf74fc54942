// The part of the heartbeat protocol that the members and the agents share.
#pragma once

namespace quorate::frontend::consul {

// With this body in the response to a heartbeat, a member asks the agent to double its interval. Heartbeats are most of
// the load of a large datacenter. The agent's timeout stays the same.
inline constexpr char kSlowHeartbeats[] = "slow";

}  // namespace quorate::frontend::consul
