#include "sql/service/drivers_process.h"

#include <unistd.h>

#include <filesystem>

namespace quorate::server {

std::string DriversExecutablePath() {
  const std::filesystem::path sibling = std::filesystem::path(OwnExecutablePath()).replace_filename("quorate-drivers");
  return access(sibling.c_str(), X_OK) == 0 ? sibling.string() : "quorate-drivers";
}

ChildProcess::Options DriversProcessOptions(const std::vector<std::string>& arguments) {
  // The drivers are a separate package, which may be upgraded later. Those of 0.9.0 accept the value only after "=".
  ChildProcess::Options options{
      .command = {DriversExecutablePath(), "recover", "--with-parent=" + std::to_string(getpid())},
      .name = "quorate-drivers",
      .topic = "databases",
      .consequence = "abandoned transactions are not resolved",
      .note_if_missing = " (it is a separate package)"};
  options.command.insert(options.command.end(), arguments.begin(), arguments.end());
  return options;
}

}  // namespace quorate::server
