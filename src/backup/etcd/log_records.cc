#include "backup/etcd/log_records.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/codec.h"
#include "base/crc32c.h"

namespace quorate::server::etcd_file {
namespace {

constexpr std::size_t kLengthBytes = 8;
constexpr std::uint64_t kLengthMask = (std::uint64_t{1} << 56) - 1;  // above it: how much padding follows
constexpr std::uint64_t kFrameBytesMax = 1 << 30;                    // of requests that may have 2 GiB at most
constexpr std::uint64_t kSectorBytes = 512;                          // that a disk writes whole or not at all

}  // namespace

LogRecords::LogRecords(std::string path, bool last)
    : path_(std::move(path)), last_(last), input_(path_, std::ios::binary | std::ios::ate) {
  if (input_) size_ = static_cast<std::uint64_t>(input_.tellg());
}

Status LogRecords::Damaged(const std::string& what) const {
  return Status::DataLoss(path_ + ": damaged at offset " + std::to_string(at_) + ": " + what);
}

// Of what a crash left half written the rest is zeros, in whole sectors.
bool LogRecords::HasEmptySector(std::string_view frame) const {
  for (std::uint64_t from = at_ + kLengthBytes; !frame.empty();) {
    const std::string_view sector = frame.substr(0, kSectorBytes - from % kSectorBytes);
    if (std::all_of(sector.begin(), sector.end(), [](char byte) { return byte == 0; })) return true;
    from += sector.size();
    frame.remove_prefix(sector.size());
  }
  return false;
}

Result<bool> LogRecords::End(const std::string& what) {
  if (!last_) return Damaged(what);
  torn_ = true;
  return false;
}

Result<std::string_view> LogRecords::ReadFrame(std::size_t* length) {
  const std::uint64_t left = size_ - std::min(size_, at_);
  char head[kLengthBytes] = {};
  input_.clear();
  input_.seekg(static_cast<std::streamoff>(at_));
  if (left >= kLengthBytes && !input_.read(head, sizeof head)) return Damaged("it cannot be read");
  const std::uint64_t word = Reader(std::string_view(head, sizeof head)).Get64();
  const std::uint64_t padding = word >> 63 != 0 ? word >> 56 & 7 : 0;
  *length = word & kLengthMask;
  if (*length == 0) return std::string_view();
  if (*length > kFrameBytesMax || *length + padding > left - kLengthBytes) {
    torn_ = true;
    return std::string_view();
  }
  frame_.resize(*length + padding);
  if (!input_.read(frame_.data(), static_cast<std::streamsize>(frame_.size()))) return Damaged("it cannot be read");
  next_ = at_ + kLengthBytes + frame_.size();
  return std::string_view(frame_);
}

Result<bool> LogRecords::Next(std::uint32_t* crc, walpb::Record* record) {
  if (!input_.is_open()) return Status::NotFound(path_ + ": cannot be opened: " + std::strerror(errno));
  if (torn_) return false;
  at_ = next_;
  std::size_t length = 0;
  const Result<std::string_view> frame = ReadFrame(&length);
  if (!frame.ok()) return frame.status();
  if (frame->empty()) return torn_ ? End("a record goes on behind the file's end") : Result<bool>(false);
  if (!record->ParseFromArray(frame->data(), static_cast<int>(length))) {
    return HasEmptySector(*frame) ? End("a record is cut off") : Damaged("this is no record");
  }
  if (record->type() == kCrcRecord) {  // says what the records before it came to
    if (*crc != 0 && record->crc() != *crc) return Damaged("what was before it is not what was written");
    *crc = record->crc();
    return true;
  }
  const std::uint32_t now = ExtendCrc32c(*crc, record->data());
  if (record->crc() != now) {
    return HasEmptySector(*frame) ? End("a record is cut off") : Damaged("the record's checksum is another");
  }
  *crc = now;
  return true;
}

Result<walpb::Record> LogRecords::ReadAgain(std::uint64_t at) {
  at_ = at;
  std::size_t length = 0;
  const Result<std::string_view> frame = ReadFrame(&length);
  if (!frame.ok()) return frame.status();
  walpb::Record record;
  if (frame->empty() || !record.ParseFromArray(frame->data(), static_cast<int>(length))) {
    return Damaged("the record is another than a moment ago");
  }
  return record;
}

}  // namespace quorate::server::etcd_file
