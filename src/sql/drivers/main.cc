// The `quorate-drivers` executable contains all commands that need the PostgreSQL and MariaDB client libraries, so that
// the main executable does not depend on them. `quorate dtx` and `quorate serve --databases` start it.
#include <signal.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <array>
#include <atomic>
#include <cstdio>
#include <memory>
#include <string>
#include <utility>

#include "base/crash/crash_report.h"
#include "base/version.h"
#include "client/etcd_client.h"
#include "env/posix/tls_context.h"
#include "node/process/parent_exit.h"
#include "sql/drivers/recovery_runner.h"
#include "sql/drivers/step_runner.h"
#include "sql/steps/config_files.h"

namespace quorate::drivers {
namespace {

std::atomic<bool> g_stop = false;

struct Arguments {
  std::string endpoints = "127.0.0.1:2379";
  std::string space;
  std::string databases_file;
  std::string user;
  std::string password_file;
  std::string cacert;
  std::string cert;
  std::string key;
  std::string steps_file;
  std::string name;
  pid_t parent = 0;
  bool all_spaces = false;
  double limit_seconds = 30;
  RunOptions run;
};

int ExitWithError(const Status& status) {
  std::fprintf(stderr, "quorate-drivers: %s\n", status.message().c_str());
  return 2;
}

Result<client::StoreAccess> MakeStoreAccess(const Arguments& arguments) {
  std::shared_ptr<env::TlsContext> tls;
  if (!arguments.cacert.empty() || !arguments.cert.empty()) {
    env::TlsOptions options;
    options.ca_file = arguments.cacert;
    options.certificate_file = arguments.cert;
    options.key_file = arguments.key;
    ASSIGN_OR_RETURN(tls, env::TlsContext::Open(std::move(options)));
  }
  ASSIGN_OR_RETURN(std::vector<client::Endpoint> endpoints,
                   client::InSpace(arguments.space, client::ParseEndpoints(arguments.endpoints, tls)));
  client::ClientOptions options;
  options.user = arguments.user;
  if (!arguments.password_file.empty()) {
    ASSIGN_OR_RETURN(options.password, dtx::ReadSecret(arguments.password_file));
  }
  return client::StoreAccess{std::move(endpoints), std::move(options)};
}

std::string HostName() {
  std::array<char, 256> name{};
  return gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "somebody";
}

int Main(int argc, char** argv) {
  CLI::App app{"Run the transaction commands that need the SQL client libraries."};
  app.name("quorate-drivers");
  app.require_subcommand(1);
  Arguments arguments;
  const auto add_common_options = [&arguments](CLI::App* command) {
    command->add_option("--databases", arguments.databases_file, "file that lists the SQL databases")->required();
    command->add_option("--endpoints", arguments.endpoints, "Quorate or etcd members to connect to")
        ->capture_default_str();
    command->add_option("--user", arguments.user, "user name, if the store requires authentication");
    command->add_option("--password-file", arguments.password_file, "file that contains the password for --user");
    command->add_option("--cacert", arguments.cacert, "PEM CA certificates used to verify the members");
    command->add_option("--cert", arguments.cert, "PEM client certificate for TLS");
    command->add_option("--key", arguments.key, "private key for --cert");
  };
  CLI::App* const recover =
      app.add_subcommand("recover", "Resolve prepared transactions that clients left behind. Runs until stopped.");
  add_common_options(recover);
  recover->add_option("--space", arguments.space, "space whose transactions to recover (default: the space `default`)");
  recover->add_flag("--all-spaces", arguments.all_spaces, "recover the transactions of every space")->group("");
  recover->add_option("--name", arguments.name, "name that identifies this recovery process (default: the host name)");
  // Used by `quorate serve --databases`, which cannot stop this process if it is killed itself.
  recover->add_option("--with-parent", arguments.parent, "exit when this parent process exits")->group("");
  CLI::App* const run = app.add_subcommand("run", "Run the steps in a file as one atomic transaction.");
  add_common_options(run);
  run->add_option("FILE", arguments.steps_file, "file of steps")->required();
  run->add_option("--id", arguments.run.id,
                  "your own transaction ID; a transaction with the same ID is applied at most once");
  run->add_option("--limit", arguments.limit_seconds, "time limit in seconds")
      ->capture_default_str()
      ->check(CLI::Range(1.0, 3600.0));
  run->add_flag("--dry-run", arguments.run.dry_run, "show what would be done, without doing it");
  run->add_flag(
      "--recovers-itself", arguments.run.recovers_itself,
      "run even if no recovery was ever set up for a database, because you end its prepared branches yourself");
  CLI11_PARSE(app, argc, argv);

  const Result<std::vector<DatabaseConfig>> databases = dtx::ReadDatabases(arguments.databases_file);
  if (!databases.ok()) return ExitWithError(databases.status());
  const Result<client::StoreAccess> store = MakeStoreAccess(arguments);
  if (!store.ok()) return ExitWithError(store.status());
  if (run->parsed()) {
    const Result<dtx::Steps> steps = dtx::ReadSteps(arguments.steps_file, *databases);
    if (!steps.ok()) return ExitWithError(steps.status());
    arguments.run.limit_ms = static_cast<std::uint64_t>(arguments.limit_seconds * 1'000);
    return RunSteps(*store, *databases, *steps, arguments.run);
  }
  for (const int signal : {SIGTERM, SIGINT}) ::signal(signal, [](int) { g_stop = true; });
  if (arguments.parent != 0 && !server::SignalOnParentExit(arguments.parent, SIGTERM)) {
    return ExitWithError(Status::FailedPrecondition(
        "the server has exited, or it has started this program through a script that does not use exec"));
  }
  RunRecovery(*store, arguments.name.empty() ? HostName() : arguments.name, *databases, arguments.all_spaces, g_stop);
  return 0;
}

}  // namespace
}  // namespace quorate::drivers

int main(int argc, char** argv) {
  quorate::EnableCrashReports("quorate-drivers " + quorate::VersionAndCommit());
  return quorate::drivers::Main(argc, argv);
}
