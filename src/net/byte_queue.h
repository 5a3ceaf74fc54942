// ByteQueue holds output that waits for its turn, as the strings in which it came. It copies nothing before the bytes
// go to the socket's buffer. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstddef>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"

namespace quorate::net {

class ByteQueue {
 public:
  void Push(std::string bytes) {
    if (bytes.empty()) return;
    size_ += bytes.size();
    chunks_.reserve(2);  // a message comes as its prefix and its body
    chunks_.push_back(std::move(bytes));
  }
  // Appends the first `count` bytes to `out` and drops them here. REQUIRES count <= size().
  void PopInto(std::string& out, std::size_t count) {
    CHECK(count <= size_) << count << " of " << size_;
    size_ -= count;
    while (count > 0) {
      std::string& chunk = chunks_[head_];
      const std::size_t part = std::min(count, chunk.size() - offset_);
      out.append(chunk.data() + offset_, part);
      offset_ += part;
      count -= part;
      if (offset_ == chunk.size()) {
        if (size_ != 0) std::string().swap(chunks_[head_]);  // gives the memory back, which an assignment would not do
        ++head_;
        offset_ = 0;
      } else if (offset_ / kReleasedBytes != (offset_ - part) / kReleasedBytes) {
        ReleasePages(std::span(chunk).first(offset_));
      }
    }
    if (size_ == 0) Clear();
  }
  void Clear() {
    chunks_.clear();
    if (chunks_.capacity() > kKeptChunks) std::vector<std::string>().swap(chunks_);
    head_ = offset_ = size_ = 0;
  }
  std::size_t size() const { return size_; }

 private:
  // A chunk is freed only as a whole, so size() could be far below the memory that the queue holds. The popped part of
  // a large chunk therefore goes back to the system, in steps of this size.
  static constexpr std::size_t kReleasedBytes = 2 << 20;
  static constexpr std::size_t kKeptChunks = 16;  // of a long stream's place for them once it is empty

  static void ReleasePages(std::span<char> popped);

  std::vector<std::string> chunks_;
  std::size_t head_ = 0;    // the first chunk not wholly popped
  std::size_t offset_ = 0;  // what of it is popped
  std::size_t size_ = 0;
};

}  // namespace quorate::net
