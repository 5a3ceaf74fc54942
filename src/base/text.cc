#include "base/text.h"

#include <algorithm>
#include <cctype>
#include <string_view>
#include <utility>

namespace quorate {

Result<std::string> NormalizeText(std::string bytes, const std::string& name) {
  constexpr std::string_view kUtf8Bom = "\xEF\xBB\xBF";
  if (bytes.starts_with(kUtf8Bom)) bytes.erase(0, kUtf8Bom.size());
  // UTF-16 text starts with a byte order mark, or with a Latin character that has one zero byte.
  const bool has_zero_byte = bytes.size() > 1 && (bytes[0] == '\0') != (bytes[1] == '\0');
  if (has_zero_byte || bytes.starts_with("\xFF\xFE") || bytes.starts_with("\xFE\xFF")) {
    return Status::InvalidArgument(name + " is in UTF-16: save it as UTF-8");
  }
  if (bytes.find('\n') == std::string::npos) std::replace(bytes.begin(), bytes.end(), '\r', '\n');  // Classic Mac OS.
  std::size_t end = 0;
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    if (bytes[i] != '\r' || i + 1 == bytes.size() || bytes[i + 1] != '\n') bytes[end++] = bytes[i];
  }
  bytes.resize(end);
  return bytes;
}

std::string ShellQuote(const std::string& text, std::string_view placeholder) {
  if (text.empty()) return std::string(placeholder);
  const auto plain = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
           std::string_view("-_./:,=@+").find(c) != std::string_view::npos;
  };
  if (std::all_of(text.begin(), text.end(), plain)) return text;
  std::string word = "'";
  for (const char c : text) word += c == '\'' ? "'\\''" : std::string(1, c);
  return word + "'";
}

}  // namespace quorate
