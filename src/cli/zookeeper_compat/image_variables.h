// Translates the environment variables of three ZooKeeper images into the lines of a zoo.cfg: the official image,
// Bitnami's and Confluent's. Keys that have no effect in Quorate are left out.
//
// A value stays one value: special characters are escaped, and a line break is an error. Any thread.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "base/result.h"

namespace quorate::cli::zookeeper {

using Variables = std::map<std::string, std::string, std::less<>>;  // Has no empty values.

struct ImageConfig {
  std::string lines;
  std::string myid;        // Empty if the variables give none.
  std::string jaas;        // The content of a JAAS file, or empty.
  std::string sasl_users;  // The users of clients in `jaas`, separated by commas.
};

std::string ValueOf(const Variables& variables, std::string_view name, std::string_view default_value = "");
// Returns the line "KEY=VALUE" of a zoo.cfg. `origin` names the value in an error.
Result<std::string> ConfigLine(std::string_view key, std::string_view value, std::string_view origin);

Result<ImageConfig> TranslateOfficial(const Variables& variables);
Result<ImageConfig> TranslateBitnami(const Variables& variables);
Result<ImageConfig> TranslateConfluent(const Variables& variables);

}  // namespace quorate::cli::zookeeper
