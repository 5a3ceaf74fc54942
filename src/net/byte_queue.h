// ByteQueue: output waiting for its turn, as the strings it came in; only a very large string is copied
// before it goes to the socket's buffer. Thread rule: the owner's.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"

namespace quorate::net {

class ByteQueue {
 public:
  void Push(std::string bytes) {
    if (bytes.empty()) return;
    // A chunk is freed only as a whole. Without the split, size() could be far below the memory that the queue holds.
    if (bytes.size() > kChunkBytesMax) {
      for (std::size_t at = 0; at < bytes.size(); at += kChunkBytesMax) Push(bytes.substr(at, kChunkBytesMax));
      return;
    }
    size_ += bytes.size();
    chunks_.reserve(2);  // a message comes as its prefix and its body
    chunks_.push_back(std::move(bytes));
  }
  // Appends the first `count` bytes to `out` and drops them here. REQUIRES count <= size().
  void PopInto(std::string& out, std::size_t count) {
    CHECK(count <= size_) << count << " of " << size_;
    size_ -= count;
    while (count > 0) {
      const std::string& chunk = chunks_[head_];
      const std::size_t part = std::min(count, chunk.size() - offset_);
      out.append(chunk.data() + offset_, part);
      offset_ += part;
      count -= part;
      if (offset_ == chunk.size()) {
        if (size_ != 0) std::string().swap(chunks_[head_]);  // gives the memory back, which an assignment would not do
        ++head_;
        offset_ = 0;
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
  static constexpr std::size_t kChunkBytesMax = (2 << 20) - 1;  // With its terminator, a chunk fills an allocation.
  static constexpr std::size_t kKeptChunks = 16;                // of a long stream's place for them once it is empty

  std::vector<std::string> chunks_;
  std::size_t head_ = 0;    // the first chunk not wholly popped
  std::size_t offset_ = 0;  // what of it is popped
  std::size_t size_ = 0;
};

}  // namespace quorate::net
