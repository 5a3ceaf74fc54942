// LogRecords: the records of one file of etcd's log (member/wal), as they were written.
//
// Used by EtcdLog. Thread rule: one thread; blocks on the disk. Each record carries the CRC-32C of the data of all
// before it, those of earlier files included. The file is longer than what is in it: zeros follow. A record that a
// crash cut short ends the log, as it does for etcd; any other damage is DATA_LOSS with file and offset.
#pragma once

#include <cstdint>
#include <fstream>
#include <string>
#include <string_view>

#include "base/result.h"
#include "etcd/stored_log.pb.h"

namespace quorate::server::etcd_file {

inline constexpr std::int64_t kMetadataRecord = 1;
inline constexpr std::int64_t kEntryRecord = 2;
inline constexpr std::int64_t kStateRecord = 3;
inline constexpr std::int64_t kCrcRecord = 4;
inline constexpr std::int64_t kSnapshotRecord = 5;

class LogRecords {
 public:
  // `last`: no file follows, so that it may end in the middle of a record.
  LogRecords(std::string path, bool last);

  // From the beginning, with the CRC of the file before. False: there are no more.
  Result<bool> Next(std::uint32_t* crc, walpb::Record* record);
  // Of the record that Next gave.
  std::uint64_t at() const { return at_; }
  // A record that was whole before.
  Result<walpb::Record> ReadAgain(std::uint64_t at);
  bool torn() const { return torn_; }  // a crash cut the last record
  const std::string& path() const { return path_; }
  Status Damaged(const std::string& what) const;  // with the place of the record at hand

 private:
  // The record's bytes and the padding behind them; empty: there is none.
  Result<std::string_view> ReadFrame(std::size_t* length);
  Result<bool> End(const std::string& what);
  bool HasEmptySector(std::string_view frame) const;

  const std::string path_;
  const bool last_;
  std::ifstream input_;
  std::uint64_t size_ = 0;
  std::uint64_t at_ = 0;
  std::uint64_t next_ = 0;
  bool torn_ = false;
  std::string frame_;
};

}  // namespace quorate::server::etcd_file
