// The SASL mechanisms of the ZooKeeper protocol. They only authenticate a client; use TLS to protect the traffic that
// follows. Create the mechanisms before the server starts any threads. Exchanges run on the main thread.
//
// Invariants:
// 1. A client gets only the identity that it has proved. A requested authorization identity is ignored.
// 2. Errors are safe to log: they contain no password, and only printable characters of the client's input.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "frontend/sasl/principal_rules.h"
#include "frontend/zookeeper/options.h"

namespace quorate::server::zookeeper {

using frontend::zookeeper::SaslExchange;
// Creates the exchange for one connection.
using SaslMechanism = std::function<std::unique_ptr<SaslExchange>()>;

// DIGEST-MD5 (RFC 2831).
using PasswordsByUser = std::map<std::string, std::string>;
SaslMechanism MakeDigestMd5Mechanism(PasswordsByUser passwords);

// GSSAPI (RFC 4752). MakeKerberosMechanism loads the machine's MIT Kerberos library. The server never contacts the KDC.
struct KerberosOptions {
  std::string keytab;
  std::string principal;    // "*" accepts any principal in the keytab.
  std::string config_file;  // The path of krb5.conf. Empty means the system default.
  PrincipalRules rules;
  // These apply only to principals that a rule matches, because another realm's "admin" is a different user.
  bool remove_host = false, remove_realm = false;
};
Result<SaslMechanism> MakeKerberosMechanism(const KerberosOptions& options);

}  // namespace quorate::server::zookeeper
