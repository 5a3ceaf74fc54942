// Writer and Reader: the primitives of every format of ours (log records, commands, peer frames, table keys).
//
// Integers are little-endian and fixed, or LEB128 varints; byte strings carry a varint length. Big-endian integers
// exist for keys that must sort (PutOrdered64). Reader never reads past its input: the first failure makes it bad for
// good, every later call returns zero or empty, and the caller asks ok() once at the end. Hostile lengths therefore
// cost nothing. Thread rule: plain values, one thread each.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <cstring>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "base/bytes.h"
#include "base/check.h"
#include "base/ids.h"

namespace quorate {

// Big-endian: byte order is number order.
inline void StoreOrdered64(std::uint64_t v, char* out) {
  const std::uint64_t swapped = __builtin_bswap64(v);
  std::memcpy(out, &swapped, sizeof swapped);
}

inline std::size_t VarintSize(std::uint64_t v) {
  return static_cast<std::size_t>(std::bit_width(v | 1) + 6) / 7;
}
inline std::uint64_t Zigzag(std::int64_t v) {
  return (static_cast<std::uint64_t>(v) << 1) ^ static_cast<std::uint64_t>(v >> 63);
}

// Writer keeps short output inside the object, so that most messages cost one allocation, when they are taken.
class Writer {
 public:
  Writer() {}  // Not `= default`, so that `Writer()` does not clear the inline buffer.
  explicit Writer(std::size_t reserve) {
    if (reserve > kInlineBytes) MoveToHeap(reserve);
  }
  // Writes into `buffer` for as long as the output fits.
  explicit Writer(std::span<char> buffer) : begin_(buffer.data()), at_(begin_), end_(begin_ + buffer.size()) {}
  Writer(const Writer& other) { PutRaw(other.view()); }
  Writer(Writer&& other) noexcept { *this = std::move(other); }
  Writer& operator=(Writer&& other) noexcept;

  void Put8(std::uint8_t v) { PutFixed(v); }
  void Put32(std::uint32_t v) { PutFixed(v); }
  void Put64(std::uint64_t v) { PutFixed(v); }
  void PutOrdered64(std::uint64_t v) { PutFixed(__builtin_bswap64(v)); }
  void PutVarint(std::uint64_t v) {
    if (v < 0x80 && at_ != end_) {
      *at_++ = static_cast<char>(v);
    } else {
      PutLongVarint(v);
    }
  }
  void PutSigned(std::int64_t v) { PutVarint(Zigzag(v)); }
  void PutBool(bool v) { Put8(v ? 1 : 0); }
  void PutBytes(std::string_view v);  // varint length, then the bytes
  void PutRaw(std::string_view v);
  template <class Tag>
  void PutId(Id<Tag> id) {
    PutVarint(id.value);
  }

  std::size_t size() const { return static_cast<std::size_t>(at_ - begin_); }
  // The results of these three are valid until the next write.
  std::string_view view() const { return {begin_, size()}; }
  char* data() { return begin_; }  // For filling in a length or a checksum afterwards.
  const std::string& str() const;  // Unlike view(), this may copy.

  std::string Take() &&;
  Bytes TakeBytes() &&;

 private:
  static constexpr std::size_t kInlineBytes = 256;

  std::size_t room() const { return static_cast<std::size_t>(end_ - at_); }
  template <class T>
  void PutFixed(T v) {
    if (room() < sizeof v) MakeRoom();
    char* const at = at_;
    at_ += sizeof v;
    std::memcpy(at, &v, sizeof v);
  }
  void PutLongVarint(std::uint64_t v);
  void MakeRoom(std::string_view appended = {});  // Makes room for a number, or for `appended`, which it then writes.
  void MoveToHeap(std::size_t capacity);
  void PointIntoHeap(std::size_t used);

  std::array<char, kInlineBytes> inline_;
  char* begin_ = inline_.data();
  char* at_ = begin_;
  mutable char* end_ = begin_ + kInlineBytes;
  mutable std::string heap_;  // If on_heap_, it spans [begin_, end_).
  bool on_heap_ = false;
};

// Returns what `fill` writes to a Writer, without a copy. REQUIRES that it writes exactly `size` bytes.
template <class Fill>
Bytes EncodeBytes(std::size_t size, const Fill& fill) {
  char* memory = nullptr;
  Bytes bytes = Bytes::Allocate(size, &memory);
  Writer w(std::span(memory, size));
  fill(w);
  CHECK(w.size() == size && w.data() == memory) << "encoded " << w.size() << " bytes instead of " << size;
  return bytes;
}

class Reader {
 public:
  explicit Reader(std::string_view in) : in_(in) {}

  std::uint8_t Get8() {
    const std::string_view raw = GetRaw(1);
    return raw.empty() ? 0 : static_cast<std::uint8_t>(raw.front());
  }
  std::uint32_t Get32() { return GetFixed<std::uint32_t>(); }
  std::uint64_t Get64() { return GetFixed<std::uint64_t>(); }
  std::uint64_t GetOrdered64() { return __builtin_bswap64(Get64()); }
  std::uint64_t GetVarint() {
    const bool one_byte = !in_.empty() && static_cast<std::uint8_t>(in_.front()) < 0x80;
    return one_byte ? Get8() : GetLongVarint();
  }
  std::int64_t GetSigned() {
    const std::uint64_t v = GetVarint();
    return static_cast<std::int64_t>(v >> 1) ^ -static_cast<std::int64_t>(v & 1);
  }
  bool GetBool();               // anything but 0 or 1 is bad
  std::string_view GetBytes();  // a view into the input
  std::string_view GetRaw(std::size_t length) {
    if (length > in_.size()) {
      Fail();
      return {};
    }
    const std::string_view raw(in_.data(), length);
    in_.remove_prefix(length);
    return raw;
  }
  template <class IdType>
  IdType GetId() {
    return IdType(GetVarint());
  }
  // An element count, bad when the rest of the input could not hold `count` elements of `min_size` bytes each.
  std::size_t GetCount(std::size_t min_size = 1);

  bool ok() const { return ok_; }
  bool AtEnd() const { return in_.empty(); }
  bool Done() const { return ok_ && in_.empty(); }  // all read, nothing wrong, nothing left over
  std::string_view rest() const { return in_; }
  void Fail() {
    ok_ = false;
    in_ = {};
  }

 private:
  template <class T>
  T GetFixed() {
    T v = 0;
    const std::string_view raw = GetRaw(sizeof v);
    if (!raw.empty()) std::memcpy(&v, raw.data(), sizeof v);
    return v;
  }
  std::uint64_t GetLongVarint();

  std::string_view in_;
  bool ok_ = true;
};

}  // namespace quorate
