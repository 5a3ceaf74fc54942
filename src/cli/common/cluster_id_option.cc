#include "cli/common/cluster_id_option.h"

#include <CLI/CLI.hpp>

#include "base/quantities.h"

namespace quorate::cli {

CLI::Option* AddClusterIdOption(CLI::App& command, const std::string& name, ClusterId* id, const std::string& help) {
  // This is no validator, because CLI11 silently ignores an environment variable that fails a validator.
  const auto parse = [name, id](const std::string& text) {
    id->value = ParseInteger<std::uint64_t>(Trim(text), 16).value_or(0);
    if (!*id) throw CLI::ValidationError(name, "a cluster id has 1 to 16 hexadecimal digits, and is not 0");
  };
  return command.add_option_function<std::string>(name, parse, help)->type_name("ID");
}

}  // namespace quorate::cli
