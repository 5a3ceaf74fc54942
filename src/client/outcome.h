// Decides whether a failed write may have taken effect. docs/guide/clients.md states the rule for users. Any thread.
#pragma once

#include "net/client/grpc_client.h"

namespace quorate::client {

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
