#include "node/config/zookeeper/jvm_flags.h"

#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <sstream>

namespace quorate::server::zookeeper {
namespace {

// This is their order on the JVM's command line, where the last flag wins. Kafka's scripts read the second and third.
constexpr const char* kServerVariables[] = {"JAVA_TOOL_OPTIONS", "KAFKA_OPTS", "EXTRA_ARGS", "SERVER_JVMFLAGS",
                                            "JVMFLAGS"};
constexpr std::string_view kZooKeeperPrefix = "zookeeper.";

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
  if (kind == JvmFlags::kOverriddenByFile)
    return key.starts_with(kZooKeeperPrefix) && !IsReadOnlyFromFile(key.substr(kZooKeeperPrefix.size()));
  return MatchesAnyKey(key, {"java.security.auth.login.config", "java.security.krb5.conf", "jute.maxbuffer",
                             "readonlymode.enabled", "znode.container."});
}

std::optional<std::string> BuiltInProperty(const std::string& name) {
  if (name == "/" || name == "file.separator") return "/";
  if (name == "java.io.tmpdir") return "/tmp";
  if (std::error_code ignored; name == "user.dir") return std::filesystem::current_path(ignored);

  const passwd* const user = name.starts_with("user.") ? ::getpwuid(::geteuid()) : nullptr;
  if (user != nullptr && name == "user.name") return user->pw_name;
  if (user != nullptr && name == "user.home") return user->pw_dir;
  return std::nullopt;
}

}  // namespace

std::optional<std::string> FindSystemProperty(Properties& properties, const std::string& name) {
  std::optional<std::string> value;
  if (name.starts_with(kZooKeeperPrefix)) value = properties.Take(name.substr(kZooKeeperPrefix.size()));
  if (value) return value;

  const std::string flag = "-D" + name + "=";
  for (const char* variable : kServerVariables) {
    const char* const text = std::getenv(variable);
    std::istringstream words(text == nullptr ? "" : text);
    for (std::string word; words >> word;) {
      if (word.starts_with(flag)) value = word.substr(flag.size());
    }
  }
  return value ? value : BuiltInProperty(name);
}

bool PrefersIpv4Stack() {
  Properties none;
  return FindSystemProperty(none, "java.net.preferIPv4Stack") == "true";
}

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
  for (const char* variable : kServerVariables) ReadJvmFlags(variable, kind, properties);
}

}  // namespace quorate::server::zookeeper
