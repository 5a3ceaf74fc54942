#include "agent/config/reported_version.h"

#include <unistd.h>

#include <cstdlib>

#include "base/quantities.h"
#include "env/posix/text_file.h"
#include "node/config/consul_settings.h"

namespace quorate::cli::consul {
namespace {

constexpr char kVersionVariable[] = "QUORATE_CONSUL_VERSION";
constexpr char kVersionFile[] = "/etc/quorate/consul-version";

Result<std::string> ParseReportedVersion(std::string_view text, const std::string& origin) {
  text = Trim(text);
  if (text.starts_with('v')) text.remove_prefix(1);
  if (!server::consul::IsConsulVersion(text))
    return Status::InvalidArgument(origin + " must hold a version like 1.21.4");
  return std::string(text);
}

}  // namespace

Result<std::string> ReportedConsulVersion() {
  const char* const variable = std::getenv(kVersionVariable);
  if (variable != nullptr && *variable != '\0') return ParseReportedVersion(variable, kVersionVariable);
  if (::access(kVersionFile, F_OK) != 0) return std::string(frontend::consul::kConsulVersion);

  ASSIGN_OR_RETURN(const std::string text, env::ReadTextFile(kVersionFile));
  return ParseReportedVersion(text, kVersionFile);
}

}  // namespace quorate::cli::consul
