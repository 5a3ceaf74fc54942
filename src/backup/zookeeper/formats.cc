#include "backup/zookeeper/formats.h"

#include <snappy.h>
#include <zlib.h>

#include <cerrno>
#include <cstring>
#include <optional>

namespace quorate::server::zookeeper_file {
namespace {

using frontend::zookeeper::JuteReader;

constexpr std::size_t kFileHeaderBytes = 16;  // The magic, the version and an unused database id.
constexpr std::string_view kLogMagic("ZKLG\0\0\0\2", 8);
constexpr std::string_view kSnappyMagic("\x82SNAPPY\0", 8);  // snappy-java's header, also 16 bytes.
constexpr char kEndOfRecord = 'B';

std::int64_t Adler32(std::string_view bytes) {
  return static_cast<std::int64_t>(::adler32_z(1, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size()));
}

std::string_view SkipHeader(std::string_view file) {
  return file.substr(std::min(file.size(), kFileHeaderBytes));
}

// Stops at the first invalid block, and returns the output up to there.
std::string DecompressSnappy(std::string_view file) {
  std::string output, decompressed;
  for (JuteReader in(SkipHeader(file)); !in.rest().empty(); output += decompressed) {
    const std::string_view block = in.String();
    // Do not trust its length before this check.
    if (!snappy::IsValidCompressedBuffer(block.data(), block.size())) break;
    snappy::Uncompress(block.data(), block.size(), &decompressed);
  }
  return output;
}

struct LogRecord {
  std::int64_t checksum = 0;
  std::string_view bytes;
  bool intact() const { return checksum == Adler32(bytes); }
};

std::optional<LogRecord> TakeRecord(std::string_view* rest) {
  JuteReader in(*rest);
  const LogRecord record{in.Long(), in.String()};
  if (record.bytes.empty() || in.Byte() != kEndOfRecord) return std::nullopt;
  *rest = in.rest();
  return record;
}

// Distinguishes corruption in the middle of a log from its end, which is followed only by zeros or a partial record.
bool ContainsIntactRecord(std::string_view rest) {
  for (std::size_t at = rest.find(kEndOfRecord); at != std::string_view::npos; at = rest.find(kEndOfRecord, at + 1)) {
    std::string_view tail = rest.substr(at + 1);
    if (const auto record = TakeRecord(&tail); record && record->intact()) return true;
  }
  return false;
}

}  // namespace

// zlib passes a file through unchanged if it is not in gzip format.
Result<std::string> ReadWholeFile(const std::filesystem::path& file) {
  gzFile in = ::gzopen(file.c_str(), "rbe");
  if (in == nullptr) return Status::NotFound(file.string() + ": " + std::strerror(errno));
  std::string bytes;
  std::error_code size_error;
  if (const auto size = std::filesystem::file_size(file, size_error); !size_error) bytes.reserve(size);
  char buffer[65536];
  int bytes_read = 0;
  while ((bytes_read = ::gzread(in, buffer, sizeof buffer)) > 0)
    bytes.append(buffer, static_cast<std::size_t>(bytes_read));
  const Status status = bytes_read == 0 ? Status::Ok() : Status::DataLoss(::gzerror(in, &bytes_read));
  ::gzclose_r(in);
  RETURN_IF_ERROR(status);
  return bytes;
}

Result<Image> ReadSnapshotFile(const std::filesystem::path& file) {
  ASSIGN_OR_RETURN(std::string read, ReadWholeFile(file));
  if (read.starts_with(kSnappyMagic)) read = DecompressSnappy(read);
  const std::string_view bytes = read;
  if (!bytes.starts_with(kSnapshotMagic)) return Status::DataLoss(file.string() + " is not a ZooKeeper snapshot");
  JuteReader in(SkipHeader(bytes));
  Image image;
  image.ReadSnapshot(in);
  const std::int64_t checksum = Adler32(bytes.substr(0, bytes.size() - in.rest().size()));
  if (in.Long() != checksum || !in.ok()) return Status::DataLoss(file.string() + " is unfinished or damaged");
  return image;
}

Status ReadLogFile(const std::filesystem::path& file, const std::function<Status(const LoggedTxn&)>& visit) {
  ASSIGN_OR_RETURN(const std::string bytes, ReadWholeFile(file));
  if (!bytes.starts_with(kLogMagic) && bytes.find_first_not_of('\0', kFileHeaderBytes) != std::string::npos) {
    return Status::DataLoss(file.string() + " is not a ZooKeeper transaction log");
  }
  for (std::string_view rest = SkipHeader(bytes);;) {
    const std::size_t offset = bytes.size() - rest.size();
    const std::optional<LogRecord> record = TakeRecord(&rest);
    if (!record && !ContainsIntactRecord(rest)) return Status::Ok();
    JuteReader in(record && record->intact() ? record->bytes : "");
    const std::int64_t session = in.Long();
    in.Int();  // the client's xid
    const LoggedTxn txn{session, in.Long(), in.Long(), static_cast<frontend::zookeeper::Op>(in.Int()), in.rest()};
    if (!in.ok()) return Status::DataLoss(file.string() + " is damaged at byte " + std::to_string(offset));
    RETURN_IF_ERROR(visit(txn));
  }
}

}  // namespace quorate::server::zookeeper_file
