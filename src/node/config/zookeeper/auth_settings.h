// AuthSettings holds the authentication settings of the ZooKeeper port: schemes, SASL and TLS. They use ZooKeeper's
// configuration keys. The files that the keys name are read at the same time, so that --check-config reports errors in
// those files too.
//
// A key that requests an unsupported protection is rejected, never ignored. Errors are recorded in
// Properties::status().
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "coord/znode/types.h"
#include "env/posix/host_port.h"
#include "env/posix/tls_context.h"
#include "frontend/sasl/mechanisms.h"
#include "node/config/zookeeper/jaas.h"
#include "node/config/zookeeper/properties.h"

namespace quorate::server::zookeeper {

struct AuthSettings {
  SaslMechanism sasl;                          // Empty if SASL is not offered.
  std::optional<env::HostPort> listen_secure;  // From secureClientPort.
  std::vector<env::HostPort> more_secure;      // Further addresses of the TLS port.
  bool port_unification = false;               // The plaintext ports also accept TLS.
  std::shared_ptr<env::TlsContext> tls;        // Null unless one of the two options above is set.
  std::optional<env::TlsOptions> quorum_tls;   // From sslQuorum, or from the passwords of quorum.auth.
  bool quorum_port_unification = false;        // The peer port accepts connections with and without TLS.
  std::string quorum_warning;                  // Names a protection of the peer links that another one has replaced.
  bool verify_member_hosts = false;            // Check peer certificates against the members' hosts.
  coord::Acl initial_acl;                      // See server/zookeeper/initial_acl.h.
};

// Also sets the schemes and super users of `options`.
AuthSettings ReadAuthSettings(Properties& properties, frontend::zookeeper::Options* options);

// Merges the sslQuorum settings into `peers`, which holds the --peer-* flags. Fails if both enable TLS.
Status SetQuorumTls(const AuthSettings& auth, env::TlsOptions* peers);

// Returns true if the value of `key` must never be printed.
bool IsSecretKey(std::string_view key);
// Returns the --zookeeper value `list` with its secrets hidden, for printing.
std::string RedactSecrets(std::string_view list);

// Helpers of ReadAuthSettings(), defined in sasl_settings.cc, tls_settings.cc and quorum_auth.cc.
SaslMechanism ReadSasl(Properties& properties, bool required);
void ReadTls(Properties& properties, AuthSettings* auth);
void ReadQuorumAuth(Properties& properties, AuthSettings* auth);  // Call it after ReadTls().
// Returns the login modules of a section of the JAAS file, or none if the file lacks that section.
Result<std::vector<LoginModule>> ReadJaasSection(Properties& properties, const std::string& section);
// Consumes a boolean key that defaults to false, and returns its value.
bool TakeEnabled(Properties& properties, std::string_view key);

}  // namespace quorate::server::zookeeper
