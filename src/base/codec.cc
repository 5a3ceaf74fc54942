#include "base/codec.h"

#include <bit>
#include <cstring>

namespace quorate {

static_assert(std::endian::native == std::endian::little, "the formats are written by memcpy");

namespace {
template <class T>
void AppendFixed(std::string* out, T v) {
  char raw[sizeof v];
  std::memcpy(raw, &v, sizeof v);
  out->append(raw, sizeof v);
}
template <class T>
T LoadFixed(std::string_view raw) {
  T v = 0;
  if (raw.size() == sizeof v) std::memcpy(&v, raw.data(), sizeof v);
  return v;
}
}  // namespace

void StoreOrdered64(std::uint64_t v, char* out) {
  const std::uint64_t swapped = __builtin_bswap64(v);
  std::memcpy(out, &swapped, sizeof swapped);
}

void Writer::Put32(std::uint32_t v) {
  AppendFixed(&out_, v);
}
void Writer::Put64(std::uint64_t v) {
  AppendFixed(&out_, v);
}
void Writer::PutOrdered64(std::uint64_t v) {
  AppendFixed(&out_, __builtin_bswap64(v));
}

// This is out of line, so that the common case of one byte needs no stack frame.
[[gnu::noinline, gnu::flatten]] static void AppendVarint(std::uint64_t v, std::string* out) {
  char raw[10];
  std::size_t size = 0;
  for (; v >= 0x80; v >>= 7) raw[size++] = static_cast<char>(v | 0x80);
  raw[size++] = static_cast<char>(v);
  out->append(raw, size);
}

[[gnu::flatten]] void Writer::PutVarint(std::uint64_t v) {
  if (v < 0x80 && out_.size() < out_.capacity()) {
    out_.push_back(static_cast<char>(v));
  } else {
    AppendVarint(v, &out_);
  }
}

void Writer::PutSigned(std::int64_t v) {
  PutVarint((static_cast<std::uint64_t>(v) << 1) ^ static_cast<std::uint64_t>(v >> 63));
}

[[gnu::flatten]] void Writer::PutBytes(std::string_view v) {
  // Without spare capacity, the next small field would copy a large value again.
  constexpr std::size_t kSpareBytes = 32;
  if (out_.size() + v.size() >= out_.capacity()) out_.reserve(out_.size() + v.size() + kSpareBytes);
  PutVarint(v.size());
  out_.append(v);
}

std::uint32_t Reader::Get32() {
  return LoadFixed<std::uint32_t>(GetRaw(4));
}
std::uint64_t Reader::Get64() {
  return LoadFixed<std::uint64_t>(GetRaw(8));
}
std::uint64_t Reader::GetOrdered64() {
  return __builtin_bswap64(Get64());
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

std::int64_t Reader::GetSigned() {
  const std::uint64_t v = GetVarint();
  return static_cast<std::int64_t>(v >> 1) ^ -static_cast<std::int64_t>(v & 1);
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
