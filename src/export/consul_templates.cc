#include "export/consul_templates.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "base/quantities.h"
#include "frontend/consul/query/template.h"

namespace quorate::cli {
namespace {

bool IsAscii(char byte) {
  return static_cast<unsigned char>(byte) < 0x80;
}

// Returns the text between the first `open` and the next `close`. REQUIRES that `text` contains `open`.
std::string_view TextBetween(std::string_view text, char open, char close) {
  text.remove_prefix(text.find(open) + 1);
  return text.substr(0, text.find(close));
}

// RE2 knows the scripts of a later Unicode version than Consul's Go does, so only the common scripts count as known.
bool GoKnowsUnicodeClass(std::string_view name) {
  constexpr std::string_view kScripts[] = {"Any",    "Arabic", "Common",   "Cyrillic", "Devanagari", "Greek", "Han",
                                           "Hangul", "Hebrew", "Hiragana", "Katakana", "Latin",      "Thai"};
  if (name.starts_with('^')) name.remove_prefix(1);
  const bool is_general_category = name.size() <= 2;
  return is_general_category || std::ranges::count(kScripts, name) != 0;
}

// RE2 has accepted `pattern`. Go's regexp lacks \C, and allows only ASCII in the name of a group. Its older versions
// also refuse a repeated name, and groups of the form (?<name>...).
bool GoAcceptsPattern(std::string_view pattern) {
  std::set<std::string_view> names;
  for (std::size_t at = 0; at < pattern.size(); at += pattern[at] == '\\' ? 2 : 1) {
    const std::string_view rest = pattern.substr(at);
    if (rest.starts_with("\\C") || rest.starts_with("(?<")) return false;

    const bool is_unicode_class = rest.starts_with("\\p{") || rest.starts_with("\\P{");
    if (is_unicode_class && !GoKnowsUnicodeClass(TextBetween(rest, '{', '}'))) return false;

    if (!rest.starts_with("(?P<")) continue;
    const std::string_view name = TextBetween(rest, '<', '>');
    if (!std::ranges::all_of(name, IsAscii) || !names.insert(name).second) return false;
  }
  return true;
}

// Consul reads the number as Go's int, which may have only 32 bits. Some builds read it as octal after a leading zero.
bool IsPlainGroupNumber(std::string_view text) {
  const std::optional<std::int32_t> number = ParseInteger<std::int32_t>(text);
  return number && std::to_string(*number) == text;
}

// Quorate has accepted the placeholders of `text`. Some builds of Consul, such as Debian's, have an older parser. It
// stops at a NUL, and loses its position or panics unless a single "$" is followed by an ASCII character.
bool GoAcceptsPlaceholders(std::string_view text) {
  if (text.find('\0') != std::string_view::npos) return false;

  for (std::size_t at = text.find('$'); at != std::string_view::npos; at = text.find('$', at + 2)) {
    if (at + 1 == text.size() || !IsAscii(text[at + 1])) return false;
    if (text[at + 1] != '{') continue;

    const std::string_view placeholder = Trim(TextBetween(text.substr(at), '{', '}'));
    if (placeholder.starts_with("match(") && !IsPlainGroupNumber(Trim(TextBetween(placeholder, '(', ')'))))
      return false;
  }
  return true;
}

}  // namespace

bool ConsulCompilesTemplate(const coord::consul::PreparedQuery& query) {
  if (query.template_type.empty()) return true;
  if (!frontend::consul::ValidateTemplate(query).ok() || !GoAcceptsPattern(query.regexp)) return false;

  coord::consul::Strings texts{query.service, query.near};
  for (const auto* list : {&query.tags, &query.ignored_checks, &query.datacenters})
    texts.insert(texts.end(), list->begin(), list->end());
  for (const auto* pairs : {&query.node_meta, &query.service_meta}) {
    for (const coord::consul::Pair& pair : *pairs) texts.push_back(pair.value);
  }
  return std::ranges::all_of(texts, GoAcceptsPlaceholders);
}

}  // namespace quorate::cli
