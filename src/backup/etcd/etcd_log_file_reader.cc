#include "backup/etcd/etcd_log_file_reader.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/codec.h"
#include "base/crc32c.h"

namespace quorate::server::etcd_file {
namespace {

constexpr std::size_t kLengthBytes = 8;
constexpr std::uint64_t kLengthMask = (std::uint64_t{1} << 56) - 1;  // The top byte encodes the padding.
constexpr std::uint64_t kFrameBytesMax = 1 << 30;                    // A longer record is treated as torn.
constexpr std::uint64_t kSectorBytes = 512;                          // A disk writes a sector atomically.

}  // namespace

LogFileReader::LogFileReader(std::string path, bool is_last_file)
    : path_(std::move(path)), is_last_file_(is_last_file), input_(path_, std::ios::binary | std::ios::ate) {
  if (input_) size_ = static_cast<std::uint64_t>(input_.tellg());
}

Status LogFileReader::CorruptionError(const std::string& message) const {
  return Status::DataLoss(path_ + ": damaged at offset " + std::to_string(offset_) + ": " + message);
}

// A sector of zeros marks a write that a crash interrupted, as opposed to corruption.
bool LogFileReader::HasEmptySector(std::string_view frame) const {
  for (std::uint64_t from = offset_ + kLengthBytes; !frame.empty();) {
    const std::string_view sector = frame.substr(0, kSectorBytes - from % kSectorBytes);
    if (std::all_of(sector.begin(), sector.end(), [](char byte) { return byte == 0; })) return true;
    from += sector.size();
    frame.remove_prefix(sector.size());
  }
  return false;
}

Result<bool> LogFileReader::OnTornRecord(const std::string& message) {
  if (!is_last_file_) return CorruptionError(message);
  torn_ = true;
  return false;
}

Result<std::string_view> LogFileReader::ReadFrame(std::size_t* length) {
  const std::uint64_t remaining = size_ - std::min(size_, offset_);
  char head[kLengthBytes] = {};
  input_.clear();
  input_.seekg(static_cast<std::streamoff>(offset_));
  if (remaining >= kLengthBytes && !input_.read(head, sizeof head)) return CorruptionError("it cannot be read");
  const std::uint64_t length_field = Reader(std::string_view(head, sizeof head)).Get64();
  const std::uint64_t padding = length_field >> 63 != 0 ? length_field >> 56 & 7 : 0;
  *length = length_field & kLengthMask;
  if (*length == 0) return std::string_view();
  if (*length > kFrameBytesMax || *length + padding > remaining - kLengthBytes) {
    torn_ = true;
    return std::string_view();
  }
  frame_.resize(*length + padding);
  if (!input_.read(frame_.data(), static_cast<std::streamsize>(frame_.size())))
    return CorruptionError("it cannot be read");
  next_offset_ = offset_ + kLengthBytes + frame_.size();
  return std::string_view(frame_);
}

Result<bool> LogFileReader::Next(std::uint32_t* crc, walpb::Record* record) {
  if (!input_.is_open()) return Status::NotFound(path_ + ": cannot be opened: " + std::strerror(errno));
  if (torn_) return false;
  offset_ = next_offset_;
  std::size_t length = 0;
  ASSIGN_OR_RETURN(const std::string_view frame, ReadFrame(&length));
  if (frame.empty()) return torn_ ? OnTornRecord("a record extends past the end of the file") : Result<bool>(false);
  if (!record->ParseFromArray(frame.data(), static_cast<int>(length))) {
    return HasEmptySector(frame) ? OnTornRecord("a record is cut off") : CorruptionError("the record cannot be parsed");
  }
  if (record->type() == kCrcRecord) {  // Holds the running checksum of all earlier records.
    if (*crc != 0 && record->crc() != *crc)
      return CorruptionError("the checksum of the preceding records does not match");
    *crc = record->crc();
    return true;
  }
  const std::uint32_t actual_crc = ExtendCrc32c(*crc, record->data());
  if (record->crc() != actual_crc) {
    return HasEmptySector(frame) ? OnTornRecord("a record is cut off")
                                 : CorruptionError("the record's checksum does not match");
  }
  *crc = actual_crc;
  return true;
}

Result<walpb::Record> LogFileReader::ReadAt(std::uint64_t offset) {
  offset_ = offset;
  std::size_t length = 0;
  ASSIGN_OR_RETURN(const std::string_view frame, ReadFrame(&length));
  walpb::Record record;
  if (frame.empty() || !record.ParseFromArray(frame.data(), static_cast<int>(length))) {
    return CorruptionError("the record changed while the log was being read");
  }
  return record;
}

}  // namespace quorate::server::etcd_file
