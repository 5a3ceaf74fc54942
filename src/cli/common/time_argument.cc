#include "cli/common/time_argument.h"

#include <absl/strings/str_cat.h>
#include <re2/re2.h>

#include <array>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <optional>
#include <set>

#include "base/quantities.h"
#include "env/posix/posix_clock.h"

namespace quorate::cli {
namespace {

constexpr std::int64_t kNsPerSecond = 1'000'000'000;
constexpr std::int64_t kSecondsPerDay = 86'400;
constexpr std::int64_t kSecondsMax = 9'000'000'000;  // Nanoseconds since 1970 overflow soon after it.

// The parts of a time as it was written. A part that is missing is empty.
struct WrittenTime {
  std::string year, month, day, day_name, hour, minute, second, fraction, zone;
};

Status NotATime(std::string_view text) {
  return Status::InvalidArgument(
      absl::StrCat("\"", std::string(text),
                   "\" is not a time like 14:02, \"yesterday 23:58\", \"2026-11-25 14:02:11\", \"01:23:16 UTC\", "
                   "2026-11-25T14:02:11.007+01:00 or \"10m ago\". The only zone with a name is UTC"));
}

std::int64_t FractionToNs(std::string digits) {
  digits.resize(9, '0');
  return ParseLeadingInteger<std::int64_t>(digits);
}

std::optional<std::int64_t> ParseSecondsSince1970(const std::string& text) {
  std::int64_t seconds = 0;
  std::string fraction;
  if (!RE2::FullMatch(text, R"((\d+)(?:\.(\d*))?)", &seconds, &fraction) || seconds > kSecondsMax) return std::nullopt;
  return seconds * kNsPerSecond + FractionToNs(fraction);
}

// The result is a whole second, because the journal knows the revision at each of those.
std::optional<std::int64_t> ParseTimeAgo(std::string text, std::int64_t now_ns) {
  RE2::Replace(&text, " ago$", "");
  RE2::Replace(&text, R"(^(\d+) *(?:(s)ec(?:ond)?|(m)in(?:ute)?|(h)our|(d)ay)s?$)", R"(\1\2\3\4\5)");
  const Result<std::uint64_t> ago_ns = ParseDuration(text);
  if (!ago_ns.ok() || *ago_ns >= static_cast<std::uint64_t>(now_ns)) return std::nullopt;
  return (now_ns - static_cast<std::int64_t>(*ago_ns)) / kNsPerSecond * kNsPerSecond;
}

std::optional<WrittenTime> SplitTime(std::string text) {
  RE2::Replace(&text, R"(^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z$)", R"(\1-\2-\3T\4:\5:\6Z)");  // A backup's name.

  WrittenTime time;
  const bool matches =
      RE2::FullMatch(text,
                     R"((?i)(?:(?:(\d{4})-(\d\d?)-(\d\d?)|(today|yesterday))(?:T| +|$))?)"
                     R"((?:(\d\d?):(\d\d?)(?::(\d\d?)(?:[.,](\d*))?)?)? *(Z|UTC|GMT|[+-]\d\d(?::?\d\d)?)?)",
                     &time.year, &time.month, &time.day, &time.day_name, &time.hour, &time.minute, &time.second,
                     &time.fraction, &time.zone);
  if (!matches || (time.year.empty() && time.hour.empty())) return std::nullopt;
  return time;
}

std::int64_t LocalOffsetAt(std::time_t seconds) {
  std::tm parts{};
  localtime_r(&seconds, &parts);
  return parts.tm_gmtoff;
}

// Returns the seconds east of UTC, or nullopt if the offset is out of range.
std::optional<std::int64_t> OffsetOfZone(std::string zone) {
  if (zone[0] != '+' && zone[0] != '-') return 0;
  std::erase(zone, ':');
  const auto hours = ParseLeadingInteger<std::int64_t>(zone.substr(1, 2));
  const auto minutes = ParseLeadingInteger<std::int64_t>(zone.substr(3));
  if (hours > 23 || minutes > 59) return std::nullopt;
  return (zone[0] == '-' ? -60 : 60) * (60 * hours + minutes);
}

// Returns what a clock in the time's own zone shows, as seconds since 1970, or nullopt if there is no such reading.
// `clock_now` is what that clock shows now.
std::optional<std::int64_t> ClockReadingOf(const WrittenTime& time, std::int64_t clock_now, BareTime bare_day) {
  const auto number = [](const std::string& digits) { return ParseLeadingInteger<int>(digits); };
  if (number(time.hour) > 23 || number(time.minute) > 59 || number(time.second) > 60) return std::nullopt;
  const std::int64_t time_of_day = 3600 * number(time.hour) + 60 * number(time.minute) + number(time.second);

  if (time.year.empty()) {
    const std::int64_t today = clock_now - clock_now % kSecondsPerDay + time_of_day;
    const bool is_yet_to_come = time.day_name.empty() && bare_day == BareTime::kLatestPast && today > clock_now;
    const bool says_yesterday = time.day_name.size() == std::string_view("yesterday").size();
    return is_yet_to_come || says_yesterday ? today - kSecondsPerDay : today;
  }

  std::tm date{};
  date.tm_year = number(time.year) - 1900;
  date.tm_mon = number(time.month) - 1;
  date.tm_mday = number(time.day);
  const std::int64_t midnight = timegm(&date);
  const bool exists = date.tm_mon == number(time.month) - 1 && date.tm_mday == number(time.day);
  if (!exists) return std::nullopt;
  return midnight + time_of_day;
}

// Returns the instants at which the local clock shows `reading`. A change of the clocks makes them none, or two.
std::set<std::int64_t> InstantsOfLocalReading(std::int64_t reading) {
  std::set<std::int64_t> instants;
  for (const std::int64_t nearby : {reading - kSecondsPerDay, reading + kSecondsPerDay}) {
    const std::int64_t offset = LocalOffsetAt(nearby);
    if (LocalOffsetAt(reading - offset) == offset) instants.insert(reading - offset);
  }
  return instants;
}

}  // namespace

Result<std::int64_t> ParseRecentTime(std::string_view text, std::int64_t now_ns, BareTime day) {
  ::tzset();
  const std::string copy(text);
  if (const std::optional<std::int64_t> wall_ns = ParseSecondsSince1970(copy)) {
    constexpr std::int64_t kSecondsMin = 1'000'000'000;  // A smaller number may be a revision.
    if (*wall_ns / kNsPerSecond < kSecondsMin) return NotATime(text);
    return *wall_ns;
  }
  if (const std::optional<std::int64_t> wall_ns = ParseTimeAgo(copy, now_ns)) return *wall_ns;

  const std::optional<WrittenTime> time = SplitTime(copy);
  if (!time) return NotATime(text);
  const std::int64_t now = now_ns / kNsPerSecond;
  const std::optional<std::int64_t> offset = time->zone.empty() ? LocalOffsetAt(now) : OffsetOfZone(time->zone);
  if (!offset) return NotATime(text);
  const std::optional<std::int64_t> reading = ClockReadingOf(*time, now + *offset, day);
  if (!reading) return NotATime(text);

  const std::set<std::int64_t> instants =
      time->zone.empty() ? InstantsOfLocalReading(*reading) : std::set{*reading - *offset};
  if (instants.empty())
    return Status::InvalidArgument("\"" + copy + "\" does not exist here, because the clocks skipped it");
  const std::int64_t seconds = *instants.begin();
  if (seconds < 0 || seconds > kSecondsMax) return NotATime(text);
  if (instants.size() > 1) {
    return Status::InvalidArgument("\"" + copy + "\" is ambiguous, because the clocks repeated it: write " +
                                   FormatLocalTime(1000 * seconds) + " or " +
                                   FormatLocalTime(1000 * *instants.rbegin()));
  }
  return seconds * kNsPerSecond + FractionToNs(time->fraction);
}

Result<std::int64_t> ParseTime(std::string_view text) {
  if (const std::optional<std::int64_t> wall_ns = ParseSecondsSince1970(std::string(text))) return *wall_ns;
  return ParseRecentTime(text, env::PosixClock().WallNs());
}

std::string FormatLocalTime(std::int64_t wall_ms) {
  const std::time_t seconds = wall_ms / 1000;
  std::tm parts{};
  localtime_r(&seconds, &parts);

  std::array<char, 80> text{};
  const std::size_t length = std::strftime(text.data(), text.size(), "%Y-%m-%dT%H:%M:%S", &parts);
  const auto offset_minutes = static_cast<int>(std::abs(parts.tm_gmtoff) / 60);
  (void)std::snprintf(text.data() + length, text.size() - length, ".%03d%c%02d:%02d", static_cast<int>(wall_ms % 1000),
                      parts.tm_gmtoff < 0 ? '-' : '+', offset_minutes / 60, offset_minutes % 60);
  return text.data();
}

}  // namespace quorate::cli
