// Formats and parses the ids of transactions that include SQL databases, and the names of their branches. A branch is
// one database's share of a transaction.
//
// A transaction id starts with its creation time, as in "1766327211123-4f2a9c". XA names a branch by a format id, a
// global id and a qualifier. PostgreSQL names it by one string, for which psycopg2 and pgjdbc use the form
// FORMAT_base64(global)_base64(qualifier). All Quorate branches have the format id kXaFormat, which distinguishes them
// from the branches of other programs.
//
// The parsers return nullopt for malformed or foreign names. The functions may be called from any thread.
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

// An id is 13 digits of Unix time in milliseconds, a dash, and 1 to 22 letters, digits, '-' or '_'.
std::string MakeTransactionId(std::uint64_t wall_ms, std::uint64_t random);
// Returns the creation time in `id`, or nullopt if `id` is not a valid transaction id.
std::optional<std::uint64_t> IdTimeMs(std::string_view id);
// A database name has 1 to kDatabaseNameMax letters, digits, '-', '_' or '.'.
bool IsDatabaseName(std::string_view name);

struct BranchName {
  std::string service;  // The id of the ledger that decides: 16 hexadecimal digits.
  std::string transaction;
  std::uint32_t attempt = 1;
  std::string database;
  auto operator<=>(const BranchName&) const = default;
};

// Returns 16 hexadecimal digits that identify a transaction's content, to detect a reused id. It is not cryptographic.
std::string DigestOf(std::string_view content);

std::string XaGlobalId(const BranchName& branch);    // XA's gtrid. The qualifier (bqual) is the database name.
std::string PostgresName(const BranchName& branch);  // The name to pass to PREPARE TRANSACTION.
std::optional<BranchName> ParseXaName(std::int64_t format, std::string_view global, std::string_view qualifier);
std::optional<BranchName> ParsePostgresName(std::string_view name);

}  // namespace quorate::txn
