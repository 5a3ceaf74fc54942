#include "base/bytes.h"

#include <cstring>
#include <new>

namespace quorate {

struct Bytes::StringBlock : Block {
  explicit StringBlock(std::string taken) : text(std::move(taken)) { references = kOne + kHasString; }
  const std::string text;
};

Bytes::Bytes(std::string text) {
  if (text.size() <= kInlineMax) {
    if (!text.empty()) std::memcpy(TakeBlock(text.size()), text.data(), text.size());
    return;
  }
  auto* block = new StringBlock(std::move(text));
  block_ = block;
  view_ = block->text;
}

Bytes Bytes::Copy(std::string_view view) {
  Bytes copy;
  if (!view.empty()) std::memcpy(copy.TakeBlock(view.size()), view.data(), view.size());
  return copy;
}

Bytes Bytes::Allocate(std::size_t size, char** memory) {
  Bytes bytes;
  *memory = size == 0 ? nullptr : bytes.TakeBlock(size);
  return bytes;
}

char* Bytes::TakeBlock(std::size_t size) {
  block_ = new (::operator new(sizeof(Block) + size)) Block();
  char* bytes = reinterpret_cast<char*>(block_ + 1);
  view_ = {bytes, size};
  return bytes;
}

const char* Bytes::Begin(const Block* block) {
  const bool has_string = (block->references.load(std::memory_order_relaxed) & Block::kHasString) != 0;
  return has_string ? static_cast<const StringBlock*>(block)->text.data() : reinterpret_cast<const char*>(block + 1);
}

PackedBytes::PackedBytes(Bytes bytes) {
  if (bytes.empty()) return;
  if (bytes.data() != Bytes::Begin(bytes.block_)) bytes = Bytes::Copy(bytes.view());
  block_ = bytes.block_;
  size_ = static_cast<std::uint32_t>(bytes.size());
  bytes.block_ = nullptr;  // its reference is ours now
}

PackedBytes& PackedBytes::operator=(PackedBytes&& other) noexcept {
  if (this == &other) return *this;
  Take();
  block_ = other.block_;
  size_ = other.size_;
  other.Forget();
  return *this;
}

Bytes PackedBytes::Unpacked() const {
  Bytes bytes;
  if (block_ == nullptr) return bytes;
  bytes.block_ = block_;
  bytes.Hold();
  bytes.view_ = {Bytes::Begin(block_), size_};
  return bytes;
}

Bytes PackedBytes::Take() {
  Bytes bytes;
  if (block_ == nullptr) return bytes;
  bytes.block_ = block_;
  bytes.view_ = {Bytes::Begin(block_), size_};
  Forget();
  return bytes;
}

void Bytes::Free(Block* block) {
  if ((block->references.load(std::memory_order_relaxed) & Block::kHasString) != 0) {
    delete static_cast<StringBlock*>(block);
  } else {
    ::operator delete(block);
  }
}

}  // namespace quorate
