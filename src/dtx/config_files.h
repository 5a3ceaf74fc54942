// The two files that people write for transactions: which databases there are, and the steps of one
// transaction. Both are TOML; docs/guide/transactions.md has examples.
//
// Pure but for reading the files. INVALID_ARGUMENT names file and line, and what to write instead.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "dtx/database_types.h"
#include "quorate/transactions.pb.h"

namespace quorate::dtx {

Result<std::vector<DatabaseConfig>> ReadDatabases(const std::string& path);

struct Steps {
  quorate::v1::DecideRequest keys;  // with databases: those of the space that has the ledger; no id yet
  struct DatabaseSteps {
    std::string database;
    std::vector<Statement> statements;  // in the order of the file
  };
  std::vector<DatabaseSteps> databases;  // each once
  struct SpaceSteps {
    quorate::v1::Part part;  // no token yet
    std::string user;
    std::string password;
  };
  std::vector<SpaceSteps> spaces;  // each once
};
// `own`: the space of steps that name none; empty: the port's.
Result<Steps> ReadSteps(const std::string& path, const std::vector<DatabaseConfig>& databases,
                        const std::string& default_space = {});
std::string SummarizeSteps(const Steps::SpaceSteps& space);  // one line for people

// A secret of its own file, without the line end behind it.
Result<std::string> ReadSecret(const std::string& path);

}  // namespace quorate::dtx
