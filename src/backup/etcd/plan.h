// BucketPlan: on which pages a bucket's tree will lie, from the sizes of what will be in it. With it a file can be sent
// from its beginning, where the meta pages say where everything is, without being in memory or on the disk.
//
// Used by EtcdFileDownload. Thread rule: plain values, one thread. Leaves come first, branches behind them, the root
// last. Memory: some 100 bytes for each 64 KiB of the bucket.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "backup/etcd/pages.h"

namespace quorate::server::etcd_file {

class BucketPlan {
 public:
  struct Node {
    std::string first_key;
    std::size_t bytes = kHeaderBytes;
    std::size_t elements = 0;
    std::uint64_t page = 0;
  };

  void Add(std::string_view key, std::size_t value_bytes);  // ascending
  // All is added. REQUIRES that something was.
  void Place(std::uint64_t first_page);

  bool empty() const { return levels_.front().empty(); }
  std::uint64_t root() const { return levels_.back().front().page; }
  std::uint64_t end() const { return root() + PagesFor(levels_.back().front().bytes); }  // the page behind it
  const std::vector<Node>& leaves() const { return levels_.front(); }
  std::string Branches() const;

 private:
  static void Append(std::string_view key, std::size_t value_bytes, std::vector<Node>* level);

  std::vector<std::vector<Node>> levels_ = std::vector<std::vector<Node>>(1);  // the leaves, what is above them, ...
};

// Gives out a bucket's pages as its elements come.
class BucketWriter {
 public:
  explicit BucketWriter(const BucketPlan& plan) : plan_(plan) {}

  // REQUIRES the keys and sizes of the plan.
  void Add(Element element, std::string* out);
  bool done() const { return leaf_ == plan_.leaves().size(); }

 private:
  const BucketPlan& plan_;
  std::size_t leaf_ = 0;
  std::vector<Element> elements_;
};

}  // namespace quorate::server::etcd_file
