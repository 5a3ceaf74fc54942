#include "base/codec.h"

#include <algorithm>
#include <bit>
#include <cstring>

namespace quorate {

static_assert(std::endian::native == std::endian::little, "the formats are written by memcpy");

namespace {

// A string clears the bytes by which it grows, so a Writer uses its capacity in steps of this size.
constexpr std::size_t kWindowBytes = 512;
constexpr std::size_t kSpareBytes = 32;  // Without them, the next small field would copy a large value again.

}  // namespace

Writer& Writer::operator=(Writer&& other) noexcept {
  if (this == &other) return *this;
  begin_ = at_ = inline_.data();
  end_ = begin_ + kInlineBytes;
  on_heap_ = other.on_heap_;
  if (on_heap_) {
    heap_ = std::move(other.heap_);
    PointIntoHeap(other.size());
  } else {
    heap_ = std::string();
    PutRaw(other.view());
  }

  other.on_heap_ = false;
  other.begin_ = other.at_ = other.inline_.data();
  other.end_ = other.begin_ + kInlineBytes;
  return *this;
}

void Writer::PointIntoHeap(std::size_t used) {
  begin_ = heap_.data();
  at_ = begin_ + used;
  end_ = begin_ + heap_.size();
}

void Writer::MoveToHeap(std::size_t capacity) {
  heap_.reserve(capacity);
  heap_.assign(view());
  on_heap_ = true;
  PointIntoHeap(size());
}

[[gnu::noinline]] void Writer::MakeRoom(std::string_view appended) {
  const std::size_t used = size() + appended.size();
  if (!on_heap_) MoveToHeap(std::max(2 * kInlineBytes, used + kSpareBytes));
  heap_.resize(size());

  // Output that just fills a reservation is not moved for the sake of spare bytes.
  constexpr std::size_t kNumberBytesMax = 10;
  if (heap_.capacity() < used + (appended.empty() ? kNumberBytesMax : 0)) heap_.reserve(used + kSpareBytes);
  heap_.append(appended);
  heap_.resize(std::min(heap_.capacity(), used + kWindowBytes));
  PointIntoHeap(used);
}

void Writer::PutLongVarint(std::uint64_t v) {
  if (room() < VarintSize(v)) MakeRoom();
  char* at = at_;
  for (; v >= 0x80; v >>= 7) *at++ = static_cast<char>(v | 0x80);
  *at++ = static_cast<char>(v);
  at_ = at;
}

void Writer::PutRaw(std::string_view v) {
  if (v.empty()) return;
  if (room() < v.size()) {
    MakeRoom(v);
    return;
  }

  char* const at = at_;
  at_ += v.size();
  std::memcpy(at, v.data(), v.size());
}

[[gnu::flatten]] void Writer::PutBytes(std::string_view v) {
  PutVarint(v.size());
  PutRaw(v);
}

const std::string& Writer::str() const {
  if (on_heap_) {
    heap_.resize(size());
    end_ = at_;
  } else {
    heap_.assign(view());
  }
  return heap_;
}

std::string Writer::Take() && {
  const std::string_view output = view();
  begin_ = at_ = inline_.data();
  end_ = begin_ + kInlineBytes;
  if (!std::exchange(on_heap_, false)) return std::string(output);

  heap_.resize(output.size());
  return std::move(heap_);
}

Bytes Writer::TakeBytes() && {
  return on_heap_ ? Bytes(std::move(*this).Take()) : Bytes::Copy(view());
}

std::uint64_t Reader::GetLongVarint() {
  std::uint64_t v = 0;
#pragma GCC unroll 10  // Constant shifts halve the cost of a timestamp.
  for (std::size_t at = 0; at < 10; ++at) {
    if (at == in_.size()) break;
    const std::size_t shift = 7 * at;
    const auto byte = static_cast<std::uint8_t>(in_[at]);
    if (shift == 63 && byte > 1) break;  // more than 64 bits
    v |= static_cast<std::uint64_t>(byte & 0x7f) << shift;
    if ((byte & 0x80) == 0) {
      in_.remove_prefix(at + 1);
      return v;
    }
  }
  Fail();
  return 0;
}

bool Reader::GetBool() {
  const std::uint8_t v = Get8();
  if (v > 1) Fail();
  return v == 1;
}

std::string_view Reader::GetBytes() {
  return GetRaw(GetVarint());
}

std::size_t Reader::GetCount(std::size_t min_size) {
  const std::uint64_t count = GetVarint();
  if (count > in_.size() / (min_size == 0 ? 1 : min_size)) {
    Fail();
    return 0;
  }
  return count;
}

}  // namespace quorate
