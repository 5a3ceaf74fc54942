#include "frontend/consul/routes/archive.h"

#include <gtest/gtest.h>
#include <zlib.h>

#include <cstddef>
#include <optional>
#include <string>

#include "base/hex.h"
#include "base/sha256.h"
#include "frontend/consul/routes/archive_testing.h"

namespace quorate::frontend::consul {
namespace {

class ConsulArchiveTest : public testing::Test {
 protected:
  // Builds one file of a tar archive. `size` and `checksum` are in octal.
  static std::string TarFile(std::string file, const char* size, const char* checksum, const std::string& content) {
    file.resize(512);
    file.replace(100, 7, "0000600").replace(124, 11, size).replace(148, 7, checksum).replace(156, 1, "0");
    return file + content + std::string((512 - content.size() % 512) % 512, '\0');
  }
  static std::string Gzip(std::string plain) {
    std::string packed(plain.size() + (4 << 10), '\0');
    z_stream stream{};
    deflateInit2(&stream, Z_NO_COMPRESSION, Z_DEFLATED, 16 + MAX_WBITS, MAX_MEM_LEVEL, Z_DEFAULT_STRATEGY);
    stream.next_in = reinterpret_cast<Bytef*>(plain.data());
    stream.avail_in = static_cast<uInt>(plain.size());
    stream.next_out = reinterpret_cast<Bytef*>(packed.data());
    stream.avail_out = static_cast<uInt>(packed.size());
    EXPECT_EQ(deflate(&stream, Z_FINISH), Z_STREAM_END);
    packed.resize(stream.total_out);
    deflateEnd(&stream);
    return packed;
  }

  const Archive archive{"m", std::string(512, 's')};
  const std::string meta = TarFile("meta.json", "00000000001", "0004046", archive.meta);
  const std::string state = TarFile("state.bin", "00000001000", "0004037", archive.state);
  const std::string sums = TarFile(
      "SHA256SUMS", "00000000230", "0003534",
      HexBytes(Sha256::Of(archive.meta)) + "  meta.json\n" + HexBytes(Sha256::Of(archive.state)) + "  state.bin\n");
};

TEST_F(ConsulArchiveTest, ArchiveIsAGzippedTarFileWithChecksums) {
  EXPECT_EQ(WriteArchive(archive), Gzip(meta + state + sums + std::string(1'024, '\0')));
}

TEST_F(ConsulArchiveTest, StateOfAnySizeIsReadBack) {
  for (const std::size_t bytes : {1, 511, 512, 513, 200'000}) {
    const std::optional<Archive> read = ReadArchive(WriteArchive({"meta", std::string(bytes, 's')}));
    ASSERT_TRUE(read) << bytes;
    EXPECT_EQ(read->meta, "meta");
    EXPECT_EQ(read->state, std::string(bytes, 's'));
  }
}

TEST_F(ConsulArchiveTest, DamagedOrIncompleteArchiveIsRefused) {
  const std::string intact = Gzip(sums + state + meta);
  EXPECT_TRUE(ReadArchive(intact));
  EXPECT_FALSE(ReadArchive(intact.substr(0, intact.size() - 1)));
  EXPECT_TRUE(ReadArchive(intact, /*piece_bytes=*/1));
  EXPECT_FALSE(ReadArchive(intact + "x", /*piece_bytes=*/1));
  EXPECT_FALSE(ReadArchive(""));
  const std::string altered = std::string(state).replace(600, 1, "x");
  for (const std::string& tar : {meta + state, state + sums, meta + sums, meta + altered + sums,
                                 sums + meta + state.substr(0, 200), meta + state + std::string(1'024, '\0') + sums})
    EXPECT_FALSE(ReadArchive(Gzip(tar)));
}

TEST_F(ConsulArchiveTest, ArchiveWithHugeMetadataIsRefused) {
  EXPECT_FALSE(ReadArchive(WriteArchive({std::string(2 << 20, 'm'), "state"})));
}

}  // namespace
}  // namespace quorate::frontend::consul
