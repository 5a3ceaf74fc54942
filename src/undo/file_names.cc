#include "undo/file_names.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <fnmatch.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "base/hex.h"
#include "base/utf8.h"

namespace quorate::cli::undo {
namespace {

constexpr std::string_view kEmptyName = "%empty";
constexpr std::string_view kContinued = "%more";  // Ends the name of a folder that holds the rest of a long name.
constexpr std::size_t kNameBytesMax = 240;        // File systems allow 255.

// git refuses ".git" also in the spellings that Windows and macOS take for it.
bool NeedsEscapedStart(std::string_view name) {
  const std::string lower = absl::AsciiStrToLower(std::string(name));
  return name == "." || name == ".." || lower.starts_with(".git") || lower.starts_with("git~") ||
         lower.starts_with(".#");
}

bool NeedsEscape(const Utf8& character) {
  const std::uint32_t code = character.code;
  const bool is_control = code < ' ' || (code >= 0x7f && code < 0xa0);
  const bool is_invisible = (code >= 0x200c && code <= 0x200f) || (code >= 0x202a && code <= 0x202e) ||
                            (code >= 0x206a && code <= 0x206f) || code == 0xfeff;
  return !character.valid || is_control || is_invisible || code == '%' || code == '\\';
}

void AppendEscaped(char byte, std::string* path) {
  path->append("%").append(absl::AsciiStrToUpper(HexBytes({&byte, 1})));
}

void AppendName(std::string_view name, std::string* path) {
  if (name.empty()) path->append(kEmptyName);

  std::size_t name_start = path->size();
  while (!name.empty()) {
    if (path->size() - name_start > kNameBytesMax - kContinued.size()) {
      path->append(kContinued).append("/");
      name_start = path->size();
    }

    const Utf8 character = DecodeUtf8(name);
    const std::string_view bytes = name.substr(0, character.length);
    if (NeedsEscape(character) || (path->size() == name_start && NeedsEscapedStart(name.substr(0, 4)))) {
      for (const char byte : bytes) AppendEscaped(byte, path);
    } else {
      path->append(bytes);
    }
    name.remove_prefix(bytes.size());
  }
}

// A % that starts no escape stands for itself, so that a file named by hand needs no care.
void AppendUnescaped(std::string_view name, std::string* key) {
  while (!name.empty()) {
    const bool may_be_escape = name.size() >= 3 && name.front() == '%';
    const std::optional<std::string> byte = may_be_escape ? ParseHexBytes(name.substr(1, 2)) : std::nullopt;
    key->push_back(byte ? byte->front() : name.front());
    name.remove_prefix(byte ? 3 : 1);
  }
}

std::vector<std::string> SplitAtSlashes(std::string_view text) {
  return absl::StrSplit(std::string(text), '/');
}

}  // namespace

bool IsGitsName(std::string_view name) {
  constexpr std::string_view kNames[] = {".git",        ".gitattributes", ".gitignore",    ".gitkeep",
                                         ".gitmodules", ".github",        ".gitlab-ci.yml"};
  return std::ranges::count(kNames, absl::AsciiStrToLower(std::string(name))) != 0;
}

bool IsEditorsName(std::string_view name) {
  constexpr const char* kPatterns[] = {"*~", "#*#", ".#*", ".*.sw[a-p]", "*.bak", "*.orig", ".DS_Store"};
  const std::string text(name);
  return std::ranges::any_of(kPatterns,
                             [&text](const char* pattern) { return ::fnmatch(pattern, text.c_str(), 0) == 0; });
}

std::string PathOfKey(std::string_view key) {
  std::string path;
  for (const std::string& name : SplitAtSlashes(key)) {
    if (!path.empty()) path += '/';
    AppendName(name, &path);
  }

  if (IsEditorsName(std::string_view(path).substr(path.rfind('/') + 1))) {
    const char last = path.back();
    path.pop_back();
    AppendEscaped(last, &path);
  }
  return path;
}

std::string KeyOfPath(std::string_view path) {
  std::vector<std::string> names = SplitAtSlashes(path);
  if (names.back() == kOwnValueName) names.pop_back();

  std::string key;
  for (std::size_t i = 0; i < names.size(); ++i) {
    std::string_view name = names[i];
    const bool is_last = i + 1 == names.size();
    const bool continues = !is_last && name.ends_with(kContinued);
    if (continues) name.remove_suffix(kContinued.size());
    if (name != kEmptyName) AppendUnescaped(name, &key);
    if (!is_last && !continues) key += '/';
  }
  return key;
}

}  // namespace quorate::cli::undo
