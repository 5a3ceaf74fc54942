#include "agent/config/ca_directory.h"

#include <filesystem>

#include "env/keys/memory_file.h"
#include "env/posix/text_file.h"
#include "toolkit/consul/config_tree.h"

namespace quorate::cli::consul {

Result<std::string> BundleCaDirectory(const std::string& directory) {
  ASSIGN_OR_RETURN(const std::vector<std::string> files, ListConfigDirectory(directory));
  std::string bundle;
  for (const std::string& file : files) {
    if (std::error_code ignored; !std::filesystem::is_regular_file(file, ignored)) continue;
    ASSIGN_OR_RETURN(const std::string text, env::ReadTextFile(file));
    if (text.find("-----BEGIN CERTIFICATE-----") != std::string::npos) bundle.append(text) += '\n';
  }
  if (bundle.empty()) return Status::InvalidArgument(directory + " contains no certificate");
  return env::MemoryFileWith(bundle);
}

}  // namespace quorate::cli::consul
