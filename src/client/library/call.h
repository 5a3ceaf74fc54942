// Sends one request to the cluster, and handles failover, retries and expired auth tokens. The functions may be
// called from any thread. Callbacks run as described for Client::Core::Begin.
#pragma once

#include <algorithm>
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
  bool needs_leader = true;      // A member without a leader refuses the request, which then goes to the next member.
  // The ResponseCallback runs for each message, and the call always ends with an error. The request is not repeated
  // after the first message.
  bool streams = false;
};
inline constexpr Method MethodOf(const Get& get) {
  return {.path = path::kRange, .idempotent = true, .needs_leader = !get.serializable};
}
inline constexpr Method MethodOf(const Put&) {
  return {path::kPut, false};
}
inline constexpr Method MethodOf(const Delete&) {
  return {path::kDeleteRange, false};
}
inline Method MethodOf(const Txn& txn) {
  const auto is_local = [](const Step& step) {
    const Get* const get = std::get_if<Get>(&step.request);
    return get != nullptr && get->serializable;
  };
  const bool has_steps = !txn.then_steps.empty() || !txn.else_steps.empty();
  const bool local =
      has_steps && std::ranges::all_of(txn.then_steps, is_local) && std::ranges::all_of(txn.else_steps, is_local);
  return {.path = path::kTxn, .idempotent = false, .needs_leader = !local};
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
