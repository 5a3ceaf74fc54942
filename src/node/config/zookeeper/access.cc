#include "node/config/zookeeper/access.h"

#include <algorithm>
#include <utility>

#include "base/quantities.h"
#include "base/text.h"
#include "env/posix/pem_file.h"
#include "net/http/header_fields.h"

namespace quorate::server::zookeeper {
namespace {

// Empty: there is no such provider here.
std::string SchemeOf(std::string_view provider) {
  for (const std::string name : {"SASL", "X509", "Digest", "IP"}) {
    if (provider == "org.apache.zookeeper.server.auth." + name + "AuthenticationProvider") return net::LowerCase(name);
  }
  return {};
}

void ReadProviders(Properties& given, frontend::zookeeper::Options* options) {
  bool digest = true;
  given.TakeBool("DigestAuthenticationProvider.enabled", &digest);
  if (!digest) std::erase(options->schemes, "digest");
  const std::string hash = net::LowerCase(given.Take("DigestAuthenticationProvider.digestAlg").value_or("SHA1"));
  if (hash != "sha1" && hash != "sha-1") given.Refuse("DigestAuthenticationProvider.digestAlg", "only SHA1 is served");
  for (const auto& [key, value] : given.all()) {
    if (!key.starts_with("authProvider.")) continue;
    given.Take(key);
    if (!options->schemes.emplace_back(SchemeOf(value.text)).empty()) continue;
    given.Refuse(key,
                 value.text + " cannot be loaded: there are ZooKeeper's own providers of sasl, x509, digest and ip");
  }
}

void ReadSuperUsers(Properties& given, frontend::zookeeper::Options* options) {
  for (const auto& [key, value] : given.all()) {
    const bool x509 = key == "X509AuthenticationProvider.superUser";
    if (!x509 && key != "superUser" && !key.starts_with("superUser.")) continue;
    given.Take(key);
    if (!value.text.empty()) options->super_users.push_back({x509 ? "x509" : "sasl", value.text});
  }
}

void ReadRequiredSchemes(Properties& given, frontend::zookeeper::Options* options) {
  given.Take("requireClientAuthScheme");  // many guides have it; no release of ZooKeeper reads it
  const bool only_sasl = IsSwitchedOn(given, "sessionRequireClientSASLAuth");
  const bool enforced = IsSwitchedOn(given, "enforce.auth.enabled");
  std::string schemes = given.Take("enforce.auth.schemes").value_or("");
  if (!only_sasl && !enforced) return;
  if (only_sasl) schemes = "sasl";
  for (const std::string_view scheme : SplitList(schemes)) {
    options->required_schemes.emplace_back(scheme);
    if (std::ranges::count(options->schemes, scheme) > 0) continue;
    given.Refuse(only_sasl ? "sessionRequireClientSASLAuth" : "enforce.auth.schemes",
                 "no authProvider.* gives the scheme " + std::string(scheme));
  }
  if (options->required_schemes.empty()) given.Refuse("enforce.auth.enabled", "it needs enforce.auth.schemes");
}

void RefuseQuorumSasl(Properties& given) {
  for (const std::string key : {"enableSasl", "learnerRequireSasl", "serverRequireSasl"}) {
    if (!IsSwitchedOn(given, "quorum.auth." + key)) continue;
    given.Refuse("quorum.auth." + key, "members know each other by certificates, not by SASL: use sslQuorum=true");
  }
  for (const auto& [key, value] : given.all()) {
    if (key.starts_with("quorum.auth.")) given.Take(key);  // they mean nothing while it is off
  }
}

}  // namespace

Access ReadAccess(Properties& given, frontend::zookeeper::Options* options) {
  Access access;
  RefuseQuorumSasl(given);
  ReadProviders(given, options);
  ReadSuperUsers(given, options);
  ReadTls(given, &access);
  if (access.tls != nullptr) options->schemes.emplace_back("x509");
  ReadRequiredSchemes(given, options);
  access.sasl = ReadSasl(given, std::ranges::count(options->required_schemes, "sasl") > 0);
  return access;
}

bool IsSecretKey(std::string_view key) {
  return net::LowerCase(key).ends_with("password") || key.ends_with("superDigest") || key.starts_with("acl.tokens.");
}

std::string WithoutSecrets(std::string_view list) {
  Properties given;
  given.SetAll(list, "");
  std::string redacted;
  for (const auto& [key, value] : given.all()) {
    redacted.append(redacted.empty() ? "" : ",").append(key).append("=").append(IsSecretKey(key) ? "(hidden)" : value.text);
  }
  return redacted;
}

bool IsSwitchedOn(Properties& given, std::string_view key) {
  bool on = false;
  given.TakeBool(key, &on);
  return on;
}

Result<std::string> ReadWrittenFile(const std::string& path) {
  Result<std::string> bytes = env::ReadWholeFile(path);
  if (!bytes.ok()) return Status::InvalidArgument(path + " " + bytes.status().message());
  return PlainText(*std::move(bytes), path);
}

}  // namespace quorate::server::zookeeper
