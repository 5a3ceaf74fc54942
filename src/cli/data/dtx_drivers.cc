#include "cli/data/dtx_drivers.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cerrno>
#include <cstring>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cli/common/connection_flags.h"
#include "cli/data/dtx_spaces.h"
#include "sql/service/drivers_process.h"
#include "sql/service/ledger_server.h"
#include "toolkit/connection.h"

namespace quorate::cli {
namespace {

struct DriversArguments : DtxRunArguments {
  std::string databases;
  bool recovers_itself = false;
  // Used only by `dtx serve`.
  std::string listen = "127.0.0.1:2381";
  std::string cert_file;
  std::string key_file;
};

bool NamesAnotherSpace(const DriversArguments& arguments) {
  return !arguments.space.empty() && arguments.space != "default";
}

Status ValidateDriversArguments(const std::string& command, const DriversArguments& arguments) {
  if (command != "recover" && NamesAnotherSpace(arguments)) {
    return Status::InvalidArgument(
        "transactions with databases are decided in the default space: name other spaces in the steps, not with "
        "--space");
  }
  if (arguments.password.empty() && arguments.user.find(':') == std::string::npos) return {};
  return Status::InvalidArgument("pass the password with --password-file: other users can see command-line arguments");
}

// Returns the command-line arguments to forward to quorate-drivers.
std::vector<std::string> BuildDriversArgv(const DriversArguments& arguments) {
  std::vector<std::string> args;
  const auto add = [&args](const char* flag, const std::string& value) {
    if (!value.empty()) args.insert(args.end(), {flag, value});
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
  add("--limit", arguments.time_limit);
  if (arguments.dry_run) args.emplace_back("--dry-run");
  if (arguments.recovers_itself) args.emplace_back("--recovers-itself");
  if (!arguments.steps_file.empty()) args.push_back(arguments.steps_file);
  return args;
}

// Replaces this process with quorate-drivers. Returns only on failure.
int ExecDrivers(const std::string& subcommand, const DriversArguments& arguments) {
  if (const Status status = ValidateDriversArguments(subcommand, arguments); !status.ok())
    return FailToRun("dtx " + subcommand, status.message());
  std::vector<std::string> args = BuildDriversArgv(arguments);
  args.insert(args.begin(), {server::DriversExecutablePath(), subcommand});
  std::vector<char*> argv;
  argv.reserve(args.size() + 1);
  for (std::string& arg : args) argv.push_back(arg.data());
  argv.push_back(nullptr);
  execvp(argv[0], argv.data());
  return FailToRun("dtx " + subcommand,
                   std::string("quorate-drivers: ") + std::strerror(errno) +
                       ": this command needs that separate program, which contains the database drivers");
}

int RunStepsFile(const DriversArguments& arguments) {
  if (arguments.databases.empty()) return RunCrossSpaceTransaction(arguments);
  if (arguments.commit_protocol == "one-round")
    return FailToRun("dtx run", "--commit one-round cannot be used with --databases, which needs two rounds");
  return ExecDrivers("run", arguments);
}

int ServeLedger(const DriversArguments& arguments) {
  const auto fail = [](const Status& error) { return FailToRun("dtx serve", error.message()); };
  if (const Status status = ValidateDriversArguments("serve", arguments); !status.ok()) return fail(status);
  server::LedgerServerOptions options;
  const Result<env::HostPort> listen = env::ParseHostPort(arguments.listen);
  if (!listen.ok()) return fail(listen.status());
  options.listen = *listen;
  options.tls.certificate_file = arguments.cert_file;
  options.tls.key_file = arguments.key_file;
  const Result<std::vector<client::Endpoint>> store = Endpoints(arguments);
  if (!store.ok()) return fail(store.status());
  for (const client::Endpoint& member : *store) options.store.push_back({member.host, member.port, member.tls});
  options.recover_arguments = BuildDriversArgv(arguments);
  const Status result = server::RunLedgerServer(options);
  return result.ok() ? kExitGood : fail(result);
}

}  // namespace

void AddDriversCommands(CLI::App& dtx, Action* action) {
  auto arguments = std::make_shared<DriversArguments>();
  const auto add = [&](const char* name, const char* help, std::function<int()> run) {
    CLI::App* const command = dtx.add_subcommand(name, help);
    command->callback([action, run = std::move(run)] { *action = run; });
    command->add_option("--databases,--config", arguments->databases, "file that lists the SQL databases")->required();
    AddEndpointOptions(*command, arguments.get());
    command->add_option("--password-file", arguments->password_file, "file that contains the password for --user");
    return command;
  };
  CLI::App* const run = add("run", "Run the steps in a file as one atomic transaction.",
                            [arguments] { return RunStepsFile(*arguments); });
  run->get_option("--databases")->required(false);
  run->add_option("--commit", arguments->commit_protocol,
                  "commit protocol when no database takes part: one-round, or classic (two-phase commit)")
      ->check(CLI::IsMember({"one-round", "classic"}));
  run->add_option("FILE", arguments->steps_file, "file of steps; see docs/guide/transactions.md")->required();
  run->add_option("--id", arguments->id,
                  "your own transaction ID; a transaction with the same ID is applied at most once");
  run->add_option("--limit", arguments->time_limit, "time limit in seconds (default: 30)");
  run->add_flag("--dry-run", arguments->dry_run, "show what would be done, without doing it");
  run->add_flag(
      "--recovers-itself", arguments->recovers_itself,
      "run even if no recovery was ever set up for a database, because you end its prepared branches yourself");
  add("recover", "Resolve prepared transactions that clients left in the databases. Runs until stopped.",
      [arguments] { return ExecDrivers("recover", *arguments); });
  CLI::App* const serve = add("serve", "Serve Quorate's transaction API and run recovery for an etcd cluster.",
                              [arguments] { return ServeLedger(*arguments); });
  serve->add_option("--listen", arguments->listen, "HOST:PORT to listen on for gRPC, and for JSON under /v3/dtx/")
      ->capture_default_str();
  serve->add_option("--cert-file", arguments->cert_file, "PEM server certificate; enables TLS on --listen");
  serve->add_option("--key-file", arguments->key_file, "private key for --cert-file");
}

}  // namespace quorate::cli
