// Implements ZooKeeper's quorum.auth.* settings with passwords.
//
// ZooKeeper's servers log in to each other with DIGEST-MD5, and then talk in plaintext. Here, each user and password is
// turned into a key and a self-signed certificate. A node shows the certificate of the user that it would log in as,
// and trusts those of the users that it would admit. So the same servers may connect as before, and the links are
// encrypted too.
//
// Anyone who reaches the peer port sees a certificate, and can test guesses of the password against it. The derivation
// is therefore slow, and needs much memory.
#include <openssl/evp.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "base/hex.h"
#include "base/sha256.h"
#include "env/keys/memory_file.h"
#include "node/authority/certificate_authority.h"
#include "node/config/zookeeper/auth_settings.h"

namespace quorate::server::zookeeper {
namespace {

constexpr char kQuorumSaslKey[] = "quorum.auth.enableSasl";
constexpr std::size_t kQuorumUsersMax = 16;  // Each takes a derivation at every start.

// All nodes must derive the same key, so these parameters can never change.
Result<KeyPairPem> DeriveCertificate(const std::string& user, const std::string& password) {
  constexpr std::uint64_t kCost = 1 << 15, kBlockSize = 8, kParallelism = 3;  // 32 MiB
  constexpr std::uint64_t kMemoryBytesMax = 64 << 20;
  const std::string salt = "quorate quorum.auth " + user;
  std::string seed(32, '\0');
  if (EVP_PBE_scrypt(password.data(), password.size(), reinterpret_cast<const unsigned char*>(salt.data()), salt.size(),
                     kCost, kBlockSize, kParallelism, kMemoryBytesMax, reinterpret_cast<unsigned char*>(seed.data()),
                     seed.size()) != 1) {
    return Status::ResourceExhausted("there is no memory to derive a key from the password");
  }
  return CertificateAuthority::Derive("quorum.auth user " + HexBytes(Sha256::Of(user).substr(0, 8)), seed).pem();
}

// Returns the options of all modules in the section.
Result<std::map<std::string, std::string>> ReadDigestOptions(Properties& properties, const std::string& section) {
  ASSIGN_OR_RETURN(std::vector<LoginModule> modules, ReadJaasSection(properties, section));
  if (modules.empty()) return Status::InvalidArgument("it needs a JAAS file with the section " + section);

  std::map<std::string, std::string> options;
  for (LoginModule& module : modules) {
    if (module.name.ends_with(".Krb5LoginModule")) {
      return Status::InvalidArgument(
          "members cannot authenticate each other with Kerberos: use DigestLoginModule, or sslQuorum=true");
    }
    options.merge(module.options);
  }
  return options;
}

Result<env::TlsOptions> DeriveQuorumTls(const std::map<std::string, std::string>& learner,
                                        const std::map<std::string, std::string>& server) {
  constexpr std::string_view kUserOption = "user_";
  if (!learner.contains("username") || !learner.contains("password"))
    return Status::InvalidArgument("the learners' section of the JAAS file needs a username and a password");
  const std::pair own_login(learner.at("username"), learner.at("password"));
  ASSIGN_OR_RETURN(const KeyPairPem own, DeriveCertificate(own_login.first, own_login.second));

  std::string trusted;
  std::size_t user_count = 0;
  for (const auto& [option, password] : server) {
    if (!option.starts_with(kUserOption)) continue;
    if (++user_count > kQuorumUsersMax)
      return Status::InvalidArgument("the servers' section of the JAAS file may have at most 16 users");
    const std::pair login(option.substr(kUserOption.size()), password);
    ASSIGN_OR_RETURN(const KeyPairPem derived, login == own_login ? own : DeriveCertificate(login.first, password));
    trusted += derived.certificate;
  }
  if (trusted.empty()) return Status::InvalidArgument("the servers' section of the JAAS file has no user_NAME");

  env::TlsOptions tls;
  ASSIGN_OR_RETURN(tls.certificate_file, env::MemoryFileWith(own.certificate + own.key));
  ASSIGN_OR_RETURN(tls.ca_file, env::MemoryFileWith(trusted));
  tls.key_file = tls.certificate_file;
  tls.only_tls13 = true;
  tls.hosts = env::TlsOptions::Hosts::kNobody;
  return tls;
}

// Returns true if sslQuorum admits only the hosts of the members, so that a password would add little.
bool AdmitsOnlyMembers(const AuthSettings& auth) {
  return auth.quorum_tls && auth.verify_member_hosts && !auth.quorum_port_unification &&
         auth.quorum_tls->asks == env::TlsOptions::Asks::kInsists;
}

Status UseQuorumPasswords(Properties& properties, AuthSettings* auth) {
  const auto section = [&properties](const std::string& role, const char* default_name) {
    return properties.Take("quorum.auth." + role + ".saslLoginContext").value_or(default_name);
  };
  ASSIGN_OR_RETURN(const auto learner, ReadDigestOptions(properties, section("learner", "QuorumLearner")));
  ASSIGN_OR_RETURN(const auto server, ReadDigestOptions(properties, section("server", "QuorumServer")));
  if (AdmitsOnlyMembers(*auth)) {
    auth->quorum_warning = "quorum.auth has no effect: the members verify each other's certificates and hosts";
    return Status::Ok();
  }

  if (auth->quorum_tls)
    auth->quorum_warning = "the stores of ssl.quorum are not used: the passwords of quorum.auth protect the peer links";
  ASSIGN_OR_RETURN(auth->quorum_tls, DeriveQuorumTls(learner, server));
  auth->verify_member_hosts = false;
  return Status::Ok();
}

}  // namespace

void ReadQuorumAuth(Properties& properties, AuthSettings* auth) {
  const bool enabled = TakeEnabled(properties, kQuorumSaslKey);
  for (const char* key : {"quorum.auth.learnerRequireSasl", "quorum.auth.serverRequireSasl"}) {
    if (TakeEnabled(properties, key) && !enabled) properties.Refuse(key, "it needs quorum.auth.enableSasl=true");
  }
  for (const auto& [key, value] : properties.all()) {
    if (key.starts_with("quorum.auth.")) properties.Take(key);
  }

  const Status used = enabled ? UseQuorumPasswords(properties, auth) : Status::Ok();
  if (!used.ok()) properties.Refuse(kQuorumSaslKey, used.message());
}

}  // namespace quorate::server::zookeeper
