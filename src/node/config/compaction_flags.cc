#include "node/config/compaction_flags.h"

#include <charconv>
#include <cstdint>
#include <string_view>

#include "base/quantities.h"
#include "base/time_units.h"

namespace quorate::server {
namespace {

using host::CompactionPolicy;

constexpr std::uint64_t kRetentionMax = 3650 * 24 * kHour;

}  // namespace

Result<CompactionPolicy> ParseCompactionPolicy(const std::string& mode, const std::string& retention) {
  const bool periodic = mode == "periodic";
  if (!periodic && mode != "revision") {
    return Status::InvalidArgument("--auto-compaction-mode: \"" + mode + "\" is neither periodic nor revision");
  }
  if (!periodic) {
    const std::string_view digits = Trim(retention);
    std::uint64_t number = 0;
    const auto [rest, error] = std::from_chars(digits.data(), digits.data() + digits.size(), number);
    if (error != std::errc() || rest != digits.data() + digits.size()) {
      return Status::InvalidArgument("--auto-compaction-retention: \"" + retention +
                                     "\" is not a number of revisions, which --auto-compaction-mode revision requires");
    }
    return number == 0 ? CompactionPolicy{} : CompactionPolicy{CompactionPolicy::Mode::kRevision, number};
  }
  const Result<std::uint64_t> duration = ParseDuration(retention, kHour);
  if (!duration.ok() || *duration > kRetentionMax) {
    return Status::InvalidArgument("--auto-compaction-retention: \"" + retention +
                                   "\" is neither a number of hours nor a time like 30m or 10h, at most ten years");
  }
  return *duration == 0 ? CompactionPolicy{} : CompactionPolicy{CompactionPolicy::Mode::kPeriodic, *duration};
}

}  // namespace quorate::server
