// What --help prints: for etcdctl in etcd's own form, with tabs; for etcdutl in cobra's.
#include <algorithm>
#include <string>
#include <utility>

#include "cli/common/fields.h"
#include "cli/etcd_compat/etcdctl/program.h"
#include "frontend/etcd/wiring.h"

namespace quorate::cli::etcdctl {
namespace {

using Lines = std::vector<std::pair<std::string, std::string>>;

constexpr std::size_t kTab = 8;

// Two columns with tabs between them, as Go's tabwriter sets them.
std::string WithTabs(const Lines& lines, const std::string& before) {
  std::size_t width = 0;
  for (const auto& [left, right] : lines) width = std::max(width, left.size() + 1);
  width = (width + kTab - 1) / kTab * kTab;
  std::string text;
  for (const auto& [left, right] : lines) {
    text.append(before).append(left).append((width - left.size() + kTab - 1) / kTab, '\t').append(right).append("\n");
  }
  return text;
}

std::string FlagsWithTabs(const std::vector<Flag>& flags) {
  Lines lines;
  for (const Flag& flag : flags) {
    std::string left = flag.letter == 0 ? "      --" : std::string("  -") + flag.letter + ", --";
    std::string value(flag.value);
    if (flag.kind == Kind::kText) value = GoQuoted(value);
    if (flag.kind == Kind::kList) value.insert(0, "[").append("]");
    left.append(flag.name).append(flag.kind == Kind::kSwitch ? "[=" + value + "]" : "=" + value);
    lines.emplace_back(std::move(left), flag.help);
  }
  return WithTabs(lines, "");
}

std::string_view TypeOf(Kind kind) {
  switch (kind) {
    case Kind::kSwitch:
      return "";
    case Kind::kInt:
      return " int";
    case Kind::kUint:
      return " uint";
    case Kind::kTime:
      return " duration";
    default:
      return " string";
  }
}

std::string Columns(const Lines& lines, std::size_t gap) {
  std::size_t width = 0;
  for (const auto& [left, right] : lines) width = std::max(width, left.size());
  std::string text;
  for (const auto& [left, right] : lines) {
    text.append(left).append(width - left.size() + gap, ' ').append(right).append("\n");
  }
  return text;
}

std::string PlainFlags(const std::vector<Flag>& flags) {
  Lines lines;
  for (const Flag& flag : flags) {
    std::string left = flag.letter == 0 ? "      --" : std::string("  -") + flag.letter + ", --";
    left.append(flag.name).append(TypeOf(flag.kind));
    std::string help(flag.help);
    const bool zero = flag.value.empty() || flag.value == "0" || flag.value == "false";
    if (!zero) {
      help += " (default " + (flag.kind == Kind::kText ? GoQuoted(flag.value) : std::string(flag.value)) + ")";
    }
    lines.emplace_back(std::move(left), std::move(help));
  }
  return Columns(lines, 3);
}

bool IsBelow(const Command& command, std::string_view path) {
  return path.empty() || command.name.starts_with(std::string(path) + " ");
}

// Those that can be run, by their names below `path`.
Lines CommandsBelow(const Program& program, std::string_view path, bool next_only) {
  Lines lines;
  for (const Command& command : program.commands) {
    if (!IsBelow(command, path)) continue;
    const std::string_view name = command.name.substr(path.empty() ? 0 : path.size() + 1);
    const bool next = name.find(' ') == std::string_view::npos;
    if (next_only ? next : command.run != nullptr) lines.emplace_back(name, command.help);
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

std::string PlainUsage(const Program& program, const Command* command) {
  const bool group = command == nullptr || command->run == nullptr;
  const std::string path = std::string(program.name) + (command == nullptr ? "" : " " + std::string(command->name));
  std::string text = "Usage:\n  " + (group ? path + " [command]" : UsageLine(program, command)) + "\n\n";
  if (group) {
    Lines lines = CommandsBelow(program, command == nullptr ? "" : command->name, true);
    for (auto& [name, help] : lines) name.insert(0, "  ").resize(std::max<std::size_t>(name.size(), 13), ' ');
    text += "Available Commands:\n" + Columns(lines, 1) + "\n";
  }
  text += "Flags:\n" + PlainFlags(OwnFlags(program, command));
  const std::vector<Flag> inherited = InheritedFlags(program, command);
  if (!inherited.empty()) text += "\nGlobal Flags:\n" + PlainFlags(inherited);
  if (group) text += "\nUse \"" + path + " [command] --help\" for more information about a command.\n";
  return text;
}

}  // namespace

std::vector<Flag> OwnFlags(const Program& program, const Command* command) {
  std::vector<Flag> flags = command == nullptr ? program.flags : command->flags;
  flags.push_back({"help", Kind::kSwitch, "false", "explain this command", 'h'});
  std::sort(flags.begin(), flags.end(), [](const Flag& a, const Flag& b) { return a.name < b.name; });
  return flags;
}

std::vector<Flag> InheritedFlags(const Program& program, const Command* command) {
  if (command == nullptr) return {};
  std::vector<Flag> flags = program.flags;
  for (const Command& other : program.commands) {
    if (IsBelow(*command, other.name)) flags.insert(flags.end(), other.flags.begin(), other.flags.end());
  }
  std::sort(flags.begin(), flags.end(), [](const Flag& a, const Flag& b) { return a.name < b.name; });
  return flags;
}

std::string UsageText(const Program& program, const Command* command) {
  if (program.plain) return PlainUsage(program, command);
  const std::string name(command == nullptr ? program.name : command->name);
  const std::string help(command == nullptr ? program.help : command->help);
  std::string text = "NAME:\n\t" + name + " - " + help + "\n\nUSAGE:\n\t" + UsageLine(program, command) + "\n";
  if (command == nullptr) text += "\nVERSION:\n\t" + Version() + "\n";
  if (command == nullptr || command->run == nullptr) {
    text += "\nAPI VERSION:\n\t" + ApiVersion() + "\n\n\nCOMMANDS:\n" +
            WithTabs(CommandsBelow(program, command == nullptr ? "" : command->name, false), "\t");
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
