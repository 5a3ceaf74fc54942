#include "cli/usage_errors.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <string_view>

#include "base/spelling/closest_match.h"
#include "cli/common/start_command.h"
#include "cli/flag_info.h"
#include "node/config/config.h"
#include "toolkit/program_name.h"

namespace quorate::cli {
namespace {

// Words that other tools have as commands, and what to run instead.
struct CommandHint {
  std::string_view words;  // Each word has a space on both sides.
  std::string_view text;
};
constexpr CommandHint kCommandHints[] = {
    {" ls list keys ",
     "To list keys, run `quorate get --prefix --keys-only PREFIX`.\n"
     "For the children of a znode, run `quorate znode ls PATH`."},
    {" cat read stat ",
     "To read a key, run `quorate get KEY`.\n"
     "For a znode, run `quorate znode get PATH` or `quorate znode stat PATH`."},
    {" set create write ",
     "To write a key, run `quorate put KEY VALUE`.\n"
     "For a znode, run `quorate znode create PATH DATA` or `quorate znode set PATH DATA`."},
    {" rm delete deleteall remove ",
     "To delete a key, run `quorate del KEY`.\n"
     "For a znode, run `quorate znode rm PATH`."},
    {" backup ", "To back up the cluster, run `quorate snapshot save --to FOLDER`."},
    {" restore ",
     "To restore a cluster from a backup, run `quorate snapshot restore FILE`.\n"
     "For one space, run `quorate space restore`. For deleted keys, run `quorate undo`."},
};

std::string SuggestClosest(const std::string& word, const std::vector<std::string>& known) {
  const std::string_view closest = ClosestMatch(word, {known.begin(), known.end()});
  return closest.empty() ? "" : "did you mean " + std::string(closest) + "?";
}

std::string SuggestOption(const CLI::App& app, const std::string& word) {
  const std::string typed = word.substr(0, word.find('='));
  if (IsServeCommand(app)) return server::SuggestFlag(typed, "--");

  std::vector<std::string> known;
  for (const CLI::Option* option : app.get_options()) {
    for (const std::string& name : option->get_lnames()) known.push_back("--" + name);
  }
  return SuggestClosest(typed, known);
}

// Returns the empty string if there is no hint.
std::string HintFor(const CLI::App& app, const std::string& word) {
  const bool handles_keys = app.get_parent() == nullptr || app.get_name() == "kv";
  for (const CommandHint& hint : kCommandHints) {
    if (handles_keys && hint.words.contains(" " + word + " ")) return std::string(hint.text);
  }
  return {};
}

}  // namespace

std::vector<std::string> CommandNames(const CLI::App& app) {
  std::vector<std::string> names;
  if (app.get_parent() == nullptr) names = {"consul", "etcd", "etcdctl", "etcdutl"};
  for (const CLI::App* command : app.get_subcommands([](const CLI::App*) { return true; }))
    names.push_back(command->get_name());
  return names;
}

std::string ExplainUsageError(const CLI::App* app, const CLI::Error& error) {
  std::string command = app->get_name();
  const auto is_typed = [](const CLI::App* one) { return one->count() > 0; };
  for (auto inner = app->get_subcommands(is_typed); !inner.empty(); inner = app->get_subcommands(is_typed)) {
    app = inner.front();
    command += " " + app->get_name();
  }

  // The first unknown word is the cause, unless flags precede a word with a hint. The parser would list all of them.
  std::string problem = error.what();
  std::string suggestion;
  if (const std::vector<std::string> unknown = app->remaining(true); !unknown.empty()) {
    const auto hinted = std::ranges::find_if(unknown, [app](const auto& one) { return !HintFor(*app, one).empty(); });
    const bool begins_with_flag = unknown.front().starts_with("-");
    const std::string& word = begins_with_flag && hinted != unknown.end() ? *hinted : unknown.front();
    if (word.starts_with("-")) {
      suggestion = SuggestOption(*app, word);
    } else if (!CommandNames(*app).empty()) {
      problem = "there is no command " + QuoteForShell(word);
      suggestion = HintFor(*app, word);
      if (suggestion.empty()) suggestion = SuggestClosest(word, CommandNames(*app));
    }
  }

  if (!suggestion.empty()) suggestion += "\n";
  return command + ": " + problem + "\n" + WithProgramName(suggestion + "`" + command + " --help` explains it.\n");
}

}  // namespace quorate::cli
