// PackedZnode: a znode as the tree keeps it, in one block: its name, a zero, the size of its row, and that row.
//
// For ZnodeTree. Thread rule: the owner's thread.
#pragma once

#include <algorithm>
#include <memory>
#include <string_view>

#include "base/codec.h"
#include "coord/znode/rows.h"

namespace quorate::coord {

class PackedZnode {
 public:
  struct ByName {
    using is_transparent = void;
    static std::string_view Of(std::string_view name) { return name; }
    static std::string_view Of(const PackedZnode& node) { return node.name(); }
    bool operator()(const auto& a, const auto& b) const { return Of(a) < Of(b); }
  };

  PackedZnode() = default;  // none
  // REQUIRES a name without a zero, and a row that DecodeZnode reads.
  PackedZnode(std::string_view name, std::string_view row) {
    Writer between;
    between.Put8(0);
    between.PutVarint(row.size());
    block_ = std::make_unique_for_overwrite<char[]>(name.size() + between.size() + row.size());
    char* at = block_.get();
    for (const std::string_view part : {name, std::string_view(between.str()), row}) {
      at = std::copy(part.begin(), part.end(), at);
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

  mutable std::unique_ptr<char[]> block_;
};

}  // namespace quorate::coord
