#include "frontend/consul/routes/archive.h"

#include <zlib.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "base/hex.h"
#include "base/sha256.h"
#include "frontend/consul/options.h"
#include "frontend/consul/text_util.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::size_t kBlock = 512, kModeOffset = 100, kSizeOffset = 124, kSizeDigits = 11, kChecksumOffset = 148,
                      kTypeOffset = 156;
constexpr int kGzipWindow = 16 + MAX_WBITS;

std::size_t RoundUpToBlock(std::size_t bytes) {
  return (bytes + kBlock - 1) / kBlock * kBlock;
}

void AppendFile(std::string_view name, std::string_view content, std::string* tar) {
  std::string header(name);
  header.resize(kBlock);
  const auto put_octal = [&header](std::size_t offset, std::size_t digits, std::size_t number) {
    for (; digits > 0; number /= 8) header[offset + --digits] = static_cast<char>('0' + number % 8);
  };
  put_octal(kModeOffset, 7, 0600);
  put_octal(kSizeOffset, kSizeDigits, content.size());
  header[kTypeOffset] = '0';
  std::size_t sum = (kTypeOffset - kChecksumOffset) * ' ';  // The checksum field itself counts as spaces.
  for (const unsigned char byte : header) sum += byte;
  put_octal(kChecksumOffset, 7, sum);
  tar->append(header).append(content);
  tar->resize(RoundUpToBlock(tar->size()));
}

// Runs deflate or inflate over `in`. Returns nullopt if the stream is incomplete or the output grows past `max_bytes`.
std::optional<std::string> RunZlib(z_stream* stream, int (*step)(z_stream*, int), std::string_view in,
                                   std::size_t max_bytes) {
  stream->next_in = reinterpret_cast<Bytef*>(const_cast<char*>(in.data()));
  stream->avail_in = static_cast<uInt>(in.size());
  std::string out;
  std::array<char, 64 << 10> chunk{};
  do {
    stream->next_out = reinterpret_cast<Bytef*>(chunk.data());
    stream->avail_out = chunk.size();
    const int code = step(stream, Z_FINISH);
    out.append(chunk.data(), chunk.size() - stream->avail_out);
    if (code == Z_STREAM_END) return out;
  } while (stream->avail_out == 0 && out.size() <= max_bytes);
  return std::nullopt;
}

}  // namespace

// Writes the gzip format without compression, because this may run on the main thread.
std::string WriteArchive(const Archive& archive) {
  std::string tar;
  AppendFile("meta.json", archive.meta, &tar);
  AppendFile("state.bin", archive.state, &tar);
  AppendFile(
      "SHA256SUMS",
      HexBytes(Sha256::Of(archive.meta)) + "  meta.json\n" + HexBytes(Sha256::Of(archive.state)) + "  state.bin\n",
      &tar);
  tar.resize(tar.size() + 2 * kBlock);
  z_stream stream{};
  deflateInit2(&stream, Z_NO_COMPRESSION, Z_DEFLATED, kGzipWindow, MAX_MEM_LEVEL, Z_DEFAULT_STRATEGY);
  std::optional<std::string> file = RunZlib(&stream, deflate, tar, SIZE_MAX);
  deflateEnd(&stream);
  return std::move(file).value_or("");
}

std::optional<Archive> ReadArchive(std::string_view file) {
  z_stream stream{};
  inflateInit2(&stream, kGzipWindow);
  const std::string tar = RunZlib(&stream, inflate, file, kBodyBytesMax).value_or("");
  inflateEnd(&stream);
  Archive archive;
  std::string sums;
  for (std::size_t offset = 0; offset + kBlock <= tar.size();) {
    // The name may lack a terminating zero.
    const std::string_view field = std::string_view(tar).substr(offset, kModeOffset);
    const std::string_view name = field.substr(0, field.find('\0'));
    std::size_t size = 0;
    std::from_chars(&tar[offset + kSizeOffset], &tar[offset + kSizeOffset + kSizeDigits], size, 8);
    if (size == 0) break;
    (name == "meta.json"   ? archive.meta
     : name == "state.bin" ? archive.state
                           : sums) = tar.substr(offset + kBlock, size);
    offset += kBlock + RoundUpToBlock(size);
  }
  for (const std::string* part : {&archive.meta, &archive.state}) {
    if (sums.find(HexBytes(Sha256::Of(*part))) == sums.npos) return std::nullopt;
  }
  return archive;
}

}  // namespace quorate::frontend::consul
