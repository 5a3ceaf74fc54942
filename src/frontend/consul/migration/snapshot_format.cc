#include "frontend/consul/migration/snapshot_format.h"

#include <utility>

#include "base/codec.h"
#include "base/time_units.h"

namespace quorate::frontend::consul::migration {
namespace {

// A time consists of a version, the seconds since the year 1, nanoseconds, and the zone's offset. All are big-endian.
constexpr std::uint64_t kSecondsBefore1970 = 62'135'596'800;
constexpr std::string_view kUtcOffset = "\xff\xff";
constexpr std::size_t kNanosecondBytes = 4;

}  // namespace

std::string EncodeGoTime(std::int64_t wall_ns) {
  const auto since_1970_ns = static_cast<std::uint64_t>(wall_ns);
  Writer out;
  out.Put8(1);
  out.PutOrdered64(kSecondsBefore1970 + since_1970_ns / kSecond);
  for (std::size_t byte = kNanosecondBytes; byte > 0; --byte)
    out.Put8(static_cast<std::uint8_t>(since_1970_ns % kSecond >> 8 * (byte - 1)));
  return std::move(out).Take().append(kUtcOffset);
}

std::optional<std::int64_t> DecodeGoTime(std::string_view bytes) {
  Reader in(bytes);
  in.Get8();  // The versions differ only in the offset, which does not change the moment.
  const std::uint64_t seconds = in.GetOrdered64();
  std::uint64_t nanoseconds = 0;
  for (std::size_t byte = 0; byte < kNanosecondBytes; ++byte) nanoseconds = nanoseconds << 8 | in.Get8();
  if (!in.ok() || nanoseconds >= kSecond) return std::nullopt;

  if (seconds < kSecondsBefore1970) return 0;
  if (seconds - kSecondsBefore1970 >= INT64_MAX / kSecond) return std::nullopt;
  return static_cast<std::int64_t>((seconds - kSecondsBefore1970) * kSecond + nanoseconds);
}

}  // namespace quorate::frontend::consul::migration
