// Tests the flag and text parsing of the etcdctl replacement. tests/compat/etcdctl_replacement_test.py compares
// its output with that of the real etcdctl.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/quantities.h"
#include "base/time_units.h"
#include "cli/etcd_commands/flags.h"
#include "toolkit/go_text.h"

namespace quorate::cli::etcdctl {
namespace {

using Words = std::vector<std::string>;

std::vector<Flag> TestFlags() {
  return {{"hex", FlagType::kSwitch, "false", ""},
          {"listen", FlagType::kSwitch, "false", "", 'l'},
          {"rev", FlagType::kInt, "0", ""},
          {"endpoints", FlagType::kList, "default", ""},
          {"write-out", FlagType::kText, "simple", "", 'w'}};
}

std::string ParseErrorMessage(const Words& words) {
  Flags flags(TestFlags());
  Words arguments;
  return flags.Parse(words, &arguments).message();
}

TEST(EtcdctlFlagsTest, FlagsAreAcceptedAnywhereBeforeDoubleDash) {
  Flags flags(TestFlags());
  Words arguments;
  ASSERT_TRUE(flags
                  .Parse({"a", "-lwjson", "--rev=0x10", "", "--endpoints", "x", "--endpoints=y", "-", "--", "--hex"},
                         &arguments)
                  .ok());
  EXPECT_EQ(arguments, (Words{"a", "", "-", "--hex"}));
  EXPECT_TRUE(flags.GetBool("listen"));
  EXPECT_FALSE(flags.GetBool("hex"));
  EXPECT_EQ(flags.GetString("write-out"), "json");
  EXPECT_EQ(flags.GetInt("rev"), 16);
  EXPECT_EQ(flags.GetString("endpoints"), "x,y");
}

TEST(EtcdctlFlagsTest, InvalidFlagsFailWithPflagErrorMessages) {
  EXPECT_EQ(ParseErrorMessage({"--no"}), "unknown flag: --no");
  EXPECT_EQ(ParseErrorMessage({"-lz"}), "unknown shorthand flag: 'z' in -z");
  EXPECT_EQ(ParseErrorMessage({"--rev"}), "flag needs an argument: --rev");
  EXPECT_EQ(ParseErrorMessage({"-w"}), "flag needs an argument: 'w' in -w");
  EXPECT_EQ(ParseErrorMessage({"-l=maybe"}),
            R"(invalid argument "maybe" for "-l, --listen" flag: strconv.ParseBool: parsing )"
            R"("maybe": invalid syntax)");
  EXPECT_EQ(ParseErrorMessage({"--=x"}), "bad flag syntax: --=x");
}

TEST(EtcdctlTextTest, NumbersAndDurationsParseAndFormatAsInGo) {
  EXPECT_EQ(ParseInt("-7b", 16).value(), -0x7b);
  EXPECT_EQ(ParseUint("ffffffffffffffff", 16).value(), ~std::uint64_t{0});
  EXPECT_EQ(ParseInt("", 10).status().message(), R"(strconv.ParseInt: parsing "": invalid syntax)");
  EXPECT_EQ(ParseInt("9223372036854775808", 10).status().message(),
            R"(strconv.ParseInt: parsing "9223372036854775808": value out of range)");
  EXPECT_EQ(ParseUint("-1", 10).status().message(), R"(strconv.ParseUint: parsing "-1": invalid syntax)");
  EXPECT_EQ(ParseGoDuration("5").status().message(), R"(time: missing unit in duration "5")");
  EXPECT_EQ(FormatGoDuration(12'997'617), "12.997617ms");
  EXPECT_EQ(FormatGoDuration(90'500 * kMillisecond), "1m30.5s");
  EXPECT_EQ(FormatGoDuration(kHour), "1h0m0s");
}

}  // namespace
}  // namespace quorate::cli::etcdctl
