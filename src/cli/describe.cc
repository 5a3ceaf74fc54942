#include "cli/describe.h"

#include <CLI/CLI.hpp>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/version.h"
#include "cli/commands.h"
#include "cli/flag_info.h"
#include "cli/flag_kinds.h"

namespace quorate::cli {
namespace {

std::vector<const CLI::App*> Commands(const CLI::App& app) {
  return app.get_subcommands([](const CLI::App* command) { return !command->get_group().empty(); });
}

// What --help shows; positional ones are told apart by nonpositional().
std::vector<const CLI::Option*> Options(const CLI::App& app) {
  return app.get_options([](const CLI::Option* option) { return !option->get_group().empty(); });
}

bool TakesValue(const CLI::Option& option) {
  return FlagKindOf(option).value_or(server::FlagKind::kSwitch) != server::FlagKind::kSwitch;
}

std::vector<std::string> Flags(const CLI::Option& option) {
  std::vector<std::string> flags;
  for (const std::string& name : option.get_snames()) flags.push_back("-" + name);
  for (const std::string& name : option.get_lnames()) flags.push_back("--" + name);
  return flags;
}

// Calls with each command and its words behind the program's name, parents first.
using Visit = std::function<void(const CLI::App& app, const std::vector<std::string>& words)>;
void Walk(const CLI::App& app, const std::vector<std::string>& words, const Visit& visit) {
  visit(app, words);
  for (const CLI::App* command : Commands(app)) {
    std::vector<std::string> longer = words;
    longer.push_back(command->get_name());
    Walk(*command, longer, visit);
  }
}

std::string Join(const std::vector<std::string>& words, const std::string& between) {
  std::string text;
  for (const std::string& word : words) text += (text.empty() ? "" : between) + word;
  return text;
}

std::vector<std::string> Candidates(const CLI::App& app) {
  std::vector<std::string> words;
  for (const CLI::App* command : Commands(app)) words.push_back(command->get_name());
  for (const CLI::Option* option : Options(app)) {
    for (const std::string& flag : Flags(*option)) words.push_back(flag);
  }
  return words;
}

std::string Replaced(std::string text, const std::string& what, const std::string& with) {
  for (std::size_t at = 0; (at = text.find(what, at)) != std::string::npos; at += with.size()) {
    text.replace(at, what.size(), with);
  }
  return text;
}

// For roff: a backslash and a leading point or apostrophe would be commands, a hyphen would be set as a dash.
std::string Roff(const std::string& text) {
  std::string out = Replaced(Replaced(text, "\\", "\\e"), "-", "\\-");
  out = Replaced(Replaced(out, "\n.", "\n\\&."), "\n'", "\n\\&'");
  return out.starts_with(".") || out.starts_with("'") ? "\\&" + out : out;
}

std::string Synopsis(const CLI::App& app, const std::vector<std::string>& words) {
  std::string text = "quorate " + Join(words, " ");
  for (const CLI::Option* option : Options(app)) {
    if (option->nonpositional()) continue;
    const std::string name = option->get_name(true);
    text += option->get_required() ? " " + name : " [" + name + "]";
  }
  if (!Commands(app).empty()) text += " COMMAND";
  if (app.get_prefix_command()) text += " [COMMAND...]";
  return text + " [FLAG...]";
}

std::string ManEntry(const FlagInfo& facts) {
  return ".TP\n\\fB" + Roff(Join(facts.names, ", ")) + "\\fR" +
         (facts.value_name.empty() ? "" : " " + Roff(facts.value_name)) + "\n" + Roff(facts.FullDescription()) + "\n";
}

void AppendManSection(const CLI::App& app, const std::vector<std::string>& words, std::string* page) {
  if (words.empty()) return;
  *page += ".SS \"" + Roff("quorate " + Join(words, " ")) + "\"\n" + Roff(app.get_description()) + "\n.PP\n\\fB" +
           Roff(Synopsis(app, words)) + "\\fR\n";
  for (const CLI::Option* argument : PositionalArguments(app)) {
    if (!argument->get_description().empty()) *page += ManEntry(GetFlagInfo(app, *argument));
  }
  const std::vector<FlagSection> parts = FlagSections(app);
  for (const FlagSection& part : parts) {
    if (part.title == kConnectionSection) continue;  // the same for all: they stand once, at the end
    if (parts.size() > 1) *page += ".PP\n\\fI" + Roff(part.title) + "\\fR\n";
    for (const CLI::Option* flag : part.flags) *page += ManEntry(GetFlagInfo(app, *flag));
  }
  if (!app.get_footer().empty()) *page += ".PP\n.nf\n" + Roff(app.get_footer()) + "\n.fi\n";
}

}  // namespace

std::string BashCompletion(const CLI::App& root) {
  std::string cases;
  std::string values;
  Walk(root, {}, [&](const CLI::App& app, const std::vector<std::string>& words) {
    const std::string path = Join(words, " ");
    cases += "    \"" + path + "\") words=\"" + Join(Candidates(app), " ") + "\" ;;\n";
    for (const CLI::Option* option : Options(app)) {
      if (!option->nonpositional() || !TakesValue(*option)) continue;
      for (const std::string& flag : Flags(*option))
        values += (values.empty() ? "\"" : "|\"") + path + " " + flag + "\"";
    }
  });
  return "# bash completion for quorate: source <(quorate completion bash)\n"
         "_quorate() {\n"
         "  local path=\"\" word words=\"\" i skip=\"\"\n"
         "  for ((i = 1; i < COMP_CWORD; i++)); do\n"
         "    word=${COMP_WORDS[i]}\n"
         "    if [[ -n $skip ]]; then skip=\"\"; continue; fi\n"
         "    if [[ $word == -* ]]; then\n"
         "      case \"$path $word\" in\n"
         "        " +
         values +
         ") skip=yes ;;\n"
         "      esac\n"
         "      continue\n"
         "    fi\n"
         "    _quorate_words \"$path\"\n"
         "    case \" $words \" in *\" $word \"*) path=\"${path:+$path }$word\" ;; *) ;; esac\n"
         "  done\n"
         "  if [[ -n $skip ]]; then COMPREPLY=($(compgen -f -- \"${COMP_WORDS[COMP_CWORD]}\")); return; fi\n"
         "  _quorate_words \"$path\"\n"
         "  COMPREPLY=($(compgen -W \"$words\" -- \"${COMP_WORDS[COMP_CWORD]}\"))\n"
         "}\n"
         "_quorate_words() {\n"
         "  case \"$1\" in\n" +
         cases +
         "    *) words=\"\" ;;\n"
         "  esac\n"
         "}\n"
         "complete -o default -F _quorate quorate\n";
}

std::string ZshCompletion(const CLI::App& root) {
  return "#compdef quorate\n"
         "# zsh completion for quorate: source <(quorate completion zsh), or save it as _quorate in a folder of "
         "$fpath\n"
         "(( $+functions[compdef] )) || { autoload -U compinit && compinit -u }\n"
         "autoload -U +X bashcompinit && bashcompinit\n" +
         BashCompletion(root) +
         "[[ $funcstack[1] != _quorate ]] || _bash_complete -o default -F _quorate  # called to complete, not "
         "sourced\n";
}

std::string FishCompletion(const CLI::App& root) {
  std::string out = "# fish completion for quorate: quorate completion fish | source\ncomplete -c quorate -f\n";
  const auto quoted = [](const std::string& text) {
    return "'" + Replaced(Replaced(Replaced(text, "\\", "\\\\"), "'", "\\'"), "\n", " ") + "'";
  };
  Walk(root, {}, [&](const CLI::App& app, const std::vector<std::string>& words) {
    std::string when = words.empty() ? "__fish_use_subcommand" : "";
    for (const std::string& word : words)
      when += (when.empty() ? "" : "; and ") + ("__fish_seen_subcommand_from " + word);
    std::vector<std::string> below;
    for (const CLI::App* command : Commands(app)) below.push_back(command->get_name());
    const std::string first =
        below.empty() || words.empty() ? when : when + "; and not __fish_seen_subcommand_from " + Join(below, " ");
    for (const CLI::App* command : Commands(app)) {
      out += "complete -c quorate -n " + quoted(first) + " -a " + command->get_name() + " -d " +
             quoted(command->get_description()) + "\n";
    }
    for (const CLI::Option* option : Options(app)) {
      if (!option->nonpositional()) continue;
      out += "complete -c quorate -n " + quoted(when);
      for (const std::string& name : option->get_snames()) out += " -s " + name;
      for (const std::string& name : option->get_lnames()) out += " -l " + name;
      out += std::string(TakesValue(*option) ? " -r" : "") + " -d " +
             quoted(GetFlagInfo(app, *option).FullDescription()) + "\n";
    }
  });
  return out;
}

std::string ManPage(const CLI::App& root) {
  std::string page = ".TH QUORATE 1 \"\" \"Quorate " + std::string(Version()) +
                     "\"\n.nh\n.ad l\n.SH NAME\nquorate \\- coordination server and its tools\n.SH SYNOPSIS\n"
                     ".B quorate\nCOMMAND [FLAG...]\n.SH DESCRIPTION\n" +
                     Roff(root.get_description()) + "\n.PP\n.nf\n" + Roff(root.get_footer()) + "\n.fi\n.SH COMMANDS\n";
  Walk(root, {},
       [&](const CLI::App& app, const std::vector<std::string>& words) { AppendManSection(app, words, &page); });
  const CLI::App* const asks = root.get_subcommand("get");  // as good as any of them
  page += ".SH CONNECTION\nEvery command that connects to a server accepts these flags.\n";
  for (const FlagSection& part : FlagSections(*asks)) {
    if (part.title != kConnectionSection) continue;
    for (const CLI::Option* flag : part.flags) page += ManEntry(GetFlagInfo(*asks, *flag));
  }
  page +=
      ".SH EXIT STATUS\n.TP\n0\nsuccess\n.TP\n1\nthe server refused the request, or a check failed\n.TP\n2\nthe "
      "command could not run: invalid flags, or no server was reachable\n.PP\n\\fBquorate lock\\fR and \\fBquorate "
      "locks run\\fR exit with the status of their command.\n";
  return page;
}

void AddCompletion(CLI::App& app, Action* action) {
  CLI::App* completion = app.add_subcommand("completion", "Print a shell's completion script.");
  auto shell = std::make_shared<std::string>();
  completion->add_option("SHELL", *shell, "bash, zsh or fish")
      ->required()
      ->check(CLI::IsMember({"bash", "zsh", "fish"}));
  completion->footer("Example:\n  source <(quorate completion bash)");
  completion->callback([&app, shell, action] {
    *action = [&app, shell] {
      const std::string script = *shell == "bash"  ? BashCompletion(app)
                                 : *shell == "zsh" ? ZshCompletion(app)
                                                   : FishCompletion(app);
      std::fputs(script.c_str(), stdout);
      return 0;
    };
  });
}

void AddMan(CLI::App& app, Action* action) {
  CLI::App* man = app.add_subcommand("man", "Print the manual page.");
  man->footer("Example:\n  quorate man | man -l -");
  man->callback([&app, action] {
    *action = [&app] {
      std::fputs(ManPage(app).c_str(), stdout);
      return 0;
    };
  });
}

}  // namespace quorate::cli
