// The frontend's side of the methods of quorate.v1.Transactions that involve several spaces. Each request is forwarded
// to the main thread (server/services/cross_space_service.h), together with the space in which it arrived. The frontend
// adds that origin itself, so that a client cannot forge it.
//
// Runs on the frontend's thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "frontend/etcd/calls/unary_call.h"
#include "frontend/etcd/common/wiring.h"

namespace quorate::frontend::etcd {

struct CrossSpaceCall {
  GroupId origin_space;          // The space of the RPC, in which its token is valid.
  bool confined = false;         // If set, the call may reach no other space.
  std::string_view certificate;  // The client certificate's common name, if certificates identify users.
  std::string_view message;
  std::uint64_t reserved_bytes = 0;  // Reserved on the connection for the response.
};
// The result points into `node_call`.
CrossSpaceCall DecodeCrossSpaceCall(std::string_view node_call);
// Encodes the reply that the node sends instead of running a request with a large response. The frontend then reserves
// `bytes` on the connection and sends the request again.
std::string EncodeCapacityRequest(std::uint64_t bytes);

// Run needs no permission of its own, because each space authorizes its part with that part's credential.
void RunCrossSpace(const Wiring& wiring, std::string_view message, const Reply& reply);
void PrepareSpaces(const Wiring& wiring, std::string_view message, const Reply& reply);
void FinishSpaces(const Wiring& wiring, std::string_view message, const Reply& reply);
void ListIntentLocks(const Wiring& wiring, std::string_view message, const Reply& reply);

}  // namespace quorate::frontend::etcd
