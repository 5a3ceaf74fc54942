#include "node/config/zookeeper/words_settings.h"

#include "base/quantities.h"

namespace quorate::server::zookeeper {
namespace {

constexpr std::uint16_t kAdminServerPort = 8080, kPrometheusPort = 7000;

WordsSettings::HttpAddress ReadHttpAddress(Properties& given, const char* host_key, const char* port_key,
                                           const env::HostPort& standard) {
  std::uint64_t port = standard.port;
  given.TakeNumber(port_key, 0, UINT16_MAX, &port);
  return {{given.Take(host_key).value_or(standard.host), static_cast<std::uint16_t>(port)},
          given.all().contains(port_key)};
}

std::string Peek(const Properties& given, std::string_view key, const char* otherwise) {
  const auto found = given.all().find(key);
  return found == given.all().end() ? otherwise : found->second.text;
}

}  // namespace

WordsSettings ReadWords(Properties& given, const std::vector<env::HostPort>& listen) {
  WordsSettings settings;
  const std::string whitelist = given.Take("4lw.commands.whitelist").value_or("");
  for (const std::string_view word : SplitList(whitelist)) settings.whitelist.emplace(word);
  bool read_only_mode = false;
  given.TakeBool("readonlymode.enabled", &read_only_mode);
  if (read_only_mode) settings.whitelist.emplace("isro");  // its clients look for a better server by it

  const std::string host = listen.empty() ? "127.0.0.1" : listen.front().host;
  settings.admin = ReadHttpAddress(given, "admin.serverAddress", "admin.serverPort", {host, kAdminServerPort});
  bool admin = settings.admin.named;
  given.TakeBool("admin.enableServer", &admin);
  if (!admin) settings.admin = {};
  settings.command_url = given.Take("admin.commandURL").value_or("/commands");
  if (!settings.command_url.starts_with('/') || settings.command_url.find_first_of("\"<>& ") != std::string::npos) {
    given.Refuse("admin.commandURL", "write a path, such as /commands");
  }

  settings.metrics =
      ReadHttpAddress(given, "metricsProvider.httpHost", "metricsProvider.httpPort", {host, kPrometheusPort});
  const std::optional<std::string> provider = given.Take("metricsProvider.className");
  if (provider ? !provider->ends_with("PrometheusMetricsProvider") : !settings.metrics.named) settings.metrics = {};

  settings.secure_port = Peek(given, "secureClientPort", "-1");
  settings.init_limit = Peek(given, "initLimit", "0");
  settings.sync_limit = Peek(given, "syncLimit", "0");
  return settings;
}

}  // namespace quorate::server::zookeeper
