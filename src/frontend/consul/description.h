// Describes the requests of Consul's API for the request path (requests/request.h). Runs on the main thread.
#pragma once

#include "coord/consul/operations.h"
#include "coord/consul/store.h"
#include "frontend/consul/request.h"
#include "frontend/consul/routes.h"
#include "requests/request.h"

namespace quorate::frontend::consul {

unsigned RequestTraitsOf(const Route& route, const Request& request, const Store& store);
// Returns false if the rest of the route's path may be a secret, as a session's id or a legacy token is.
bool HasPublicName(const Route& route);
// Adds what a write is about: its first key, or the ACL object that it changes.
void DescribeWrite(const Operations& operations, requests::Request* description);
// Counts a session that was created, renewed or destroyed among the caller's leases.
void TrackSession(const Session& session, requests::Request* description);

}  // namespace quorate::frontend::consul
