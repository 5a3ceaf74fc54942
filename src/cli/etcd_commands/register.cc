#include "cli/etcd_commands/register.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <span>
#include <string_view>

#include "base/check.h"
#include "cli/admin/auth/auth_call.h"
#include "cli/common/connection_flags.h"
#include "cli/etcd_commands/command.h"

namespace quorate::cli::etcdctl {
namespace {

// For the commands that wait for work on the disk.
constexpr double kDiskWorkTimeoutSeconds = 60;

// Each name has a comma on both sides.
constexpr std::string_view kKeyCommands = ",get,put,del,increment,watch,txn,";  // They are also below `kv`.
constexpr std::string_view kFencedCommands = ",put,del,increment,txn,lease revoke,";
constexpr std::string_view kGroupsWithDataDir = ",alarm,auth,user,role,";

struct NamedText {
  std::string_view name;
  std::string_view text;
};

// etcdctl accepts any unique prefix of a name. `quorate` accepts those that scripts use.
constexpr NamedText kAliases[] = {{"compaction", "compaction"},
                                  {"user grant-role", "grant"},
                                  {"user revoke-role", "revoke"},
                                  {"role grant-permission", "grant"},
                                  {"role revoke-permission", "revoke"}};

constexpr NamedText kParameterHelp[] = {{"RANGE_END", "select all keys in the range [KEY, RANGE_END)"},
                                        {"VALUE", "value to write (default: read from standard input)"},
                                        {"REVISION", "oldest revision to keep"},
                                        {"TTL", "seconds until the lease expires unless it is renewed"},
                                        {"LEASE", "lease ID, in hexadecimal"},
                                        {"TYPE", "read, write or readwrite"},
                                        {"END", "end of the range, exclusive (default: KEY only)"}};

constexpr NamedText kFooters[] = {
    {"kv",
     "You can omit the word kv: quorate get, put, del, increment, watch, txn.\n"
     "Examples:\n"
     "  quorate kv put greeting hello\n"
     "  quorate kv get greeting\n"
     "  quorate kv watch --prefix \"\"\n"
     "Run `quorate kv COMMAND --help` for details."},
    {"get",
     "Prints the key on one line and its value on the next. A missing key prints\n"
     "nothing and is not an error. A range is read in pages, all at one revision,\n"
     "unless you change its order or filter it by revision. If a page fails, the\n"
     "output is incomplete, and the exit status is not 0.\n"
     "Examples:\n"
     "  quorate kv get greeting\n"
     "  quorate kv get --prefix /services/ --keys-only\n"
     "  quorate kv get --from-key b --limit 10 --sort-by MODIFY --order DESCEND\n"
     "  quorate kv get greeting --json | jq -r '.kvs[0].value'"},
    {"put",
     "Examples:\n"
     "  quorate kv put greeting hello\n"
     "  quorate kv put config < config.json       the value is every byte of the file\n"
     "  quorate kv put -- greeting --hello        nothing after -- is a flag\n"
     "  quorate kv put greeting hi --prev-kv\n"
     "  quorate kv put maintenance on --ttl 15m"},
    {"del",
     "Prints how many keys were deleted.\n"
     "Examples:\n"
     "  quorate kv del greeting\n"
     "  quorate kv del --prefix /services/ --prev-kv\n"
     "  quorate kv del \"\" --prefix --allow-empty   everything"},
    {"increment",
     "Prints the new value. The key must hold a decimal 64-bit integer, and a missing\n"
     "key counts as 0. After a timeout, the amount may or may not have been added.\n"
     "Examples:\n"
     "  quorate kv increment visits\n"
     "  quorate kv increment stock --by -3"},
    {"watch",
     "Prints PUT or DELETE, the key and the value. If a member fails, the watch\n"
     "resumes on another without missing a change. It exits if no member is reachable\n"
     "for --timeout.\n"
     "A command after -- runs on each change, with ETCD_WATCH_REVISION, _EVENT_TYPE,\n"
     "_KEY and _VALUE in its environment.\n"
     "If KEY is omitted, ETCDCTL_WATCH_KEY and ETCDCTL_WATCH_RANGE_END are used.\n"
     "Examples:\n"
     "  quorate watch greeting\n"
     "  quorate watch --prefix /services/ --json\n"
     "  quorate watch config -- ./reload.sh\n"
     "  quorate watch greeting --rev 1 --count 1          its first write, if that is not compacted"},
    {"txn",
     "The input has three parts, each ended by a blank line: the compares, the\n"
     "requests to run if all compares succeed, and the requests to run otherwise.\n"
     "Compares: version|create|mod|value|lease(\"KEY\") =|!=|<|> \"VALUE\".\n"
     "Requests: get, put, del with their flags, except --ttl and --max-staleness.\n"
     "Quoted strings support Go's escapes, such as \\\" \\\\ \\n \\t \\xHH \\uHHHH.\n"
     "Prints SUCCESS or FAILURE, then the responses. Exit status is 0 for both.\n"
     "Example: write a key only if it does not exist\n"
     "  quorate kv txn <<'END'\n"
     "  create(\"greeting\") = \"0\"\n"
     "\n"
     "  put greeting \"good morning\"\n"
     "\n"
     "  get greeting\n"
     "  END"},
    {"compaction",
     "With --physical, --timeout is 1m by default.\n"
     "Example: discard all history before the current revision\n"
     "  quorate compact $(quorate status --json | jq -s 'map(.revision) | min')"},
    {"lease grant",
     "Example:\n"
     "  quorate lease grant 60        then: quorate kv put --lease ID service/a 10.0.0.1"},
    {"endpoint health", "Exit status 1 when an endpoint is not healthy."},
    {"endpoint status",
     "Prints the same table as `quorate status`. For etcdctl's formats, use\n"
     "`-w simple` or `-w json`."},
    {"auth",
     "First time:\n"
     "  quorate user add root:SECRET\n"
     "  quorate auth enable\n"
     "From then on, run: quorate COMMAND --user root:SECRET"},
    {"auth console",
     "Run this as root of the space. It gives the user console-admin the role root and\n"
     "a new password. With --require-auth, it also enables users. In a space that is\n"
     "open to anyone, it changes nothing.\n"
     "To revoke the login, run: quorate user delete console-admin"}};

// Returns an empty string if `texts` has no entry for `name`.
std::string TextFor(std::span<const NamedText> texts, std::string_view name) {
  const auto found = std::ranges::find(texts, name, &NamedText::name);
  return found == texts.end() ? "" : std::string(found->text);
}

bool IsListed(std::string_view list, std::string_view name) {
  return list.contains("," + std::string(name) + ",");
}

void AddFlagOption(CLI::App& app, const Flag& flag) {
  std::string names = "--" + std::string(flag.name);
  if (flag.shorthand != 0) names = std::string{'-', flag.shorthand, ','} + names;
  CLI::Option* const option = flag.type == FlagType::kSwitch ? app.add_flag(names) : app.add_option(names);
  option->description(std::string(flag.help));
  if (flag.type == FlagType::kInt) {
    option->type_name("INT")->check(CLI::Range(std::int64_t{0}, std::int64_t{INT64_MAX}));
  } else if (flag.type != FlagType::kSwitch) {
    option->type_name("TEXT");
  }
}

// Copies the values that CLI11 has parsed and checked.
void ReadFlagOptions(const CLI::App& app, Flags* flags) {
  for (const Flag& flag : flags->definitions()) {
    const CLI::Option& option = *app.get_option("--" + std::string(flag.name));
    if (option.count() == 0) continue;

    std::string value = option.as<std::string>();
    if (flag.type == FlagType::kSwitch) value = option.as<bool>() ? "true" : "false";
    if (flag.type == FlagType::kInt) value = std::to_string(option.as<std::int64_t>());
    if (flag.type == FlagType::kTime) value += 's';  // InstallFlagParsers has converted it to seconds.
    const Status status = flags->Set(flag, value);
    if (!status.ok()) throw CLI::ValidationError(status.message());
  }
}

void AddOptionsAndAction(CLI::App& app, const SharedCommand& command, Action* action,
                         const std::vector<std::string>* tail) {
  const auto call = std::make_shared<Invocation>(Flags(command.flags));
  for (const std::string& parameter : command.ParameterNames()) {
    const bool required = !parameter.starts_with('[');
    const std::string name = required ? parameter : parameter.substr(1, parameter.size() - 2);
    // CLI11 calls these functions in the order of their options.
    const auto append = [call](const std::string& argument) { call->arguments.push_back(argument); };
    CLI::Option* const option = app.add_option_function<std::string>(name, append, TextFor(kParameterHelp, name));
    option->required(required);
    if (name == "TTL") option->type_name("INT");  // InstallFlagParsers then refuses a fraction of a second.
  }
  for (const Flag& flag : command.flags) AddFlagOption(app, flag);

  ConnectionArguments* const connection = &call->connection;
  const bool is_grouped = command.name.contains(' ');
  call->name = is_grouped ? std::string(command.name) : app.get_name();
  if (IsListed(kKeyCommands, command.name)) call->name.insert(0, "kv ");
  if (command.name == "defrag") connection->timeout_seconds = kDiskWorkTimeoutSeconds;
  if (IsListed(kFencedCommands, command.name)) AddFenceOptions(app, &connection->fence);
  AddConnectionOptions(app, connection);
  if (IsListed(kGroupsWithDataDir, app.get_parent()->get_name())) AddDataDirOption(app, connection);
  AddOutputOptions(app, connection);

  app.callback([&app, call, run = command.run, action, tail] {
    ReadFlagOptions(app, &call->flags);
    if (!tail->empty()) call->flags.AddAfterSeparator(*tail, &call->arguments);
    const bool compacts_physically = call->flags.IsSet("physical") && call->flags.GetBool("physical");
    if (compacts_physically && app.count("--timeout") == 0) call->connection.timeout_seconds = kDiskWorkTimeoutSeconds;
    *action = [call, run] {
      const int exit = run(*call);
      const bool is_written = std::fflush(stdout) == 0 && std::ferror(stdout) == 0;
      return is_written ? exit : FailToRun(call->name, "cannot write to standard output");
    };
  });
}

CLI::App* AddSharedCommand(CLI::App& parent, const SharedCommand& command, Action* action,
                           const std::vector<std::string>* tail) {
  const std::string name(command.name == "compaction" ? "compact" : command.name.substr(command.name.rfind(' ') + 1));
  CLI::App* const app = parent.add_subcommand(name, std::string(command.help) + ".");
  app->footer(TextFor(kFooters, command.name));
  if (const std::string alias = TextFor(kAliases, command.name); !alias.empty()) app->alias(alias);
  if (command.run == nullptr) {
    app->require_subcommand(1);
  } else {
    AddOptionsAndAction(*app, command, action, tail);
  }
  return app;
}

}  // namespace

void AddSharedCommands(CLI::App& app, Action* action, const std::vector<std::string>* tail) {
  CLI::App* const kv = AddSharedCommand(app, {"kv", "", "", "Read, write and watch keys"}, action, tail);
  std::vector<SharedCommand> commands = SharedCommands();
  commands.insert(std::ranges::find(commands, "txn", &SharedCommand::name), IncrementCommand());
  commands.push_back({"auth console", "", "", "Print the web console's address, and create a login for it",
                      [](Invocation& call) { return RunAuthConsole(call.connection); }});

  for (SharedCommand command : commands) {
    const std::size_t space = command.name.find(' ');
    if (space == std::string_view::npos) {
      AddSharedCommand(app, command, action, tail);
      if (IsListed(kKeyCommands, command.name)) AddSharedCommand(*kv, command, action, tail);
      continue;
    }

    const auto group = std::ranges::find(commands, command.name.substr(0, space), &SharedCommand::name);
    CHECK(group != commands.end()) << command.name;
    command.flags.insert(command.flags.begin(), group->flags.begin(), group->flags.end());
    AddSharedCommand(*app.get_subcommand(std::string(group->name)), command, action, tail);
  }
}

}  // namespace quorate::cli::etcdctl
