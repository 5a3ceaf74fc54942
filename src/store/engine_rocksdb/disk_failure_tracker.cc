#include "store/engine_rocksdb/disk_failure_tracker.h"

#include <utility>

#include "base/log.h"
#include "base/time_units.h"

namespace quorate::store {
namespace {

constexpr const char* kRecoveryAdvice =
    ". Nothing that was acknowledged is lost: remove the cause (the disk, its mount, permissions, limits) and start "
    "this "
    "member again";

std::string FormatSeconds(std::uint64_t ns) {
  return std::to_string(ns / kSecond) + " s";
}

}  // namespace

Status DiskFailureTracker::OnWritten(const Status& status, std::uint64_t now_ns) {
  if (status.ok()) {
    if (std::exchange(write_failures_, std::nullopt)) LogInfo("writes to the keyspace succeed again");
    disk_full_ = false;
    return {};
  }
  if (status.code() == StatusCode::kAborted) return Status::Unavailable(status.message() + kRecoveryAdvice);
  if (!write_failures_) {
    write_failures_ = {now_ns, now_ns};
    LogError("a write to the keyspace failed and will be retried: " + status.message());
  }
  const bool was_full = disk_full_.exchange(status.code() == StatusCode::kResourceExhausted);
  if (disk_full_ || was_full) write_failures_->first_ns = now_ns;
  write_failures_->last_ns = now_ns;
  if (disk_full_ || !TimedOut(*write_failures_)) return {};
  return Status::Unavailable("the disk failed under the keyspace for " + FormatSeconds(timeout_ns_) + ": " +
                             status.message() + kRecoveryAdvice);
}

Status DiskFailureTracker::OnRead(const Status& status, std::uint64_t now_ns) {
  if (status.code() != StatusCode::kUnavailable) return {};
  std::erase_if(read_failures_, [&](const auto& read) { return now_ns - read.second.last_ns > timeout_ns_; });
  auto read = read_failures_.find(status.message());
  if (read == read_failures_.end()) {
    if (read_failures_.size() == kReadFailuresMax) read_failures_.erase(read_failures_.begin());
    read = read_failures_.emplace(status.message(), FailurePeriod{now_ns, now_ns}).first;
    LogError("the keyspace cannot be read: " + status.message());
  }
  read->second.last_ns = now_ns;
  if (!TimedOut(read->second)) return {};
  return Status::Unavailable("the keyspace could not be read for " + FormatSeconds(timeout_ns_) + ": " +
                             status.message() + kRecoveryAdvice +
                             ". If the file is permanently lost, first move the keyspace directory away: a new one is "
                             "built from the log or from the leader's state");
}

}  // namespace quorate::store
