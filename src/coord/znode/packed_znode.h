// PackedZnode is the compact form in which ZnodeTree keeps a znode in memory. One allocation holds the znode's name, a
// zero byte, the size of its row as a varint, and the row. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstring>
#include <memory>
#include <string_view>

#include "base/codec.h"
#include "coord/znode/rows.h"

namespace quorate::coord {

class PackedZnode {
 public:
  struct ByName {
    using is_transparent = void;
    bool operator()(const PackedZnode& a, const PackedZnode& b) const {
      return std::strcmp(a.block_.get(), b.block_.get()) < 0;
    }
    bool operator()(const PackedZnode& a, std::string_view b) const { return a.NameUpTo(b.size() + 1) < b; }
    bool operator()(std::string_view a, const PackedZnode& b) const { return a < b.NameUpTo(a.size() + 1); }
  };

  PackedZnode() = default;  // Represents a missing znode.
  // REQUIRES that `name` has no zero byte, and that DecodeZnode accepts `row`.
  PackedZnode(std::string_view name, std::string_view row) {
    Writer header;
    header.Put8(0);
    header.PutVarint(row.size());
    block_ = std::make_unique_for_overwrite<char[]>(name.size() + header.size() + row.size());
    char* out = block_.get();
    for (const std::string_view part : {name, header.view(), row}) {
      out = std::copy(part.begin(), part.end(), out);
    }
  }

  explicit operator bool() const { return block_ != nullptr; }
  std::string_view name() const { return block_.get(); }
  bool HasName(std::string_view name) const { return NameUpTo(name.size() + 1) == name; }
  std::string_view row() const {
    Reader in({block_.get() + name().size() + 1, kSizeBytesMax});
    const std::size_t size = in.GetVarint();
    return {in.rest().data(), size};
  }
  Znode Unpack() const { return DecodeZnode(row()).value_or(Znode()); }
  // Swaps the contents. It is const so that it can replace an element of a set by a znode with the same name.
  void Swap(PackedZnode& other) const { block_.swap(other.block_); }

 private:
  // Safe to read, because even the shortest row and its size are this long.
  static constexpr std::size_t kSizeBytesMax = 5;

  // Bounds the scan, so that a lookup does not cost the length of a sibling's name, which can be a megabyte.
  std::string_view NameUpTo(std::size_t bytes) const { return {block_.get(), strnlen(block_.get(), bytes)}; }

  mutable std::unique_ptr<char[]> block_;
};

}  // namespace quorate::coord
