// Formats --help: in etcd's own tab-aligned layout for etcdctl, and in cobra's default layout for etcdutl.
#include <algorithm>
#include <string>
#include <utility>

#include "cli/etcd_compat/etcdctl/program.h"
#include "frontend/etcd/common/wiring.h"
#include "toolkit/fields.h"

namespace quorate::cli::etcdctl {
namespace {

using Lines = std::vector<std::pair<std::string, std::string>>;

constexpr std::size_t kTabWidth = 8;

// Aligns two columns with tabs, as Go's tabwriter does.
std::string TabAlignedColumns(const Lines& lines, const std::string& indent) {
  std::size_t width = 0;
  for (const auto& [left, right] : lines) width = std::max(width, left.size() + 1);
  width = (width + kTabWidth - 1) / kTabWidth * kTabWidth;
  std::string text;
  for (const auto& [left, right] : lines) {
    text.append(indent)
        .append(left)
        .append((width - left.size() + kTabWidth - 1) / kTabWidth, '\t')
        .append(right)
        .append("\n");
  }
  return text;
}

std::string FlagsWithTabs(const std::vector<Flag>& flags) {
  Lines lines;
  for (const Flag& flag : flags) {
    std::string left = flag.shorthand == 0 ? "      --" : std::string("  -") + flag.shorthand + ", --";
    std::string value(flag.default_value);
    if (flag.type == FlagType::kText) value = GoQuoted(value);
    if (flag.type == FlagType::kList) value.insert(0, "[").append("]");
    left.append(flag.name).append(flag.type == FlagType::kSwitch ? "[=" + value + "]" : "=" + value);
    lines.emplace_back(std::move(left), flag.help);
  }
  return TabAlignedColumns(lines, "");
}

std::string_view FlagTypeSuffix(FlagType type) {
  switch (type) {
    case FlagType::kSwitch:
      return "";
    case FlagType::kInt:
      return " int";
    case FlagType::kUint:
      return " uint";
    case FlagType::kTime:
      return " duration";
    default:
      return " string";
  }
}

std::string SpaceAlignedColumns(const Lines& lines, std::size_t gap) {
  std::size_t width = 0;
  for (const auto& [left, right] : lines) width = std::max(width, left.size());
  std::string text;
  for (const auto& [left, right] : lines) {
    text.append(left).append(width - left.size() + gap, ' ').append(right).append("\n");
  }
  return text;
}

std::string CobraFlagsText(const std::vector<Flag>& flags) {
  Lines lines;
  for (const Flag& flag : flags) {
    std::string left = flag.shorthand == 0 ? "      --" : std::string("  -") + flag.shorthand + ", --";
    left.append(flag.name).append(FlagTypeSuffix(flag.type));
    std::string help(flag.help);
    const bool zero = flag.default_value.empty() || flag.default_value == "0" || flag.default_value == "false";
    if (!zero) {
      help += " (default " +
              (flag.type == FlagType::kText ? GoQuoted(flag.default_value) : std::string(flag.default_value)) + ")";
    }
    lines.emplace_back(std::move(left), std::move(help));
  }
  return SpaceAlignedColumns(lines, 3);
}

bool IsSubcommandOf(const Command& command, std::string_view path) {
  return path.empty() || command.name.starts_with(std::string(path) + " ");
}

// Lists the commands under `path` by relative name: the direct children if `direct_only`, otherwise all runnable ones.
Lines SubcommandLines(const Program& program, std::string_view path, bool direct_only) {
  Lines lines;
  for (const Command& command : program.commands) {
    if (!IsSubcommandOf(command, path)) continue;
    const std::string_view name = command.name.substr(path.empty() ? 0 : path.size() + 1);
    const bool is_direct = name.find(' ') == std::string_view::npos;
    if (direct_only ? is_direct : command.run != nullptr) lines.emplace_back(name, command.help);
  }
  if (path.empty()) lines.emplace_back("help", "Help about any command");
  std::sort(lines.begin(), lines.end());
  return lines;
}

std::string UsageLine(const Program& program, const Command* command) {
  std::string line(program.name);
  if (command != nullptr) line.append(" ").append(command->name);
  if (command != nullptr && !command->arguments.empty()) line.append(" ").append(command->arguments);
  return line + " [flags]";
}

std::string CobraUsageText(const Program& program, const Command* command) {
  const bool group = command == nullptr || command->run == nullptr;
  const std::string path = std::string(program.name) + (command == nullptr ? "" : " " + std::string(command->name));
  std::string text = "Usage:\n  " + (group ? path + " [command]" : UsageLine(program, command)) + "\n\n";
  if (group) {
    Lines lines = SubcommandLines(program, command == nullptr ? "" : command->name, true);
    for (auto& [name, help] : lines) name.insert(0, "  ").resize(std::max<std::size_t>(name.size(), 13), ' ');
    text += "Available Commands:\n" + SpaceAlignedColumns(lines, 1) + "\n";
  }
  text += "Flags:\n" + CobraFlagsText(OwnFlags(program, command));
  const std::vector<Flag> inherited = InheritedFlags(program, command);
  if (!inherited.empty()) text += "\nGlobal Flags:\n" + CobraFlagsText(inherited);
  if (group) text += "\nUse \"" + path + " [command] --help\" for more information about a command.\n";
  return text;
}

}  // namespace

std::vector<Flag> OwnFlags(const Program& program, const Command* command) {
  std::vector<Flag> flags = command == nullptr ? program.flags : command->flags;
  flags.push_back({"help", FlagType::kSwitch, "false", "show the help for this command", 'h'});
  std::sort(flags.begin(), flags.end(), [](const Flag& a, const Flag& b) { return a.name < b.name; });
  return flags;
}

std::vector<Flag> InheritedFlags(const Program& program, const Command* command) {
  if (command == nullptr) return {};
  std::vector<Flag> flags = program.flags;
  for (const Command& other : program.commands) {
    if (IsSubcommandOf(*command, other.name)) flags.insert(flags.end(), other.flags.begin(), other.flags.end());
  }
  std::sort(flags.begin(), flags.end(), [](const Flag& a, const Flag& b) { return a.name < b.name; });
  return flags;
}

std::string UsageText(const Program& program, const Command* command) {
  if (program.cobra_usage) return CobraUsageText(program, command);
  const std::string name(command == nullptr ? program.name : command->name);
  const std::string help(command == nullptr ? program.help : command->help);
  std::string text = "NAME:\n\t" + name + " - " + help + "\n\nUSAGE:\n\t" + UsageLine(program, command) + "\n";
  if (command == nullptr) text += "\nVERSION:\n\t" + Version() + "\n";
  if (command == nullptr || command->run == nullptr) {
    text += "\nAPI VERSION:\n\t" + ApiVersion() + "\n\n\nCOMMANDS:\n" +
            TabAlignedColumns(SubcommandLines(program, command == nullptr ? "" : command->name, false), "\t");
  }
  text += "\nOPTIONS:\n" + FlagsWithTabs(OwnFlags(program, command));
  const std::vector<Flag> inherited = InheritedFlags(program, command);
  if (!inherited.empty()) text += "\nGLOBAL OPTIONS:\n" + FlagsWithTabs(inherited);
  return text + "\n";
}

std::string Version() {
  return frontend::etcd::Options().server_version;
}

std::string ApiVersion() {
  const std::string version = Version();
  return version.substr(0, version.rfind('.'));
}

}  // namespace quorate::cli::etcdctl
