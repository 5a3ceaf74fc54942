// Plain structs for the databases and SQL statements that config_files.h parses, and that the drivers in sql/drivers
// use.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace quorate::dtx {

struct DatabaseHost {
  std::string name;        // A host name, an IP address, or the directory or path of a Unix socket.
  std::uint16_t port = 0;  // Zero selects the database's default port.
};

struct DatabaseConfig {
  std::string name;                 // The name that transactions use for this database.
  std::string kind;                 // "postgresql" or "mariadb"
  std::vector<DatabaseHost> hosts;  // The servers that may be the primary.
  std::string user;
  std::string password;
  std::string database;
  std::string ca_file;  // If set, the server's certificate is verified.
  std::string cert_file;
  std::string key_file;
};

struct Parameter {
  enum class Type : std::uint8_t { kText, kInteger, kDecimal, kBoolean };
  Type type = Type::kText;
  std::string text;  // A number keeps its exact digits. A boolean is "true" or "false".
};

struct Statement {
  std::string sql;                                  // Uses the database's placeholders: $1 or ?.
  std::vector<Parameter> parameters = {};           // Bound separately, never inserted into `sql`.
  std::optional<std::uint64_t> expected_rows = {};  // If set, the statement must match this many rows.
};

}  // namespace quorate::dtx
