#include "cli/common/node_profile.h"

#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>

namespace quorate::cli {

std::string FindNodeProfile() {
  // Another user's file in the current directory could send this user's data elsewhere.
  std::error_code ignored;
  const std::filesystem::path local = std::filesystem::absolute(kUnpackagedNodeDirectory, ignored) / kNodeProfileName;
  if (struct stat found{}; ::stat(local.c_str(), &found) == 0 && found.st_uid == ::geteuid()) return local;

  const std::filesystem::path packaged = std::filesystem::path(kPackagedNodeDirectory) / kNodeProfileName;
  return ::access(packaged.c_str(), R_OK) == 0 ? packaged.string() : "";
}

}  // namespace quorate::cli
