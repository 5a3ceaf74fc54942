#include "store/engine_rocksdb/disk_trouble.h"

#include <utility>

#include "base/log.h"

namespace quorate::store {
namespace {

constexpr const char* kWhatToDo =
    ". Nothing that was acknowledged is lost: remove the cause (the disk, its mount, permissions, limits) and start "
    "this "
    "member again";

std::string Seconds(std::uint64_t ns) {
  constexpr std::uint64_t kSecond = 1'000'000'000;
  return std::to_string(ns / kSecond) + " s";
}

}  // namespace

Status DiskFailureTracker::OnWritten(const Status& status, std::uint64_t now_ns) {
  if (status.ok()) {
    if (std::exchange(writes_, std::nullopt)) LogInfo("the disk works again under the keyspace");
    disk_full_ = false;
    return {};
  }
  if (status.code() == StatusCode::kAborted) return Status::Unavailable(status.message() + kWhatToDo);
  if (!writes_) {
    writes_ = {now_ns, now_ns};
    LogError("the disk fails under the keyspace, and is tried again until it works: " + status.message());
  }
  const bool was_full = disk_full_.exchange(status.code() == StatusCode::kResourceExhausted);
  if (disk_full_ || was_full) writes_->first_ns = now_ns;
  writes_->last_ns = now_ns;
  if (disk_full_ || !Lasts(*writes_)) return {};
  return Status::Unavailable("the disk failed under the keyspace for " + Seconds(timeout_ns_) + ": " +
                             status.message() + kWhatToDo);
}

Status DiskFailureTracker::OnRead(const Status& status, std::uint64_t now_ns) {
  if (status.code() != StatusCode::kUnavailable) return {};
  std::erase_if(reads_, [&](const auto& read) { return now_ns - read.second.last_ns > timeout_ns_; });
  auto read = reads_.find(status.message());
  if (read == reads_.end()) {
    if (reads_.size() == kReadsMax) reads_.erase(reads_.begin());
    read = reads_.emplace(status.message(), Failing{now_ns, now_ns}).first;
    LogError("the keyspace cannot be read: " + status.message());
  }
  read->second.last_ns = now_ns;
  if (!Lasts(read->second)) return {};
  return Status::Unavailable("the keyspace could not be read for " + Seconds(timeout_ns_) + ": " + status.message() +
                             kWhatToDo +
                             ". If the disk has lost the file for good, move the directory keyspace away before: a new "
                             "one is built from the log or from the leader's state");
}

}  // namespace quorate::store
