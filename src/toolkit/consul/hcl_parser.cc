#include "toolkit/consul/hcl_parser.h"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <cmath>
#include <string>
#include <utility>

#include "base/quantities.h"
#include "base/utf8.h"
#include "toolkit/go_text.h"

namespace quorate::cli::consul {
namespace {

// The first error is kept and discards the rest of the input, so that all loops end.
class HclParser {
 public:
  HclParser(std::string_view text, ConfigSource* source) : rest_(text), source_(*source) {}

  Status Run() {
    source_.root = {Kind::kObject, 1};
    ParseMembers(1, &source_.root);
    if (!AtEnd()) FailExpected("a key");
    return status_;
  }

 private:
  using Kind = ConfigValue::Kind;

  void Fail(std::size_t line, const std::string& message) {
    if (status_.ok()) status_ = source_.ErrorAt(line, message);
    rest_ = {};
  }

  // Quotes only one character, because the rest of the line may be a secret.
  void FailExpected(const std::string& expected) {
    const std::string found =
        rest_.empty() ? "the end of the file" : "`" + std::string(rest_.substr(0, DecodeUtf8(rest_).length)) + "`";
    Fail(line_, "expected " + expected + ", but found " + found);
  }

  std::string_view Take(std::size_t bytes) {
    const std::string_view taken = rest_.substr(0, bytes);
    rest_.remove_prefix(taken.size());
    line_ += std::ranges::count(taken, '\n');
    return taken;
  }

  // Skips whitespace and comments as a side effect.
  bool AtEnd() {
    for (;;) {
      Take(rest_.find_first_not_of(" \t\r\n"));
      if (rest_.starts_with('#') || rest_.starts_with("//")) {
        Take(rest_.find('\n'));
      } else if (!rest_.starts_with("/*")) {
        return rest_.empty();
      } else if (const std::size_t end = rest_.find("*/", 2); end != std::string_view::npos) {
        Take(end + 2);
      } else {
        Fail(line_, "the comment has no end");
      }
    }
  }

  bool At(char symbol) { return !AtEnd() && rest_.front() == symbol; }
  bool Consume(char symbol) { return At(symbol) && !Take(1).empty(); }

  // Returns the name, boolean or number at the front of the input.
  std::string_view PeekWord() const {
    return {rest_.begin(), std::ranges::find_if_not(rest_, [](unsigned char ch) {
              return std::isalnum(ch) != 0 || ch == '_' || ch == '-' || ch == '+' || ch == '.' || ch >= 0x80;
            })};
  }

  bool AtKey() { return At('"') || (!PeekWord().empty() && (std::isalpha(rest_[0] & 0xff) != 0 || rest_[0] == '_')); }

  void ParseMembers(std::size_t depth, ConfigValue* object) {
    while (AtKey()) {
      ParseMember(depth, false, &object->children.emplace_back());
      Consume(',');
    }
  }

  void ParseMember(std::size_t depth, bool is_label, ConfigValue* member) {
    member->line = line_;
    if (depth > kConfigDepthMax) return Fail(line_, "the values are nested too deeply");
    member->key = At('"') ? ParseString() : std::string(Take(PeekWord().size()));
    if (At('{') || (!is_label && Consume('='))) return ParseValue(depth, member);
    if (!AtKey()) return FailExpected(is_label ? "`{` after the block's labels" : "`=` or `{` after the key");
    member->kind = Kind::kObject;
    ParseMember(depth + 1, true, &member->children.emplace_back());
  }

  void ParseValue(std::size_t depth, ConfigValue* value) {
    AtEnd();
    value->line = line_;
    if (depth > kConfigDepthMax) return Fail(line_, "the values are nested too deeply");
    if (Consume('{')) {
      value->kind = Kind::kObject;
      ParseMembers(depth + 1, value);
      if (!Consume('}')) FailExpected("a key, or the `}` of the block in line " + std::to_string(value->line));
    } else if (Consume('[')) {
      value->kind = Kind::kList;
      while (!AtEnd() && !At(']')) {
        if (!Consume(',')) ParseListItem(depth + 1, value);
      }
      if (!Consume(']')) FailExpected("the `]` of the list in line " + std::to_string(value->line));
    } else if (At('"') || rest_.starts_with("<<")) {
      value->kind = Kind::kString;
      value->text = At('"') ? ParseString() : ParseHeredoc();
    } else {
      ParseBareValue(value);
    }
  }

  void ParseListItem(std::size_t depth, ConfigValue* list) {
    ParseValue(depth, &list->children.emplace_back());
    if (!At(',') && !At(']')) FailExpected("`,` or `]`");
  }

  void ParseBareValue(ConfigValue* value) {
    const std::string_view word = PeekWord();
    value->kind = word == "true" || word == "false" ? Kind::kBool : Kind::kNumber;
    double fraction = 0;
    if (const Result<std::int64_t> integer = ParseInt(word, 0); integer.ok()) {
      value->text = std::to_string(*integer);
    } else if (value->kind == Kind::kBool) {
      value->text = word;
    } else if (const auto [end, error] = std::from_chars(word.begin(), word.end(), fraction);
               error == std::errc() && end == word.end() && std::isfinite(fraction)) {
      char digits[32];
      value->text.assign(digits, std::to_chars(std::begin(digits), std::end(digits), fraction).ptr);
    } else {
      return FailExpected("a value: a string in double quotes, a number, true, false, a list or a block");
    }
    Take(word.size());
  }

  // Quotes, backslashes and line breaks have no special meaning between "${" and the matching brace.
  std::string ParseString() {
    const std::size_t first_line = line_;
    std::string text;
    Take(1);
    for (std::size_t braces = 0; !rest_.empty() && (braces > 0 || rest_.front() != '\n');) {
      const char ch = Take(1).front();
      if (braces == 0 && ch == '"') return text;
      if (braces == 0 && ch == '\\') {
        if (!TakeGoEscape(&rest_, &text)) Fail(line_, "invalid escape sequence: write a backslash as \\\\");
        continue;
      }
      if (ch == '{' && (braces > 0 || text.ends_with('$'))) ++braces;
      if (ch == '}' && braces > 0) --braces;
      text += ch;
    }
    Fail(first_line, "the string has no closing quote");
    return {};
  }

  // With "<<-", the indentation of the closing line is removed from all lines, provided that they all have it.
  std::string ParseHeredoc() {
    const std::size_t first_line = line_;
    const bool indented = Take(rest_.starts_with("<<-") ? 3 : 2).size() == 3;
    const std::string_view marker = Take(PeekWord().size());
    if (marker.empty() || !Trim(Take(rest_.find('\n'))).empty()) Fail(first_line, "start a heredoc like <<EOF");
    std::vector<std::string_view> lines;
    while (!Take(1).empty()) {
      const std::string_view line = Take(rest_.find('\n'));
      if (Trim(line) != marker) {
        lines.push_back(line);
        continue;
      }
      const std::string_view indent = line.substr(0, indented ? line.find(marker) : 0);
      const bool all_indented = std::ranges::all_of(lines, [&](auto one) { return one.starts_with(indent); });
      std::string text;
      for (const std::string_view one : lines) text.append(one.substr(all_indented ? indent.size() : 0)) += '\n';
      return text;
    }
    Fail(first_line, "the heredoc has no closing line " + std::string(marker));
    return {};
  }

  std::string_view rest_;
  ConfigSource& source_;
  std::size_t line_ = 1;
  Status status_;
};

}  // namespace

Status ParseHcl(std::string_view text, ConfigSource* source) {
  return HclParser(text, source).Run();
}

}  // namespace quorate::cli::consul
