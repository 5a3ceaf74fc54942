// Database: one that takes part in transactions with others. Recovery asks it what it holds prepared and ends that; a
// Session is the way of one transaction through it.
//
// Implemented by postgres.cc and mariadb.cc over the databases' own libraries. Everything blocks, for kPatienceSeconds
// at most where a database does not answer; one thread at a time for each object. Statuses have the database's words.
#pragma once

#include <quorate/transaction.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "dtx/database_values.h"
#include "txn/names.h"
#include "txn/recovery.h"

namespace quorate::drivers {

inline constexpr int kPatienceSeconds = 10;

using dtx::DatabaseConfig;
using dtx::Statement;

// Its own connection, for one transaction. What is not prepared is gone with it.
class Session {
 public:
  virtual ~Session() = default;
  virtual quorate::Database& branch() = 0;
  virtual Status Execute(const Statement& statement) = 0;
};

class Database {
 public:
  virtual ~Database() = default;
  // Why it cannot take part, each with what to change there; empty: it can.
  virtual Result<std::vector<std::string>> Obstacles() = 0;
  virtual Result<std::vector<txn::Prepared>> ListPrepared() = 0;
  // NOT_FOUND: it says that there is none, which only a later list can prove.
  virtual Status End(const txn::Prepared& branch, bool commit) = 0;
  // `patience_seconds`: for each statement, in the place of kPatienceSeconds.
  virtual Result<std::unique_ptr<Session>> Open(int patience_seconds) = 0;
};

std::unique_ptr<Database> MakePostgres(DatabaseConfig config);
std::unique_ptr<Database> MakeMariaDb(DatabaseConfig config);

}  // namespace quorate::drivers
