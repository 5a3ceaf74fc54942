// Lexer reads words, symbols and quoted strings for the parsers of filters and ACL rules. It skips whitespace and
// comments, and is not thread-safe.
//
// The first error is kept and discards the rest of the input, so that parsing loops terminate.
#pragma once

#include <string>
#include <string_view>

namespace quorate::frontend::consul {

class Lexer {
 public:
  explicit Lexer(std::string_view text) : text_(text), rest_(text) {}

  bool AtEnd();
  bool Consume(std::string_view symbol);
  bool ConsumeWord(std::string_view word);
  void Expect(std::string_view symbol);
  bool AtQuote();
  // Reads a word made of letters, digits, underscores and `extra_chars`.
  std::string ReadWord(std::string_view extra_chars = {});
  // Reads a string in double quotes or backquotes, or else a word.
  std::string ReadString(std::string_view extra_chars = {});

  void Fail(std::string reason);
  void FailExpected(std::string_view expected);  // The message includes the line and column.
  const std::string& error() const { return error_; }

 private:
  std::string_view PeekWord(std::string_view extra_chars);

  std::string_view text_, rest_;
  std::string error_;
};

}  // namespace quorate::frontend::consul
