// Database is the driver interface for a SQL database that takes part in transactions. Recovery uses it to list and end
// prepared branches, and `quorate dtx run` uses a Session to run one branch. postgres.cc and mariadb.cc implement it
// with the databases' client libraries.
//
// All calls block. By default, they wait at most kTimeoutSeconds for each response. Errors carry the database's own
// message. Not thread-safe.
#pragma once

#include <quorate/transaction.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "sql/steps/database_types.h"
#include "txn/sql/names.h"
#include "txn/sql/recovery.h"

namespace quorate::drivers {

inline constexpr int kTimeoutSeconds = 10;

using dtx::DatabaseConfig;
using dtx::DatabaseHost;
using dtx::Parameter;
using dtx::Statement;

// Session runs one branch on its own connection. Destroying the Session rolls back the branch unless it is prepared.
class Session {
 public:
  virtual ~Session() = default;
  virtual quorate::Database& branch() = 0;
  // Starts the branch, and waits for the result.
  virtual DatabaseAnswer Start(const Branch& name) { return branch().Start(name)(); }
  // Returns the number of rows that the statement matched or returned. Fails if the statement has ended the
  // transaction.
  virtual Result<std::uint64_t> Execute(const Statement& statement) = 0;
  // Rolls the branch back. Returns a description of the changes that remain, or an empty string if there are none.
  virtual std::string RollBack() = 0;
};

class Database {
 public:
  virtual ~Database() = default;
  // Returns the server settings that prevent the database from taking part, each with its fix. Empty if there are none.
  virtual Result<std::vector<std::string>> FindConfigProblems() = 0;
  // Fails unless a primary answers. Recovery takes a list as proof that the branches missing from it have ended.
  virtual Result<std::vector<txn::PreparedBranch>> ListPrepared() = 0;
  // Commits or rolls back a prepared branch. NOT_FOUND does not prove that the branch has ended; only a later
  // ListPrepared does.
  virtual Status EndBranch(const txn::PreparedBranch& branch, bool commit) = 0;
  // `timeout_seconds` replaces kTimeoutSeconds for the session's statements.
  virtual Result<std::unique_ptr<Session>> OpenSession(int timeout_seconds) = 0;
};

// Tries the hosts in turn, starting at `*primary`, and stores the index of the first host that `connect` accepts there.
// `connect` must fail for a standby. If all hosts fail, the error has the reason of each.
template <class Connect>
auto ConnectToPrimary(const std::vector<DatabaseHost>& hosts, std::size_t* primary, const Connect& connect)
    -> decltype(connect(hosts.front())) {
  if (hosts.size() == 1) return connect(hosts.front());
  std::string reasons = "no listed host is a reachable primary";
  for (std::size_t attempt = 0; attempt < hosts.size(); ++attempt, *primary = (*primary + 1) % hosts.size()) {
    const DatabaseHost& host = hosts[*primary];
    auto connection = connect(host);
    if (connection.ok()) return connection;
    reasons += "; " + host.name + (host.port == 0 ? "" : ":" + std::to_string(host.port)) + ": " +
               connection.status().message();
  }
  return Status::Unavailable(reasons);
}

std::unique_ptr<Database> MakePostgres(DatabaseConfig config);
std::unique_ptr<Database> MakeMariaDb(DatabaseConfig config);

}  // namespace quorate::drivers
