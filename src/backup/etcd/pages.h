// The pages of etcd's database file, which is also what its snapshots are: bbolt's format 2, little-endian. The
// encoding of single pages; what lies on them is the matter of the files beside this. Plain functions, any thread.
//
//   pages 0 and 1  meta: where the tree of the buckets' names begins, and how many pages there are
//   all others     nodes of trees: that of the names, and one in each bucket; a node may take several pages
//
// A page's header is its number (u64), kind and count of elements (u16 each), and how many pages more it takes (u32).
// Elements follow, of 16 bytes each, and then the bytes that they point to.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::server::etcd_file {

inline constexpr std::size_t kPageBytes = 4096;  // that this writes; others may be read
inline constexpr std::size_t kHeaderBytes = 16;
inline constexpr std::size_t kElementBytes = 16;
inline constexpr std::size_t kDigestBytes = 32;  // behind the pages of a snapshot: SHA-256 of all before it

inline constexpr std::uint16_t kBranch = 1;
inline constexpr std::uint16_t kLeaf = 2;
inline constexpr std::uint16_t kMeta = 4;
inline constexpr std::uint16_t kFreelist = 16;

struct Meta {
  std::uint64_t root = 0;
  std::uint64_t freelist = 0;
  std::uint64_t pages = 0;  // in the whole file
};
struct Element {
  std::string key;
  std::string value;
  bool bucket = false;  // the value says where a bucket's tree begins
};
struct Child {
  std::string first_key;
  std::uint64_t page = 0;
};

std::uint64_t PagesFor(std::size_t node_bytes);

std::string EncodeMeta(std::uint64_t page, const Meta& meta);
std::string EncodeFreelist(std::uint64_t page);  // of a file in which nothing is free
std::string EncodeLeaf(std::uint64_t page, const std::vector<Element>& elements);
std::string EncodeBranch(std::uint64_t page, const std::vector<Child>& children);
std::string EncodeBucket(std::uint64_t root);  // an element's value

// What the meta page at the beginning of `page` says; false: it is none, or damaged.
bool DecodeMeta(std::string_view page, Meta* meta, std::uint32_t* page_bytes, std::uint64_t* transaction);

}  // namespace quorate::server::etcd_file
