#include "txn/sql/names.h"

#include <algorithm>

#include "base/base64.h"
#include "base/hex.h"
#include "base/quantities.h"

namespace quorate::txn {
namespace {

constexpr std::size_t kTimeDigits = 13;  // Enough until the year 2286.
constexpr std::size_t kServiceDigits = 16;

bool IsIdCharacter(char c) {
  return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '-' || c == '_';
}

}  // namespace

std::string MakeTransactionId(std::uint64_t wall_ms, std::uint64_t random) {
  constexpr std::string_view kDigits = "0123456789abcdefghijklmnopqrstuvwxyz";
  std::string time = std::to_string(wall_ms);
  time.insert(0, time.size() < kTimeDigits ? kTimeDigits - time.size() : 0, '0');
  std::string tail;
  for (; tail.empty() || random != 0; random /= kDigits.size()) tail += kDigits[random % kDigits.size()];
  return time + "-" + tail;
}

std::optional<std::uint64_t> IdTimeMs(std::string_view id) {
  if (id.size() < kTimeDigits + 2 || id.size() > kTransactionIdMax || id[kTimeDigits] != '-') return std::nullopt;
  if (!std::all_of(id.begin(), id.end(), IsIdCharacter) ||
      !std::all_of(id.begin(), id.begin() + kTimeDigits, [](char c) { return c >= '0' && c <= '9'; })) {
    return std::nullopt;
  }
  return ParseInteger<std::uint64_t>(id.substr(0, kTimeDigits));
}

bool IsDatabaseName(std::string_view name) {
  return !name.empty() && name.size() <= kDatabaseNameMax &&
         std::all_of(name.begin(), name.end(), [](char c) { return IsIdCharacter(c) || c == '.'; });
}

std::string DigestOf(std::string_view content) {
  std::uint64_t hash = 14695981039346656037u;  // FNV-1a
  for (const char byte : content) hash = (hash ^ static_cast<unsigned char>(byte)) * 1099511628211u;
  return Hex(hash, 16);
}

std::string XaGlobalId(const BranchName& branch) {
  return branch.service + ":" + branch.transaction + ":" + std::to_string(branch.attempt);
}

std::string PostgresName(const BranchName& branch) {
  std::string name = std::to_string(kXaFormat) + "_";
  AppendBase64(XaGlobalId(branch), &name);
  name += '_';
  AppendBase64(branch.database, &name);
  return name;
}

std::optional<BranchName> ParseXaName(std::int64_t format, std::string_view global, std::string_view qualifier) {
  if (format != kXaFormat || global.size() < kServiceDigits + 2 || global[kServiceDigits] != ':') return std::nullopt;
  const std::size_t last = global.rfind(':');
  if (last <= kServiceDigits || !IsDatabaseName(qualifier)) return std::nullopt;
  const std::string_view id = global.substr(kServiceDigits + 1, last - kServiceDigits - 1);
  const auto attempt = ParseInteger<std::uint32_t>(global.substr(last + 1));
  if (!IdTimeMs(id) || !attempt || *attempt < 1 || *attempt > kAttemptsMax) return std::nullopt;
  BranchName branch{std::string(global.substr(0, kServiceDigits)), std::string(id), *attempt, std::string(qualifier)};
  // Accept only the canonical spelling. A branch with attempt "01" would be ended under a name that does not exist.
  if (XaGlobalId(branch) != global) return std::nullopt;
  return branch;
}

std::optional<BranchName> ParsePostgresName(std::string_view name) {
  const std::size_t first = name.find('_');
  const std::size_t second = first == std::string_view::npos ? first : name.find('_', first + 1);
  if (second == std::string_view::npos) return std::nullopt;
  const auto format = ParseInteger<std::int64_t>(name.substr(0, first));
  std::string global;
  std::string qualifier;
  std::string error;
  if (!format || !DecodeBase64(name.substr(first + 1, second - first - 1), &global, &error) ||
      !DecodeBase64(name.substr(second + 1), &qualifier, &error)) {
    return std::nullopt;
  }
  auto branch = ParseXaName(*format, global, qualifier);
  return branch && PostgresName(*branch) == name ? branch : std::nullopt;
}

}  // namespace quorate::txn
