// EtcdLog reads the write-ahead log of an etcd member (member/wal). It presents the final sequence of entries, without
// those that a later leader overwrote.
//
// It keeps about 24 bytes per entry in memory, and reads the payloads from disk on demand. The methods block on disk
// I/O. Not thread-safe.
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

// The position of a log's last entry. The order is Raft's: the greater log is more up to date.
struct LogEnd {
  std::uint64_t term = 0;
  std::uint64_t index = 0;
  friend auto operator<=>(const LogEnd&, const LogEnd&) = default;
};

class EtcdLog {
 public:
  struct Change {
    LogEnd position;
    walpb::ConfChange change;
  };
  struct Version2Write {
    std::uint64_t index = 0;  // Zero if there is none.
    std::string key;
  };
  // `request` is empty for an entry that carries no request, such as a leader's first entry or a membership change.
  using Visit = std::function<Status(std::uint64_t index, std::string_view request)>;

  // Reads and verifies all files. Returns NOT_FOUND if there are none, and DATA_LOSS if one is damaged or missing.
  static Result<std::unique_ptr<EtcdLog>> Open(const std::string& directory);

  std::uint64_t cluster() const { return metadata_.cluster_id(); }
  std::uint64_t member() const { return metadata_.node_id(); }
  std::uint64_t commit() const { return commit_; }                 // A crash may have lost the latest value.
  const std::vector<Change>& changes() const { return changes_; }  // The membership changes, oldest first.
  std::uint64_t TermAt(std::uint64_t index) const;                 // Zero if the log does not know.
  std::uint64_t begin() const { return begin_; }                   // The index before the first entry.
  LogEnd end() const;
  // Returns the file and offset of a last record that a crash tore, or an empty string.
  const std::string& torn_location() const { return torn_location_; }
  // Returns the last request that sets a key through etcd's version 2 API, whether or not it has succeeded.
  const Version2Write& last_version2_write() const { return last_version2_write_; }

  // Visits all entries after `index`, in order. REQUIRES: begin() <= index.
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
  bool has_metadata_ = false;
  bool has_entries_ = false;  // An entry has been read, even if it was later discarded.
  std::uint64_t begin_ = 0;
  std::uint64_t begin_term_ = 0;
  std::uint64_t commit_ = 0;
  std::vector<EntryLocation> entries_;
  std::vector<Change> changes_;
  std::string torn_location_;
  Version2Write last_version2_write_;
};

}  // namespace quorate::server::etcd_file
