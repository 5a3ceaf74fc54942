// Access: who may come to ZooKeeper's port, and how they show it: schemes, SASL and TLS, by ZooKeeper's keys. The files
// that these name are read with them, so that --check-config finds what is wrong there.
//
// Made by ReadSettings. No thread rule. A key that asks for protection which there is not is refused, never ignored.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "env/posix/host_port.h"
#include "env/posix/tls_context.h"
#include "frontend/sasl/mechanisms.h"
#include "node/config/zookeeper/properties.h"

namespace quorate::server::zookeeper {

struct AuthSettings {
  SaslMechanism sasl;                          // may be empty
  std::optional<env::HostPort> listen_secure;  //
  bool port_unification = false;               // the addresses in the clear take TLS too
  std::shared_ptr<env::TlsContext> tls;        // for both; else null
  std::optional<env::TlsOptions> quorum_tls;   // sslQuorum
  bool verify_member_hosts = false;            // their certificates, against the member list
};

// Also sets the schemes and super users of `options`.
AuthSettings ReadAuthSettings(Properties& properties, frontend::zookeeper::Options* options);

// Lays sslQuorum over what the --peer-* flags have said.
Status SetQuorumTls(const AuthSettings& auth, env::TlsOptions* peers);

// Whether its value must be kept out of everything that is printed.
bool IsSecretKey(std::string_view key);
// The value of --zookeeper, to be printed.
std::string RedactSecrets(std::string_view list);

// Parts of ReadAccess.
SaslMechanism ReadSasl(Properties& properties, bool required);
void ReadTls(Properties& properties, AuthSettings* auth);
// Takes a switch that is off by default.
bool TakeEnabled(Properties& properties, std::string_view key);
// What people have written there.
Result<std::string> ReadPlainTextFile(const std::string& path);

}  // namespace quorate::server::zookeeper
