#include "node/credentials/key_file.h"

#include <gtest/gtest.h>

#include "base/hex.h"
#include "env/posix/file_bytes.h"

namespace quorate::server {
namespace {

std::string GoldenKeyList() {
  return env::ReadFileBytes("tests/formats/listed-keys-1").value();
}

TEST(KeyFileTest, GoldenFileIsReadAndWrittenUnchanged) {
  using enum coord::ListedKey::Kind;
  const Result<KeyList> list = DecodeKeyList(GoldenKeyList());
  ASSERT_TRUE(list.ok()) << list.status().message();

  std::vector<std::pair<coord::ListedKey::Kind, std::string>> names;
  for (const coord::ListedKey& key : list->keys) names.emplace_back(key.kind, key.name);
  const decltype(names) expected{
      {kNode, "n1"}, {kCa, ""}, {kJoinToken, ""}, {kClient, "shop"}, {kZooKeeperClient, "zk"}};
  ASSERT_EQ(names, expected);
  EXPECT_EQ(list->keys[0].peer_url, "https://127.0.0.1:31001");
  EXPECT_EQ(list->keys[2].expires_ms - list->keys[2].created_ms, 3'600'000);
  EXPECT_EQ(HexBytes(list->keys[3].fingerprint.substr(0, 8)), "003114709af09b1f");
  EXPECT_EQ(HexBytes(EncodeKeyList(*list)), HexBytes(GoldenKeyList()));
}

TEST(KeyFileTest, DamagedFileListsNoKey) {
  const std::string golden = GoldenKeyList();
  for (std::size_t at = 0; at < golden.size(); ++at) {
    std::string damaged = golden;
    damaged[at] ^= 1;
    EXPECT_FALSE(DecodeKeyList(damaged).ok()) << at;
    EXPECT_FALSE(DecodeKeyList(golden.substr(0, at)).ok()) << at;
  }
}

}  // namespace
}  // namespace quorate::server
