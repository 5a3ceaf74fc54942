#include "cli/common/lease_id.h"

#include <charconv>

namespace quorate::cli {

Result<std::int64_t> ParseLeaseId(std::string_view text) {
  std::int64_t lease = 0;
  const auto [stop, error] = std::from_chars(text.data(), text.data() + text.size(), lease, 16);
  if (error == std::errc() && stop == text.data() + text.size()) return lease;
  return Status::InvalidArgument("\"" + std::string(text) + "\": expected a lease id in hexadecimal");
}

}  // namespace quorate::cli
