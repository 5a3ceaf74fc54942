// Parses a JAAS file, in which ZooKeeper's operators list the SASL users or name a Kerberos keytab:
//
//   Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_bob="secret"; };
//
// Error messages never quote the file, because any word in it may be a password.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quorate::server::zookeeper {

struct LoginModule {
  std::string name;  // The Java class name.
  std::map<std::string, std::string> options;
};

// Returns the value of a Java system property, or nullopt if it is not set.
using FindJavaProperty = std::function<std::optional<std::string>(const std::string& name)>;

// Returns the login modules of `section`, or none if the section is missing. `file` is used only in error messages. A
// syntax error returns INVALID_ARGUMENT with a message that starts with "FILE:LINE". As in Java, ${NAME} in a
// value stands for a system property.
Result<std::vector<LoginModule>> ParseJaas(std::string_view text, const std::string& file, std::string_view section,
                                           const FindJavaProperty& find_property);

}  // namespace quorate::server::zookeeper
