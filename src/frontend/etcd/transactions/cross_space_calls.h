// The frontend's side of the methods of quorate.v1.Transactions that involve several spaces. Each request is forwarded
// to the main thread (server/services/cross_space_service.h), together with the space in which it arrived. The frontend
// adds that origin itself, so that a client cannot forge it.
//
// Runs on the frontend's thread.
#pragma once

#include <string_view>

#include "frontend/etcd/calls/unary_call.h"
#include "frontend/etcd/common/wiring.h"

namespace quorate::frontend::etcd {

// Run needs no permission of its own, because each space authorizes its part with that part's credential.
void RunCrossSpace(const Wiring& wiring, std::string_view message, const Reply& reply);
void PrepareSpaces(const Wiring& wiring, std::string_view message, const Reply& reply);
void FinishSpaces(const Wiring& wiring, std::string_view message, const Reply& reply);
void ListIntentLocks(const Wiring& wiring, std::string_view message, const Reply& reply);

}  // namespace quorate::frontend::etcd
