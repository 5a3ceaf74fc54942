// Gives a Reason to an error that has arrived as a code and a text. gRPC carries nothing more, and the server may be
// etcd or another version of Quorate. A client calls WithReason where it receives an error, and its callers test
// reason(). toolkit/error_reasons_test.cc compares the table with the server's errors. Any thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/reason.h"
#include "base/result.h"

namespace quorate::client {

struct ErrorText {
  // A transaction across spaces adds words before or after the error of a space. Only kPart matches the result.
  enum Match : std::uint8_t { kWhole, kStart, kPart };

  bool Matches(std::string_view message) const {
    if (match == kWhole) return message == text;
    return match == kStart ? message.starts_with(text) : message.find(text) != std::string_view::npos;
  }

  Reason reason;
  Match match;
  std::string_view text;
};

// The first match counts.
inline constexpr ErrorText kErrorTexts[] = {
    {Reason::kConnectFailed, ErrorText::kStart, "connect:"},  // The public quorate::Error has no reason either.
    {Reason::kDeadlineExceeded, ErrorText::kWhole, "context deadline exceeded"},
    {Reason::kFenced, ErrorText::kStart, "quorate: fenced"},
    {Reason::kNoLeader, ErrorText::kWhole, "etcdserver: no leader"},
    {Reason::kNotReady, ErrorText::kStart, "etcdserver: not ready"},
    // The text does not say whether the request was sent to a leader, so this stands for all kinds of timeout.
    {Reason::kTimedOut, ErrorText::kPart, "etcdserver: request timed out"},
    {Reason::kTooManyRequests, ErrorText::kWhole, "etcdserver: too many requests"},
    {Reason::kOverloaded, ErrorText::kPart, "too many requests"},
    {Reason::kTooManyOps, ErrorText::kPart, "too many operations"},
    {Reason::kRequestTooLarge, ErrorText::kPart, "request is too large"},
    {Reason::kMessageTooLarge, ErrorText::kPart, "larger than max"},
    {Reason::kUnknownEtcdService, ErrorText::kPart, "unknown service etcdserverpb."},
    {Reason::kNotCapable, ErrorText::kPart, "etcdserver: not capable"},
    {Reason::kNoSpace, ErrorText::kPart, "database space exceeded"},
    {Reason::kCompacted, ErrorText::kPart, "has been compacted"},
    {Reason::kLeaseExists, ErrorText::kPart, "lease already exists"},
    {Reason::kTooManyMoves, ErrorText::kPart, "other copies are moving"},

    {Reason::kPeerUrlExists, ErrorText::kPart, "Peer URLs already exists"},
    {Reason::kUnhealthyCluster, ErrorText::kPart, "unhealthy cluster"},
    {Reason::kNotEnoughStarted, ErrorText::kPart, "not enough started members"},
    {Reason::kMemberNotFound, ErrorText::kPart, "member not found"},
    {Reason::kLearnerNotReady, ErrorText::kPart, "in sync with leader"},
    {Reason::kTooManyLearners, ErrorText::kPart, "too many learner members"},
    {Reason::kBadTransferee, ErrorText::kPart, "bad leader transferee"},

    {Reason::kAuthNotEnabled, ErrorText::kWhole, "etcdserver: authentication is not enabled"},
    {Reason::kInvalidAuthToken, ErrorText::kWhole, "etcdserver: invalid auth token"},
    {Reason::kAuthRevisionOld, ErrorText::kWhole, "etcdserver: revision of auth store is old"},
    {Reason::kRootRoleMissing, ErrorText::kWhole, "etcdserver: root user does not have root role"},
    {Reason::kRoleExists, ErrorText::kWhole, "etcdserver: role name already exists"},
    {Reason::kUserExists, ErrorText::kWhole, "etcdserver: user name already exists"},
    {Reason::kUserNameEmpty, ErrorText::kPart, "user name is empty"},
    {Reason::kAuthFailed, ErrorText::kPart, "authentication failed"},
    {Reason::kPermissionDenied, ErrorText::kPart, "permission denied"},
};

inline Reason ReasonOfText(std::string_view message) {
  for (const ErrorText& known : kErrorTexts) {
    if (known.Matches(message)) return known.reason;
  }
  return Reason::kNone;
}

inline Status WithReason(Status status) {
  if (status.ok() || status.reason() != Reason::kNone) return status;
  return {status.code(), status.message(), ReasonOfText(status.message())};
}

// Returns whether the text of `reason` occurs anywhere in `message`, even if the table asks for a whole match.
inline bool QuotesError(std::string_view message, Reason reason) {
  return std::ranges::any_of(kErrorTexts, [message, reason](const ErrorText& known) {
    return known.reason == reason && message.find(known.text) != std::string_view::npos;
  });
}

// Returns whether the message is one of etcd's, which includes many that have no reason.
inline bool HasEtcdText(const Status& status) {
  return status.message().starts_with("etcdserver:");
}

// Adds words before and after the message of an error, and keeps its reason. There are two exceptions, because commands
// report these reasons in words of their own, which the added ones would contradict or be missing from:
// kDeadlineExceeded is always dropped, and kConnectFailed is dropped if `before` names the step that failed.
inline Status Annotate(const std::string& before, const Status& error, const std::string& after = "") {
  const bool drops_reason =
      error.reason() == Reason::kDeadlineExceeded || (error.reason() == Reason::kConnectFailed && !before.empty());
  return {error.code(), before + error.message() + after, drops_reason ? Reason::kNone : error.reason()};
}

}  // namespace quorate::client
