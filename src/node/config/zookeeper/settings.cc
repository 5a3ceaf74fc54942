#include "node/config/zookeeper/settings.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/time_units.h"
#include "coord/session/sessions.h"

namespace quorate::server::zookeeper {
namespace {

constexpr std::uint64_t kJavaIntMax = std::numeric_limits<std::int32_t>::max();
constexpr std::uint64_t kSyncLimitMaxMs = 3'600'000;
constexpr std::uint64_t kFrameBytesMin = 64;
constexpr std::uint64_t kFrameBytesMax = 16 << 20;

std::uint64_t ClampSetting(const std::string& key, std::uint64_t value, std::uint64_t min, std::uint64_t max,
                           const char* unit, Settings* settings) {
  const std::uint64_t used = std::clamp(value, min, max);
  if (used == value) return value;
  settings->warnings.push_back(key + " is " + std::to_string(value) + unit + ", but Quorate uses its " +
                               (used < value ? "maximum of " : "minimum of ") + std::to_string(used) + unit);
  return used;
}

void ReadTimeouts(Properties& properties, Settings* settings) {
  properties.TakeNumber("tickTime", 1, kJavaIntMax, &settings->tick_ms);
  properties.TakeNumber("znode.container.checkIntervalMs", 1, kJavaIntMax, &settings->reap_interval_ms);
  std::uint64_t sync_limit_ticks = 0;
  properties.TakeNumber("syncLimit", 0, kJavaIntMax, &sync_limit_ticks);
  settings->sync_limit_ns =
      ClampSetting("syncLimit", sync_limit_ticks * settings->tick_ms, 0, kSyncLimitMaxMs, " ms", settings) *
      kMillisecond;
  std::uint64_t min_timeout_ms = 2 * settings->tick_ms;
  std::uint64_t max_timeout_ms = 20 * settings->tick_ms;
  properties.TakeNumber("minSessionTimeout", 0, kJavaIntMax, &min_timeout_ms);
  properties.TakeNumber("maxSessionTimeout", 0, kJavaIntMax, &max_timeout_ms);
  if (min_timeout_ms > max_timeout_ms)
    properties.Refuse("minSessionTimeout", "it is above maxSessionTimeout, " + std::to_string(max_timeout_ms));
  settings->service.session_timeout_min_ms = ClampSetting("minSessionTimeout", min_timeout_ms, coord::kSessionTtlMinMs,
                                                          coord::kSessionTtlMaxMs, " ms", settings);
  settings->service.session_timeout_max_ms = ClampSetting("maxSessionTimeout", max_timeout_ms, coord::kSessionTtlMinMs,
                                                          coord::kSessionTtlMaxMs, " ms", settings);
}

void ReadLimits(Properties& properties, Settings* settings) {
  frontend::zookeeper::Options* const options = &settings->service;
  // Operators often set a huge value so that long child lists fit in a response. Here only requests are limited, so a
  // large value is capped rather than rejected.
  properties.TakeNumber("jute.maxbuffer", kFrameBytesMin, kJavaIntMax, &options->request_bytes_max);
  options->request_bytes_max =
      ClampSetting("jute.maxbuffer", options->request_bytes_max, 0, kFrameBytesMax, " bytes per request", settings);
  properties.TakeNumber("maxCnxns", 0, kJavaIntMax, &options->connections_max);
  properties.TakeNumber("maxClientCnxns", 0, kJavaIntMax, &options->connections_per_address_max);
  properties.TakeNumber("maxSessions", 0, kJavaIntMax, &options->sessions_max);
  properties.TakeNumber("maxSessionsPerAddress", 0, kJavaIntMax, &options->sessions_per_address_max);
  properties.TakeNumber("maxWatches", 0, kJavaIntMax, &options->watches_max);
}

void ReadFeatures(Properties& properties, frontend::zookeeper::Options* options) {
  properties.TakeBool("readonlymode.enabled", &options->read_only_mode);
  properties.TakeBool("extendedTypesEnabled", &options->ttl_nodes);
  properties.TakeBool("enforceQuota", &options->enforce_quotas);
  properties.TakeBool("clickhouseOperations", &options->clickhouse_operations);
  properties.TakeBool("existsChecksAcl", &options->exists_checks_acl);
  properties.TakeBool("skipACL", &options->skip_acls);
  if (const auto super = properties.Take("DigestAuthenticationProvider.superDigest")) {
    options->super_users.push_back({"digest", *super});
  }
}

}  // namespace

Result<Settings> ReadSettings(std::vector<env::HostPort> listen, Properties properties) {
  Settings settings;
  settings.listen = std::move(listen);
  properties.TakeBool("awaitImport", &settings.await_import);
  settings.may_switch_in_place = properties.all().contains("dataDir") && !properties.all().contains("awaitImport");
  for (const char* key : {"dataDir", "dataLogDir"}) {
    const auto directory = properties.all().find(key);
    if (directory != properties.all().end() && !directory->second.text.empty())
      settings.directories.push_back(directory->second.text);
  }
  ReadTimeouts(properties, &settings);
  settings.admin = ReadAdminSettings(properties, settings.listen);
  settings.ensemble = ReadEnsemble(properties);
  ReadLimits(properties, &settings);
  ReadFeatures(properties, &settings.service);
  settings.auth = ReadAuthSettings(properties, &settings.service);
  if (!settings.auth.quorum_warning.empty()) settings.warnings.push_back(settings.auth.quorum_warning);
  IgnoreUnusedKeys(properties, &settings.ensemble);
  for (const auto& [key, value] : properties.all()) {
    if (!value.consumed) properties.Refuse(key, "no such setting; docs/reference/zookeeper.md lists them");
    if (key.starts_with("server.") && value.text.find('|') != std::string::npos)
      settings.warnings.push_back(key + " has several addresses, but Quorate uses only the first");
    if (key.ends_with(".enabledProtocols") && value.text.find("TLSv1.3") == std::string::npos)
      settings.warnings.push_back(key + " is " + value.text + ", but Quorate uses TLSv1.2 and TLSv1.3");
  }
  RETURN_IF_ERROR(properties.status());
  return settings;
}

}  // namespace quorate::server::zookeeper
