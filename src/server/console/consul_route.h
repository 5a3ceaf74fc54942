// The console's route for Consul's data. It passes a request on to Consul's own API, which applies its ACLs and the
// guards. Only the requests that the console and `quorate services` need are allowed: reads of keys, the catalog and
// sessions, and writes of single keys with compare-and-swap. Runs on the main thread.
#pragma once

#include "server/console/data_request.h"
#include "server/consul/port.h"

namespace quorate::server::console {

// The request's body is {method, target, value, token}, with `value` in base64. The response is {status, body}, with
// Consul's HTTP status and its body as a string. Calls `done` once, possibly before it returns.
void ServeConsulRoute(consul::Port& port, const DataRequest& request, JsonCallback done);

}  // namespace quorate::server::console
