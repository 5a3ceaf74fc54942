#include "frontend/zookeeper/jute.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <string_view>

namespace quorate::frontend::zookeeper {
namespace {

TEST(JuteTest, NumbersAreBigEndianAndNullHasLengthMinusOne) {
  std::string bytes;
  JuteWriter(&bytes).Int(0x01020304).Long(0x0102030405060708).Buffer(std::nullopt).Buffer("a").Bool(true).Bool(false);
  EXPECT_EQ(bytes, std::string("\1\2\3\4\1\2\3\4\5\6\7\10\377\377\377\377\0\0\0\1a\1\0", 23));
}

TEST(JuteTest, StatIsWrittenAndReadInZooKeepersFieldOrder) {
  const coord::ZnodeStat stat{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11};
  std::string written, expected;
  JuteWriter(&written).Stat(stat);
  JuteWriter(&expected).Long(1).Long(2).Long(3).Long(4).Int(5).Int(6).Int(7).Long(8).Int(9).Int(10).Long(11);
  EXPECT_EQ(written, expected);
  EXPECT_EQ(JuteReader(expected).Stat(), stat);
}

TEST(JuteTest, NullIsValidForBuffersAndAclsButNotForStrings) {
  JuteReader buffer("\377\377\377\377"), acl = buffer, text = buffer, list = buffer;
  EXPECT_FALSE(buffer.Buffer());
  EXPECT_TRUE(acl.Acl().empty() && text.String().empty() && list.Strings().empty());
  EXPECT_TRUE(buffer.ok() && acl.ok());
  EXPECT_FALSE(text.ok() || list.ok());
}

TEST(JuteTest, AclIdMayBeNullExceptInTheWorldScheme) {
  for (const std::string_view scheme : {"auth", "world"}) {
    std::string bytes;
    JuteWriter(&bytes).Int(1).Int(3).Buffer(scheme).Buffer(std::nullopt);
    JuteReader in(bytes);
    EXPECT_EQ(in.Acl(), (coord::Acl{{3, {std::string(scheme), ""}}}));
    EXPECT_EQ(in.ok(), scheme == "auth");
  }
}

TEST(JuteTest, TruncatedListEndsAtTheFirstMissingElement) {
  std::string bytes;
  JuteWriter(&bytes).Int(1'000);
  EXPECT_LE(JuteReader(bytes).Strings().size(), 1U);
  EXPECT_LE(JuteReader(bytes).Acl().size(), 1U);
  EXPECT_FALSE(JuteReader(bytes).NextMultiOp());
}

}  // namespace
}  // namespace quorate::frontend::zookeeper
