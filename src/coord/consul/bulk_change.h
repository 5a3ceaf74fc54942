// BulkChange computes the result of a large Consul command on another thread, before the command is applied.
//
// Problem: a restore or the deletion of a large tree is one command. With millions of keys, it would keep the node's
// event loop from all spaces and clients for many seconds.
//
// Rule: the ordinary Transaction runs on a copy of the store, and its rows are collected. Meanwhile the group applies
// nothing, so the store does not change, and reads go on. Applying the command then only exchanges the two stores.
//
// Why it is safe: the result is the same as without it, so members may differ in whether they use it. Its inputs are
// compared with the real ones when the command is applied, and it is dropped if they differ or the command is refused.
//
// Run may be called on any thread, and the rest on the space's strand.
#pragma once

#include <cstdint>
#include <memory>

#include "coord/changes/change_list.h"
#include "coord/consul/operations.h"
#include "coord/consul/store.h"
#include "store/write_buffer.h"

namespace quorate::coord::consul {

inline constexpr std::uint64_t kBulkRecords = 12'000;  // Fewer are applied in about 25 ms.

// The records that a command removes or adds beyond those that it names.
struct BulkSize {
  std::uint64_t removed_records = 0;
  std::uint64_t added_records = 0;
  std::uint64_t added_bytes = 0;
};

// Counts at most `removed_max` keys of a tree.
BulkSize MeasureBulk(const Store& store, const ChangeConsul& change, std::uint64_t removed_max);
// Estimates the memory that applying the command needs for a moment.
std::uint64_t WorkingBytesOf(const Store& store, const ChangeConsul& change);

bool IsPartOfLoad(const ChangeConsul& change);         // Whether it belongs to a restore or an import.
bool AddsOnlyCredentials(const ChangeConsul& change);  // Whether it adds nothing but sessions and the tokens of logins.

class BulkChange {
 public:
  struct Inputs {
    Index index = 0;
    std::uint64_t now_ns = 0;
    std::uint32_t level = 0;
    friend bool operator==(const Inputs&, const Inputs&) = default;
  };

  BulkChange(std::shared_ptr<const Store> store, ChangeConsul change, Inputs inputs, ChangeList changes);

  void Run();
  bool HasResultFor(const Inputs& inputs) const { return fork_ != nullptr && inputs == inputs_; }
  // Makes the result take effect. Afterwards this object holds the old records, so destroy it on another thread.
  Outcome Adopt(Store& store, store::WriteBuffer& buffer, ChangeList& changes);
  Index used_index() const { return used_index_; }

 private:
  const std::shared_ptr<const Store> store_;
  const ChangeConsul change_;
  const Inputs inputs_;
  ChangeList changes_;
  store::CollectedRows rows_;
  std::unique_ptr<Store> fork_;
  Outcome outcome_;
  Index used_index_ = 0;
};

}  // namespace quorate::coord::consul
