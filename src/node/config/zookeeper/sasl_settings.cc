#include <utility>

#include "base/log.h"
#include "env/posix/text_file.h"
#include "node/config/zookeeper/auth_settings.h"
#include "node/config/zookeeper/jaas.h"
#include "node/config/zookeeper/jvm_flags.h"

namespace quorate::server::zookeeper {
namespace {

constexpr std::string_view kJaasKey = "java.security.auth.login.config";
constexpr std::string_view kUserPrefix = "user_";

struct SaslSettings {
  std::string file, section;
  std::optional<std::string> super_password;
  KerberosOptions kerberos;
};

// Implements allowSaslFailedClients: a client that fails to authenticate continues without an identity.
class LenientExchange final : public SaslExchange {
 public:
  explicit LenientExchange(std::unique_ptr<SaslExchange> strict) : strict_(std::move(strict)) {}
  Result<Step> ProcessToken(std::string_view token) override {
    Result<Step> step = strict_->ProcessToken(token);
    return step.ok() ? *std::move(step) : Step();
  }

 private:
  const std::unique_ptr<SaslExchange> strict_;
};

// Java also accepts a file URL, and a second '=' that means "use only this file".
std::string ParseJaasPath(std::string_view text) {
  for (const std::string_view prefix : {"=", "file://", "file:"}) {
    if (text.starts_with(prefix)) text.remove_prefix(prefix.size());
  }
  return std::string(text);
}

// As in ZooKeeper, only one mechanism is offered. Users are accepted under any login module class, because operators
// often name Kafka's class there.
Result<SaslMechanism> OpenMechanism(Properties& properties, SaslSettings settings, bool required) {
  ASSIGN_OR_RETURN(std::vector<LoginModule> modules, ReadJaasSection(properties, settings.section));
  const auto missing_error = [&](const std::string& what) {
    return Status::InvalidArgument(settings.file + " has no " + what);
  };
  if (modules.empty() && !required) {  // As in ZooKeeper: all programs on a machine may share one file.
    LogWarn(missing_error("section " + settings.section).message() + ": ZooKeeper's port offers no SASL");
    return SaslMechanism();
  }
  if (modules.empty()) return missing_error("section " + settings.section + " (sasl.serverconfig) with a login module");
  PasswordsByUser passwords;
  for (LoginModule& module : modules) {
    if (module.name.ends_with(".Krb5LoginModule")) {
      KerberosOptions& kerberos = settings.kerberos;
      kerberos.keytab = ParseJaasPath(module.options["keyTab"]);
      kerberos.principal = module.options["principal"];
      if (kerberos.keytab.empty() || kerberos.principal.empty())
        return missing_error("keyTab or no principal for Kerberos");
      return MakeKerberosMechanism(kerberos);
    }
    for (const auto& [name, value] : module.options) {
      if (name.starts_with(kUserPrefix)) passwords[name.substr(kUserPrefix.size())] = value;
    }
  }
  if (passwords.empty()) return missing_error("user_NAME=\"PASSWORD\" in section " + settings.section);
  if (settings.super_password && passwords.contains("super")) passwords["super"] = *settings.super_password;
  return MakeDigestMd5Mechanism(std::move(passwords));
}

}  // namespace

Result<std::vector<LoginModule>> ReadJaasSection(Properties& properties, const std::string& section) {
  const std::string file = ParseJaasPath(properties.Take(kJaasKey).value_or(""));
  if (file.empty()) return std::vector<LoginModule>();
  ASSIGN_OR_RETURN(const std::string text, env::ReadTextFile(file));
  return ParseJaas(text, file, section, std::bind_front(FindSystemProperty, std::ref(properties)));
}

SaslMechanism ReadSasl(Properties& properties, bool required) {
  SaslSettings settings;
  settings.file = ParseJaasPath(properties.Take(kJaasKey).value_or(""));
  settings.section = properties.Take("sasl.serverconfig").value_or("Server");
  settings.super_password = properties.Take("SASLAuthenticationProvider.superPassword");
  settings.kerberos.config_file = properties.Take("java.security.krb5.conf").value_or("");
  settings.kerberos.remove_host = TakeEnabled(properties, "kerberos.removeHostFromPrincipal");
  settings.kerberos.remove_realm = TakeEnabled(properties, "kerberos.removeRealmFromPrincipal");
  const bool lenient = TakeEnabled(properties, "allowSaslFailedClients") && !required;
  properties.Take("jaasLoginRenew");  // The server holds no ticket to renew.
  if (const std::optional<std::string> text = properties.Take("security.auth_to_local")) {
    const Result<PrincipalRules> rules = PrincipalRules::Parse(*text);
    if (!rules.ok()) properties.Refuse("security.auth_to_local", rules.status().message());
    if (rules.ok()) settings.kerberos.rules = *rules;
  }
  if (settings.file.empty()) {
    if (required) properties.Refuse(kJaasKey, "SASL is required of clients, so set this to the JAAS file");
    return {};
  }
  const Result<SaslMechanism> mechanism =
      OpenMechanism(properties, std::move(settings), required || properties.Take("sasl.serverconfig"));
  if (!mechanism.ok()) {
    properties.Refuse(kJaasKey, mechanism.status().message());
    return {};
  }
  if (!lenient || !*mechanism) return *mechanism;
  return [strict = *mechanism] { return std::make_unique<LenientExchange>(strict()); };
}

}  // namespace quorate::server::zookeeper
