#include "backup/restore/space_file.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string_view>
#include <utility>

#include "base/codec.h"
#include "base/crc32c.h"
#include "coord/space/rows.h"
#include "spaces/placement/space_admin.h"

namespace quorate::server {
namespace {

constexpr std::string_view kPartMagic = "QRTSPAC1";
constexpr std::size_t kChecksumFieldBytes = 8;  // A 32-bit length and a CRC-32C.
constexpr std::size_t kFooterBytesMax = 1 << 20;

std::string EncodeLengthAndCrc(std::string_view body) {
  Writer length_and_crc;
  length_and_crc.Put32(static_cast<std::uint32_t>(body.size()));
  length_and_crc.Put32(Crc32c(body));
  return std::move(length_and_crc).Take();
}

// Returns an empty string if the range cannot be read in full.
std::string ReadBytesAt(std::ifstream& file, std::uint64_t offset, std::size_t length) {
  std::string bytes(length, '\0');
  file.seekg(static_cast<std::streamoff>(offset)).read(bytes.data(), static_cast<std::streamsize>(length));
  return file ? bytes : std::string();
}

bool PartEndsAt(std::ifstream& file, std::uint64_t end) {
  if (end < kChecksumFieldBytes + kPartMagic.size()) return false;
  std::string magic = ReadBytesAt(file, end - kPartMagic.size(), kPartMagic.size());
  if (magic.ends_with(kInconsistentVersion)) magic.back() = kPartMagic.back();
  return magic == kPartMagic;
}

std::optional<SpaceFilePart> ReadPartEndingAt(std::ifstream& file, std::uint64_t end) {
  if (!PartEndsAt(file, end)) return std::nullopt;
  end -= kChecksumFieldBytes + kPartMagic.size();
  const std::string length_and_crc = ReadBytesAt(file, end, kChecksumFieldBytes);
  const std::uint32_t length = Reader(length_and_crc).Get32();
  if (length > std::min(end, kFooterBytesMax)) return std::nullopt;
  end -= length;
  const std::string footer = ReadBytesAt(file, end, length);
  Reader in(footer);
  const std::string_view row = in.GetBytes();
  SpaceFilePart part{coord::DecodeSpaceRow(row), in.GetVarint(), in.GetVarint(), in.GetVarint()};
  if (EncodeLengthAndCrc(footer) != length_and_crc || !in.Done() || row.empty() == part.space.has_value())
    return std::nullopt;
  if (!coord::ValidateLabel("space", part.name()).ok()) return std::nullopt;
  if (part.log_bytes > end || part.snapshot_bytes > end - part.log_bytes) return std::nullopt;
  part.offset = end - part.log_bytes - part.snapshot_bytes;
  return part;
}

}  // namespace

std::string EncodePartEntry(const consensus::Entry& entry) {
  Writer body;
  body.Put64(entry.index.value);
  consensus::EncodeEntry(entry, body);
  return EncodeLengthAndCrc(body.str()) + body.str();
}

std::string EncodePartFooter(const SpaceFilePart& part) {
  Writer body;
  body.PutBytes(part.space ? coord::EncodeRow(*part.space) : "");
  body.PutVarint(part.parts_following);
  body.PutVarint(part.snapshot_bytes);
  body.PutVarint(part.log_bytes);
  return body.str() + EncodeLengthAndCrc(body.str()).append(kPartMagic);
}

Result<std::vector<SpaceFilePart>> ReadSpaceFileParts(const std::string& path) {
  std::vector<SpaceFilePart> parts;
  std::error_code error;
  std::uint64_t end = std::filesystem::file_size(path, error);
  if (error) return parts;
  std::ifstream file(path, std::ios::binary);
  if (!PartEndsAt(file, end)) return parts;
  while (end > 0) {
    std::optional<SpaceFilePart> part = ReadPartEndingAt(file, end);
    if (!part || part->parts_following != parts.size() || (!part->space && part->offset != 0)) {
      return Status::DataLoss(path + ": damaged or cut off at offset " + std::to_string(end));
    }
    part->inconsistent = ReadBytesAt(file, end - 1, 1).ends_with(kInconsistentVersion);
    end = part->offset;
    parts.push_back(*std::move(part));
  }
  std::ranges::reverse(parts);
  return parts;
}

Status WalkPartLog(const std::string& path, const SpaceFilePart& part,
                   const std::function<Status(const consensus::Entry&)>& visit) {
  std::ifstream file(path, std::ios::binary);
  const std::uint64_t end = part.offset + part.snapshot_bytes + part.log_bytes;
  for (std::uint64_t offset = end - part.log_bytes; offset < end;) {
    const std::string length_and_crc = ReadBytesAt(file, offset, kChecksumFieldBytes);
    const Bytes body(ReadBytesAt(file, offset + kChecksumFieldBytes,
                                 std::min<std::uint64_t>(Reader(length_and_crc).Get32(), end - offset)));
    std::optional<consensus::Entry> entry;
    if (EncodeLengthAndCrc(body.view()) == length_and_crc && body.size() > sizeof(LogIndex)) {
      entry = consensus::DecodeEntry(body.SliceOf(body.view().substr(sizeof(LogIndex))));
    }
    if (!entry) return Status::DataLoss(path + ": damaged at offset " + std::to_string(offset));
    entry->index = LogIndex(Reader(body.view()).Get64());
    RETURN_IF_ERROR(visit(*entry));
    offset += kChecksumFieldBytes + body.size();
  }
  return Status::Ok();
}

}  // namespace quorate::server
