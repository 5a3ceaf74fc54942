#include "net/http/header_fields.h"

#include <algorithm>

namespace quorate::net {

std::string_view TrimWhitespace(std::string_view text) {
  const auto is_whitespace = [](char c) { return c == ' ' || c == '\t'; };
  while (!text.empty() && is_whitespace(text.front())) text.remove_prefix(1);
  while (!text.empty() && is_whitespace(text.back())) text.remove_suffix(1);
  return text;
}

std::string LowerCase(std::string_view text) {
  std::string lower(text);
  std::transform(lower.begin(), lower.end(), lower.begin(),
                 [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; });
  return lower;
}

std::vector<std::string> ListElements(const HttpHeaders& headers, std::string_view lower_case_name) {
  std::vector<std::string> elements;
  for (const auto& [name, value] : headers) {
    if (name != lower_case_name) continue;
    for (std::string_view rest = value; !rest.empty();) {
      const std::size_t comma = std::min(rest.find(','), rest.size());
      const std::string_view element = TrimWhitespace(rest.substr(0, comma));
      if (!element.empty()) elements.push_back(LowerCase(element));
      rest.remove_prefix(std::min(comma + 1, rest.size()));
    }
  }
  return elements;
}

bool HasElement(const HttpHeaders& headers, std::string_view lower_case_name, std::string_view lower_case_element) {
  const std::vector<std::string> elements = ListElements(headers, lower_case_name);
  return std::find(elements.begin(), elements.end(), lower_case_element) != elements.end();
}

bool IsCrossOrigin(const HttpHeaders& headers, std::string_view host) {
  const std::string* origin = FindHeader(headers, "origin");
  return origin != nullptr && *origin != "https://" + std::string(host);
}

}  // namespace quorate::net
