#include "node/config/zookeeper/jvm_flags.h"

#include <algorithm>
#include <cstdlib>
#include <sstream>

namespace quorate::server::zookeeper {
namespace {

// An entry that ends in a dot matches all keys with that prefix.
bool MatchesAnyKey(std::string_view key, std::initializer_list<std::string_view> entries) {
  return std::ranges::any_of(
      entries, [key](std::string_view entry) { return entry.ends_with('.') ? key.starts_with(entry) : key == entry; });
}

// Flags for keys that ZooKeeper reads only from zoo.cfg have never had an effect, and must not gain one.
bool IsReadOnlyFromFile(std::string_view key) {
  return MatchesAnyKey(key, {"dataDir", "dataLogDir", "myid", "dynamicConfigFile", "server.", "group.", "weight."}) ||
         MatchesAnyKey(key, {"clientPort", "clientPortAddress", "secureClientPort", "secureClientPortAddress"}) ||
         MatchesAnyKey(key, {"tickTime", "initLimit", "syncLimit", "minSessionTimeout", "maxSessionTimeout"}) ||
         MatchesAnyKey(key, {"maxClientCnxns", "standaloneEnabled", "reconfigEnabled", "quorumListenOnAllIPs"}) ||
         MatchesAnyKey(key, {"peerType", "sslQuorum", "portUnification", "quorum.auth.", "metricsProvider."});
}

bool IsOfKind(std::string_view key, JvmFlags kind) {
  constexpr std::string_view kPrefix = "zookeeper.";
  if (kind == JvmFlags::kOverriddenByFile)
    return key.starts_with(kPrefix) && !IsReadOnlyFromFile(key.substr(kPrefix.size()));
  return MatchesAnyKey(key, {"java.security.auth.login.config", "java.security.krb5.conf", "jute.maxbuffer",
                             "readonlymode.enabled", "znode.container."});
}

}  // namespace

void ReadJvmFlags(const char* variable, JvmFlags kind, Properties* properties) {
  const char* const text = std::getenv(variable);
  std::istringstream words(text == nullptr ? "" : text);
  for (std::string word; words >> word;) {
    const std::size_t quotes = std::min(word.find_first_not_of("\"'"), word.size());
    if (word.compare(quotes, 2, "-D") != 0) continue;
    const std::string_view flag = std::string_view(word).substr(quotes + 2);
    const std::string_view key = flag.substr(0, flag.find('='));
    if (!IsOfKind(key, kind)) continue;
    // Skipping a quoted flag could silently turn authentication off.
    if (quotes > 0) return properties->Refuse(variable, "remove the quotes around -D" + std::string(key));
    properties->Set(key, flag.substr(std::min(key.size() + 1, flag.size())), variable);
  }
}

void ReadServerJvmFlags(JvmFlags kind, Properties* properties) {
  // This is their order on the JVM's command line, where the last flag wins. Kafka's scripts read the second and third.
  for (const char* variable : {"JAVA_TOOL_OPTIONS", "KAFKA_OPTS", "EXTRA_ARGS", "SERVER_JVMFLAGS", "JVMFLAGS"})
    ReadJvmFlags(variable, kind, properties);
}

}  // namespace quorate::server::zookeeper
