// Builds the errors of cross-space transactions. A request that fails with Reason::kHeld may succeed if it is retried.
// The functions may be called from any thread.
#pragma once

#include <string>

#include "coord/errors.h"

namespace quorate::coord::errors {

inline Status Blocked(const std::string& message) {
  return Make(Reason::kHeld, StatusCode::kUnavailable, "quorate: " + message);
}
inline Status LockedBy(const std::string& id) {
  return Blocked("what this request needs is held by transaction " + id + " (quorate dtx ls)");
}
inline Status AttemptTimedOut() {
  return Blocked("the transaction took too long, and was aborted");
}
inline Status TransactionExpired(const std::string& id) {
  return Status::FailedPrecondition("quorate: transaction " + id +
                                    " is expired: what became of it is not known any more");
}
inline Status TransactionIdReused(const std::string& id) {
  return {StatusCode::kAlreadyExists, "quorate: the id " + id + " was used for a transaction with other contents"};
}
inline Status PartReadsTooMuch() {
  return Make(Reason::kReadsTooMuch, StatusCode::kResourceExhausted,
              "quorate: a transaction reads at most 16 MiB of one space");
}
inline Status OutcomesOverQuota() {
  return Make(Reason::kNoSpace, StatusCode::kResourceExhausted,
              "quorate: what is kept to answer repeated transactions fills the quota: raise that, or wait until "
              "they are two hours old");
}
inline Status MalformedPartMessage() {
  return Status::InvalidArgument("quorate: that is no message of a transaction");
}

}  // namespace quorate::coord::errors
