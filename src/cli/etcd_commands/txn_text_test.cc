#include "cli/etcd_commands/txn_text.h"

#include <gtest/gtest.h>

#include <optional>
#include <sstream>
#include <string>
#include <vector>

namespace quorate::cli::etcdctl {
namespace {

using etcdserverpb::Compare;

Result<etcdserverpb::TxnRequest> ParseTxn(const std::string& text, bool as_etcdctl = false) {
  std::istringstream stream(text);
  const auto read_line = [&stream]() -> std::optional<Result<std::string>> {
    std::string line;
    if (!std::getline(stream, line)) return std::nullopt;
    return line;
  };
  return ReadTxn({.read_line = read_line, .as_etcdctl = as_etcdctl});
}

std::string ErrorOf(const std::string& text) {
  return ParseTxn(text).status().message();
}

// Returns the words, each followed by a bar, or the error.
std::string SplitAndJoin(const std::string& line, bool as_etcdctl) {
  const Result<std::vector<std::string>> words = SplitIntoWords(line, as_etcdctl);
  if (!words.ok()) return words.status().message();
  std::string joined;
  for (const std::string& word : *words) joined.append(word).append("|");
  return joined;
}

TEST(SplitIntoWordsTest, ProgramsDifferOnlyInStrayQuotes) {
  struct Case {
    std::string line;
    std::string expected;
    std::optional<std::string> expected_of_etcdctl = std::nullopt;
  };
  const std::vector<Case> cases = {
      {"put  \"a b\"\t'c\\n d'", "put|a b|c\\n d|"},
      {R"("\x41\"\\\n\t" "caf\u00e9" "\101\a")", "A\"\\\n\t|caf\xc3\xa9|A\a|"},
      {R"(put key "")", "put|key||"},
      {R"("\q")", R"(invalid escape in "\q")"},
      {R"("\x4")", R"(invalid escape in "\x4")"},
      {R"(e"f"g)", "efg|", R"(e"f"g|)"},
      {R"("e"f)", "ef|", "e|f|"},
      {R"(e"f)", "no closing \"", R"(e"f|)"},
      {R"(get "a)", "no closing \"", "get|a|"},
      {R"("\)", "no closing \"", "\\|"},
      {"del ' --prefix", "no closing '", "del|--prefix|"},
  };
  for (const Case& one : cases) {
    EXPECT_EQ(SplitAndJoin(one.line, false), one.expected) << one.line;
    EXPECT_EQ(SplitAndJoin(one.line, true), one.expected_of_etcdctl.value_or(one.expected)) << one.line;
  }
}

TEST(ParseTxnTest, ValueThatStartsWithDashButIsNoFlagNeedsNoSeparator) {
  for (const std::string value : {"-5", "-----BEGIN", "-"}) {
    const auto txn = ParseTxn("\nput k " + value);
    ASSERT_TRUE(txn.ok()) << txn.status().message();
    EXPECT_EQ(txn->success(0).request_put().value(), value);
  }
}

TEST(ParseTxnTest, EtcdctlReadsNothingAfterTheThirdPart) {
  const auto txn = ParseTxn("\nput a b\n\n\nnonsense\n", true);
  ASSERT_TRUE(txn.ok()) << txn.status().message();
  EXPECT_EQ(txn->success_size(), 1);
}

TEST(ParseTxnTest, ReadsTheThreeParts) {
  const auto txn = ParseTxn(
      "# a remark\n"
      "mod(\"key1\") > \"0\"\n"
      "value(key2) = \"two words\"\n"
      "lease(\"key3\") != \"ff\"\n"
      "\n"
      "put key1 \"overwrote key1\" --lease 1a\n"
      "get key2 --prefix --limit 3\n"
      "\n"
      "del key1 key9 --prev-kv\n"
      "\n");
  ASSERT_TRUE(txn.ok()) << txn.status().message();
  ASSERT_EQ(txn->compare_size(), 3);
  EXPECT_EQ(txn->compare(0).target(), Compare::MOD);
  EXPECT_EQ(txn->compare(0).result(), Compare::GREATER);
  EXPECT_EQ(txn->compare(0).key(), "key1");
  EXPECT_EQ(txn->compare(0).mod_revision(), 0);
  EXPECT_EQ(txn->compare(1).value(), "two words");
  EXPECT_EQ(txn->compare(2).result(), Compare::NOT_EQUAL);
  EXPECT_EQ(txn->compare(2).lease(), 0xff);
  ASSERT_EQ(txn->success_size(), 2);
  EXPECT_EQ(txn->success(0).request_put().value(), "overwrote key1");
  EXPECT_EQ(txn->success(0).request_put().lease(), 0x1a);
  EXPECT_EQ(txn->success(1).request_range().range_end(), "key3");
  EXPECT_EQ(txn->success(1).request_range().limit(), 3);
  ASSERT_EQ(txn->failure_size(), 1);
  EXPECT_EQ(txn->failure(0).request_delete_range().range_end(), "key9");
  EXPECT_TRUE(txn->failure(0).request_delete_range().prev_kv());
}

TEST(ParseTxnTest, PartsAtTheEndMayBeMissing) {
  const auto txn = ParseTxn("\nput a b");
  ASSERT_TRUE(txn.ok()) << txn.status().message();
  EXPECT_EQ(txn->compare_size(), 0);
  EXPECT_EQ(txn->success_size(), 1);
}

TEST(ParseTxnTest, ErrorsNameTheLine) {
  EXPECT_TRUE(ErrorOf("put a b\n").starts_with("line 1: expected a compare"));
  EXPECT_TRUE(ErrorOf("mod(\"a\") >= \"1\"\n").starts_with("line 1: "));
  EXPECT_EQ(ErrorOf("mod(\"a\") = \"x\"\n"), "line 1: \"x\" is not a number");
  EXPECT_TRUE(ErrorOf("size(\"a\") = \"1\"\n").starts_with("line 1: cannot compare \"size\""));
  EXPECT_TRUE(ErrorOf("mod(\"\") = \"1\"\n").starts_with("line 1: the key of a compare is empty"));
  EXPECT_TRUE(ErrorOf("mod(\"a\") = \"1\" \"2\"\n").starts_with("line 1: expected a compare"));
  EXPECT_TRUE(ErrorOf("\nincr a\n").starts_with("line 2: unknown request \"incr\""));
  EXPECT_TRUE(ErrorOf("\nput a\n").starts_with("line 2: put needs a value"));
  EXPECT_EQ(ErrorOf("\nput a two words\n"), "line 2: unexpected argument \"words\"");
  EXPECT_EQ(ErrorOf("\nput a b --ttl 5s\n"), "line 2: unknown flag: --ttl");
  EXPECT_TRUE(ErrorOf("\nget a --nonsense\n").starts_with("line 2: "));
  EXPECT_TRUE(ErrorOf("\nput a b\n\n\nget a\n").starts_with("line 5: more than three parts"));
  EXPECT_TRUE(ErrorOf("").starts_with("no request"));
}

}  // namespace
}  // namespace quorate::cli::etcdctl
