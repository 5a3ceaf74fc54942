// The notification of an event is the same for every watcher. When many of them are behind, as after the end of a
// session with thousands of ephemeral znodes, they share one copy of it. Both classes run on the main thread.

#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace quorate::frontend::zookeeper {

// Bytes within a block that never moves them.
struct OutputSlice {
  std::shared_ptr<const std::string> block;
  std::string_view bytes;
};

// SharedNotifications stores notifications one after the other in blocks, each of which ends with its last slice.
class SharedNotifications {
 public:
  static constexpr std::size_t kBlockBytes = 32 << 10;

  OutputSlice Add(std::string_view notification) {
    std::shared_ptr<std::string> block = last_block_.lock();
    if (block == nullptr || block->size() + notification.size() > block->capacity()) {
      const auto counted = std::make_shared<CountedBlock>(bytes_, std::max(kBlockBytes, notification.size()));
      block = std::shared_ptr<std::string>(counted, &counted->text);
      last_block_ = block;
    }

    const std::size_t offset = block->size();
    block->append(notification);
    return {block, std::string_view(*block).substr(offset)};
  }

  std::uint64_t bytes() const { return *bytes_; }

 private:
  struct CountedBlock {
    CountedBlock(std::shared_ptr<std::uint64_t> total, std::size_t capacity) : total_bytes(std::move(total)) {
      text.reserve(capacity);
      *total_bytes += text.capacity();
    }
    ~CountedBlock() { *total_bytes -= text.capacity(); }
    CountedBlock(const CountedBlock&) = delete;
    CountedBlock& operator=(const CountedBlock&) = delete;

    const std::shared_ptr<std::uint64_t> total_bytes;
    std::string text;
  };

  const std::shared_ptr<std::uint64_t> bytes_ = std::make_shared<std::uint64_t>(0);
  std::weak_ptr<std::string> last_block_;
};

// NotificationQueue holds the slices that one connection must send before the rest of its output.
class NotificationQueue {
 public:
  void AddShared(const OutputSlice& slice) {
    unsent_bytes_ += slice.bytes.size();
    if (!entries_.empty()) {
      OutputSlice& last = entries_.back().slice;
      if (last.block == slice.block && last.bytes.end() == slice.bytes.begin()) {
        last.bytes = {last.bytes.begin(), slice.bytes.end()};
        return;
      }
    }
    Push({slice, kEntryBytes});
  }

  // Takes over the connection's own output from `offset` on, so that later notifications follow it.
  void AddOwn(std::string output, std::size_t offset) {
    const auto block = std::make_shared<const std::string>(std::move(output));
    unsent_bytes_ += block->size() - offset;
    Push({{block, std::string_view(*block).substr(offset)}, kEntryBytes + block->capacity()});
  }

  // REQUIRES bytes <= front().size()
  void OnSent(std::size_t bytes) {
    unsent_bytes_ -= bytes;
    Entry& first = entries_.front();
    first.slice.bytes.remove_prefix(bytes);
    if (!first.slice.bytes.empty()) return;

    own_bytes_ -= first.own_bytes;
    entries_.pop_front();
  }

  bool empty() const { return entries_.empty(); }
  std::string_view front() const { return entries_.front().slice.bytes; }
  std::size_t unsent_bytes() const { return unsent_bytes_; }
  std::uint64_t own_bytes() const { return own_bytes_; }  // The memory that no other connection shares.
  std::uint64_t shared_bytes_max() const { return entries_.size() * SharedNotifications::kBlockBytes; }

 private:
  static constexpr std::uint64_t kEntryBytes = 64;

  struct Entry {
    OutputSlice slice;
    std::uint64_t own_bytes = 0;
  };

  void Push(Entry entry) {
    own_bytes_ += entry.own_bytes;
    entries_.push_back(std::move(entry));
  }

  std::list<Entry> entries_;
  std::size_t unsent_bytes_ = 0;
  std::uint64_t own_bytes_ = 0;
};

}  // namespace quorate::frontend::zookeeper
