#include "cli/common/connection_flags.h"

#include <CLI/CLI.hpp>
#include <cstdlib>

#include "client/profile.h"
#include "env/posix/certificate_names.h"
#include "env/posix/pem_file.h"

namespace quorate::cli {
namespace {

// etcdctl's flags that are taken and change nothing: what they tune is decided elsewhere here.
void AddIgnoredOptions(CLI::App& command) {
  static std::string unused;
  static bool unused_flag = false;
  for (const char* name : {"--dial-timeout", "--keepalive-time", "--keepalive-timeout"}) {
    command.add_option(name, unused)->group("");
  }
  command.add_flag("--debug,--insecure-discovery", unused_flag)->group("");
}

}  // namespace

std::string Variable(const std::string& name) {
  const std::string etcdctls = "ETCDCTL_" + name;
  std::string ours = "QUORATE_" + name;
  return std::getenv(ours.c_str()) == nullptr && std::getenv(etcdctls.c_str()) != nullptr ? etcdctls : ours;
}

bool IsOrdinaryUser(const std::string& user) {
  return !user.empty() && user.substr(0, user.find(':')) != "root";
}

// If the file cannot be read, opening the connection reports that.
bool IsRootsCertificate(const std::string& path) {
  const auto chain = env::ReadCertificates("the certificate", path);
  if (!chain.ok() || chain->empty()) return false;
  const std::string name = env::CommonName(chain->front().get());
  return name == "root" || name.starts_with("root@");
}

void AddSecurityOptions(CLI::App& command, const std::string& of, ConnectionArguments* arguments) {
  const std::string to = "--" + of;
  command.add_option(to + "cacert", arguments->cacert, "PEM CA certificates used to verify the members");
  const CLI::Option* const cert = command.add_option(to + "cert", arguments->cert, "PEM client certificate for TLS");
  command.add_option(to + "key", arguments->key, "private key of the client certificate");
  command.add_flag(to + "insecure-skip-tls-verify," + to + "insecure-skip-verify", arguments->insecure_skip_verify,
                   "use TLS without verifying the server's certificate");
  command
      .add_option(to + "user", arguments->user,
                  "user to log in as: NAME:PASSWORD, or NAME to be prompted for the password")
      ->check([cert](const std::string& user) {
        const bool lacks_name = (user.empty() || user.starts_with(':')) && cert->count() > 0;
        return std::string(lacks_name ? "it is empty, so the certificate's user would act" : "");
      });
  command.add_flag(to + "insecure-transport", arguments->insecure_transport)->group("");
  command.add_option(to + "password", arguments->password,
                     "password for " + to + "user, which must then be a name only");
  if (!of.empty()) return;
  UseTlsVariables(command);
  command.get_option("--insecure-skip-tls-verify")->envname("QUORATE_INSECURE_SKIP_TLS_VERIFY");
}

void UseTlsVariables(CLI::App& command) {
  command.get_option("--cacert")->envname("QUORATE_CACERT");
  command.get_option("--cert")->envname("QUORATE_CERT");
  command.get_option("--key")->envname("QUORATE_KEY");

  // ParseCommandLine turns the profile into the values of the other flags.
  command.add_option("--profile", "file from `quorate credentials create` with the endpoints, space and credentials")
      ->type_name("FILE")
      ->expected(1)
      ->envname(client::kProfileVariable);
}

void AddSpaceOption(CLI::App& command, const std::string& of, ConnectionArguments* arguments) {
  CLI::Option* option =
      command.add_option("--" + of + "space", arguments->space, "space to use, unless the address selects one");
  if (of.empty()) option->envname("QUORATE_SPACE");
}

void AddEndpointOptions(CLI::App& command, ConnectionArguments* arguments) {
  command
      .add_option("--endpoints", arguments->endpoints,
                  "members to connect to: host:port,... https://host:port, unix:///path")
      ->envname(Variable("ENDPOINTS"))
      ->capture_default_str();
  AddSpaceOption(command, "", arguments);
  AddSecurityOptions(command, "", arguments);
  for (const char* name : {"cacert", "cert", "key", "user", "password"}) {
    std::string variable = name;
    for (char& c : variable) c = static_cast<char>(c - 'a' + 'A');
    command.get_option("--" + std::string(name))->envname(Variable(variable));
  }
  command.get_option("--insecure-skip-tls-verify")->envname(Variable("INSECURE_SKIP_TLS_VERIFY"));
  command.get_option("--insecure-transport")->envname(Variable("INSECURE_TRANSPORT"));
  command.add_flag("--json", arguments->json, "print one JSON object per line");
  AddIgnoredOptions(command);
}

void AddConnectionOptions(CLI::App& command, ConnectionArguments* arguments) {
  AddEndpointOptions(command, arguments);
  command
      .add_option("--timeout,--command-timeout", arguments->timeout_seconds,
                  "timeout for the whole call, including retries on other members, like 500ms or 2m")
      ->envname(Variable("COMMAND_TIMEOUT"))
      ->check(CLI::Range(0.001, 86400.0))
      ->capture_default_str();
}

void AddTimeoutAndJsonOptions(CLI::App& command, ConnectionArguments* arguments) {
  command.add_option("--timeout", arguments->timeout_seconds, "timeout for one request")
      ->check(CLI::Range(0.001, 86400.0))
      ->capture_default_str();
  command.add_flag("--json", arguments->json, "print one JSON object per line");
}

void AddDataDirOption(CLI::App& command, ConnectionArguments* arguments) {
  const auto check = [endpoints = command.get_option("--endpoints"),
                      arguments](const std::string& data_dir) -> std::string {
    if (data_dir.empty()) return "the path is empty";
    if (IsOrdinaryUser(arguments->user)) return "it always acts as root: leave out --user, or give --endpoints instead";
    return endpoints->count() > 0 ? "--endpoints also selects a member: give only one of them" : "";
  };
  // CLI11 runs the function after it has stored the options that were registered earlier.
  command
      .add_option_function<std::string>(
          "--data-dir", [arguments](const std::string& data_dir) { UseAdminSocket(data_dir, arguments); },
          "data directory of a member that runs on this machine; needs no port or login")
      ->check(check);
}

void AddOutputOptions(CLI::App& command, ConnectionArguments* arguments) {
  command
      .add_option("-w,--write-out", arguments->write_out,
                  "output format, as in etcdctl: simple, table, json, fields or protobuf")
      ->envname(Variable("WRITE_OUT"))
      ->check(CLI::IsMember({"simple", "table", "json", "fields", "protobuf"}));
  command.add_flag("--hex", arguments->hex, "print raw keys and values in hexadecimal")->envname(Variable("HEX"));
}

void AddFenceOptions(CLI::App& command, FenceArguments* arguments) {
  CLI::Option* const fence =
      command
          .add_option(
              "--fence", arguments->tokens,
              "TOKEN or LOCK=TOKEN: write only if this fencing token still holds its lock; repeat for each lock")
          ->allow_extra_args(false);
  CLI::Option* const force = command
                                 .add_option("--force-write", arguments->force_reason,
                                             "write guarded keys without a token, and record this reason")
                                 ->excludes(fence);
  command.add_option("--who", arguments->author, "author to record for --force-write (default: USER@HOST)")
      ->needs(force);
}

}  // namespace quorate::cli
