// WatchIndex: from a key to the watches that cover it. Those of one key in a hash set, ranges in an interval tree.
//
// Used by WatchHub. Thread rule: the owner's thread. A key with w covering watches among n distinct ranges costs
// O(w log n), however many watches there are in all. Does not own the watches. A watch is in one index at a time.
//
// The interval tree is a treap (Aragon, Seidel 1989) ordered by (begin, end), each node knowing the largest end below
// it; priorities come from a counter's hash, so equal histories give equal trees.
//
// Memory: a watch of a key costs its Watch (64 bytes and the key's own) and a place in the set (about 12).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "absl/container/flat_hash_set.h"
#include "coord/watch.h"

namespace quorate::coord {

// One block: key and end lie behind the object.
class Watch {
 public:
  enum class Where : std::uint8_t { kNowhere, kSynced, kBehind, kBlocked, kBeforeLargeRevision, kInLargeRevision };

  static std::unique_ptr<Watch> Make(WatchHandle handle, const WatchRequest& request, WatchSink* sink);
  Watch(const Watch&) = delete;
  Watch& operator=(const Watch&) = delete;
  static void operator delete(void* memory) { ::operator delete(memory); }

  std::string_view key() const { return {reinterpret_cast<const char*>(this + 1), key_size_}; }
  std::string_view end() const { return {key().data() + key_size_, end_size_}; }  // as RangeRequest::end

  // Whether the watch gets an event of one of its keys.
  bool Wants(const store::Event& event) const {
    return event.kv.mod_revision >= next && !(event.type == store::Event::Type::kPut ? no_put : no_delete);
  }

  const WatchHandle handle;
  const std::int64_t id;
  WatchSink* const sink;
  Revision next;          // everything below was delivered, or lies before the start
  std::uint32_t due = 0;  // its place among what the hub is delivering, from one on; 0: nothing is due
  Where where = Where::kNowhere;
  bool was_collected_in_vain = false;  // Its sink could not take the large revision that is next for it.
  const bool prev_kv;
  const bool no_put;
  const bool no_delete;

 private:
  friend class WatchList;
  Watch(WatchHandle handle, const WatchRequest& request, WatchSink* sink);
  static void* operator new(std::size_t size, std::size_t text_size) { return ::operator new(size + text_size); }

  std::uint32_t key_size_;
  std::uint32_t end_size_;
  Watch* before_ = nullptr;  // in its list, which is a ring
  Watch* after_ = nullptr;
};

// Watches of the same range, in the order in which they came.
class WatchList {
 public:
  explicit WatchList(Watch* first) : first_(first) { first->before_ = first->after_ = first; }
  void Append(Watch* watch) const;
  // True if nothing is left.
  bool Remove(Watch* watch) const;

  std::string_view key() const { return first_->key(); }
  std::string_view end() const { return first_->end(); }

  template <class Visit>
  void ForEach(const Visit& visit) const {
    Watch* watch = first_;
    do {
      visit(*watch);
      watch = watch->after_;
    } while (watch != first_);
  }

 private:
  mutable Watch* first_;  // another one of the same range does as well for a set or tree that the list is in
};

class WatchIndex {
 public:
  WatchIndex() = default;
  WatchIndex(const WatchIndex&) = delete;
  WatchIndex& operator=(const WatchIndex&) = delete;

  void Add(Watch* watch);
  void Remove(Watch* watch);  // REQUIRES it to be in
  bool empty() const { return keys_.empty() && root_ == nullptr; }

  // Calls visit(Watch&) for every watch that covers `key`. The index must not change meanwhile.
  template <class Visit>
  void Find(std::string_view key, const Visit& visit) const {
    if (const auto found = keys_.find(key); found != keys_.end()) found->ForEach(visit);
    FindRanges(root_.get(), key, visit);
  }

 private:
  struct Node {
    explicit Node(Watch* first) : watches(first) {}
    WatchList watches;
    std::uint64_t priority = 0;
    const Node* furthest = nullptr;  // the node with the largest end in this subtree
    std::unique_ptr<Node> left;
    std::unique_ptr<Node> right;
  };
  using Tree = std::unique_ptr<Node>;

  static std::string_view KeyOf(std::string_view key) { return key; }
  static std::string_view KeyOf(const WatchList& list) { return list.key(); }
  // The hash is seeded by the process, which no one can see: nothing walks keys_.
  struct Equal {
    using is_transparent = void;
    bool operator()(const auto& a, const auto& b) const { return KeyOf(a) == KeyOf(b); }
  };
  struct Hash {
    using is_transparent = void;
    std::size_t operator()(std::string_view key) const;
    std::size_t operator()(const WatchList& list) const { return (*this)(list.key()); }
  };

  static bool Open(const Node& node) { return node.watches.end() == std::string_view("\0", 1); }
  static bool EndsAfter(const Node& node, std::string_view key) { return Open(node) || key < node.watches.end(); }
  static bool Reaches(const Node& a, const Node& b);  // a ends after b
  static void Update(Node* node);
  static void RotateRight(Tree* tree);
  static void RotateLeft(Tree* tree);
  static Tree Merge(Tree left, Tree right);
  void Insert(Tree* tree, Watch* watch);
  static void Remove(Tree* tree, Watch* watch);

  template <class Visit>
  static void FindRanges(const Node* node, std::string_view key, const Visit& visit) {
    if (node == nullptr || !EndsAfter(*node->furthest, key)) return;
    FindRanges(node->left.get(), key, visit);
    if (node->watches.key() > key) return;
    if (EndsAfter(*node, key)) node->watches.ForEach(visit);
    FindRanges(node->right.get(), key, visit);
  }

  absl::flat_hash_set<WatchList, Hash, Equal> keys_;
  Tree root_;
  std::uint64_t nodes_made_ = 0;
};

}  // namespace quorate::coord
