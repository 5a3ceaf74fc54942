#include "cli/common/action.h"

#include <filesystem>

namespace quorate::cli {

std::string SelfPath() {
  std::error_code error;
  const std::filesystem::path path = std::filesystem::read_symlink("/proc/self/exe", error);
  return error ? "quorate" : path.string();
}

}  // namespace quorate::cli
