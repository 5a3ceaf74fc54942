// Decides whether a failed write may have taken effect. docs/guide/clients.md states the rule for users. Any thread.
#pragma once

#include <string_view>
#include <utility>

#include "client/error_reasons.h"
#include "net/client/grpc_client.h"

namespace quorate::client {

// With this metadata set to "true", a member that has no leader refuses the call at once.
inline constexpr char kRequireLeaderMetadata[] = "hasleader";

inline net::CallEnd WithReason(net::CallEnd end) {
  end.status = WithReason(std::move(end.status));
  return end;
}

// Returns whether a call with that metadata was refused in this way, and so had no effect. etcd sends no trailer.
// `end` must come from WithReason.
inline bool IsRefusedWithoutLeader(std::string_view path, const net::CallEnd& end) {
  if (end.status.reason() != Reason::kNoLeader) return false;
  return end.told ? !end.may_have_run : path.starts_with("/etcdserverpb.");
}

inline bool IsOutcomeUnknown(const net::CallEnd& end) {
  if (!end.may_have_run) return false;
  if (!end.has_grpc_status) return true;  // The code of a reset or of a proxy's error says nothing about the write.
  switch (end.status.code()) {
    case StatusCode::kUnavailable:
    case StatusCode::kDeadlineExceeded:
    case StatusCode::kCancelled:
    case StatusCode::kInternal:
    case StatusCode::kUnknown:  // etcd's lock and election services report every error with this code.
      return true;
    default:
      return false;
  }
}

}  // namespace quorate::client
