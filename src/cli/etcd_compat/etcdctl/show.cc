#include "cli/etcd_compat/etcdctl/show.h"

#include <algorithm>
#include <cctype>
#include <cstdio>
#include <cstdlib>

#include "base/quantities.h"
#include "cli/common/fields.h"
#include "cli/common/password.h"

extern char** environ;

namespace quorate::cli::etcdctl {
namespace {

std::string VariableOf(std::string_view flag) {
  std::string name = "ETCDCTL_";
  for (const char c : flag) name += c == '-' ? '_' : static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  return name;
}

// A variable stands for a flag that is not given; both together are refused. What a flag cannot take is passed over.
int ReadVariables(Flags& flags) {
  for (const Flag& flag : flags.known()) {
    const std::string name = VariableOf(flag.name);
    const char* const value = std::getenv(name.c_str());
    if (value == nullptr || *value == '\0') continue;
    if (flags.Given(flag.name)) {
      return Refuse(kExitError, "conflicting environment variable " + GoQuoted(name) +
                                    " is shadowed by corresponding command-line flag (either unset environment "
                                    "variable or disable flag)");
    }
    if (!flags.Set(flag, value).ok()) continue;
  }
  return 0;
}

void PrintDebugSettings(const Flags& flags) {
  for (const Flag& flag : flags.known()) {
    const std::string& value = flags.Text(flag.name);
    std::fprintf(stderr, "%s=%s\n", VariableOf(flag.name).c_str(),
                 flag.kind == Kind::kList ? ("[" + value + "]").c_str() : value.c_str());
  }
}

// As etcdctl: a certificate or --insecure-transport=false asks for TLS, and so does https://.
std::string EndpointsOf(const Flags& flags) {
  std::string list = TidyList(flags.Text("endpoints"));
  if (flags.Is("insecure-transport")) return list;
  std::string secure;
  for (const std::string_view endpoint : SplitList(list)) {
    secure += (secure.empty() ? "" : ",");
    secure.append(endpoint.find("://") == std::string_view::npos ? "https://" : "").append(endpoint);
  }
  return secure;
}

}  // namespace

int Refuse(int exit, const std::string& why) {
  std::fflush(stdout);
  std::fprintf(stderr, "Error: %s\n", why.c_str());
  return exit;
}

int RefuseForm(const std::string& form) {
  return Refuse(kExitBadFeature, form + " not supported as output format");
}

int ReportRpcError(const Status& status, int exit, const std::string& failed) {
  const std::string words = EtcdctlWords(status);
  if (words.find("authentication failed") != std::string::npos) return Refuse(kExitBadConnection, words);
  return Refuse(exit, failed.empty() ? words : failed + " (" + words + ")");
}

int ReadConnection(Call& call) {
  Flags& flags = call.flags;
  if (const int exit = ReadVariables(flags); exit != 0) return exit;
  if (flags.Is("debug")) PrintDebugSettings(flags);
  if (!flags.Text("discovery-srv").empty()) {
    return Refuse(kExitBadFeature,
                  "--discovery-srv is not supported: name the members in --endpoints or ETCDCTL_ENDPOINTS");
  }
  for (const char* name : {"cert", "key", "cacert"}) {
    if (flags.Given(name) && flags.Text(name).empty()) {
      return Refuse(kExitBadArguments, std::string("empty string is passed to --") + name + " option");
    }
  }
  ConnectionArguments& connection = call.connection;
  connection.endpoints = EndpointsOf(flags);
  connection.timeout_seconds = flags.Seconds("command-timeout");
  connection.patient = true;
  connection.cert = flags.Text("cert");
  connection.key = flags.Text("key");
  connection.cacert = flags.Text("cacert");
  const bool secure = !connection.cert.empty() || !connection.cacert.empty() ||
                      connection.endpoints.find("https://") != std::string::npos;
  connection.insecure_skip_verify = secure && flags.Is("insecure-skip-tls-verify");
  connection.user = flags.Text("user");
  connection.password = flags.Text("password");
  connection.hex = flags.Is("hex");
  connection.write_out = flags.Text("write-out");
  if (!connection.user.empty() && connection.password.empty() && connection.user.find(':') == std::string::npos) {
    const Result<std::string> password = AskPassword("Password: ");
    if (!password.ok()) return Refuse(kExitError, password.status().message());
    connection.password = *password;
  }
  const std::string_view forms = " simple table json fields protobuf ";
  if (forms.find(" " + connection.write_out + " ") == std::string_view::npos) {
    return Refuse(kExitBadFeature, "unsupported output format");
  }
  return 0;
}

int WithClient(Call& call, const std::function<int(client::EtcdClient& client)>& run, double timeout_seconds) {
  if (const int exit = ReadConnection(call); exit != 0) return exit;
  if (timeout_seconds > 0) call.connection.timeout_seconds = timeout_seconds;
  const Result<std::unique_ptr<client::EtcdClient>> client = MakeClient(call.connection);
  return client.ok() ? run(**client) : Refuse(kExitBadArguments, client.status().message());
}

void PrintTable(std::vector<std::string> header, const std::vector<std::vector<std::string>>& rows) {
  std::vector<std::size_t> widths;
  for (std::string& title : header) {
    for (char& c : title) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
    widths.push_back(title.size());
  }
  for (const std::vector<std::string>& row : rows) {
    for (std::size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
  }
  std::string line = "+";
  for (const std::size_t width : widths) line += std::string(width + 2, '-') + "+";
  std::string text = line + "\n|";
  for (std::size_t i = 0; i < header.size(); ++i) {
    const std::size_t gap = widths[i] - header[i].size();
    text += " " + std::string(gap / 2, ' ') + header[i] + std::string(gap - gap / 2, ' ') + " |";
  }
  text += "\n" + line + "\n";
  for (const std::vector<std::string>& row : rows) {
    text += "|";
    for (std::size_t i = 0; i < row.size(); ++i)
      text += " " + std::string(widths[i] - row[i].size(), ' ') + row[i] + " |";
    text += "\n";
  }
  PrintLine(text + line);
}

}  // namespace quorate::cli::etcdctl
