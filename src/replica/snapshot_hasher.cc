#include "replica/snapshot_hasher.h"

#include <utility>

#include "base/check.h"

namespace quorate::replica {

void SnapshotHasher::Add(Bytes bytes) {
  if (bytes.empty()) return;
  if (disk_ == nullptr) {
    sha_->Add(bytes.view());
    return;
  }
  backlog_bytes_ += bytes.size();
  auto hashed = lifetime_.Guard([this, size = bytes.size()] { OnHashed(size); });
  disk_->Compute(
      [sha = sha_, bytes = std::move(bytes)] {
        sha->Add(bytes.view());
        return Status();
      },
      lifetime_.Guard([&executor = executor_, hashed](const Status&) { executor.Dispatch(hashed); }));
}

void SnapshotHasher::WhenBacklogIsAtMost(std::uint64_t bytes, std::function<void()> then) {
  CHECK(!waiter_);
  awaited_bytes_ = bytes;
  waiter_ = std::move(then);
  OnHashed(0);
}

void SnapshotHasher::OnHashed(std::uint64_t bytes) {
  backlog_bytes_ -= bytes;
  if (waiter_ && backlog_bytes_ <= awaited_bytes_) std::exchange(waiter_, nullptr)();
}

std::string SnapshotHasher::Digest() const {
  CHECK(backlog_bytes_ == 0);
  return sha_->Digest();
}

}  // namespace quorate::replica
