#include "cli/consul_compat/consul_main.h"

#include <algorithm>
#include <cstdio>
#include <span>

#include "cli/consul_compat/command.h"

namespace quorate::cli {
namespace consul {
namespace {

constexpr int kConsulExitUnknownCommand = 127;

std::string ConsulUsage(const std::vector<ConsulCommand>& commands) {
  std::string text = "Usage: consul [--version] [--help] <command> [<args>]\n\nAvailable commands are:\n";
  for (const ConsulCommand& command : commands) {
    std::string line = "    " + std::string(command.name);
    line.resize(19, ' ');
    text.append(line).append(command.summary) += '\n';
  }
  return text + "\nThis is Quorate. For other commands, use Consul's own command line, which works against Quorate.";
}

int RunConsulCommand(const ConsulCommand& command, std::span<const std::string> words) {
  const Result<GoArguments> arguments = ParseGoFlags(words, command.flags);
  const std::string name = "consul " + std::string(command.name);
  if (!arguments.ok()) return FailConsulCommand(arguments.status().message() + "\n`" + name + " -h` lists the flags.");
  if (!arguments->help) return command.run(*arguments);
  std::string help = "Usage: " + name + " [options]" + (command.operands.empty() ? "" : " ");
  help.append(command.operands).append("\n\n  ").append(command.summary).append("\n\n");
  std::fputs((help + DescribeGoFlags(command.flags)).c_str(), stdout);
  return 0;
}

int RunConsul(std::vector<std::string> words) {
  std::vector<ConsulCommand> commands;
  for (const auto& group : {LocalConsulCommands(), RemoteConsulCommands(), KvConsulCommands()})
    commands.insert(commands.end(), group.begin(), group.end());
  std::ranges::sort(commands, {}, &ConsulCommand::name);
  std::string name = words.empty() ? "" : words[0];
  if (name == "-v" || name == "-version" || name == "--version") name = "version";
  const bool is_kv = name == "kv" && words.size() > 1;
  const std::string last_word = is_kv ? words[1] : name;
  if (is_kv) name += " " + last_word;
  const auto command = std::ranges::find(commands, name, &ConsulCommand::name);
  if (command != commands.end()) return RunConsulCommand(*command, std::span(words).subspan(is_kv ? 2 : 1));
  if (last_word == "-h" || last_word == "-help" || last_word == "--help") {
    std::puts(ConsulUsage(commands).c_str());
    return 0;
  }
  FailConsulCommand((name.empty() ? "" : "`consul " + name + "` is not included.\n\n") + ConsulUsage(commands));
  return kConsulExitUnknownCommand;
}

}  // namespace

int FailConsulCommand(const std::string& message) {
  std::fputs((message + "\n").c_str(), stderr);
  return 1;
}

}  // namespace consul

int ConsulMain(int argc, char** argv) {
  return consul::RunConsul({argv + 1, argv + argc});
}

}  // namespace quorate::cli
