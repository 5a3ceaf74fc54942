// Bytes: a shared, immutable slice of memory. Copying one copies a pointer, not the bytes.
//
// Used wherever a byte string outlives the call that brought it: entries, messages, values. A slice keeps its whole
// parent alive, so long-lived small slices of large buffers are copied with Bytes::Copy. Thread rule: the memory is
// immutable and the reference count atomic, so a Bytes may be handed to another thread.
//
// Memory: 24 bytes and one block on the heap, which begins with its reference count. Up to kInlineMax the bytes follow
// in the block; of a longer string the block takes the memory over.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace quorate {

class Bytes {
 public:
  static constexpr std::size_t kInlineMax = 4096;

  Bytes() = default;
  explicit Bytes(std::string text);
  static Bytes Copy(std::string_view view);
  // Returns `size` bytes that the caller fills in through `*memory`, before anyone else can see them.
  static Bytes Allocate(std::size_t size, char** memory);
  Bytes(const Bytes& other) : block_(other.block_), view_(other.view_) { Hold(); }
  Bytes(Bytes&& other) noexcept
      : block_(std::exchange(other.block_, nullptr)), view_(std::exchange(other.view_, std::string_view())) {}
  Bytes& operator=(Bytes other) noexcept {
    std::swap(block_, other.block_);
    std::swap(view_, other.view_);
    return *this;
  }
  ~Bytes() {
    if (block_ == nullptr) return;
    if (block_->references.fetch_sub(Block::kOne, std::memory_order_acq_rel) < 2 * Block::kOne) Free(block_);
  }

  std::string_view view() const { return view_; }
  const char* data() const { return view_.data(); }
  std::size_t size() const { return view_.size(); }
  bool empty() const { return view_.empty(); }
  std::string ToString() const { return std::string(view_); }

  // The part [offset, offset + length), sharing this one's memory. REQUIRES offset <= size(); length is cut to what
  // there is.
  Bytes Slice(std::size_t offset, std::size_t length = std::string_view::npos) const {
    Bytes part = *this;
    part.view_ = view_.substr(offset, length);
    return part;
  }
  // The Bytes for a view that lies inside this one (what a decoder hands back).
  Bytes SliceOf(std::string_view inner) const {
    if (inner.empty()) return {};
    return Slice(static_cast<std::size_t>(inner.data() - view_.data()), inner.size());
  }

  friend bool operator==(const Bytes& a, const Bytes& b) { return a.view_ == b.view_; }
  friend auto operator<=>(const Bytes& a, const Bytes& b) { return a.view_ <=> b.view_; }

 private:
  friend class PackedBytes;
  // Four bytes, as there are millions: they count by twos, and the odd one marks a StringBlock.
  struct Block {
    static constexpr std::uint32_t kOne = 2;
    static constexpr std::uint32_t kHasString = 1;  // otherwise the bytes follow
    std::atomic<std::uint32_t> references{kOne};
  };
  struct StringBlock;

  void Hold() const {
    if (block_ != nullptr) block_->references.fetch_add(Block::kOne, std::memory_order_relaxed);
  }
  char* TakeBlock(std::size_t size);
  static const char* Begin(const Block* block);
  static void Free(Block* block);

  Block* block_ = nullptr;
  std::string_view view_;
};

// A Bytes in 12 bytes instead of 24, for those that are kept by the million: it begins where its block does (of a slice
// that does not, a copy is taken), and has less than 4 GiB.
#pragma pack(push, 4)
class PackedBytes {
 public:
  PackedBytes() = default;
  explicit PackedBytes(Bytes bytes);
  PackedBytes(PackedBytes&& other) noexcept : block_(other.block_), size_(other.size_) { other.Forget(); }
  PackedBytes& operator=(PackedBytes&& other) noexcept;
  ~PackedBytes() { Take(); }

  Bytes Unpacked() const;
  void ExpectRelease() const { __builtin_prefetch(block_, 1); }  // which counts down in the block
  std::size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }

 private:
  void Forget() { block_ = nullptr, size_ = 0; }
  Bytes Take();  // and this is empty then

  Bytes::Block* block_ = nullptr;
  std::uint32_t size_ = 0;
};
#pragma pack(pop)
static_assert(sizeof(PackedBytes) == 12);

}  // namespace quorate
