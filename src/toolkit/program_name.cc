#include "toolkit/program_name.h"

#include <algorithm>
#include <utility>

namespace quorate::cli {
namespace {

constexpr std::string_view kCanonicalProgramName = "quorate";
constexpr std::string_view kWordCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./";

struct ProgramInfo {
  std::string invoked_as{kCanonicalProgramName};
  std::vector<std::string> commands;
};
ProgramInfo& GlobalProgramInfo() {
  static ProgramInfo program;
  return program;
}

// Returns true if the word "quorate" at `pos` starts a command that the user is meant to run.
bool IsCommandHint(const std::string& text, std::size_t pos) {
  if (pos > 0 && kWordCharacters.find(text[pos - 1]) != std::string_view::npos) return false;
  const std::size_t word_start = pos + kCanonicalProgramName.size() + 1;
  if (word_start >= text.size() || text[word_start - 1] != ' ') return false;
  const std::size_t end = std::min(text.find_first_not_of(kWordCharacters, word_start), text.size());
  const std::string next = text.substr(word_start, end - word_start);
  const auto& commands = GlobalProgramInfo().commands;
  const bool is_command = next.starts_with("--") || next == "COMMAND" ||
                          std::find(commands.begin(), commands.end(), next) != commands.end();
  return is_command && (end == text.size() || text[end] != ':');
}

}  // namespace

void SetProgramName(std::string_view invoked_as, std::vector<std::string> commands) {
  // A name without a slash means that the shell found the program in PATH, so keep the canonical name.
  GlobalProgramInfo() = {
      std::string(invoked_as.find('/') == std::string_view::npos ? kCanonicalProgramName : invoked_as),
      std::move(commands)};
}

std::string WithProgramName(std::string text) {
  const std::string& invoked_as = GlobalProgramInfo().invoked_as;
  if (invoked_as == kCanonicalProgramName) return text;
  for (std::size_t pos = 0; (pos = text.find(kCanonicalProgramName, pos)) != std::string::npos;) {
    if (!IsCommandHint(text, pos)) {
      pos += kCanonicalProgramName.size();
      continue;
    }
    text.replace(pos, kCanonicalProgramName.size(), invoked_as);
    pos += invoked_as.size();
  }
  return text;
}

}  // namespace quorate::cli
