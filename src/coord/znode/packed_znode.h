// PackedZnode: a znode as the tree keeps it, in one block: its name, a zero, the size of its row, and that row.
//
// For ZnodeTree. Thread rule: the owner's thread.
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

  PackedZnode() = default;  // none
  // REQUIRES a name without a zero, and a row that DecodeZnode reads.
  PackedZnode(std::string_view name, std::string_view row) {
    Writer header;
    header.Put8(0);
    header.PutVarint(row.size());
    block_ = std::make_unique_for_overwrite<char[]>(name.size() + header.size() + row.size());
    char* out = block_.get();
    for (const std::string_view part : {name, std::string_view(header.str()), row}) {
      out = std::copy(part.begin(), part.end(), out);
    }
  }

  explicit operator bool() const { return block_ != nullptr; }
  std::string_view name() const { return block_.get(); }
  std::string_view row() const {
    Reader in({block_.get() + name().size() + 1, kSizeBytesMax});
    const std::size_t size = in.GetVarint();
    return {in.rest().data(), size};
  }
  Znode Unpack() const { return DecodeZnode(row()).value_or(Znode()); }
  // With one of the same name, so also inside a set.
  void Swap(PackedZnode& other) const { block_.swap(other.block_); }

 private:
  static constexpr std::size_t kSizeBytesMax = 5;  // the shortest row has as many with its size

  // A lookup must not cost the length of a sibling's name, which may have a megabyte.
  std::string_view NameUpTo(std::size_t bytes) const { return {block_.get(), strnlen(block_.get(), bytes)}; }

  mutable std::unique_ptr<char[]> block_;
};

}  // namespace quorate::coord
