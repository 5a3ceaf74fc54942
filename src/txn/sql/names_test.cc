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

}  // namespace
}  // namespace quorate::txn
