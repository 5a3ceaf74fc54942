#include "cli/help.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "cli/flag_info.h"
#include "toolkit/program_name.h"

namespace quorate::cli {
namespace {

constexpr std::size_t kHelpWidth = 80;
constexpr std::size_t kTextColumn = 26;

struct CommandGroup {
  std::string_view title;
  std::string_view commands;  // Each name has a space on both sides.
};
// Commands that are in no group are listed under "More".
constexpr CommandGroup kCommandGroups[] = {
    {"Servers", " init join serve local demo agent kubernetes zookeeper upgrade recover standby "},
    {"Keys", " get put del increment txn watch compact kv dtx znode config "},
    {"Coordination", " locks lock elect lease services "},
    {"Cluster", " doctor status wait endpoint member space move-leader alarm defrag "},
    {"Clients", " top limit disconnect log-level "},
    {"Data", " history undo snapshot import export make-mirror "},
    {"Security", " credentials auth user role tls "},
    {"Measure and test", " check bench "},
};

// The commands that a new user needs. --help-all lists all of them.
constexpr std::pair<const char*, const char*> kCommonCommands[] = {
    {"init, join", "Set up a secure cluster."},
    {"serve", "Run one node."},
    {"put, get, del, watch", "Write, read, delete and watch keys."},
    {"locks, lease", "Take locks with fencing tokens; make keys expire."},
    {"services", "List services and their health."},
    {"status, doctor", "Show the members; find problems and their fixes."},
    {"top", "Show which clients cause the load."},
    {"config", "Keep configuration in a folder, such as one in git."},
    {"history, undo", "Find a wrong change, and take it back."},
    {"snapshot", "Back up and restore."},
    {"member, space", "Manage members and independent keyspaces."},
    {"credentials", "Let an application in, or revoke its access."},
};

// Wraps `text` at kHelpWidth. The first line starts at `column`, and later lines are indented by `indent`.
std::string WrapText(const std::string& text, std::size_t indent, std::size_t column) {
  std::string out;
  std::istringstream words(text);
  for (std::string word; words >> word;) {
    if (column > indent && column + 1 + word.size() > kHelpWidth) {
      out.append("\n").append(indent, ' ');
      column = indent;
    } else if (column > indent) {
      out += ' ';
      ++column;
    }
    out += word;
    column += word.size();
  }
  return out + "\n";
}

std::string HelpRow(const std::string& left, const std::string& right) {
  std::string line = "  " + left;
  if (right.empty()) return line + "\n";
  if (line.size() + 2 > kTextColumn) line += "\n";
  const std::size_t used = line.ends_with('\n') ? 0 : line.size();
  line.append(kTextColumn - used, ' ');
  return line + WrapText(right, kTextColumn, kTextColumn);
}

std::vector<const CLI::App*> VisibleSubcommands(const CLI::App& app) {
  return app.get_subcommands([](const CLI::App* command) { return !command->get_group().empty(); });
}

std::string FlagRow(const CLI::App& command, const CLI::Option& flag, bool all) {
  const FlagInfo info = GetFlagInfo(command, flag);
  const std::string text =
      info.description + (info.default_value.empty() ? "" : " (default " + info.default_value + ")");
  return HelpRow(absl::StrJoin(info.names, ", ") + (info.value_name.empty() ? "" : " " + info.value_name),
                 WithProgramName(all ? info.FullDescription() : text));
}

std::string FlagsText(const CLI::App& command, bool all) {
  std::string text;
  for (const FlagSection& section : FlagSections(command)) {
    text += "\n" + section.title + ":\n";
    std::vector<std::string> uncommon_flags;
    for (const CLI::Option* flag : section.flags) {
      const FlagInfo info = GetFlagInfo(command, *flag);
      all || info.common ? text += FlagRow(command, *flag, all) : uncommon_flags.emplace_back(info.names.back());
    }
    if (!uncommon_flags.empty()) text += "  also " + WrapText(absl::StrJoin(uncommon_flags, ", "), 7, 7);
  }
  return text;
}

std::string CommandGroupsText(const CLI::App& root) {
  std::vector<std::string> ungrouped;
  for (const CLI::App* command : VisibleSubcommands(root)) ungrouped.push_back(command->get_name());
  std::string text;
  const auto add = [&text](std::string_view title, const std::vector<std::string>& names) {
    if (!names.empty()) text += HelpRow(std::string(title), absl::StrJoin(names, ", "));
  };
  for (const CommandGroup& group : kCommandGroups) {
    std::vector<std::string> names;
    std::istringstream group_commands{std::string(group.commands)};
    for (std::string name; group_commands >> name;) {
      if (std::erase(ungrouped, name) > 0) names.push_back(name);
    }
    add(group.title, names);
  }
  add("More", ungrouped);
  return text;
}

std::string CommandPath(const CLI::App& app) {
  return (app.get_parent() == nullptr ? "" : CommandPath(*app.get_parent()) + " ") + app.get_name();
}

std::string CommandUsageLine(const CLI::App& app) {
  std::string text = WithProgramName(CommandPath(app) + (VisibleSubcommands(app).empty() ? "" : " COMMAND"));
  for (const CLI::Option* argument : PositionalArguments(app)) {
    const std::string name = argument->get_name(true);
    text += argument->get_required() ? " " + name : " [" + name + "]";
  }
  return text + " [FLAG...]";
}

class HelpFormatter final : public CLI::FormatterBase {
 public:
  std::string make_help(const CLI::App* app, std::string /*name*/, CLI::AppFormatMode mode) const override {
    const bool root = app->get_parent() == nullptr;
    std::string text =
        WrapText(WithProgramName(app->get_description()), 0, 0) + "Usage: " + CommandUsageLine(*app) + "\n";
    if (root && mode == CLI::AppFormatMode::All) {
      return text + "\nCommands:\n" + CommandGroupsText(*app) +
             "\nDrop-in replacements: etcd, etcdctl, etcdutl, consul\n";
    }
    if (root) {
      text += "\nCommon commands:\n";
      for (const auto& [names, purpose] : kCommonCommands) text += HelpRow(names, purpose);
    } else {
      for (const CLI::Option* argument : PositionalArguments(*app)) {
        if (!argument->get_description().empty())
          text += HelpRow(argument->get_name(true), argument->get_description());
      }
      if (!VisibleSubcommands(*app).empty()) text += "\nCommands:\n";
      for (const CLI::App* command : VisibleSubcommands(*app)) {
        text += HelpRow(command->get_name(), WithProgramName(command->get_description()));
      }
      text += FlagsText(*app, mode == CLI::AppFormatMode::All);
    }
    return text + (app->get_footer().empty() ? "" : "\n" + WithProgramName(app->get_footer()) + "\n");
  }
};

}  // namespace

std::shared_ptr<CLI::FormatterBase> MakeHelpFormatter() {
  return std::make_shared<HelpFormatter>();
}

void DescribeTopPage(CLI::App& root) {
  root.set_help_all_flag("--help-all", "list all commands");
  root.footer(
      "Start here:\n"
      "  quorate demo            See failover, fencing and transactions.\n"
      "  quorate local           Run three nodes on this machine.\n"
      "  quorate COMMAND --help  Explain a command.\n"
      "  quorate --help-all      List all commands.\n"
      "  quorate man | man -l -  Read about every command and flag.");
}

}  // namespace quorate::cli
