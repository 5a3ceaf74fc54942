#include "cli/data/dtx_drivers.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cerrno>
#include <cstring>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cli/common/connection.h"
#include "cli/data/dtx_spaces.h"
#include "sql/service/drivers_process.h"
#include "sql/service/ledger_server.h"

namespace quorate::cli {
namespace {

struct DriversArguments : RunArguments {
  std::string databases;
  // Of serve.
  std::string listen = "127.0.0.1:2381";
  std::string cert_file;
  std::string key_file;
};

bool NamesAnotherSpace(const DriversArguments& arguments) {
  return !arguments.space.empty() && arguments.space != "default";
}

Status CheckForDrivers(const std::string& command, const DriversArguments& arguments) {
  if (command != "recover" && NamesAnotherSpace(arguments)) {
    return Status::InvalidArgument(
        "with databases, transactions are decided in default: name spaces in the steps, not by --space");
  }
  if (arguments.password.empty() && arguments.user.find(':') == std::string::npos) return {};
  return Status::InvalidArgument("a password is given by --password-file: others can see a command's words");
}

// What quorate-drivers is told of them.
std::vector<std::string> WordsOf(const DriversArguments& arguments) {
  std::vector<std::string> words;
  const auto add = [&words](const char* flag, const std::string& value) {
    if (!value.empty()) words.insert(words.end(), {flag, value});
  };
  add("--databases", arguments.databases);
  add("--endpoints", arguments.endpoints);
  if (NamesAnotherSpace(arguments)) add("--space", arguments.space);
  add("--cacert", arguments.cacert);
  add("--cert", arguments.cert);
  add("--key", arguments.key);
  add("--user", arguments.user);
  add("--password-file", arguments.password_file);
  add("--id", arguments.id);
  add("--limit", arguments.limit);
  if (arguments.dry_run) words.emplace_back("--dry-run");
  if (!arguments.steps.empty()) words.push_back(arguments.steps);
  return words;
}

// In the place of this program.
int Become(const std::string& what, const DriversArguments& arguments) {
  if (const Status good = CheckForDrivers(what, arguments); !good.ok()) return FailToRun("dtx " + what, good.message());
  std::vector<std::string> words = WordsOf(arguments);
  words.insert(words.begin(), {server::DriversProgram(), what});
  std::vector<char*> raw;
  raw.reserve(words.size() + 1);
  for (std::string& word : words) raw.push_back(word.data());
  raw.push_back(nullptr);
  execvp(raw[0], raw.data());
  return FailToRun("dtx " + what, std::string("quorate-drivers: ") + std::strerror(errno) +
                                      ": it is a program of its own, which knows the databases");
}

int RunFile(const DriversArguments& arguments) {
  if (arguments.databases.empty()) return RunInSpaces(arguments);
  if (arguments.commit == "one-round") return FailToRun("dtx run", "with --databases a commit has two rounds");
  return Become("run", arguments);
}

int Serve(const DriversArguments& arguments) {
  const auto refuse = [](const Status& why) { return FailToRun("dtx serve", why.message()); };
  if (const Status good = CheckForDrivers("serve", arguments); !good.ok()) return refuse(good);
  server::LedgerServerOptions options;
  const Result<env::HostPort> listen = env::ParseHostPort(arguments.listen);
  if (!listen.ok()) return refuse(listen.status());
  options.listen = *listen;
  options.tls.certificate_file = arguments.cert_file;
  options.tls.key_file = arguments.key_file;
  const Result<std::vector<client::Endpoint>> store = Endpoints(arguments);
  if (!store.ok()) return refuse(store.status());
  for (const client::Endpoint& member : *store) options.store.push_back({member.host, member.port, member.tls});
  options.recover = WordsOf(arguments);
  const Status ended = server::RunLedgerServer(options);
  return ended.ok() ? kExitGood : refuse(ended);
}

}  // namespace

void AddDriversCommands(CLI::App& dtx, Action* action) {
  auto arguments = std::make_shared<DriversArguments>();
  const auto add = [&](const char* name, const char* about, std::function<int()> run) {
    CLI::App* const command = dtx.add_subcommand(name, about);
    command->callback([action, run = std::move(run)] { *action = run; });
    command->add_option("--databases,--config", arguments->databases, "the file that names the databases")->required();
    AddEndpointOptions(*command, arguments.get());
    command->add_option("--password-file", arguments->password_file, "of --user");
    return command;
  };
  CLI::App* const run =
      add("run", "Carry out the steps of a file: all of them, or none.", [arguments] { return RunFile(*arguments); });
  run->get_option("--databases")->required(false);
  run->add_option("--commit", arguments->commit, "of spaces alone: one-round, or classic two-phase commit to compare")
      ->check(CLI::IsMember({"one-round", "classic"}));
  run->add_option("FILE", arguments->steps, "the steps, as docs/transactions.md has them")->required();
  run->add_option("--id", arguments->id, "of your own: with the same one it never happens twice");
  run->add_option("--limit", arguments->limit, "seconds that it may take (30)");
  run->add_flag("--dry-run", arguments->dry_run, "only say what would be done");
  add("recover", "End what programs have left prepared in the databases, until it is stopped.",
      [arguments] { return Become("recover", *arguments); });
  CLI::App* const serve = add("serve", "Beside an etcd: do what a member of Quorate does for transactions.",
                              [arguments] { return Serve(*arguments); });
  serve->add_option("--listen", arguments->listen, "HOST:PORT for programs: gRPC, and JSON below /v3/dtx/")
      ->capture_default_str();
  serve->add_option("--cert-file", arguments->cert_file, "PEM certificate of that port: it speaks TLS then");
  serve->add_option("--key-file", arguments->key_file, "its key");
}

}  // namespace quorate::cli
