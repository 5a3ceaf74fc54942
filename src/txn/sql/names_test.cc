// Tests which characters and lengths are allowed in transaction ids and database names.
#include "txn/sql/names.h"

#include <gtest/gtest.h>

#include <string>

namespace quorate::txn {
namespace {

TEST(Names, OnlyDocumentedCharactersAndLengthsAreAccepted) {
  std::string in_time, in_tail, in_database;
  for (int code = 0; code < 256; ++code) {
    const char c = static_cast<char>(code);
    if (IdTimeMs(std::string("176632721112") + c + "-a")) in_time += c;
    if (IdTimeMs(std::string("1766327211123-") + c)) in_tail += c;
    if (IsDatabaseName(std::string(1, c))) in_database += c;
  }
  EXPECT_EQ(in_time, "0123456789");
  EXPECT_EQ(in_tail, "-0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz");
  EXPECT_EQ(in_database, "-.0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz");
  EXPECT_EQ(IdTimeMs("9876543210987-" + std::string(22, 'a')), 9'876'543'210'987U);
  EXPECT_FALSE(IdTimeMs("9876543210987-" + std::string(23, 'a')));
  EXPECT_TRUE(IsDatabaseName(std::string(32, 'd')));
  EXPECT_FALSE(IsDatabaseName(std::string(33, 'd')) || IsDatabaseName(""));
}

// Prepared branches and stored digests outlive an upgrade, so these formats must not change.
TEST(Names, IdsDigestsAndBranchNamesHaveFixedFormats) {
  EXPECT_EQ(MakeTransactionId(5, 71), "0000000000005-z1");
  EXPECT_EQ(DigestOf("foobar"), "85944171f73967e8");  // The published test vector of FNV-1a.
  const std::string global = "_MDEyMzQ1Njc4OWFiY2RlZjoxNzY2MzI3MjExMTIzLWE6MQ==_";
  EXPECT_EQ(ParsePostgresName("20818" + global + "ZGI="), (BranchName{"0123456789abcdef", "1766327211123-a", 1, "db"}));
  EXPECT_FALSE(ParsePostgresName("020818" + global + "ZGI="));
}

TEST(Names, BranchNeedsAValidIdAttemptAndDatabase) {
  const auto parses = [](const std::string& tail, const char* database = "db") {
    return ParseXaName(kXaFormat, "0123456789abcdef:1766327211123" + tail, database).has_value();
  };
  EXPECT_TRUE(parses("-a:1") && parses("-a:99"));
  for (const char* tail : {"-a:0", "-a:100", "-a:1x", "-a:", "-a", "_a:1"}) EXPECT_FALSE(parses(tail)) << tail;
  EXPECT_FALSE(parses("-a:1", "d b"));
}

}  // namespace
}  // namespace quorate::txn
