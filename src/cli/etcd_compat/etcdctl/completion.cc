// Implements `etcdctl completion`, which generates scripts for bash, zsh and fish from the command table.
#include <string>
#include <vector>

#include "cli/etcd_commands/report.h"
#include "cli/etcd_compat/etcdctl/program.h"
#include "toolkit/output.h"

namespace quorate::cli::etcdctl {
namespace {

// Returns the subcommands and flags that may follow `command`, separated by spaces. Null means the top level.
std::string CompletionCandidates(const Program& program, const Command* command) {
  const std::string path = command == nullptr ? "" : std::string(command->name) + " ";
  std::string words;
  for (const Command& next : program.commands) {
    const std::string_view rest = next.name.starts_with(path) ? next.name.substr(path.size()) : "";
    if (!rest.empty() && rest.find(' ') == std::string_view::npos) words.append(rest).append(" ");
  }
  for (const std::vector<Flag>& flags : {OwnFlags(program, command), InheritedFlags(program, command)}) {
    for (const Flag& flag : flags) words.append("--").append(flag.name).append(" ");
  }
  words.pop_back();
  return words;
}

std::string BashScript(const Program& program) {
  const std::string name(program.name);
  std::string cases;
  for (const bool nested : {true, false}) {  // Nested commands must match before their parents.
    for (const Command& command : program.commands) {
      if ((command.name.find(' ') != std::string_view::npos) != nested) continue;
      cases.append("    \"")
          .append(command.name)
          .append(" \"*) words=\"" + CompletionCandidates(program, &command) + "\" ;;\n");
    }
  }
  return "_" + name +
         "() {\n"
         "  local path=\"\" word words\n"
         "  for word in \"${COMP_WORDS[@]:1:COMP_CWORD-1}\"; do\n"
         "    if [[ $word != -* ]]; then path+=\"$word \"; fi\n"
         "  done\n"
         "  case \"$path\" in\n" +
         cases + "    *) words=\"" + CompletionCandidates(program, nullptr) +
         "\" ;;\n"
         "  esac\n"
         "  COMPREPLY=($(compgen -W \"$words\" -- \"${COMP_WORDS[COMP_CWORD]}\"))\n"
         "}\n"
         "complete -o default -F _" +
         name + " " + name;
}

std::string FishScript(const Program& program) {
  std::string script = "complete -c " + std::string(program.name) + " -f";
  for (const Command& command : program.commands) {
    const std::size_t space = command.name.find(' ');
    const std::string_view parent = command.name.substr(0, space == std::string_view::npos ? 0 : space);
    script.append("\ncomplete -c ").append(program.name).append(" -n '");
    script.append(parent.empty() ? "__fish_use_subcommand" : "__fish_seen_subcommand_from ").append(parent);
    script.append("' -a ").append(command.name.substr(parent.empty() ? 0 : space + 1));
    script.append(" -d '").append(command.help).append("'");
  }
  return script;
}

}  // namespace

int PrintCompletion(const Program& program, std::string_view shell) {
  if (shell == "powershell") return ReportError(kExitBadFeature, "there is no completion for powershell");
  if (shell == "zsh") PrintLine("autoload -U +X compinit && compinit -u\nautoload -U +X bashcompinit && bashcompinit");
  PrintLine(shell == "fish" ? FishScript(program) : BashScript(program));
  return 0;
}

}  // namespace quorate::cli::etcdctl
