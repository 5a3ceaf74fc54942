#include "cli/consul_compat/consul_main.h"

#include <algorithm>
#include <cstdio>
#include <span>

#include "cli/consul_compat/command.h"
#include "cli/consul_compat/switching/consul_process.h"

namespace quorate::cli {
namespace consul {
namespace {

constexpr int kConsulExitUnknownCommand = 127;

std::string ConsulUsage(const std::vector<ConsulCommand>& commands) {
  std::string text = "Usage: consul [--version] [--help] <command> [<args>]\n\nAvailable commands are:\n";
  std::size_t name_width = 0;
  for (const ConsulCommand& command : commands) name_width = std::max(name_width, command.name.size());

  for (const ConsulCommand& command : commands) {
    const std::size_t gap = name_width + 2 - command.name.size();
    text.append("    ").append(command.name).append(gap, ' ').append(command.summary) += '\n';
  }
  return text +
         "\nThis is Quorate. It passes other commands to Consul's own program, which works against Quorate.\n"
         "Install Consul's package beside quorate-consul, or put its program on the PATH as consul.distrib.";
}

int RunConsulCommand(const ConsulCommand& command, std::span<const std::string> words,
                     const std::vector<std::string>& consul_command) {
  const Result<GoArguments> arguments = ParseGoFlags(words, command.flags);
  if (!arguments.ok() && command.name == "agent" && !consul_command.empty())
    return RunConsulDespite(arguments.status(), consul_command);
  const std::string name = "consul " + std::string(command.name);
  if (!arguments.ok()) return FailConsulCommand(arguments.status().message() + "\n`" + name + " -h` lists the flags.");
  if (!arguments->help) return command.run(*arguments);
  std::string help = "Usage: " + name + " [options]" + (command.operands.empty() ? "" : " ");
  help.append(command.operands).append("\n\n  ").append(command.summary).append("\n\n");
  std::fputs((help + DescribeGoFlags(command.flags)).c_str(), stdout);
  return 0;
}

std::vector<std::string> MakeCommandForConsul(const char* own_path, const std::vector<std::string>& words) {
  const std::optional<std::string> program = FindConsulsProgram(own_path);
  if (!program) return {};
  std::vector<std::string> command{*program};
  command.append_range(words);
  return command;
}

int RunConsul(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  const std::vector<std::string> consul_command = MakeCommandForConsul(argv[0], words);
  std::vector<ConsulCommand> commands;
  for (const auto& group :
       {LocalConsulCommands(consul_command), RemoteConsulCommands(), KvConsulCommands(), SnapshotConsulCommands()})
    commands.insert(commands.end(), group.begin(), group.end());
  std::ranges::sort(commands, {}, &ConsulCommand::name);
  std::string name = words.empty() ? "" : words[0];
  if (name == "-v" || name == "-version" || name == "--version") name = "version";
  const auto is_in_group = [&name](const ConsulCommand& command) { return command.name.starts_with(name + " "); };
  std::string last_word = name;
  std::size_t name_words = 1;
  for (; std::ranges::any_of(commands, is_in_group); ++name_words) {
    if (name_words == words.size()) return FailConsulCommand(ConsulUsage(commands));
    last_word = words[name_words];
    name += " " + last_word;
  }
  const auto command = std::ranges::find(commands, name, &ConsulCommand::name);
  if (command != commands.end())
    return RunConsulCommand(*command, std::span(words).subspan(name_words), consul_command);
  if (last_word == "-h" || last_word == "-help" || last_word == "--help") {
    std::puts(ConsulUsage(commands).c_str());
    return 0;
  }
  // Consul skips an empty word, and could then start its own agent.
  if (!name.empty() && !name.starts_with('-') && !consul_command.empty())
    FailConsulCommand(ExecuteConsul(consul_command).message());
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
  const int status = consul::RunConsul(argc, argv);
  // An export or a key that was redirected to a full disk must not look complete.
  const bool lost_output = std::fflush(stdout) != 0 || std::ferror(stdout) != 0;
  return status == 0 && lost_output ? consul::FailConsulCommand("Error writing to standard output") : status;
}

}  // namespace quorate::cli
