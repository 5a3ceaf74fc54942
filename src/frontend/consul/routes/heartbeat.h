// The part of the heartbeat protocol that the members and the agents share.
#pragma once

namespace quorate::frontend::consul {

// The body of the response to a heartbeat, if the catalog has thousands of nodes. The agent then changes two things:
// - It doubles the interval, because heartbeats are most of the servers' load. Its TTL stays the same.
// - It waits longer for a new connection. If a server dies, the others need seconds for the TLS handshakes of its
//   agents. An agent that gave up sooner would start another handshake elsewhere, and the overload would never end.
inline constexpr char kLargeDatacenter[] = "large";

}  // namespace quorate::frontend::consul
