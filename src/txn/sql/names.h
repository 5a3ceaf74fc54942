// Names of transactions over databases, and of their branches, as databases and programs write them.
//
// A transaction's id begins with the time at which it was made: "1766327211123-4f2a9c". A branch is one database's part
// of it. XA calls a branch by a format, a global part and a qualifier; PostgreSQL by one text, for which psycopg2 and
// pgjdbc have the form FORMAT_base64(global)_base64(qualifier). All that is ours has format kXaFormat, so branches of
// other programs are never taken for ours. Pure functions; garbage gives nothing.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quorate::txn {

inline constexpr std::int32_t kXaFormat = 0x5152;  // "QR"
inline constexpr std::size_t kTransactionIdMax = 36;
inline constexpr std::size_t kDatabaseNameMax = 32;
inline constexpr std::uint32_t kAttemptsMax = 99;

// Milliseconds since 1970, a dash, then 1 to 22 letters, digits, '-' or '_'.
std::string MakeTransactionId(std::uint64_t wall_ms, std::uint64_t random);
// When it was made; nothing: it is no id.
std::optional<std::uint64_t> IdTimeMs(std::string_view id);
// Letters, digits, '-', '_' and '.'.
bool IsDatabaseName(std::string_view name);

struct BranchName {
  std::string service;  // of the store that decides: 16 hexadecimal digits
  std::string transaction;
  std::uint32_t attempt = 1;
  std::string database;
  auto operator<=>(const BranchName&) const = default;
};

// 16 hexadecimal digits that tell what is to be decided from anything else. No secret hangs on it.
std::string DigestOf(std::string_view content);

std::string XaGlobalId(const BranchName& branch);    // XA's gtrid; the qualifier, bqual, is the database
std::string PostgresName(const BranchName& branch);  // what PREPARE TRANSACTION takes
std::optional<BranchName> ParseXaName(std::int64_t format, std::string_view global, std::string_view qualifier);
std::optional<BranchName> ParsePostgresName(std::string_view name);

}  // namespace quorate::txn
