// Cursor: words, signs and quoted texts, one after another. For the two small languages here, filters and ACL rules.
//
// No thread rule. The first failure is kept and ends the text, so that loops end.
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
  std::string ReadWord(std::string_view extra_chars = {});    // letters, digits, _ and these
  std::string ReadString(std::string_view extra_chars = {});  // in quotes or backquotes, or a word

  void Fail(std::string reason);
  void FailExpected(std::string_view expected);  // says where
  const std::string& error() const { return error_; }

 private:
  std::string_view PeekWord(std::string_view extra_chars);

  std::string_view text_, rest_;
  std::string error_;
};

}  // namespace quorate::frontend::consul
