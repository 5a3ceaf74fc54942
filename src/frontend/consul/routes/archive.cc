#include "frontend/consul/routes/archive.h"

#include <zlib.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "frontend/consul/options.h"
#include "frontend/consul/texts.h"

namespace quorate::frontend::consul {
namespace {

constexpr std::size_t kBlock = 512, kModeAt = 100, kSizeAt = 124, kSizeDigits = 11, kSumAt = 148, kTypeAt = 156;
constexpr int kGzipWindow = 16 + MAX_WBITS;

std::size_t InBlocks(std::size_t bytes) {
  return (bytes + kBlock - 1) / kBlock * kBlock;
}

void AppendFile(std::string_view name, std::string_view content, std::string* tar) {
  std::string head(name);
  head.resize(kBlock);
  const auto put_octal = [&head](std::size_t at, std::size_t digits, std::size_t number) {
    for (; digits > 0; number /= 8) head[at + --digits] = static_cast<char>('0' + number % 8);
  };
  put_octal(kModeAt, 7, 0600);
  put_octal(kSizeAt, kSizeDigits, content.size());
  head[kTypeAt] = '0';
  std::size_t sum = (kTypeAt - kSumAt) * ' ';  // its own place counts as blanks
  for (const unsigned char byte : head) sum += byte;
  put_octal(kSumAt, 7, sum);
  tar->append(head).append(content);
  tar->resize(InBlocks(tar->size()));
}

// Nothing: it ends too early, or gives more than `most`.
std::optional<std::string> Pump(z_stream* stream, int (*step)(z_stream*, int), std::string_view in, std::size_t most) {
  stream->next_in = reinterpret_cast<Bytef*>(const_cast<char*>(in.data()));
  stream->avail_in = static_cast<uInt>(in.size());
  std::string out;
  std::array<char, 64 << 10> piece{};
  do {
    stream->next_out = reinterpret_cast<Bytef*>(piece.data());
    stream->avail_out = piece.size();
    const int code = step(stream, Z_FINISH);
    out.append(piece.data(), piece.size() - stream->avail_out);
    if (code == Z_STREAM_END) return out;
  } while (stream->avail_out == 0 && out.size() <= most);
  return std::nullopt;
}

}  // namespace

// Not compressed: the group's thread has others to serve.
std::string WriteArchive(const Archive& archive) {
  std::string tar;
  AppendFile("meta.json", archive.meta, &tar);
  AppendFile("state.bin", archive.state, &tar);
  AppendFile("SHA256SUMS",
             HexOf(Sha256Of(archive.meta)) + "  meta.json\n" + HexOf(Sha256Of(archive.state)) + "  state.bin\n", &tar);
  tar.resize(tar.size() + 2 * kBlock);
  z_stream stream{};
  deflateInit2(&stream, Z_NO_COMPRESSION, Z_DEFLATED, kGzipWindow, MAX_MEM_LEVEL, Z_DEFAULT_STRATEGY);
  std::optional<std::string> file = Pump(&stream, deflate, tar, SIZE_MAX);
  deflateEnd(&stream);
  return std::move(file).value_or("");
}

std::optional<Archive> ReadArchive(std::string_view file) {
  z_stream stream{};
  inflateInit2(&stream, kGzipWindow);
  const std::string tar = Pump(&stream, inflate, file, kBodyBytesMax).value_or("");
  inflateEnd(&stream);
  Archive archive;
  std::string sums;
  for (std::size_t at = 0; at + kBlock <= tar.size();) {
    const std::string_view field = std::string_view(tar).substr(at, kModeAt);  // a name may lack its final zero
    const std::string_view name = field.substr(0, field.find('\0'));
    std::size_t size = 0;
    std::from_chars(&tar[at + kSizeAt], &tar[at + kSizeAt + kSizeDigits], size, 8);
    if (size == 0) break;
    (name == "meta.json" ? archive.meta : name == "state.bin" ? archive.state : sums) = tar.substr(at + kBlock, size);
    at += kBlock + InBlocks(size);
  }
  for (const std::string* part : {&archive.meta, &archive.state}) {
    if (sums.find(HexOf(Sha256Of(*part))) == sums.npos) return std::nullopt;
  }
  return archive;
}

}  // namespace quorate::frontend::consul
