#include "frontend/consul/cursor.h"

#include <algorithm>
#include <cctype>

#include "frontend/consul/input.h"

namespace quorate::frontend::consul {

// Also passes over blanks and comments.
bool Cursor::AtEnd() {
  for (;;) {
    rest_.remove_prefix(std::min(rest_.find_first_not_of(" \t\r\n"), rest_.size()));
    const bool block = rest_.starts_with("/*");
    if (!block && !rest_.starts_with('#') && !rest_.starts_with("//")) return rest_.empty();
    const std::size_t end = block ? rest_.find("*/", 2) : rest_.find('\n');
    if (block && end == std::string_view::npos) Miss("*/");
    rest_.remove_prefix(end == std::string_view::npos ? rest_.size() : end + (block ? 2 : 1));
  }
}

bool Cursor::Consume(std::string_view sign) {
  if (AtEnd() || !rest_.starts_with(sign)) return false;
  rest_.remove_prefix(sign.size());
  return true;
}

std::string_view Cursor::NextWord(std::string_view also) {
  AtEnd();
  return {rest_.begin(), std::ranges::find_if_not(rest_, [also](char letter) {
            return std::isalnum(static_cast<unsigned char>(letter)) != 0 || letter == '_' ||
                   also.find(letter) != also.npos;
          })};
}

bool Cursor::ConsumeWord(std::string_view word) {
  return NextWord({}) == word && Consume(word);
}

void Cursor::Expect(std::string_view sign) {
  if (!Consume(sign)) Miss(sign);
}

bool Cursor::AtQuote() {
  return !AtEnd() && (rest_[0] == '"' || rest_[0] == '`');
}

std::string Cursor::Word(std::string_view also) {
  const std::string_view word = NextWord(also);
  rest_.remove_prefix(word.size());
  if (word.empty()) Miss("a name or a value");
  return std::string(word);
}

std::string Cursor::Text(std::string_view also) {
  if (!AtQuote()) return Word(also);
  if (Consume("`")) {
    const std::string_view text = rest_.substr(0, rest_.find('`'));
    rest_.remove_prefix(text.size());
    Expect("`");
    return std::string(text);
  }
  Input quoted(rest_);
  rest_.remove_prefix(quoted.root().raw().size());
  if (!quoted.root()) Miss("a text in quotes");
  return quoted.root().Text();
}

void Cursor::Fail(std::string why) {
  if (fault_.empty()) fault_ = std::move(why);
  rest_ = {};
}

void Cursor::Miss(std::string_view what) {
  if (!fault_.empty()) return;
  const std::string_view read = text_.substr(0, text_.size() - rest_.size());
  const std::size_t column = read.size() - read.rfind('\n');
  Fail(std::to_string(1 + std::ranges::count(read, '\n')) + ":" + std::to_string(column) + ": expected " +
       std::string(what));
}

}  // namespace quorate::frontend::consul
