// Status and Result<T>: expected failures as values. Exceptions do not cross a folder; broken invariants are CHECKs.
//
// Codes are gRPC's, so a frontend maps them without a table of its own. The message is for people: what was wrong,
// where, and what to do. Thread rule: plain values.
#pragma once

#include <cstdint>
#include <new>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>

#include "base/check.h"

namespace quorate {

enum class StatusCode : int {  // the numbers are gRPC's
  kOk = 0,
  kCancelled = 1,
  kUnknown = 2,
  kInvalidArgument = 3,
  kDeadlineExceeded = 4,
  kNotFound = 5,
  kAlreadyExists = 6,
  kPermissionDenied = 7,
  kResourceExhausted = 8,
  kFailedPrecondition = 9,
  kAborted = 10,
  kOutOfRange = 11,
  kUnimplemented = 12,
  kInternal = 13,
  kUnavailable = 14,
  kDataLoss = 15,
  kUnauthenticated = 16,
};

enum class Reason : std::uint16_t;  // See base/reason.h.

class [[nodiscard]] Status {
 public:
  Status() = default;
  Status(StatusCode code, std::string message, Reason reason = {});
  Status(const Status& other) : code_(other.code_), reason_(other.reason_) {
    if (other.message_ != nullptr) message_ = CopyMessage(other.message_);
  }
  Status(Status&& other) noexcept
      : code_(other.code_), reason_(other.reason_), message_(std::exchange(other.message_, nullptr)) {}
  Status& operator=(Status other) noexcept {
    code_ = other.code_;
    reason_ = other.reason_;
    std::swap(message_, other.message_);
    return *this;
  }
  ~Status() {
    if (message_ != nullptr) FreeMessage(message_);
  }

  static Status Ok() { return {}; }
  // `cold` keeps the compiler from inlining the code that builds the message.
  [[gnu::cold]] static Status InvalidArgument(std::string m) { return {StatusCode::kInvalidArgument, std::move(m)}; }
  [[gnu::cold]] static Status NotFound(std::string m) { return {StatusCode::kNotFound, std::move(m)}; }
  [[gnu::cold]] static Status FailedPrecondition(std::string m) {
    return {StatusCode::kFailedPrecondition, std::move(m)};
  }
  [[gnu::cold]] static Status OutOfRange(std::string m) { return {StatusCode::kOutOfRange, std::move(m)}; }
  [[gnu::cold]] static Status ResourceExhausted(std::string m) {
    return {StatusCode::kResourceExhausted, std::move(m)};
  }
  [[gnu::cold]] static Status Unavailable(std::string m) { return {StatusCode::kUnavailable, std::move(m)}; }
  [[gnu::cold]] static Status DataLoss(std::string m) { return {StatusCode::kDataLoss, std::move(m)}; }
  [[gnu::cold]] static Status Internal(std::string m) { return {StatusCode::kInternal, std::move(m)}; }

  bool ok() const { return code_ == StatusCode::kOk; }
  StatusCode code() const { return code_; }
  const std::string& message() const;
  Reason reason() const { return reason_; }

  // What a client gets of it; the reason follows from that.
  friend bool operator==(const Status& a, const Status& b) { return a.code_ == b.code_ && a.message() == b.message(); }

 private:
  static const std::string* CopyMessage(const std::string* message);
  static void FreeMessage(const std::string* message);

  StatusCode code_ = StatusCode::kOk;
  Reason reason_ = {};
  const std::string* message_ = nullptr;  // Owned. Null if it is empty, so that a success costs nothing to pass on.
};

namespace internal {
[[noreturn, gnu::noinline]] inline void FailToReadValue(const Status& status) {
  CheckFailure(__FILE__, __LINE__, "ok()") << status.message();
}
}  // namespace internal

// A value or the Status that says why there is none. Reading value() of a failure is a CHECK.
//
// This is a plain union, because std::variant makes the compiler generate many helper functions for each T.
template <class T>
class [[nodiscard]] Result {
 public:
  // NOLINTNEXTLINE(google-explicit-constructor): `return value;`
  Result(T value) : value_(std::move(value)), ok_(true) {}
  // NOLINTNEXTLINE(google-explicit-constructor): `return status;`
  Result(Status status) : status_(std::move(status)), ok_(false) { CHECK(!status_.ok()); }
  Result(const Result& other)
    requires std::is_copy_constructible_v<T>
  {
    ConstructFrom(other);
  }
  Result(Result&& other) noexcept { ConstructFrom(std::move(other)); }
  Result& operator=(Result other) noexcept {
    Destroy();
    ConstructFrom(std::move(other));
    return *this;
  }
  ~Result() { Destroy(); }

  bool ok() const { return ok_; }
  Status status() const { return ok_ ? Status::Ok() : status_; }

  T& value() & {
    if (!ok_) internal::FailToReadValue(status_);
    return value_;
  }
  const T& value() const& {
    if (!ok_) internal::FailToReadValue(status_);
    return value_;
  }
  T&& value() && { return std::move(value()); }
  T* operator->() { return &value(); }
  const T* operator->() const { return &value(); }
  T& operator*() & { return value(); }
  T&& operator*() && { return std::move(*this).value(); }
  const T& operator*() const& { return value(); }

 private:
  template <class Other>
  void ConstructFrom(Other&& other) {
    ok_ = other.ok_;
    if (ok_) {
      ::new (&value_) T(std::forward<Other>(other).value_);
    } else {
      ::new (&status_) Status(std::forward<Other>(other).status_);
    }
  }
  void Destroy() {
    if (ok_) {
      value_.~T();
    } else {
      status_.~Status();
    }
  }

  union {
    T value_;
    Status status_;
  };
  bool ok_;
};

}  // namespace quorate

// Returns the Status of `expr` from the current function unless it is ok.
#define RETURN_IF_ERROR(expr)                                          \
  do {                                                                 \
    ::quorate::Status return_if_error_status_ = (expr);                \
    if (!return_if_error_status_.ok()) return return_if_error_status_; \
  } while (false)

// The second argument is a Result. If it has failed, returns its Status from the current function. Otherwise moves
// its value into `target`, which may be a declaration: ASSIGN_OR_RETURN(const int port, ParsePort(text)).
#define ASSIGN_OR_RETURN(target, ...) QUORATE_ASSIGN_OR_RETURN(QUORATE_NUMBERED(result_, __LINE__), target, __VA_ARGS__)

#define QUORATE_ASSIGN_OR_RETURN(result, target, ...) \
  auto result = (__VA_ARGS__);                        \
  if (!result.ok()) return result.status();           \
  target = *std::move(result)
#define QUORATE_NUMBERED(name, number) QUORATE_PASTE(name, number)
#define QUORATE_PASTE(name, number) name##number
