// A database, and a statement for one, as the files have them (settings.h). For drivers/. Plain values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace quorate::dtx {

struct DatabaseHost {
  std::string name;        // a name, an address, or the folder or file of a socket
  std::uint16_t port = 0;  // 0: the database's default
};

struct DatabaseConfig {
  std::string name;                 // in transactions
  std::string kind;                 // "postgresql" or "mariadb"
  std::vector<DatabaseHost> hosts;  // the primary is one of them
  std::string user;
  std::string password;
  std::string database;
  std::string ca_file;  // with it the server has to prove who it is
  std::string cert_file;
  std::string key_file;
};

struct Parameter {
  enum class Type : std::uint8_t { kText, kInteger, kDecimal, kBoolean };
  Type type = Type::kText;
  std::string text;  // a number has its exact digits, a boolean is "true" or "false"
};

struct Statement {
  std::string sql;                                  // with the database's own marks for parameters: $1 or ?
  std::vector<Parameter> parameters = {};           // never part of the text
  std::optional<std::uint64_t> expected_rows = {};  // the number of rows that it must match
};

}  // namespace quorate::dtx
