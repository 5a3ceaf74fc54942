#include "node/config/zookeeper/auth_settings.h"

#include <algorithm>
#include <utility>

#include "base/quantities.h"
#include "net/http/header_fields.h"

namespace quorate::server::zookeeper {
namespace {

// Maps a Java provider class to its scheme. Returns an empty string if the provider is not supported.
std::string SchemeOfProvider(std::string_view provider) {
  for (const std::string name : {"SASL", "X509", "Digest", "IP"}) {
    if (provider == "org.apache.zookeeper.server.auth." + name + "AuthenticationProvider") return net::LowerCase(name);
  }
  return {};
}

void ReadProviders(Properties& properties, frontend::zookeeper::Options* options) {
  bool digest = true;
  properties.TakeBool("DigestAuthenticationProvider.enabled", &digest);
  if (!digest) std::erase(options->schemes, "digest");
  const std::string hash = net::LowerCase(properties.Take("DigestAuthenticationProvider.digestAlg").value_or("SHA1"));
  if (hash != "sha1" && hash != "sha-1")
    properties.Refuse("DigestAuthenticationProvider.digestAlg", "only SHA1 is supported");
  for (const auto& [key, value] : properties.all()) {
    if (!key.starts_with("authProvider.")) continue;
    properties.Take(key);
    if (!options->schemes.emplace_back(SchemeOfProvider(value.text)).empty()) continue;
    properties.Refuse(
        key,
        value.text + " cannot be loaded: only ZooKeeper's built-in sasl, x509, digest and ip providers are supported");
  }
}

void ReadSuperUsers(Properties& properties, frontend::zookeeper::Options* options) {
  for (const auto& [key, value] : properties.all()) {
    const bool x509 = key == "X509AuthenticationProvider.superUser";
    if (!x509 && key != "superUser" && !key.starts_with("superUser.")) continue;
    properties.Take(key);
    if (!value.text.empty()) options->super_users.push_back({x509 ? "x509" : "sasl", value.text});
  }
}

void ReadRequiredSchemes(Properties& properties, frontend::zookeeper::Options* options) {
  properties.Take("requireClientAuthScheme");  // Many guides mention this key, but ZooKeeper never reads it.
  const bool only_sasl = TakeEnabled(properties, "sessionRequireClientSASLAuth");
  const bool enforced = TakeEnabled(properties, "enforce.auth.enabled");
  std::string schemes = properties.Take("enforce.auth.schemes").value_or("");
  if (!only_sasl && !enforced) return;
  if (only_sasl) schemes = "sasl";
  for (const std::string_view scheme : SplitList(schemes)) {
    options->required_schemes.emplace_back(scheme);
    if (std::ranges::count(options->schemes, scheme) > 0) continue;
    properties.Refuse(only_sasl ? "sessionRequireClientSASLAuth" : "enforce.auth.schemes",
                      "no authProvider.* provides the scheme " + std::string(scheme));
  }
  if (options->required_schemes.empty()) properties.Refuse("enforce.auth.enabled", "it needs enforce.auth.schemes");
}

}  // namespace

AuthSettings ReadAuthSettings(Properties& properties, frontend::zookeeper::Options* options) {
  AuthSettings auth;
  ReadProviders(properties, options);
  ReadSuperUsers(properties, options);
  ReadTls(properties, &auth);
  ReadQuorumAuth(properties, &auth);
  if (auth.tls != nullptr) options->schemes.emplace_back("x509");
  ReadRequiredSchemes(properties, options);
  auth.sasl = ReadSasl(properties, std::ranges::count(options->required_schemes, "sasl") > 0);
  const std::string users = properties.Take("initialSaslUsers").value_or("");
  for (const std::string_view user : SplitList(users))
    auth.initial_acl.push_back({coord::AclEntry::kAll, {"sasl", std::string(user)}});
  if (!users.empty() && !auth.sasl)
    properties.Refuse("initialSaslUsers", "it needs a JAAS file, or nobody could log in");
  return auth;
}

bool IsSecretKey(std::string_view key) {
  return net::LowerCase(key).ends_with("password") || key.ends_with("superDigest") || key.starts_with("acl.tokens.");
}

std::string RedactSecrets(std::string_view list) {
  Properties properties;
  properties.SetAll(list, "");
  std::string redacted;
  for (const auto& [key, value] : properties.all()) {
    redacted.append(redacted.empty() ? "" : ",")
        .append(key)
        .append("=")
        .append(IsSecretKey(key) ? "(hidden)" : value.text);
  }
  return redacted;
}

bool TakeEnabled(Properties& properties, std::string_view key) {
  bool enabled = false;
  properties.TakeBool(key, &enabled);
  return enabled;
}

}  // namespace quorate::server::zookeeper
