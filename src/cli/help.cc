#include "cli/help.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

#include "cli/common/typed.h"
#include "cli/flag_facts.h"

namespace quorate::cli {
namespace {

constexpr std::size_t kWidth = 80;
constexpr std::size_t kTextColumn = 26;

struct CommandGroup {
  std::string_view title;
  std::string_view commands;  // a blank around each
};
// What is in none stands under "More".
constexpr CommandGroup kCommandGroups[] = {
    {"Servers", " serve local agent kubernetes upgrade recover "},
    {"Keys", " get put del txn watch compact kv dtx znode "},
    {"Coordination", " locks lock elect lease "},
    {"Cluster", " doctor status endpoint member space move-leader alarm defrag "},
    {"Data", " snapshot import make-mirror "},
    {"Users", " auth user role "},
    {"Measure and test", " check bench sim "},
};

// Words from column `indent` on, where the line has `at` characters already.
std::string Wrapped(const std::string& text, std::size_t indent, std::size_t at) {
  std::string out;
  std::istringstream words(text);
  for (std::string word; words >> word;) {
    if (at > indent && at + 1 + word.size() > kWidth) {
      out.append("\n").append(indent, ' ');
      at = indent;
    } else if (at > indent) {
      out += ' ';
      ++at;
    }
    out += word;
    at += word.size();
  }
  return out + "\n";
}

std::string Row(const std::string& left, const std::string& right) {
  std::string line = "  " + left;
  if (right.empty()) return line + "\n";
  if (line.size() + 2 > kTextColumn) line += "\n";
  const std::size_t used = line.ends_with('\n') ? 0 : line.size();
  line.append(kTextColumn - used, ' ');
  return line + Wrapped(right, kTextColumn, kTextColumn);
}

std::string Joined(const std::vector<std::string>& words) {
  std::string text;
  for (const std::string& word : words) text.append(text.empty() ? "" : ", ").append(word);
  return text;
}

std::vector<const CLI::App*> VisibleSubcommands(const CLI::App& app) {
  return app.get_subcommands([](const CLI::App* command) { return !command->get_group().empty(); });
}

std::string FlagRow(const CLI::App& command, const CLI::Option& flag, bool all) {
  const FlagFacts facts = FactsOf(command, flag);
  const std::string text = facts.text + (facts.standard.empty() ? "" : " (default " + facts.standard + ")");
  return Row(Joined(facts.names) + (facts.value.empty() ? "" : " " + facts.value),
             AsTyped(all ? facts.InFull() : text));
}

std::string FlagsText(const CLI::App& command, bool all) {
  std::string text;
  for (const FlagPart& part : PartsOf(command)) {
    text += "\n" + part.title + ":\n";
    std::vector<std::string> others;
    for (const CLI::Option* flag : part.flags) {
      const FlagFacts facts = FactsOf(command, *flag);
      all || facts.common ? text += FlagRow(command, *flag, all) : others.emplace_back(facts.names.back());
    }
    if (!others.empty()) text += "  also " + Wrapped(Joined(others), 7, 7);
  }
  return text;
}

std::string CommandGroups(const CLI::App& root) {
  std::vector<std::string> rest;
  for (const CLI::App* command : VisibleSubcommands(root)) rest.push_back(command->get_name());
  std::string text;
  const auto add = [&text](std::string_view title, const std::vector<std::string>& names) {
    if (!names.empty()) text += Row(std::string(title), Joined(names));
  };
  for (const CommandGroup& group : kCommandGroups) {
    std::vector<std::string> names;
    std::istringstream known{std::string(group.commands)};
    for (std::string name; known >> name;) {
      if (std::erase(rest, name) > 0) names.push_back(name);
    }
    add(group.title, names);
  }
  add("More", rest);
  return text;
}

std::string Path(const CLI::App& app) {
  return (app.get_parent() == nullptr ? "" : Path(*app.get_parent()) + " ") + app.get_name();
}

std::string UsageOf(const CLI::App& app) {
  std::string text = AsTyped(Path(app) + (VisibleSubcommands(app).empty() ? "" : " COMMAND"));
  for (const CLI::Option* argument : ArgumentsOf(app)) {
    const std::string name = argument->get_name(true);
    text += argument->get_required() ? " " + name : " [" + name + "]";
  }
  return text + " [FLAG...]";
}

class HelpFormatter final : public CLI::FormatterBase {
 public:
  std::string make_help(const CLI::App* app, std::string /*name*/, CLI::AppFormatMode mode) const override {
    const bool root = app->get_parent() == nullptr;
    std::string text = Wrapped(AsTyped(app->get_description()), 0, 0) + "Usage: " + UsageOf(*app) + "\n";
    if (root) {
      text += "\nCommands:\n" + CommandGroups(*app);
    } else {
      for (const CLI::Option* argument : ArgumentsOf(*app)) {
        if (!argument->get_description().empty()) text += Row(argument->get_name(true), argument->get_description());
      }
      if (!VisibleSubcommands(*app).empty()) text += "\nCommands:\n";
      for (const CLI::App* command : VisibleSubcommands(*app)) {
        text += Row(command->get_name(), AsTyped(command->get_description()));
      }
      text += FlagsText(*app, mode == CLI::AppFormatMode::All);
    }
    return text + (app->get_footer().empty() ? "" : "\n" + AsTyped(app->get_footer()) + "\n");
  }
};

}  // namespace

std::shared_ptr<CLI::FormatterBase> MakeHelpFormatter() {
  return std::make_shared<HelpFormatter>();
}

}  // namespace quorate::cli
