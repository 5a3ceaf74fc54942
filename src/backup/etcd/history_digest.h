// HistoryDigest holds a hash of each committed record of one etcd member, so that members can compare their keys.
//
// Members stop at different revisions, and may have compacted so much that no revision is readable on both. So records
// are compared one by one. Two members differ if they have different records in the same place, or if one lacks a
// record that it has committed and that its compaction cannot have removed. Uncommitted records are left out, because a
// later leader may have used their revisions for other writes. It is a plain value.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/ids.h"
#include "store/record.h"

namespace quorate::server::etcd_file {

struct HistoryDigest {
  struct Entry {
    store::RecordKey at;
    std::uint64_t hash = 0;
    bool is_live = false;  // It is the value of its key at the revision `committed`.
  };

  Revision committed = 0;
  Revision compacted = 0;
  std::vector<Entry> entries;  // Ascending.
  // For a switch, in which any member may have to store the data of another.
  std::uint64_t disk_bytes_needed = 0;
  std::uint64_t disk_bytes_free = 0;
};

class HistoryDigestBuilder {
 public:
  HistoryDigestBuilder(Revision committed, Revision compacted) : digest_{committed, compacted, {}} {}

  void Add(std::string_view key, std::string_view row);  // Takes the rows of the table kKv, in order.
  HistoryDigest Take() { return std::move(digest_); }

 private:
  HistoryDigest digest_;
  std::unordered_map<std::string, std::size_t> newest_;  // The index of each key's newest entry.
};

// Returns the first record at which the members differ, or nullopt if they agree.
std::optional<store::RecordKey> FirstDifference(const HistoryDigest& a, const HistoryDigest& b);

// Members send this encoding to each other. Decoding returns nullopt for bad input.
std::string EncodeHistoryDigest(const HistoryDigest& digest);
std::optional<HistoryDigest> DecodeHistoryDigest(std::string_view input);

}  // namespace quorate::server::etcd_file
