// The methods of quorate.v1.Transactions that reach several spaces. The node answers them at home
// (server/services/cross_space_service.h); it is told where the call was made, which no client can say for itself.
//
// Called by EtcdFrontend. Thread rule: the reactor's thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "frontend/etcd/calls/unary_call.h"

namespace quorate::frontend::etcd {

struct CrossSpaceCall {
  GroupId origin_space;          // the space in which it was made, and for which its token holds
  bool confined = false;         // it may reach no other
  std::string_view certificate;  // its common name, where that names users
  std::string_view message;
  std::uint64_t reserved_bytes = 0;  // of its connection, for the answer
};
CrossSpaceCall DecodeCrossSpaceCall(std::string_view node_call);
// In the place of an answer that would be large. It is asked again when its client has taken enough of former ones.
std::string EncodeCapacityRequest(std::uint64_t bytes);

// Anybody may ask: each part is judged by its space, with its own token.
std::unique_ptr<net::CallHandler> OpenRun(Services& services, net::ServerCall& call, const std::shared_ptr<CallAuth>&);
void PrepareSpaces(Services& services, std::string_view message, const Reply& reply);
void FinishSpaces(Services& services, std::string_view message, const Reply& reply);
void ListIntentLocks(Services& services, std::string_view message, const Reply& reply);

}  // namespace quorate::frontend::etcd
