#include "node/config/zookeeper/jaas.h"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <utility>

#include "net/http/header_fields.h"

namespace quorate::server::zookeeper {
namespace {

constexpr std::string_view kNoBreakSpace = "\xc2\xa0";  // Common in text copied from web pages.

bool IsAscii(unsigned char c) {
  return c < 0x80;
}

// A recursive descent parser. Fail() discards the remaining input, so every loop ends after an error.
class JaasParser {
 public:
  JaasParser(std::string_view text, const std::string& file, const FindJavaProperty& find_property)
      : text_(text), rest_(text), file_(file), find_property_(find_property) {}

  Result<std::vector<LoginModule>> ParseSection(std::string_view section) {
    std::vector<LoginModule> found;
    while (HasMore()) {
      const bool wanted = ParseWord("the name of a section") == section;
      if (wanted && !found.empty()) Fail("this section appears twice");
      Expect("{");
      while (HasMore() && !NextIs("}")) {
        LoginModule module = ParseModule(wanted);
        if (wanted) found.push_back(std::move(module));
      }
      Expect("}");
      if (NextIs(";")) Expect(";");
    }
    RETURN_IF_ERROR(status_);
    return found;
  }

 private:
  LoginModule ParseModule(bool wanted) {
    LoginModule module{ParseWord("the class of a login module"), {}};
    if (NextIs("=")) Fail("an option without a login module: a semicolon belongs only after the last option");
    const std::string flag = net::LowerCase(ParseWord("\"required\""));
    if (flag != "required" && flag != "requisite" && flag != "sufficient" && flag != "optional") {
      Fail("expected required, requisite, sufficient or optional after the class of a login module");
    }
    while (HasMore() && !NextIs(";") && !NextIs("}")) {
      std::string& value = module.options[ParseWord("NAME=\"VALUE\" or a semicolon")];
      Expect("=");
      const bool quoted = NextIsQuote();
      value = ParseWord("a value in double quotes");
      if (!quoted && !std::ranges::all_of(value, IsAscii)) Fail("expected a value in straight double quotes");
      if (wanted) value = ExpandProperties(value);
    }
    if (!NextIs("}")) Expect(";");
    return module;
  }

  // Java leaves ${{...}} and an unclosed ${ as they are, and does not expand the value of a property again.
  std::string ExpandProperties(std::string_view value) {
    std::string expanded;
    for (std::size_t start = value.find("${"); start != std::string_view::npos; start = value.find("${")) {
      const bool is_literal = value.substr(start).starts_with("${{");
      const std::size_t end = value.find(is_literal ? "}}" : "}", start);
      if (end == std::string_view::npos) break;

      if (is_literal) {
        expanded += value.substr(0, end + 1);
      } else {
        const std::optional<std::string> found = find_property_(std::string(value.substr(start + 2, end - start - 2)));
        if (!found) Fail("the Java property in ${...} is not set: pass it as -DNAME=VALUE in SERVER_JVMFLAGS");
        expanded.append(value.substr(0, start)).append(found.value_or(""));
      }
      value.remove_prefix(end + 1);
    }
    return expanded.append(value);
  }

  std::string ParseWord(const std::string& expected) {
    if (NextIsQuote()) return ParseQuoted();
    std::string word;
    while (!rest_.empty() && !rest_.starts_with(kNoBreakSpace)) {
      const auto c = static_cast<unsigned char>(rest_[0]);
      if (IsAscii(c) && std::isalnum(c) == 0 && rest_.substr(0, 1).find_first_of("._-$*") != 0) break;
      word += Pop();
    }
    if (word.empty()) Fail("expected " + expected);
    return word;
  }

  std::string ParseQuoted() {
    const char quote = Pop();
    std::string text;
    while (!rest_.empty() && rest_[0] != '\n') {
      const char c = Pop();
      if (c == quote) return text;
      text += c == '\\' && !rest_.empty() ? ParseEscape() : c;
    }
    Fail("a quote is not closed");
    return {};
  }

  char ParseEscape() {
    const std::string_view digits = rest_.substr(0, rest_[0] <= '3' ? 3 : 2);
    unsigned octal = 0;
    const auto parsed = std::from_chars(digits.data(), digits.data() + digits.size(), octal, 8);
    rest_.remove_prefix(static_cast<std::size_t>(parsed.ptr - digits.data()));
    if (parsed.ec == std::errc()) return static_cast<char>(octal);
    const char c = Pop();
    const std::size_t index = std::string_view("abfnrtv").find(c);
    return index == std::string_view::npos ? c : "\a\b\f\n\r\t\v"[index];
  }

  // Skips whitespace and comments, and returns true if input remains. A '#' directly after a token does not start a
  // comment, because the author may have meant it as part of a word.
  bool HasMore() {
    for (bool separated = rest_.size() == text_.size(); !rest_.empty(); separated = true) {
      if (rest_.starts_with("//") || (separated && rest_[0] == '#')) {
        rest_.remove_prefix(std::min(rest_.find_first_of("\r\n"), rest_.size()));
      } else if (rest_.starts_with("/*")) {
        const std::size_t end = rest_.find("*/", 2);
        end == std::string_view::npos ? Fail("a comment is not closed") : rest_.remove_prefix(end + 2);
      } else if (rest_.starts_with(kNoBreakSpace)) {
        rest_.remove_prefix(kNoBreakSpace.size());
      } else if (static_cast<unsigned char>(rest_[0]) <= ' ') {
        Pop();
      } else {
        return true;
      }
    }
    return false;
  }

  bool NextIs(std::string_view token) { return HasMore() && rest_.starts_with(token); }
  bool NextIsQuote() { return NextIs("\"") || NextIs("'"); }
  void Expect(const std::string& token) { NextIs(token) ? rest_.remove_prefix(1) : Fail("expected \"" + token + "\""); }
  char Pop() { return std::exchange(rest_, rest_.substr(1))[0]; }

  void Fail(const std::string& reason) {
    const auto line = 1 + std::ranges::count(text_.substr(0, text_.size() - rest_.size()), '\n');
    if (status_.ok()) status_ = Status::InvalidArgument(file_ + ":" + std::to_string(line) + ": " + reason);
    rest_ = {};
  }

  const std::string_view text_;
  std::string_view rest_;
  const std::string& file_;
  const FindJavaProperty& find_property_;
  Status status_;
};

}  // namespace

Result<std::vector<LoginModule>> ParseJaas(std::string_view text, const std::string& file, std::string_view section,
                                           const FindJavaProperty& find_property) {
  return JaasParser(text, file, find_property).ParseSection(section);
}

}  // namespace quorate::server::zookeeper
