#include "node/config/zookeeper/java_properties.h"

#include <algorithm>
#include <charconv>

#include "base/quantities.h"
#include "base/utf8.h"

namespace quorate::server::zookeeper {
namespace {

void SkipBlanks(std::string_view* text) {
  text->remove_prefix(std::min(text->size(), text->find_first_not_of(" \t\f")));
}

std::string_view TakeLine(std::string_view* text) {
  SkipBlanks(text);
  const std::string_view line = text->substr(0, text->find_first_of("\r\n"));
  text->remove_prefix(line.size());
  if (text->starts_with('\r')) text->remove_prefix(1);
  if (text->starts_with('\n')) text->remove_prefix(1);
  return line;
}

bool HasContinuation(std::string_view line) {
  return (line.size() - (line.find_last_not_of('\\') + 1)) % 2 == 1;
}

// Consumes the escape sequence that follows a backslash. REQUIRES: `text` is not empty.
void TakeEscape(std::string_view* text, std::string* out) {
  constexpr std::string_view kLetters = "tnrf", kEscapedChars = "\t\n\r\f";
  constexpr std::size_t kDigits = 4;
  const char letter = text->front();
  text->remove_prefix(1);
  unsigned code = 0;
  if (letter == 'u' && text->size() >= kDigits &&
      std::from_chars(text->data(), text->data() + kDigits, code, 16).ptr == text->data() + kDigits) {
    text->remove_prefix(kDigits);
    return AppendUtf8(code, out);
  }
  const std::size_t index = kLetters.find(letter);
  out->push_back(index == std::string_view::npos ? letter : kEscapedChars[index]);
}

std::string TakeUntil(std::string_view delimiters, std::string_view* text) {
  std::string out;
  while (!text->empty() && delimiters.find(text->front()) == std::string_view::npos) {
    const char next = text->front();
    text->remove_prefix(1);
    next == '\\' && !text->empty() ? TakeEscape(text, &out) : out.push_back(next);
  }
  return out;
}

}  // namespace

void ParseJavaProperties(std::string_view text, const std::string& name, Properties* properties) {
  for (std::size_t line_number = 1; !text.empty(); ++line_number) {
    std::string_view line = TakeLine(&text);
    if (line.empty() || line.starts_with('#') || line.starts_with('!')) continue;
    const std::string origin = name + ":" + std::to_string(line_number);
    std::string logical_line;
    for (; HasContinuation(line); ++line_number, line = TakeLine(&text))
      logical_line += line.substr(0, line.size() - 1);
    std::string_view rest = logical_line.append(line);
    const std::string key = TakeUntil("=: \t\f", &rest);
    SkipBlanks(&rest);
    if (rest.starts_with('=') || rest.starts_with(':')) rest.remove_prefix(1);
    properties->Set(Trim(key), TakeUntil("", &rest), origin);
  }
}

}  // namespace quorate::server::zookeeper
