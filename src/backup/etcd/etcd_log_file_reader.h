// LogFileReader reads the records of one file of etcd's write-ahead log (member/wal). The methods block on disk I/O.
// Not thread-safe.
//
// Each record carries a running CRC-32C of all record data so far, including that of earlier files. The file may be
// padded with zeros after the last record. As in etcd, a record that a crash tore ends the log. Any other damage is
// reported as DATA_LOSS, with the file and the offset.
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
  // Only the last file of a log may end with a torn record.
  LogFileReader(std::string path, bool is_last_file);

  // Reads the next record, or returns false at the end of the file. `crc` is the running checksum, which the caller
  // carries over from the previous file.
  Result<bool> Next(std::uint32_t* crc, walpb::Record* record);
  // Returns the offset of the record that was last read.
  std::uint64_t offset() const { return offset_; }
  // Rereads a record that Next() has already verified.
  Result<walpb::Record> ReadAt(std::uint64_t offset);
  bool torn() const { return torn_; }  // A crash tore the last record.
  const std::string& path() const { return path_; }
  Status CorruptionError(const std::string& message) const;  // Includes the path and the current offset.

 private:
  // Returns the record at offset_ with its padding, and sets `length` to its size without the padding. Returns an empty
  // view at the end of the file, and also sets torn_ if the record extends past the end.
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
