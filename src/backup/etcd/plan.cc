#include "backup/etcd/plan.h"

#include <utility>

#include "base/check.h"

namespace quorate::server::etcd_file {
namespace {

constexpr std::size_t kNodeBytes = 64 << 10;  // a node is larger only when a single element is

}  // namespace

void BucketPlan::Append(std::string_view key, std::size_t value_bytes, std::vector<Node>* level) {
  const std::size_t bytes = kElementBytes + key.size() + value_bytes;
  if (level->empty() || level->back().bytes + bytes > kNodeBytes) level->push_back({std::string(key)});
  level->back().bytes += bytes;
  ++level->back().elements;
}

void BucketPlan::Add(std::string_view key, std::size_t value_bytes) {
  Append(key, value_bytes, &levels_.front());
}

void BucketPlan::Place(std::uint64_t first_page) {
  CHECK(!empty());
  while (levels_.back().size() > 1) {
    std::vector<Node> above;
    for (const Node& node : levels_.back()) Append(node.first_key, 0, &above);
    levels_.push_back(std::move(above));
  }
  for (std::vector<Node>& level : levels_) {
    for (Node& node : level) {
      node.page = first_page;
      first_page += PagesFor(node.bytes);
    }
  }
}

std::string BucketPlan::Branches() const {
  std::string out;
  for (std::size_t level = 1; level < levels_.size(); ++level) {
    auto below = levels_[level - 1].begin();
    for (const Node& node : levels_[level]) {
      std::vector<Child> children;
      children.reserve(node.elements);
      for (; children.size() < node.elements; ++below) children.push_back({below->first_key, below->page});
      out += EncodeBranch(node.page, children);
    }
  }
  return out;
}

void BucketWriter::Add(Element element, std::string* out) {
  CHECK(!done());
  elements_.push_back(std::move(element));
  const BucketPlan::Node& leaf = plan_.leaves()[leaf_];
  if (elements_.size() < leaf.elements) return;
  const std::string pages = EncodeLeaf(leaf.page, elements_);
  CHECK(pages.size() == PagesFor(leaf.bytes) * kPageBytes) << "a leaf has another size than was planned";
  *out += pages;
  elements_.clear();
  if (++leaf_ == plan_.leaves().size()) *out += plan_.Branches();
}

}  // namespace quorate::server::etcd_file
