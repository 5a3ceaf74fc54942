// Parses the two TOML files of `quorate dtx`: the list of databases, and the steps of one transaction.
// docs/guide/transactions.md has examples.
//
// For a mistake in a file, the functions return INVALID_ARGUMENT with the file, the line and a suggested fix. They
// block on file I/O. Any thread.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "quorate/transactions.pb.h"
#include "sql/steps/database_types.h"

namespace quorate::dtx {

Result<std::vector<DatabaseConfig>> ReadDatabases(const std::string& path);

struct Steps {
  quorate::v1::DecideRequest keys;  // With databases: the steps on keys in the ledger's space. The id is not set.
  struct DatabaseSteps {
    std::string database;
    std::vector<Statement> statements;  // In file order.
  };
  std::vector<DatabaseSteps> databases;  // One entry per database.
  struct SpaceSteps {
    quorate::v1::Part part;  // The auth token is not set.
    std::string user;
    std::string password;
  };
  std::vector<SpaceSteps> spaces;  // One entry per space.
};
// `default_space` applies to steps that name no space. If it is empty, they use the space that the endpoint serves.
Result<Steps> ReadSteps(const std::string& path, const std::vector<DatabaseConfig>& databases,
                        const std::string& default_space = {});
std::string SummarizeSteps(const Steps::SpaceSteps& space);  // Returns one line for display.

// Reads a secret from a file, and removes one trailing newline.
Result<std::string> ReadSecret(const std::string& path);

}  // namespace quorate::dtx
