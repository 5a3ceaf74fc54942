// BeginWatch starts a watch that resumes on another member if its member fails. It may be called from any thread. The
// callback runs as described for Client::Core::Begin.
//
// Invariants:
// 1. Every event from the start revision on is delivered exactly once, in order. An error is the last thing delivered.
// 2. Progress notifications advance the resume revision, so that an idle watch does not fall behind compaction.
#pragma once

#include <memory>

#include "client/library/core.h"

namespace quorate::client {

// Calling Finish on the result cancels the watch without calling `on_changes`.
std::shared_ptr<Client::Core::Operation> BeginWatch(Client::Core& core, Watch request, Callback<Changes> on_changes);

}  // namespace quorate::client
