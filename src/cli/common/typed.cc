#include "cli/common/typed.h"

#include <algorithm>
#include <utility>

namespace quorate::cli {
namespace {

constexpr std::string_view kName = "quorate";
constexpr std::string_view kOfAWord = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./";

struct Program {
  std::string typed{kName};
  std::vector<std::string> commands;
};
Program& TheProgram() {
  static Program program;
  return program;
}

// "quorate" at `at` is the program that somebody is to run.
bool IsHint(const std::string& text, std::size_t at) {
  if (at > 0 && kOfAWord.find(text[at - 1]) != std::string_view::npos) return false;
  const std::size_t word = at + kName.size() + 1;
  if (word >= text.size() || text[word - 1] != ' ') return false;
  const std::size_t end = std::min(text.find_first_not_of(kOfAWord, word), text.size());
  const std::string next = text.substr(word, end - word);
  const auto& commands = TheProgram().commands;
  const bool runs = next.starts_with("--") || next == "COMMAND" ||
                    std::find(commands.begin(), commands.end(), next) != commands.end();
  return runs && (end == text.size() || text[end] != ':');
}

}  // namespace

void SetProgram(std::string_view typed, std::vector<std::string> commands) {
  // Without a slash the shell found it in PATH, under whatever name.
  TheProgram() = {std::string(typed.find('/') == std::string_view::npos ? kName : typed), std::move(commands)};
}

std::string AsTyped(std::string text) {
  const std::string& typed = TheProgram().typed;
  if (typed == kName) return text;
  for (std::size_t at = 0; (at = text.find(kName, at)) != std::string::npos;) {
    if (!IsHint(text, at)) {
      at += kName.size();
      continue;
    }
    text.replace(at, kName.size(), typed);
    at += typed.size();
  }
  return text;
}

}  // namespace quorate::cli
