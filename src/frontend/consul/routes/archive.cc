#include "frontend/consul/routes/archive.h"

#include <zlib.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/hex.h"
#include "base/sha256.h"
#include "frontend/consul/text_util.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::size_t kBlock = 512, kModeOffset = 100, kSizeOffset = 124, kSizeDigits = 12, kChecksumOffset = 148,
                      kTypeOffset = 156;
constexpr std::size_t kUnpackedPieceBytes = 128 << 10, kSmallFilesBytesMax = 1 << 20;
constexpr int kGzipWindow = 16 + MAX_WBITS;

std::size_t TarPaddingAfter(std::uint64_t bytes) {
  return (kBlock - bytes % kBlock) % kBlock;
}

std::string TarHeader(std::string_view name, std::uint64_t size) {
  std::string header(name);
  header.resize(kBlock);
  const auto put_octal = [&header](std::size_t offset, std::size_t digits, std::size_t number) {
    for (; digits > 0; number /= 8) header[offset + --digits] = static_cast<char>('0' + number % 8);
  };
  put_octal(kModeOffset, 7, 0600);
  put_octal(kSizeOffset, size >> 33 == 0 ? kSizeDigits - 1 : kSizeDigits, size);  // From 8 GiB, no zero ends it.
  header[kTypeOffset] = '0';
  std::size_t sum = (kTypeOffset - kChecksumOffset) * ' ';  // The checksum field itself counts as spaces.
  for (const unsigned char byte : header) sum += byte;
  put_octal(kChecksumOffset, 7, sum);
  return header;
}

std::string TarFileOf(std::string_view name, std::string_view content) {
  return TarHeader(name, content.size()).append(content).append(TarPaddingAfter(content.size()), '\0');
}

void SetZlibInput(std::string* bytes, z_stream* stream) {
  stream->next_in = reinterpret_cast<Bytef*>(bytes->data());
  stream->avail_in = static_cast<uInt>(bytes->size());
}

// Runs deflate or inflate once, and appends its output to `out`.
int RunZlib(z_stream* stream, int (*step)(z_stream*, int), int flush, std::string* out) {
  out->resize(out->size() + kUnpackedPieceBytes);
  stream->next_out = reinterpret_cast<Bytef*>(out->data() + out->size() - kUnpackedPieceBytes);
  stream->avail_out = kUnpackedPieceBytes;
  const int code = step(stream, flush);
  out->resize(out->size() - stream->avail_out);
  return code;
}

}  // namespace

ArchiveWriter::ArchiveWriter(std::string_view meta, std::uint64_t state_bytes)
    : tar_(TarFileOf("meta.json", meta) + TarHeader("state.bin", state_bytes)),
      meta_digest_(Sha256::Of(meta)),
      state_bytes_left_(state_bytes) {
  deflateInit2(&stream_, Z_NO_COMPRESSION, Z_DEFLATED, kGzipWindow, MAX_MEM_LEVEL, Z_DEFAULT_STRATEGY);
}

std::string ArchiveWriter::Add(std::string_view state) {
  state_hash_.Add(state);
  tar_ += state;
  state_bytes_left_ -= state.size();
  if (state_bytes_left_ == 0) {
    tar_.append(TarPaddingAfter(stream_.total_in + tar_.size()), '\0');
    tar_ += TarFileOf("SHA256SUMS",
                      HexBytes(meta_digest_) + "  meta.json\n" + HexBytes(state_hash_.Digest()) + "  state.bin\n");
    tar_.append(2 * kBlock, '\0');
  }
  SetZlibInput(&tar_, &stream_);
  std::string piece;
  do {
    RunZlib(&stream_, deflate, state_bytes_left_ == 0 ? Z_FINISH : Z_NO_FLUSH, &piece);
  } while (stream_.avail_out == 0 || stream_.avail_in != 0);
  tar_.clear();
  return piece;
}

ArchiveReader::ArchiveReader() {
  inflateInit2(&stream_, kGzipWindow);
}

void ArchiveReader::Feed(std::string piece) {
  input_ = std::move(piece);
  input_ended_ = input_.empty();
  SetZlibInput(&input_, &stream_);
}

Result<std::string> ArchiveReader::Read() {
  const auto damaged = [](const std::string& reason) { return Error("failed to decompress snapshot: " + reason); };
  std::string tar;
  const int code = RunZlib(&stream_, inflate, Z_NO_FLUSH, &tar);
  if (code != Z_OK && code != Z_STREAM_END && code != Z_BUF_ERROR)
    return damaged(stream_.msg != nullptr ? stream_.msg : zError(code));
  if (code == Z_STREAM_END && stream_.avail_in != 0) return damaged("there is data after its end");
  if (!input_ended_) return ParseTar(tar);
  if (code != Z_STREAM_END || content_left_ != 0) return damaged(stream_.total_in == 0 ? "EOF" : "unexpected EOF");
  for (const std::string& line :
       {HexBytes(Sha256::Of(meta_)) + "  meta.json", HexBytes(state_hash_.Digest()) + "  state.bin"}) {
    if (sums_.find(line) == sums_.npos)
      return Error("failed to read snapshot file: failed checking integrity of snapshot");
  }
  verified_ = true;
  return std::string();
}

Result<std::string> ArchiveReader::ParseTar(std::string_view tar) {
  const auto take = [&tar](std::uint64_t bytes_max) {
    const std::string_view part = tar.substr(0, bytes_max);
    tar.remove_prefix(part.size());
    return part;
  };
  std::string state;
  while (!tar.empty() && !tar_ended_) {
    const std::string_view content = take(content_left_);
    content_left_ -= content.size();
    if (name_ == "state.bin") state += content;
    if (name_ == "meta.json") meta_ += content;
    if (name_ == "SHA256SUMS") sums_ += content;
    padding_left_ -= take(padding_left_).size();
    header_ += take(kBlock - header_.size());
    if (header_.size() < kBlock) break;
    name_ = header_.substr(0, std::min(header_.find('\0'), kModeOffset));
    std::from_chars(&header_[kSizeOffset], &header_[kSizeOffset + kSizeDigits], content_left_, 8);
    padding_left_ = TarPaddingAfter(content_left_);
    tar_ended_ = name_.empty();
    header_.clear();
  }
  if (meta_.size() + sums_.size() > kSmallFilesBytesMax)
    return Error("failed to read snapshot file: its metadata is too large");
  state_hash_.Add(state);
  return state;
}

}  // namespace quorate::frontend::consul
