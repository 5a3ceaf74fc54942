// Explains why a command failed. If it got no response, each of its endpoints is probed again. That call blocks, and
// each endpoint is probed on its own thread.
#pragma once

#include <string>
#include <vector>

#include "toolkit/connection.h"

namespace quorate::cli {

// Returns text for standard error: one line per endpoint and one line of advice. Each request times out after a second.
std::string DiagnoseConnectionFailure(const std::vector<ConnectionArguments>& connections);

// Returns a line of advice for an error that a server has returned, or an empty string if the error needs none.
std::string AdviceForError(const Status& error, const std::vector<ConnectionArguments>& connections);

// Whether the member at `endpoint` is degraded and sends its clients away. It asks a page that needs no leader or user.
bool HasSteppedAside(const client::Endpoint& endpoint);

// Whether a connection error says that the server accepted the connection and then closed it.
bool IsClosedByServer(const std::string& error);

}  // namespace quorate::cli
