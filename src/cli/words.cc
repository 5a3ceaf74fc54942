#include "cli/words.h"

#include <CLI/CLI.hpp>
#include <algorithm>

namespace quorate::cli {
namespace {

const CLI::App* Command(const CLI::App& app, const std::string& word) {
  for (const CLI::App* command : app.get_subcommands([](const CLI::App*) { return true; })) {
    if (command->check_name(word)) return command;
  }
  return nullptr;
}

}  // namespace

std::vector<std::string> ArrangeWords(const CLI::App& root, const std::vector<std::string>& words,
                                      std::vector<std::string>* tail) {
  if (!words.empty() && words.front() == "help") {
    std::vector<std::string> asked(words.begin() + 1, words.end());
    asked.emplace_back("--help");
    return ArrangeWords(root, asked, tail);
  }
  std::vector<std::string> commands;
  std::vector<std::string> flags;
  const CLI::App* app = &root;
  std::size_t at = 0;
  while (at < words.size()) {
    const std::string& word = words[at];
    if (const CLI::App* command = Command(*app, word); command != nullptr) {
      commands.push_back(word);
      app = command;
      ++at;
      continue;
    }
    // The flags of the command itself stay where they are, and so does what is none.
    if (app->get_subcommands([](const CLI::App*) { return true; }).empty() || word == "--" || !word.starts_with("-"))
      break;
    flags.push_back(word);
    ++at;
    const bool alone = word.find('=') != std::string::npos || at == words.size() || words[at].starts_with("-") ||
                       Command(*app, words[at]) != nullptr;
    if (!alone) flags.push_back(words[at++]);
  }
  std::vector<std::string> arranged = commands;
  arranged.insert(arranged.end(), flags.begin(), flags.end());
  auto rest = words.begin() + static_cast<std::ptrdiff_t>(at);
  auto end = words.end();
  const bool is_snapshot_save = app->get_name() == "save" && commands.front() == "snapshot";
  if (app->get_name() == "lock" || app->get_name() == "watch" || app->get_name() == "run" || is_snapshot_save) {
    end = std::find(rest, words.end(), "--");
    if (end != words.end()) tail->assign(end + 1, words.end());
    // In `-- $UPLOAD` with an unset variable, the backup must not count as uploaded.
    if (is_snapshot_save && end != words.end() && tail->empty()) tail->emplace_back();
  }
  arranged.insert(arranged.end(), rest, end);
  return arranged;
}

}  // namespace quorate::cli
