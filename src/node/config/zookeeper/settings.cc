#include "node/config/zookeeper/settings.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "coord/session/sessions.h"

namespace quorate::server::zookeeper {
namespace {

constexpr std::uint64_t kJavaIntMax = std::numeric_limits<std::int32_t>::max();
constexpr std::uint64_t kFrameBytesMin = 64;
constexpr std::uint64_t kFrameBytesMax = 16 << 20;

void ReadTimes(Properties& given, Settings* settings) {
  given.TakeNumber("tickTime", 1, kJavaIntMax, &settings->tick_ms);
  given.TakeNumber("znode.container.checkIntervalMs", 1, kJavaIntMax, &settings->reap_every_ms);
  std::uint64_t least = 2 * settings->tick_ms;
  std::uint64_t most = 20 * settings->tick_ms;
  given.TakeNumber("minSessionTimeout", 0, kJavaIntMax, &least);
  given.TakeNumber("maxSessionTimeout", 0, kJavaIntMax, &most);
  if (least > most) given.Refuse("minSessionTimeout", "it is above maxSessionTimeout, " + std::to_string(most));
  settings->service.session_timeout_min_ms = std::clamp(least, coord::kSessionTtlMinMs, coord::kSessionTtlMaxMs);
  settings->service.session_timeout_max_ms = std::clamp(most, coord::kSessionTtlMinMs, coord::kSessionTtlMaxMs);
}

void ReadLimits(Properties& given, frontend::zookeeper::Options* options) {
  // People raise it far, for long lists of children. Answers are not bound by it here.
  given.TakeNumber("jute.maxbuffer", kFrameBytesMin, kJavaIntMax, &options->request_bytes_max);
  options->request_bytes_max = std::min(options->request_bytes_max, kFrameBytesMax);
  given.TakeNumber("maxCnxns", 0, kJavaIntMax, &options->connections_max);
  given.TakeNumber("maxClientCnxns", 0, kJavaIntMax, &options->connections_per_address_max);
  given.TakeNumber("maxSessions", 0, kJavaIntMax, &options->sessions_max);
  given.TakeNumber("maxSessionsPerAddress", 0, kJavaIntMax, &options->sessions_per_address_max);
  given.TakeNumber("maxWatches", 0, kJavaIntMax, &options->watches_max);
}

void ReadFeatures(Properties& given, frontend::zookeeper::Options* options) {
  given.TakeBool("readonlymode.enabled", &options->read_only_mode);
  given.TakeBool("extendedTypesEnabled", &options->ttl_nodes);
  given.TakeBool("enforceQuota", &options->enforce_quotas);
  given.TakeBool("clickhouseOperations", &options->clickhouse_operations);
  given.TakeBool("skipACL", &options->skip_acls);
  if (const auto super = given.Take("DigestAuthenticationProvider.superDigest")) {
    options->super_users.push_back({"digest", *super});
  }
}

}  // namespace

Result<Settings> ReadSettings(std::vector<env::HostPort> listen, Properties properties) {
  Settings settings;
  settings.listen = std::move(listen);
  properties.TakeBool("awaitImport", &settings.await_import);
  ReadTimes(properties, &settings);
  settings.words = ReadWords(properties, settings.listen);
  settings.ensemble = ReadEnsemble(properties);
  ReadLimits(properties, &settings.service);
  ReadFeatures(properties, &settings.service);
  settings.access = ReadAccess(properties, &settings.service);
  PassOverTheRest(properties, &settings.ensemble);
  for (const auto& [key, value] : properties.all()) {
    if (!value.consumed) properties.Refuse(key, "no such setting; docs/compat/zookeeper.md lists them");
  }
  RETURN_IF_ERROR(properties.status());
  return settings;
}

}  // namespace quorate::server::zookeeper
