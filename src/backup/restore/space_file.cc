#include "backup/restore/space_file.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string_view>
#include <utility>

#include "base/codec.h"
#include "base/crc32c.h"
#include "coord/space/rows.h"
#include "spaces/placement/admin.h"

namespace quorate::server {
namespace {

constexpr std::string_view kPartMagic = "QRTSPAC1";
constexpr std::size_t kSealBytes = 8;  // length and checksum
constexpr std::size_t kFooterBytesMax = 1 << 20;

std::string SealOf(std::string_view body) {
  Writer seal;
  seal.Put32(static_cast<std::uint32_t>(body.size()));
  seal.Put32(Crc32c(body));
  return std::move(seal).Take();
}

// Empty where the file does not have them.
std::string BytesAt(std::ifstream& file, std::uint64_t offset, std::size_t length) {
  std::string bytes(length, '\0');
  file.seekg(static_cast<std::streamoff>(offset)).read(bytes.data(), static_cast<std::streamsize>(length));
  return file ? bytes : std::string();
}

bool PartEndsAt(std::ifstream& file, std::uint64_t end) {
  return end >= kSealBytes + kPartMagic.size() &&
         BytesAt(file, end - kPartMagic.size(), kPartMagic.size()) == kPartMagic;
}

std::optional<SpacePart> PartBefore(std::ifstream& file, std::uint64_t end) {
  if (!PartEndsAt(file, end)) return std::nullopt;
  end -= kSealBytes + kPartMagic.size();
  const std::string seal = BytesAt(file, end, kSealBytes);
  const std::uint32_t length = Reader(seal).Get32();
  if (length > std::min(end, kFooterBytesMax)) return std::nullopt;
  end -= length;
  const std::string footer = BytesAt(file, end, length);
  Reader in(footer);
  const std::string_view row = in.GetBytes();
  SpacePart part{coord::SpaceIn(row), in.GetVarint(), in.GetVarint(), in.GetVarint()};
  if (SealOf(footer) != seal || !in.Done() || row.empty() == part.space.has_value()) return std::nullopt;
  if (!fleet::CheckLabel("space", part.name()).ok()) return std::nullopt;
  if (part.log_bytes > end || part.snapshot_bytes > end - part.log_bytes) return std::nullopt;
  part.offset = end - part.log_bytes - part.snapshot_bytes;
  return part;
}

}  // namespace

std::string EncodePartEntry(const consensus::Entry& entry) {
  Writer body;
  body.Put64(entry.index.value);
  consensus::EncodeEntry(entry, body.mutable_str());
  return SealOf(body.str()) + body.str();
}

std::string EncodePartFooter(const SpacePart& part) {
  Writer body;
  body.PutBytes(part.space ? coord::RowOf(*part.space) : "");
  body.PutVarint(part.parts_behind);
  body.PutVarint(part.snapshot_bytes);
  body.PutVarint(part.log_bytes);
  return body.str() + SealOf(body.str()).append(kPartMagic);
}

Result<std::vector<SpacePart>> PartsOf(const std::string& path) {
  std::vector<SpacePart> parts;
  std::error_code error;
  std::uint64_t end = std::filesystem::file_size(path, error);
  if (error) return parts;
  std::ifstream file(path, std::ios::binary);
  if (!PartEndsAt(file, end)) return parts;
  while (end > 0) {
    std::optional<SpacePart> part = PartBefore(file, end);
    if (!part || part->parts_behind != parts.size() || (!part->space && part->offset != 0)) {
      return Status::DataLoss(path + ": damaged or cut off at offset " + std::to_string(end));
    }
    end = part->offset;
    parts.push_back(*std::move(part));
  }
  std::ranges::reverse(parts);
  return parts;
}

Status WalkPartLog(const std::string& path, const SpacePart& part,
                   const std::function<Status(const consensus::Entry&)>& visit) {
  std::ifstream file(path, std::ios::binary);
  const std::uint64_t end = part.offset + part.snapshot_bytes + part.log_bytes;
  for (std::uint64_t at = end - part.log_bytes; at < end;) {
    const std::string seal = BytesAt(file, at, kSealBytes);
    const Bytes body(BytesAt(file, at + kSealBytes, std::min<std::uint64_t>(Reader(seal).Get32(), end - at)));
    std::optional<consensus::Entry> entry;
    if (SealOf(body.view()) == seal && body.size() > sizeof(LogIndex)) {
      entry = consensus::DecodeEntry(body.SliceOf(body.view().substr(sizeof(LogIndex))));
    }
    if (!entry) return Status::DataLoss(path + ": damaged at offset " + std::to_string(at));
    entry->index = LogIndex(Reader(body.view()).Get64());
    RETURN_IF_ERROR(visit(*entry));
    at += kSealBytes + body.size();
  }
  return Status::Ok();
}

}  // namespace quorate::server
