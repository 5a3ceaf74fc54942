// Sends one unary request to the cluster, and handles failover, retries and expired auth tokens. The functions may be
// called from any thread. Callbacks run as described for Client::Core::Begin.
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

// A gRPC method and its retry policy.
struct Method {
  std::string_view path;
  bool idempotent;               // The request may be resent even if an earlier attempt may have taken effect.
  bool blocks_shutdown = false;  // The Client's destructor waits for the call.
  bool defer_wake = false;       // See Client::Core::Begin.
  bool deduplicated = false;     // A write that its id makes idempotent. may_have_happened covers all attempts.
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

// Returns false if the response cannot be decoded. The call then reports kInternal to its ErrorCallback.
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
