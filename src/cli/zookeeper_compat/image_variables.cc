#include "cli/zookeeper_compat/image_variables.h"

#include <algorithm>
#include <cctype>
#include <utility>
#include <vector>

#include "base/quantities.h"
#include "env/posix/pem_file.h"
#include "net/http/header_fields.h"

namespace quorate::cli::zookeeper {
namespace {

constexpr std::string_view kBlanks = " \t\r\n";
constexpr std::string_view kBitnamiSeparators = ";, \t\r\n";

std::vector<std::string> SplitAtAny(std::string_view separators, std::string_view text) {
  std::vector<std::string> parts;
  while (!text.empty()) {
    const std::string_view part = text.substr(0, text.find_first_of(separators));
    if (!Trim(part).empty()) parts.emplace_back(Trim(part));
    text.remove_prefix(std::min(part.size() + 1, text.size()));
  }
  return parts;
}

std::string EscapeWithBackslash(std::string_view text, std::string_view special) {
  std::string escaped;
  for (const char c : text) escaped.append(special.find(c) == std::string_view::npos ? "" : "\\").push_back(c);
  return escaped;
}

struct VariableMapping {
  std::string_view variable, key, default_value = "";
};

// Collects an ImageConfig. The first error is recorded, and Finish() returns it.
class ConfigBuilder {
 public:
  explicit ConfigBuilder(const Variables& variables) : variables_(variables) {}

  // If `reads_files` is set, the variable NAME_FILE names a file with the value of NAME.
  std::string Get(std::string_view name, std::string_view default_value = "") {
    const std::string file_variable = std::string(name) + "_FILE";
    const std::string path = reads_files ? ValueOf(variables_, file_variable) : "";
    if (path.empty()) return ValueOf(variables_, name, default_value);
    const Result<std::string> text = env::ReadWholeFile(path);
    if (!text.ok()) Refuse(file_variable + ": " + path + " " + text.status().message());
    return text.ok() ? text->substr(0, text->find_last_not_of("\r\n") + 1) : "";
  }
  bool IsYes(std::string_view name, std::string_view default_value = "") {
    const std::string value = net::LowerCase(Get(name, default_value));
    return value == "yes" || value == "true" || value == "1";
  }

  void Set(std::string_view key, std::string_view value, std::string_view origin = "") {
    const Result<std::string> line = ConfigLine(key, value, origin);
    line.ok() ? static_cast<void>(config.lines += *line) : Refuse(line.status().message());
  }
  void Map(std::initializer_list<VariableMapping> mappings, const std::string& variable_prefix = "",
           const std::string& key_prefix = "") {
    for (const VariableMapping& mapping : mappings) {
      const std::string variable = variable_prefix + std::string(mapping.variable);
      const std::string value = Get(variable, mapping.default_value);
      if (!value.empty()) Set(key_prefix + std::string(mapping.key), value, variable);
    }
  }
  // Sets PREFIX1, PREFIX2 and so on.
  void SetNumbered(const std::string& prefix, const std::vector<std::string>& values, std::string_view origin) {
    for (std::size_t i = 0; i < values.size(); ++i) Set(prefix + std::to_string(i + 1), values[i], origin);
  }
  void SetId(std::string_view variable, std::string_view default_value) {
    config.myid = Get(variable, default_value);
    if (config.myid.find_first_not_of("0123456789") != std::string::npos)
      Refuse(std::string(variable) + " is not a number");
  }

  void Refuse(const std::string& reason) {
    if (status_.ok()) status_ = Status::InvalidArgument(reason);
  }
  Result<ImageConfig> Finish() {
    RETURN_IF_ERROR(status_);
    return std::move(config);
  }

  ImageConfig config;
  bool reads_files = false;

 private:
  const Variables& variables_;
  Status status_;
};

void AddBitnamiServers(ConfigBuilder& builder) {
  const std::vector<std::string> servers = SplitAtAny(kBitnamiSeparators, builder.Get("ZOO_SERVERS"));
  if (servers.size() < 2) return;
  const std::string client_port = ";" + builder.Get("ZOO_PORT_NUMBER", "2181");
  for (std::size_t i = 0; i < servers.size(); ++i) {
    const std::string& server = servers[i];
    // An item may end in "::ID". An IPv6 address may also contain two colons.
    const std::size_t last = server.rfind(':');
    const bool has_id = last != std::string::npos && last > 0 && server[last - 1] == ':';
    builder.Set("server." + (has_id ? server.substr(last + 1) : std::to_string(i + 1)),
                (has_id ? server.substr(0, last - 1) : server) + client_port, "ZOO_SERVERS");
  }
}

void AddBitnamiTls(ConfigBuilder& builder) {
  const std::initializer_list<VariableMapping> stores{{"KEYSTORE_FILE", "keyStore.location"},
                                                      {"KEYSTORE_PASSWORD", "keyStore.password"},
                                                      {"TRUSTSTORE_FILE", "trustStore.location"},
                                                      {"TRUSTSTORE_PASSWORD", "trustStore.password"}};
  if (builder.IsYes("ZOO_TLS_CLIENT_ENABLE")) {
    builder.Map({{"ZOO_TLS_PORT_NUMBER", "secureClientPort", "3181"}, {"ZOO_TLS_CLIENT_AUTH", "ssl.clientAuth"}});
    builder.Map(stores, "ZOO_TLS_CLIENT_", "ssl.");
  }
  if (builder.IsYes("ZOO_TLS_QUORUM_ENABLE")) {
    builder.Set("sslQuorum", "true");
    builder.Map({{"ZOO_TLS_QUORUM_CLIENT_AUTH", "ssl.quorum.clientAuth"}});
    builder.Map(stores, "ZOO_TLS_QUORUM_", "ssl.quorum.");
  }
}

std::string JaasOption(const std::string& name, const std::string& value) {
  const auto quote = [](const std::string& text) { return '"' + EscapeWithBackslash(text, "\\\"") + '"'; };
  return "\n  " + quote(name) + "=" + quote(value);
}

void AddJaasSection(ConfigBuilder& builder, const std::string& name, const std::string& options) {
  builder.config.jaas +=
      name + " {\n  org.apache.zookeeper.server.auth.DigestLoginModule required" + options + ";\n};\n";
}

// Adds a section with the users of the variables PREFIX_USERS and PREFIX_PASSWORDS, and returns their names.
std::string AddJaasUsers(ConfigBuilder& builder, const std::string& section, const std::string& needed_by,
                         const std::string& prefix) {
  const std::vector<std::string> users = SplitAtAny(kBitnamiSeparators, builder.Get(prefix + "_USERS"));
  const std::vector<std::string> passwords = SplitAtAny(kBitnamiSeparators, builder.Get(prefix + "_PASSWORDS"));
  if (users.empty() || users.size() != passwords.size()) {
    builder.Refuse(needed_by + " needs " + prefix + "_USERS, and as many " + prefix + "_PASSWORDS");
    return {};
  }

  std::string options, names;
  for (std::size_t i = 0; i < users.size(); ++i) {
    options += JaasOption("user_" + users[i], passwords[i]);
    names.append(i == 0 ? "" : ",").append(users[i]);
  }
  AddJaasSection(builder, section, options);
  return names;
}

void AddBitnamiQuorumUsers(ConfigBuilder& builder) {
  const std::string user = builder.Get("ZOO_QUORUM_LEARNER_USER");
  const std::string password = builder.Get("ZOO_QUORUM_LEARNER_PASSWORD");
  if (user.empty() || password.empty())
    builder.Refuse("ZOO_ENABLE_QUORUM_AUTH needs ZOO_QUORUM_LEARNER_USER and ZOO_QUORUM_LEARNER_PASSWORD");

  builder.Set("quorum.auth.enableSasl", "true");
  AddJaasSection(builder, "QuorumLearner", JaasOption("username", user) + JaasOption("password", password));
  AddJaasUsers(builder, "QuorumServer", "ZOO_ENABLE_QUORUM_AUTH", "ZOO_QUORUM_SERVER");
}

void AddBitnamiUsers(ConfigBuilder& builder) {
  if (builder.IsYes("ZOO_ENABLE_QUORUM_AUTH")) AddBitnamiQuorumUsers(builder);
  if (!builder.IsYes("ZOO_ENABLE_AUTH")) {
    if (!builder.IsYes("ALLOW_ANONYMOUS_LOGIN", "yes"))
      builder.Refuse("ALLOW_ANONYMOUS_LOGIN is off, so ZOO_ENABLE_AUTH must be on");
    return;
  }
  builder.Set("authProvider.1", "org.apache.zookeeper.server.auth.SASLAuthenticationProvider");
  builder.config.sasl_users = AddJaasUsers(builder, "Server", "ZOO_ENABLE_AUTH", "ZOO_SERVER");
}

void AddConfluentTls(ConfigBuilder& builder) {
  const std::initializer_list<VariableMapping> tls{{"CLIENT_AUTH", "clientAuth"},
                                                   {"KEYSTORE_LOCATION", "keyStore.location"},
                                                   {"KEYSTORE_PASSWORD", "keyStore.password"},
                                                   {"TRUSTSTORE_LOCATION", "trustStore.location"},
                                                   {"TRUSTSTORE_PASSWORD", "trustStore.password"},
                                                   {"ENABLED_PROTOCOLS", "enabledProtocols"},
                                                   {"CIPHER_SUITES", "ciphersuites"},
                                                   {"CONTEXT_SUPPLIER_CLASS", "context.supplier.class"},
                                                   {"HOSTNAME_VERIFICATION", "hostnameVerification"},
                                                   {"CRL", "crl"},
                                                   {"OCPS", "ocsp"}};  // The image spells the variable this way.
  builder.Map(tls, "ZOOKEEPER_SSL_", "ssl.");
  builder.Map(tls, "ZOOKEEPER_SSL_QUORUM_", "ssl.quorum.");
  builder.Map({{"SECURE_CLIENT_PORT", "secureClientPort"},
               {"CLIENT_PORT_UNIFICATION", "client.portUnification"},
               {"SSL_QUORUM", "sslQuorum"},
               {"SSL_AUTH_PROVIDER", "ssl.authProvider"},
               {"AUTH_PROVIDER_X509", "authProvider.x509"},
               {"X509_AUTHENTICATION_PROVIDER_SUPER_USER", "X509AuthenticationProvider.superUser"}},
              "ZOOKEEPER_");
}

}  // namespace

std::string ValueOf(const Variables& variables, std::string_view name, std::string_view default_value) {
  const auto found = variables.find(name);
  return found == variables.end() ? std::string(default_value) : found->second;
}

Result<std::string> ConfigLine(std::string_view key, std::string_view value, std::string_view origin) {
  const auto is_key_char = [](unsigned char c) { return std::isalnum(c) != 0 || c == '.' || c == '-'; };
  if (key.empty() || !std::ranges::all_of(key, is_key_char))
    return Status::InvalidArgument(std::string(origin) + " does not name a valid key");
  if (value.find_first_of("\r\n") != std::string_view::npos)
    return Status::InvalidArgument(std::string(origin) + " contains a line break");
  return std::string(key) + "=" + EscapeWithBackslash(value, "\\") + "\n";
}

Result<ImageConfig> TranslateOfficial(const Variables& variables) {
  ConfigBuilder builder(variables);
  builder.SetId("ZOO_MY_ID", "1");
  builder.Map({{"ZOO_TICK_TIME", "tickTime", "2000"},
               {"ZOO_INIT_LIMIT", "initLimit", "5"},
               {"ZOO_SYNC_LIMIT", "syncLimit", "2"},
               {"ZOO_MAX_CLIENT_CNXNS", "maxClientCnxns", "60"},
               {"ZOO_STANDALONE_ENABLED", "standaloneEnabled", "true"},
               {"ZOO_ADMINSERVER_ENABLED", "admin.enableServer", "true"},
               {"ZOO_4LW_COMMANDS_WHITELIST", "4lw.commands.whitelist"}});
  const std::string port = builder.Get("ZOO_PORT", "2181");
  const std::string servers = builder.Get("ZOO_SERVERS", "server.1=localhost:2888:3888;" + port);
  const std::string extra = builder.Get("ZOO_CFG_EXTRA");
  // Files for the image of ZooKeeper 3.4 have no client ports in their server lines.
  if (servers.find(';') == std::string::npos && net::LowerCase(extra).find("clientport=") == std::string::npos)
    builder.Set("clientPort", port, "ZOO_PORT");
  // In these two variables, each word is a line.
  for (const auto& [variable, text] : {std::pair("ZOO_SERVERS", servers), std::pair("ZOO_CFG_EXTRA", extra)}) {
    for (const std::string& word : SplitAtAny(kBlanks, text)) {
      if (word.ends_with('\\')) builder.Refuse(std::string(variable) + " has a word that ends in a backslash");
      builder.config.lines.append(word).append("\n");
    }
  }
  return builder.Finish();
}

Result<ImageConfig> TranslateBitnami(const Variables& variables) {
  ConfigBuilder builder(variables);
  builder.reads_files = true;
  builder.SetId("ZOO_SERVER_ID", "1");
  builder.Map({{"ZOO_PORT_NUMBER", "clientPort", "2181"},
               {"ZOO_TICK_TIME", "tickTime", "2000"},
               {"ZOO_INIT_LIMIT", "initLimit", "10"},
               {"ZOO_SYNC_LIMIT", "syncLimit", "5"},
               {"ZOO_MAX_CNXNS", "maxCnxns"},
               {"ZOO_MAX_CLIENT_CNXNS", "maxClientCnxns", "60"},
               {"ZOO_MAX_SESSION_TIMEOUT", "maxSessionTimeout", "40000"},
               {"ZOO_4LW_COMMANDS_WHITELIST", "4lw.commands.whitelist", "srvr, mntr"},
               {"ZOO_ADMIN_SERVER_PORT_NUMBER", "admin.serverPort", "8080"},
               {"ZOO_PEER_TYPE", "peerType"}});
  for (const VariableMapping& mapping : {VariableMapping{"ZOO_RECONFIG_ENABLED", "reconfigEnabled"},
                                         {"ZOO_LISTEN_ALLIPS_ENABLED", "quorumListenOnAllIPs"},
                                         {"ZOO_ENABLE_ADMIN_SERVER", "admin.enableServer", "yes"}}) {
    builder.Set(mapping.key, builder.IsYes(mapping.variable, mapping.default_value) ? "true" : "false");
  }
  if (builder.IsYes("ZOO_ENABLE_PROMETHEUS_METRICS"))
    builder.Map({{"ZOO_PROMETHEUS_METRICS_PORT_NUMBER", "metricsProvider.httpPort", "7000"}});
  AddBitnamiServers(builder);
  AddBitnamiTls(builder);
  AddBitnamiUsers(builder);
  constexpr std::string_view kAnyKeyPrefix = "ZOO_CFG_";
  for (const auto& [variable, value] : variables) {
    if (!variable.starts_with(kAnyKeyPrefix)) continue;
    std::string key = variable.substr(kAnyKeyPrefix.size());
    std::ranges::replace(key, '_', '.');
    builder.Set(key, value, variable);
  }
  return builder.Finish();
}

Result<ImageConfig> TranslateConfluent(const Variables& variables) {
  ConfigBuilder builder(variables);
  if (!variables.contains("ZOOKEEPER_CLIENT_PORT") && !variables.contains("ZOOKEEPER_SECURE_CLIENT_PORT"))
    builder.Refuse("set ZOOKEEPER_CLIENT_PORT or ZOOKEEPER_SECURE_CLIENT_PORT");
  const bool ensemble = variables.contains("ZOOKEEPER_SERVERS");
  builder.SetId("ZOOKEEPER_SERVER_ID", "");
  if (ensemble && builder.config.myid.empty()) builder.Refuse("ZOOKEEPER_SERVERS needs ZOOKEEPER_SERVER_ID");
  builder.Map({{"CLIENT_PORT", "clientPort"},
               {"CLIENT_PORT_ADDRESS", "clientPortAddress"},
               {"TICK_TIME", "tickTime"},
               {"INIT_LIMIT", "initLimit", ensemble ? "10" : ""},
               {"SYNC_LIMIT", "syncLimit", ensemble ? "5" : ""},
               {"MAX_CLIENT_CNXNS", "maxClientCnxns"},
               {"MIN_SESSION_TIMEOUT", "minSessionTimeout"},
               {"MAX_SESSION_TIMEOUT", "maxSessionTimeout"},
               {"JUTE_MAX_BUFFER", "jute.maxbuffer"},
               {"SKIP_ACL", "skipACL"},
               {"QUORUM_LISTEN_ON_ALL_IPS", "quorumListenOnAllIPs"},
               {"AUTH_PROVIDER_SASL", "authProvider.sasl"},
               {"4LW_COMMANDS_WHITELIST", "4lw.commands.whitelist"},
               {"ADMIN_ENABLE_SERVER", "admin.enableServer"},
               {"ADMIN_SERVER_ADDRESS", "admin.serverAddress"},
               {"ADMIN_SERVER_PORT", "admin.serverPort"},
               {"ADMIN_COMMAND_URL", "admin.commandURL"}},
              "ZOOKEEPER_");
  AddConfluentTls(builder);
  for (const VariableMapping& list : {VariableMapping{"ZOOKEEPER_SERVERS", "server."},
                                      {"ZOOKEEPER_GROUPS", "group."},
                                      {"ZOOKEEPER_WEIGHTS", "weight."}}) {
    builder.SetNumbered(std::string(list.key), SplitAtAny(";", builder.Get(list.variable)), list.variable);
  }
  return builder.Finish();
}

}  // namespace quorate::cli::zookeeper
