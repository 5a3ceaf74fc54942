#include "frontend/consul/lexer.h"

#include <algorithm>
#include <cctype>

#include "frontend/consul/input.h"

namespace quorate::frontend::consul {

// Skips whitespace and comments as a side effect.
bool Lexer::AtEnd() {
  for (;;) {
    rest_.remove_prefix(std::min(rest_.find_first_not_of(" \t\r\n"), rest_.size()));
    const bool block = rest_.starts_with("/*");
    if (!block && !rest_.starts_with('#') && !rest_.starts_with("//")) return rest_.empty();
    const std::size_t end = block ? rest_.find("*/", 2) : rest_.find('\n');
    if (block && end == std::string_view::npos) FailExpected("*/");
    rest_.remove_prefix(end == std::string_view::npos ? rest_.size() : end + (block ? 2 : 1));
  }
}

bool Lexer::Consume(std::string_view symbol) {
  if (AtEnd() || !rest_.starts_with(symbol)) return false;
  rest_.remove_prefix(symbol.size());
  return true;
}

std::string_view Lexer::PeekWord(std::string_view extra_chars) {
  AtEnd();
  return {rest_.begin(), std::ranges::find_if_not(rest_, [extra_chars](char ch) {
            return std::isalnum(static_cast<unsigned char>(ch)) != 0 || ch == '_' ||
                   extra_chars.find(ch) != extra_chars.npos;
          })};
}

bool Lexer::ConsumeWord(std::string_view word) {
  return PeekWord({}) == word && Consume(word);
}

void Lexer::Expect(std::string_view symbol) {
  if (!Consume(symbol)) FailExpected(symbol);
}

bool Lexer::AtQuote() {
  return !AtEnd() && (rest_[0] == '"' || rest_[0] == '`');
}

std::string Lexer::ReadWord(std::string_view extra_chars) {
  const std::string_view word = PeekWord(extra_chars);
  rest_.remove_prefix(word.size());
  if (word.empty()) FailExpected("a name or a value");
  return std::string(word);
}

std::string Lexer::ReadString(std::string_view extra_chars) {
  if (!AtQuote()) return ReadWord(extra_chars);
  if (Consume("`")) {
    const std::string_view text = rest_.substr(0, rest_.find('`'));
    rest_.remove_prefix(text.size());
    Expect("`");
    return std::string(text);
  }
  Input quoted(rest_);
  rest_.remove_prefix(quoted.root().raw().size());
  if (!quoted.root()) FailExpected("a text in quotes");
  return quoted.root().Text();
}

void Lexer::Fail(std::string reason) {
  if (error_.empty()) error_ = std::move(reason);
  rest_ = {};
}

void Lexer::FailExpected(std::string_view expected) {
  if (!error_.empty()) return;
  const std::string_view consumed = text_.substr(0, text_.size() - rest_.size());
  const std::size_t column = consumed.size() - consumed.rfind('\n');
  Fail(std::to_string(1 + std::ranges::count(consumed, '\n')) + ":" + std::to_string(column) + ": expected " +
       std::string(expected));
}

}  // namespace quorate::frontend::consul
