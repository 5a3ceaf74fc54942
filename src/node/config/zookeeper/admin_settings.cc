#include "node/config/zookeeper/admin_settings.h"

#include "base/quantities.h"

namespace quorate::server::zookeeper {
namespace {

constexpr std::uint16_t kAdminServerPort = 8080, kPrometheusPort = 7000;

AdminSettings::HttpAddress ReadHttpAddress(Properties& properties, const char* host_key, const char* port_key,
                                           const env::HostPort& default_address) {
  std::uint64_t port = default_address.port;
  properties.TakeNumber(port_key, 0, UINT16_MAX, &port);
  return {{properties.Take(host_key).value_or(default_address.host), static_cast<std::uint16_t>(port)},
          properties.all().contains(port_key)};
}

std::string PeekProperty(const Properties& properties, std::string_view key, const char* default_value) {
  const auto found = properties.all().find(key);
  return found == properties.all().end() ? default_value : found->second.text;
}

}  // namespace

AdminSettings ReadAdminSettings(Properties& properties, const std::vector<env::HostPort>& listen) {
  AdminSettings settings;
  const std::string whitelist = properties.Take("4lw.commands.whitelist").value_or("");
  for (const std::string_view word : SplitList(whitelist)) settings.whitelist.emplace(word);
  bool read_only_mode = false;
  properties.TakeBool("readonlymode.enabled", &read_only_mode);
  // Read-only clients send `isro` to find a writable server.
  if (read_only_mode) settings.whitelist.emplace("isro");

  const std::string host = listen.empty() ? "127.0.0.1" : listen.front().host;
  settings.admin_server =
      ReadHttpAddress(properties, "admin.serverAddress", "admin.serverPort", {host, kAdminServerPort});
  bool admin_enabled = settings.admin_server.port_is_explicit;
  properties.TakeBool("admin.enableServer", &admin_enabled);
  if (!admin_enabled) settings.admin_server = {};
  settings.command_url = properties.Take("admin.commandURL").value_or("/commands");
  if (!settings.command_url.starts_with('/') || settings.command_url.find_first_of("\"<>& ") != std::string::npos) {
    properties.Refuse("admin.commandURL", "write a path, such as /commands");
  }

  settings.metrics =
      ReadHttpAddress(properties, "metricsProvider.httpHost", "metricsProvider.httpPort", {host, kPrometheusPort});
  const std::optional<std::string> provider = properties.Take("metricsProvider.className");
  if (provider ? !provider->ends_with("PrometheusMetricsProvider") : !settings.metrics.port_is_explicit)
    settings.metrics = {};

  settings.secure_port = PeekProperty(properties, "secureClientPort", "-1");
  settings.init_limit = PeekProperty(properties, "initLimit", "0");
  settings.sync_limit = PeekProperty(properties, "syncLimit", "0");
  return settings;
}

}  // namespace quorate::server::zookeeper
