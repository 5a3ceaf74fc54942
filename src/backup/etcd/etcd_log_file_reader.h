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

class LogFileReader {
 public:
  // `last`: no file follows, so that it may end in the middle of a record.
  LogFileReader(std::string path, bool is_last_file);

  // From the beginning, with the CRC of the file before. False: there are no more.
  Result<bool> Next(std::uint32_t* crc, walpb::Record* record);
  // Of the record that Next gave.
  std::uint64_t offset() const { return offset_; }
  // A record that was whole before.
  Result<walpb::Record> ReadAt(std::uint64_t offset);
  bool torn() const { return torn_; }  // a crash cut the last record
  const std::string& path() const { return path_; }
  Status CorruptionError(const std::string& message) const;  // with the place of the record at hand

 private:
  // The record's bytes and the padding behind them; empty: there is none.
  Result<std::string_view> ReadFrame(std::size_t* length);
  Result<bool> OnTornRecord(const std::string& message);
  bool HasEmptySector(std::string_view frame) const;

  const std::string path_;
  const bool is_last_file_;
  std::ifstream input_;
  std::uint64_t size_ = 0;
  std::uint64_t offset_ = 0;
  std::uint64_t next_offset_ = 0;
  bool torn_ = false;
  std::string frame_;
};

}  // namespace quorate::server::etcd_file
