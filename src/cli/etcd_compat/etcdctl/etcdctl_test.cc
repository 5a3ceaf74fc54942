// How the command line of the program called etcdctl is read; what it prints is compared with the real one's by
// tests/compat/called_etcdctl_test.py.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "cli/etcd_compat/etcdctl/flags.h"
#include "cli/etcd_compat/etcdctl/go_text.h"
#include "cli/etcd_compat/etcdctl/kv.h"

namespace quorate::cli::etcdctl {
namespace {

using Words = std::vector<std::string>;

std::vector<Flag> SomeFlags() {
  return {{"hex", Kind::kSwitch, "false", ""},
          {"listen", Kind::kSwitch, "false", "", 'l'},
          {"rev", Kind::kInt, "0", ""},
          {"endpoints", Kind::kList, "default", ""},
          {"write-out", Kind::kText, "simple", "", 'w'}};
}

std::string WhyRefused(const Words& words) {
  Flags flags(SomeFlags());
  Words arguments;
  return flags.Parse(words, &arguments).message();
}

TEST(EtcdctlFlagsTest, StandAnywhereBeforeTwoDashes) {
  Flags flags(SomeFlags());
  Words arguments;
  ASSERT_TRUE(flags
                  .Parse({"a", "-lwjson", "--rev=0x10", "", "--endpoints", "x", "--endpoints=y", "-", "--", "--hex"},
                         &arguments)
                  .ok());
  EXPECT_EQ(arguments, (Words{"a", "", "-", "--hex"}));
  EXPECT_TRUE(flags.Is("listen"));
  EXPECT_FALSE(flags.Is("hex"));
  EXPECT_EQ(flags.Text("write-out"), "json");
  EXPECT_EQ(flags.Int("rev"), 16);
  EXPECT_EQ(flags.Text("endpoints"), "x,y");
}

TEST(EtcdctlFlagsTest, AreRefusedInPflagsWords) {
  EXPECT_EQ(WhyRefused({"--no"}), "unknown flag: --no");
  EXPECT_EQ(WhyRefused({"-lz"}), "unknown shorthand flag: 'z' in -z");
  EXPECT_EQ(WhyRefused({"--rev"}), "flag needs an argument: --rev");
  EXPECT_EQ(WhyRefused({"-w"}), "flag needs an argument: 'w' in -w");
  EXPECT_EQ(WhyRefused({"-l=maybe"}), R"(invalid argument "maybe" for "-l, --listen" flag: strconv.ParseBool: parsing )"
                                      R"("maybe": invalid syntax)");
  EXPECT_EQ(WhyRefused({"--=x"}), "bad flag syntax: --=x");
}

TEST(EtcdctlTextTest, NumbersAndTimesAreGos) {
  EXPECT_EQ(ParseInt("-7b", 16).value(), -0x7b);
  EXPECT_EQ(ParseUint("ffffffffffffffff", 16).value(), ~std::uint64_t{0});
  EXPECT_EQ(ParseInt("", 10).status().message(), R"(strconv.ParseInt: parsing "": invalid syntax)");
  EXPECT_EQ(ParseInt("9223372036854775808", 10).status().message(),
            R"(strconv.ParseInt: parsing "9223372036854775808": value out of range)");
  EXPECT_EQ(ParseUint("-1", 10).status().message(), R"(strconv.ParseUint: parsing "-1": invalid syntax)");
  EXPECT_EQ(ParseTime("5").status().message(), R"(time: missing unit in duration "5")");
  EXPECT_EQ(TimeText(std::chrono::nanoseconds(12'997'617)), "12.997617ms");
  EXPECT_EQ(TimeText(std::chrono::milliseconds(90'500)), "1m30.5s");
  EXPECT_EQ(TimeText(std::chrono::hours(1)), "1h0m0s");
}

TEST(EtcdctlTextTest, LinesAreSplitIntoWords) {
  EXPECT_EQ(WordsOfLine(R"(put  'a b' "c\td\x41" e"f)"), (Words{"put", "a b", "c\tdA", R"(e"f)"}));
  EXPECT_EQ(WordsOfLine(R"(get "a)"), (Words{"get", "a"}));
  EXPECT_EQ(WordsOfLine(R"(get "\q")"), std::nullopt);
}

}  // namespace
}  // namespace quorate::cli::etcdctl
