// Call: one request and its answer, at whichever member gives it.
//
// Begun by Client and by the operations that are made of several requests. Thread rule: as Core::Operation.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "client/library/core.h"
#include "client/library/lock_wire.h"
#include "client/library/wire.h"
#include "client/paths.h"

namespace quorate::client {

struct Method {
  std::string_view path;
  bool idempotent;  // sent again though it may have taken effect: it reads, or a second time changes nothing
  bool blocks_shutdown = false;  // the client waits for it when it ends
  bool defer_wake = false;       // as Core::Begin has it
  bool deduplicated = false;     // repeatable by its id: an error says whether any of its tries may have happened
};
inline constexpr Method MethodOf(const Get&) {
  return {path::kRange, true};
}
inline constexpr Method MethodOf(const Put&) {
  return {path::kPut, false};
}
inline constexpr Method MethodOf(const Delete&) {
  return {path::kDeleteRange, false};
}
inline constexpr Method MethodOf(const Txn&) {
  return {path::kTxn, false};
}
inline constexpr Method MethodOf(const Compact&) {
  return {path::kCompact, false};
}
inline constexpr Method MethodOf(const GrantLease&) {
  return {path::kLeaseGrant, false};
}
inline constexpr Method MethodOf(const RenewLease&) {
  return {path::kLeaseKeepAlive, true};
}
inline constexpr Method MethodOf(const RevokeLease&) {
  return {path::kLeaseRevoke, false};
}
inline constexpr Method MethodOf(const LookUpLease&) {
  return {path::kLeaseTimeToLive, true};
}

// False: the answer cannot be read.
using ResponseCallback = std::function<bool(std::string_view response)>;
using ErrorCallback = std::function<void(Error)>;
void BeginCall(Client::Core& core, const Method& method, std::string message, CallOptions options,
               ResponseCallback on_response, ErrorCallback on_error, net::CallMetadata metadata = {});

template <class Request>
void SendWithMethod(Client::Core& core, const Method& method, const Request& request,
                    Callback<typename Request::Result> then, CallOptions options = {}) {
  const auto callback = std::make_shared<Callback<typename Request::Result>>(std::move(then));
  BeginCall(
      core, method, Encode(request), std::move(options),
      [callback](std::string_view response) {
        typename Request::Result result{};
        if (!Decode(response, &result)) return false;
        (*callback)(std::move(result));
        return true;
      },
      [callback](Error error) { (*callback)(std::move(error)); });
}

template <class Request>
void SendRequest(Client::Core& core, const Request& request, Callback<typename Request::Result> then,
                 CallOptions options = {}) {
  SendWithMethod(core, MethodOf(request), request, std::move(then), std::move(options));
}

}  // namespace quorate::client
