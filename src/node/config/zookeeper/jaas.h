// A JAAS file, where ZooKeeper's operators keep the users of SASL and the name of a keytab:
//
//   Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_bob="secret"; };
//
// For sasl_settings. Thread rule: pure. No error quotes the file: any word of it may be a password.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quorate::server::zookeeper {

struct LoginModule {
  std::string name;  // of its class
  std::map<std::string, std::string> options;
};

// Those of one section; none if it is not there. INVALID_ARGUMENT begins with "FILE:LINE".
Result<std::vector<LoginModule>> ParseJaas(std::string_view text, const std::string& file, std::string_view section);

}  // namespace quorate::server::zookeeper
