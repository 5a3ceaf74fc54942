// A database, and a statement for one, as the files have them (settings.h). For drivers/. Plain values.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace quorate::dtx {

struct DatabaseConfig {
  std::string name;  // in transactions
  std::string kind;  // "postgresql" or "mariadb"
  std::string host;  // a name, an address, or the folder or file of a socket
  std::uint16_t port = 0;
  std::string user;
  std::string password;
  std::string database;
  std::string ca_file;  // with it the server has to prove who it is
  std::string cert_file;
  std::string key_file;
};

struct Statement {
  std::string text;                     // with the database's own marks for parameters: $1 or ?
  std::vector<std::string> parameters;  // never part of the text
};

}  // namespace quorate::dtx
