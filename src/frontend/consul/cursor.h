// Cursor: words, signs and quoted texts, one after another. For the two small languages here, filters and ACL rules.
//
// No thread rule. The first failure is kept and ends the text, so that loops end.
#pragma once

#include <string>
#include <string_view>

namespace quorate::frontend::consul {

class Cursor {
 public:
  explicit Cursor(std::string_view text) : text_(text), rest_(text) {}

  bool AtEnd();
  bool Consume(std::string_view sign);
  bool ConsumeWord(std::string_view word);
  void Expect(std::string_view sign);
  bool AtQuote();
  std::string Word(std::string_view also = {});  // letters, digits, _ and these
  std::string Text(std::string_view also = {});  // in quotes or backquotes, or a word

  void Fail(std::string why);
  void Miss(std::string_view what);  // says where
  const std::string& fault() const { return fault_; }

 private:
  std::string_view NextWord(std::string_view also);

  std::string_view text_, rest_;
  std::string fault_;
};

}  // namespace quorate::frontend::consul
