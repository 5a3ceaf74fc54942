// The mechanisms of SASL that ZooKeeper has. They say who a client is and protect nothing that follows: TLS does that.
//
// Made by sasl_settings, before the server has threads; exchanges run on the port's thread. Invariants:
//  1. A client is who it has proved to be. Whom it asks to act for counts for nothing.
//  2. Errors go to the log: they hold no password, and only printable characters of what a client has sent.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "frontend/zookeeper/options.h"

namespace quorate::server::zookeeper {

using frontend::zookeeper::SaslExchange;
using SaslMechanism = std::function<std::unique_ptr<SaslExchange>()>;

// RFC 2831.
using PasswordsByUser = std::map<std::string, std::string>;
SaslMechanism MakeDigestMd5Mechanism(PasswordsByUser passwords);

// RFC 4752, by the machine's MIT Kerberos, which is loaded now. The server never speaks to the KDC.
struct KerberosOptions {
  std::string keytab;
  std::string principal;    // "*": any of the keytab's
  std::string config_file;  // krb5.conf; empty: the machine's
  // From names of the default realm only: another realm's "admin" is somebody else.
  bool remove_host = false, remove_realm = false;
};
Result<SaslMechanism> MakeKerberosMechanism(const KerberosOptions& options);

}  // namespace quorate::server::zookeeper
