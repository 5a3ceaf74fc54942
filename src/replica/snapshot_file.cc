#include "replica/snapshot_file.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/codec.h"
#include "base/crc32c.h"
#include "base/hex.h"
#include "consensus/meta_codec.h"

namespace quorate::replica {
namespace {

constexpr std::string_view kMagic = "QSNP";
constexpr std::uint32_t kVersionWithoutHistory = 1;
constexpr std::string_view kChunkMagic = "Qs";
constexpr std::uint8_t kChunkVersion = 1;
enum ChunkType : std::uint8_t { kRows = 1, kEnd = 2 };
constexpr std::size_t kPreambleBytes = 12;     // magic, version, length of the whole header
constexpr std::size_t kChunkHeaderBytes = 12;  // magic, version, type, length of the body, checksum
constexpr std::uint32_t kHeaderBytesMax = 1 << 20;
constexpr std::uint32_t kChunkBodyBytesMax = 256 << 20;  // one row of the largest request, with room to spare
constexpr std::size_t kEndBodyBytesMin = 16;             // count of rows, length of the file

constexpr std::size_t kRowOverheadBytes = 32;  // An upper bound, which includes the header of a chunk.

std::string EncodeChunkHeader(ChunkType type, std::string_view body) {
  Writer w;
  w.PutRaw(kChunkMagic);
  w.Put8(kChunkVersion);
  w.Put8(type);
  w.Put32(static_cast<std::uint32_t>(body.size()));
  w.Put32(ExtendCrc32c(Crc32c(w.str()), body));
  return std::move(w).Take();
}

Status Damaged(std::uint64_t offset, const std::string& what) {
  return Status::DataLoss("the snapshot is damaged at offset " + std::to_string(offset) + ": " + what);
}

Status Newer(std::uint64_t version) {
  return {StatusCode::kUnimplemented, "the snapshot has format version " + std::to_string(version) +
                                          ", this build knows " + std::to_string(kSnapshotFormatVersion) +
                                          ": use the build that wrote it, or a newer one"};
}

}  // namespace

std::uint64_t MakeSnapshotId(ClusterId cluster, ReplicaId self, Incarnation incarnation, std::uint64_t number) {
  Sha256 sha;
  Writer w;
  w.PutBytes("quorate snapshot");
  w.PutId(cluster);
  w.PutId(self);
  w.PutId(incarnation);
  w.PutVarint(number);
  sha.Add(w.str());
  const std::string digest = sha.Digest();
  const std::uint64_t id = Reader(digest).Get64() & ~(std::uint64_t{1} << 63);
  return id == 0 ? 1 : id;
}

std::string EncodeSnapshotHeader(const SnapshotHeader& header) {
  Writer fields;
  fields.PutId(header.cluster);
  fields.PutId(header.group);
  consensus::PutSnapshotMeta(header.meta, &fields);
  fields.PutVarint(static_cast<std::uint64_t>(header.revision));
  fields.PutVarint(header.feature_level);
  fields.Put64(header.state_hash);
  fields.PutSigned(header.created_wall_ns);
  if (header.history != 0) fields.Put64(header.history);
  Writer w;
  w.PutRaw(kMagic);
  w.Put32(header.history != 0 ? kSnapshotFormatVersion : kVersionWithoutHistory);
  w.Put32(static_cast<std::uint32_t>(kPreambleBytes + fields.size() + 4));
  w.PutRaw(fields.str());
  w.Put32(Crc32c(w.str()));
  return std::move(w).Take();
}

std::string EncodeSnapshotRows(const std::vector<SnapshotRow>& rows) {
  const auto size_of = [](const SnapshotRow& row) { return row.key.size() + row.value.size() + kRowOverheadBytes; };
  std::size_t capacity = 0;
  for (const SnapshotRow& row : rows) capacity += size_of(row);
  Writer out(capacity);
  std::size_t chunk_at = 0;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    const SnapshotRow& row = rows[i];
    if (out.size() == chunk_at) out.PutRaw(std::string(kChunkHeaderBytes, '\0'));
    out.Put8(row.table);
    out.PutBytes(row.key);
    out.PutBytes(row.value.view());
    const bool last = i + 1 == rows.size();
    if (!last && out.size() - chunk_at + size_of(rows[i + 1]) <= kSnapshotChunkBytes) continue;
    const std::string_view body = out.view().substr(chunk_at + kChunkHeaderBytes);
    EncodeChunkHeader(kRows, body).copy(out.data() + chunk_at, kChunkHeaderBytes);
    chunk_at = out.size();
  }
  return std::move(out).Take();
}

std::string SnapshotWriter::Rows(const std::vector<SnapshotRow>& rows) {
  rows_ += rows.size();
  return Count(EncodeSnapshotRows(rows));
}

Status WrongSnapshotDigest(std::uint64_t offset) {
  return Damaged(offset, "the SHA-256 there is not that of what stands before it");
}

std::string EncodeSnapshotEnd(std::uint64_t rows, std::uint64_t size) {
  const std::uint64_t bare = size + kChunkHeaderBytes + kEndBodyBytesMin;
  const std::uint64_t padding = (kSnapshotAlignment - bare % kSnapshotAlignment) % kSnapshotAlignment;
  Writer body;
  body.Put64(rows);
  body.Put64(bare + padding + kSnapshotDigestBytes);
  body.PutRaw(std::string(padding, '\0'));
  return EncodeChunkHeader(kEnd, body.str()) + body.str();
}

std::string SnapshotWriter::End() {
  std::string end = Count(EncodeSnapshotEnd(rows_, size_));
  const std::string digest = sha_.Digest();
  size_ += digest.size();
  return end + digest;
}

std::string SnapshotWriter::Count(std::string part) {
  sha_.Add(part);
  size_ += part.size();
  return part;
}

SnapshotReader::SnapshotReader(SnapshotExpectation expected, bool keep_rows)
    : expected_(expected), keep_rows_(keep_rows), content_(expected.content ? expected.content() : nullptr) {}

Status SnapshotReader::Add(std::string_view bytes) {
  if (!failure_.ok()) return failure_;
  if (begin_ > buffer_.size() / 2) {
    buffer_.erase(0, begin_);
    begin_ = 0;
  }
  buffer_.append(bytes);
  offset_ += bytes.size();
  failure_ = Parse();
  return failure_;
}

Status SnapshotReader::Finish() const {
  if (!failure_.ok()) return failure_;
  if (complete()) return Status::Ok();
  if (offset_ == 0) return Status::DataLoss("the snapshot is empty");
  return Status::DataLoss("the snapshot is cut off at offset " + std::to_string(offset_) +
                          ": its end is missing. Save or send it again");
}

std::vector<SnapshotRow> SnapshotReader::TakeRows() {
  return std::exchange(rows_, {});
}

void SnapshotReader::Consume(std::size_t bytes) {
  if (expected_.verify_digest) sha_.Add(std::string_view(buffer_).substr(begin_, bytes));
  begin_ += bytes;
}

// Takes one part after the other, until the rest is not a whole one.
Status SnapshotReader::Parse() {
  for (;;) {
    Result<bool> parsed = false;
    switch (stage_) {
      case Stage::kHeader:
        parsed = ParseHeader();
        break;
      case Stage::kChunks:
        parsed = ParseChunk();
        break;
      case Stage::kDigest:
        parsed = ParseDigest();
        break;
      case Stage::kComplete:
        if (begin_ == buffer_.size()) return Status::Ok();
        return Damaged(parsed_offset(),
                       "there is something behind the end. If this is a backup of several spaces, its last bytes are "
                       "damaged or missing");
    }
    if (!parsed.ok()) return parsed.status();
    if (!*parsed) return Status::Ok();
  }
}

Result<bool> SnapshotReader::ParseHeader() {
  const std::string_view input = std::string_view(buffer_).substr(begin_);
  if (!kMagic.starts_with(input.substr(0, kMagic.size()))) {
    return Status::InvalidArgument("this is not a snapshot of Quorate: it does not begin with \"" +
                                   std::string(kMagic) + "\"");
  }
  if (input.size() < kPreambleBytes) return false;
  Reader preamble(input.substr(kMagic.size(), kPreambleBytes - kMagic.size()));
  const std::uint32_t version = preamble.Get32();
  const std::uint32_t length = preamble.Get32();
  if (length < kPreambleBytes + 4 || length > kHeaderBytesMax) {
    return Damaged(0, "its header cannot be " + std::to_string(length) + " bytes long");
  }
  if (input.size() < length) return false;
  Reader checksum(input.substr(length - 4, 4));
  if (checksum.Get32() != Crc32c(input.substr(0, length - 4))) return Damaged(0, "wrong checksum of the header");
  if (version != kSnapshotFormatVersion && version != kVersionWithoutHistory) return Newer(version);
  Reader r(input.substr(kPreambleBytes, length - kPreambleBytes - 4));
  SnapshotHeader header;
  header.cluster = r.GetId<ClusterId>();
  header.group = r.GetId<GroupId>();
  header.meta = consensus::GetSnapshotMeta(&r);
  header.revision = static_cast<Revision>(r.GetVarint());
  header.feature_level = r.GetVarint();
  header.state_hash = r.Get64();
  header.created_wall_ns = r.GetSigned();
  if (version != kVersionWithoutHistory) header.history = r.Get64();
  if (!r.Done()) return Damaged(0, "the header does not decode");
  if (expected_.cluster && header.cluster != *expected_.cluster) {
    return Status::FailedPrecondition("the snapshot is of the cluster " + Hex(header.cluster.value, 16) + ", not of " +
                                      Hex(expected_.cluster->value, 16));
  }
  if (expected_.group && header.group != *expected_.group) {
    return Status::FailedPrecondition("the snapshot is of the group " + std::to_string(header.group.value) +
                                      ", not of " + std::to_string(expected_.group->value));
  }
  header_ = std::move(header);
  Consume(length);
  stage_ = Stage::kChunks;
  return true;
}

Result<bool> SnapshotReader::ParseChunk() {
  const std::string_view input = std::string_view(buffer_).substr(begin_);
  const std::uint64_t at = parsed_offset();
  if (input.size() < kChunkHeaderBytes) return false;
  if (!input.starts_with(kChunkMagic)) return Damaged(at, "a chunk should begin there");
  Reader r(input.substr(kChunkMagic.size(), kChunkHeaderBytes - kChunkMagic.size()));
  const std::uint8_t version = r.Get8();
  const std::uint8_t type = r.Get8();
  const std::uint32_t length = r.Get32();
  const std::uint32_t checksum = r.Get32();
  if (length > kChunkBodyBytesMax) return Damaged(at, "a chunk cannot be " + std::to_string(length) + " bytes long");
  if (input.size() < kChunkHeaderBytes + length) return false;
  const std::string_view body = input.substr(kChunkHeaderBytes, length);
  if (ExtendCrc32c(Crc32c(input.substr(0, kChunkHeaderBytes - 4)), body) != checksum) {
    return Damaged(at, "wrong checksum of the chunk that begins there");
  }
  if (version != kChunkVersion) return Newer(version);
  if (type == kRows) {
    RETURN_IF_ERROR(ParseRows(body, at));
  } else if (type == kEnd) {
    RETURN_IF_ERROR(ParseEnd(body, at));
    stage_ = Stage::kDigest;
  } else {
    return Damaged(at, "no chunk of kind " + std::to_string(type) + " exists");
  }
  Consume(kChunkHeaderBytes + length);
  return true;
}

Status SnapshotReader::ParseRows(std::string_view body, std::uint64_t at) {
  Reader r(body);
  while (r.ok() && !r.AtEnd()) {
    const std::uint8_t table = r.Get8();
    const std::string_view key = r.GetBytes();
    const std::string_view value = r.GetBytes();
    if (!r.ok()) break;
    if (row_count_ > 0 && (last_.table > table || (last_.table == table && last_.key >= key))) {
      return Damaged(at, "its rows are not in order");
    }
    last_.table = table;
    last_.key = key;
    ++row_count_;
    if (content_ != nullptr && content_failure_.ok()) content_failure_ = content_->Add(table, key, value);
    if (keep_rows_) rows_.push_back({table, std::string(key), Bytes::Copy(value)});
  }
  return r.ok() ? Status::Ok() : Damaged(at, "its rows do not decode");
}

Status SnapshotReader::ParseEnd(std::string_view body, std::uint64_t at) {
  Reader r(body);
  const std::uint64_t rows = r.Get64();
  const std::uint64_t size = r.Get64();
  if (!r.ok()) return Damaged(at, "its end does not decode");
  if (r.rest().find_first_not_of('\0') != std::string_view::npos)
    return Damaged(at, "its end is not filled with zeros");
  if (rows != row_count_) {
    return Damaged(at, "it has " + std::to_string(row_count_) + " rows and should have " + std::to_string(rows));
  }
  const std::uint64_t here = at + kChunkHeaderBytes + body.size() + kSnapshotDigestBytes;
  if (size != here) {
    return Damaged(at, "it is " + std::to_string(here) + " bytes long and should be " + std::to_string(size));
  }
  return Status::Ok();
}

Result<bool> SnapshotReader::ParseDigest() {
  const std::string_view input = std::string_view(buffer_).substr(begin_);
  if (input.size() < kSnapshotDigestBytes) return false;
  digest_ = input.substr(0, kSnapshotDigestBytes);
  if (expected_.verify_digest && digest_ != sha_.Digest()) return WrongSnapshotDigest(parsed_offset());
  RETURN_IF_ERROR(content_failure_);
  if (content_ != nullptr) RETURN_IF_ERROR(content_->Finish(header_->state_hash));
  begin_ += kSnapshotDigestBytes;
  stage_ = Stage::kComplete;
  return true;
}

}  // namespace quorate::replica
