// EtcdLog: the log of an etcd member (member/wal): which entries it ends with, after all that a later leader replaced.
//
// Used by EtcdDirectory and log_beside. Thread rule: one thread; blocks on the disk. Memory: some 24 bytes for each
// entry, and one record.
#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "backup/etcd/etcd_log_file_reader.h"
#include "base/result.h"
#include "etcd/stored_log.pb.h"

namespace quorate::server::etcd_file {

// How far a log goes. Of two, the one with the later end wins an election.
struct LogEnd {
  std::uint64_t term = 0;
  std::uint64_t index = 0;
  friend auto operator<=>(const LogEnd&, const LogEnd&) = default;
};

class EtcdLog {
 public:
  // `request` is empty for what is none: a leader's first entry, a change of the members.
  using Visit = std::function<Status(std::uint64_t index, std::string_view request)>;

  // Reads all of it. NOT_FOUND: there is none.
  static Result<std::unique_ptr<EtcdLog>> Open(const std::string& directory);

  std::uint64_t cluster() const { return metadata_.cluster_id(); }
  std::uint64_t begin() const { return begin_; }  // the entry before the first that is there
  LogEnd end() const;
  const std::string& torn_location() const {
    return torn_location_;
  }  // where a crash cut the last record; empty: nowhere

  // All entries after `index`, in their order. REQUIRES begin() <= index.
  Status Read(std::uint64_t index, const Visit& visit);

 private:
  struct EntryLocation {
    std::uint64_t term = 0;
    std::uint64_t offset = 0;
    std::size_t file = 0;
  };

  Status ReadFile(std::size_t number, std::uint32_t* crc);
  Status Add(const walpb::Record& record, std::size_t file);
  Status AddEntry(const walpb::Entry& entry, std::size_t file);
  void AddSnapshot(const walpb::Snapshot& snapshot);

  std::vector<std::unique_ptr<LogFileReader>> files_;
  walpb::Metadata metadata_;
  bool has_metadata_ = false;  // metadata_ was there
  bool has_entries_ = false;   // an entry was
  std::uint64_t begin_ = 0;
  std::uint64_t begin_term_ = 0;
  std::vector<EntryLocation> entries_;
  std::string torn_location_;
};

}  // namespace quorate::server::etcd_file
