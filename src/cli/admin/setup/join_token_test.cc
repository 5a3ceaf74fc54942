#include "cli/admin/setup/join_token.h"

#include <gtest/gtest.h>

namespace quorate::cli::setup {
namespace {

JoinToken SampleToken() {
  return {"10.0.0.1:2379,[fd00::2]:2379", std::string(32, '\xff'), std::string("se\0cret", 7)};
}

TEST(JoinTokenTest, TokenIsOneShellWordAndSurvivesSurroundingWhitespace) {
  const std::string text = FormatJoinToken(SampleToken());
  EXPECT_EQ(text.find_first_not_of("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"),
            std::string::npos);
  EXPECT_EQ(ParseJoinToken(" " + text + "\r\n").value(), SampleToken());
}

TEST(JoinTokenTest, TokenThatIsCutOffOrMistypedIsRefused) {
  const std::string text = FormatJoinToken(SampleToken());
  for (std::size_t length = 0; length + 1 < text.size(); ++length) {
    EXPECT_FALSE(ParseJoinToken(text.substr(0, length)).ok()) << length;
    std::string mistyped = text;
    mistyped[length] = mistyped[length] == 'A' ? 'B' : 'A';
    EXPECT_FALSE(ParseJoinToken(mistyped).ok()) << length;
  }
}

}  // namespace
}  // namespace quorate::cli::setup
