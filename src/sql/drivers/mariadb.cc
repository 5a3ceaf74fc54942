#include <mysql.h>
#include <quorate/mariadb.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "sql/drivers/database.h"

namespace quorate::drivers {
namespace {

constexpr unsigned kUnknownXid = 1397;            // XAER_NOTA
constexpr unsigned kBranchRolledBack = 1402;      // XA_RBROLLBACK: the server has already rolled the branch back.
constexpr unsigned kFirstClientErrorCode = 2000;  // Codes 2000 to 2999 come from the client library.

struct FreeConnection {
  void operator()(MYSQL* connection) const { mysql_close(connection); }
};
struct FreeRows {
  void operator()(MYSQL_RES* rows) const { mysql_free_result(rows); }
};
struct FreeStatement {
  void operator()(MYSQL_STMT* statement) const { mysql_stmt_close(statement); }
};
using Connection = std::unique_ptr<MYSQL, FreeConnection>;
using Rows = std::unique_ptr<MYSQL_RES, FreeRows>;

Status MySqlErrorToStatus(unsigned code, const char* message) {
  if (code >= kFirstClientErrorCode && code < 3000) return Status::Unavailable(message);
  return code == kUnknownXid ? Status::NotFound(message) : Status::FailedPrecondition(message);
}

Result<Connection> Connect(const DatabaseConfig& config, const DatabaseHost& host, int timeout_seconds) {
  Connection connection(mysql_init(nullptr));
  if (connection == nullptr) return Status::ResourceExhausted("no memory for a connection");
  const auto timeout = static_cast<unsigned>(timeout_seconds);
  for (const mysql_option option : {MYSQL_OPT_CONNECT_TIMEOUT, MYSQL_OPT_READ_TIMEOUT, MYSQL_OPT_WRITE_TIMEOUT})
    mysql_optionsv(connection.get(), option, &timeout);
  mysql_optionsv(connection.get(), MYSQL_SET_CHARSET_NAME, "utf8mb4");  // The encoding of the steps file.
  if (!config.ca_file.empty()) {
    const my_bool verify = 1;
    mysql_optionsv(connection.get(), MYSQL_OPT_SSL_CA, config.ca_file.c_str());
    mysql_optionsv(connection.get(), MYSQL_OPT_SSL_VERIFY_SERVER_CERT, &verify);
  }
  if (!config.cert_file.empty()) mysql_optionsv(connection.get(), MYSQL_OPT_SSL_CERT, config.cert_file.c_str());
  if (!config.key_file.empty()) mysql_optionsv(connection.get(), MYSQL_OPT_SSL_KEY, config.key_file.c_str());
  const bool is_socket = host.name.starts_with('/');
  // With CLIENT_FOUND_ROWS an UPDATE counts the rows that it matches, as in PostgreSQL.
  if (mysql_real_connect(connection.get(), is_socket ? nullptr : host.name.c_str(), config.user.c_str(),
                         config.password.c_str(), config.database.c_str(), host.port,
                         is_socket ? host.name.c_str() : nullptr, CLIENT_FOUND_ROWS) == nullptr) {
    return Status::Unavailable(mysql_error(connection.get()));
  }
  return connection;
}

Result<Rows> RunQuery(MYSQL* connection, const std::string& sql) {
  if (mysql_real_query(connection, sql.data(), sql.size()) != 0)
    return MySqlErrorToStatus(mysql_errno(connection), mysql_error(connection));
  Rows rows(mysql_store_result(connection));
  if (rows == nullptr && mysql_field_count(connection) != 0)
    return MySqlErrorToStatus(mysql_errno(connection), mysql_error(connection));
  return rows;
}

// Returns the last column of the first row, or an empty string if there is none or it is NULL.
Result<std::string> QueryValue(MYSQL* connection, const std::string& sql) {
  ASSIGN_OR_RETURN(const Rows rows, RunQuery(connection, sql));
  const MYSQL_ROW row = rows == nullptr ? nullptr : mysql_fetch_row(rows.get());
  const char* const value = row == nullptr ? nullptr : row[mysql_num_fields(rows.get()) - 1];
  return std::string(value == nullptr ? "" : value);
}

// A replica may lag behind its primary, and ending a branch on a replica would break replication.
Status CheckIsPrimary(MYSQL* connection) {
  ASSIGN_OR_RETURN(const std::string read_only, QueryValue(connection, "SELECT @@read_only"));
  if (read_only == "0" || read_only == "OFF") return Status::Ok();
  return Status::Unavailable(
      "the server is a standby (read_only is on): add the primary to `host` in the file of databases");
}

Result<Connection> FindPrimary(const DatabaseConfig& config, std::size_t* primary, int timeout_seconds) {
  return ConnectToPrimary(config.hosts, primary, [&](const DatabaseHost& host) -> Result<Connection> {
    Result<Connection> connection = Connect(config, host, timeout_seconds);
    if (connection.ok()) RETURN_IF_ERROR(CheckIsPrimary(connection->get()));
    return connection;
  });
}

// MariaDB calculates in floating point if an operand is text, so numbers are bound with their types. `integer` is the
// buffer for an integer or a boolean.
MYSQL_BIND Bind(const Parameter& parameter, long long* integer) {
  using Type = Parameter::Type;
  MYSQL_BIND bind{};
  if (parameter.type == Type::kInteger || parameter.type == Type::kBoolean) {
    *integer = parameter.text == "true" ? 1 : std::strtoll(parameter.text.c_str(), nullptr, 10);
    bind.buffer_type = MYSQL_TYPE_LONGLONG;
    bind.buffer = integer;
  } else {
    bind.buffer_type = parameter.type == Type::kDecimal ? MYSQL_TYPE_NEWDECIMAL : MYSQL_TYPE_STRING;
    bind.buffer = const_cast<char*>(parameter.text.data());
    bind.buffer_length = parameter.text.size();
  }
  return bind;
}

class MariaDbSession final : public Session {
 public:
  MariaDbSession(Connection connection, std::string non_transactional_tables)
      : connection_(std::move(connection)),
        non_transactional_tables_(std::move(non_transactional_tables)),
        branch_(connection_.get()) {}

  quorate::Database& branch() override { return branch_; }

  Result<std::uint64_t> Execute(const Statement& statement) override {
    Result<std::uint64_t> rows = ExecutePrepared(statement);
    // A deadlock rolls the transaction back, and the warning comes with the failed statement.
    if (!rows.ok()) rolled_back_partly_ = branch_.WarnedOfPartialRollback();
    if (rows.ok() && (connection_->server_status & SERVER_STATUS_IN_TRANS) == 0)
      return Status::FailedPrecondition("a statement has ended the transaction: " + statement.sql);
    return rows;
  }

  std::string RollBack() override {
    const DatabaseAnswer answer = branch_.RollBack()();
    // A stored procedure or a compound statement can commit the branch, and then fail or start another.
    const Result<std::string> commits = QueryValue(connection_.get(), "SHOW SESSION STATUS LIKE 'Com\\_xa\\_commit'");
    if (commits.ok() && *commits != "0") return "the statements before the one that ran XA COMMIT";
    const bool rolled_back = answer.word == DatabaseAnswer::Word::kYes;
    const bool warned = !answer.why.empty() && answer.why != quorate::MariaDb::kEndedByProgram;
    const bool partial_rollback = rolled_back_partly_ || (rolled_back && warned);
    if (rolled_back && !partial_rollback) return {};
    const std::string& tables = non_transactional_tables_;
    if (partial_rollback)
      return "changes to non-transactional tables" + (tables.empty() ? "" : "; the database has " + tables);
    if (tables.empty()) return {};
    return "any changes to non-transactional tables (the connection was lost); the database has " + tables;
  }

 private:
  Result<std::uint64_t> ExecutePrepared(const Statement& statement) {
    const std::unique_ptr<MYSQL_STMT, FreeStatement> prepared(mysql_stmt_init(connection_.get()));
    if (prepared == nullptr) return Status::ResourceExhausted("no memory for a statement");
    const auto last_error = [&prepared] {
      return MySqlErrorToStatus(mysql_stmt_errno(prepared.get()), mysql_stmt_error(prepared.get()));
    };
    if (mysql_stmt_prepare(prepared.get(), statement.sql.data(), statement.sql.size()) != 0) return last_error();
    if (mysql_stmt_param_count(prepared.get()) != statement.parameters.size()) {
      return Status::InvalidArgument("the statement has " + std::to_string(mysql_stmt_param_count(prepared.get())) +
                                     " marks (?) and " + std::to_string(statement.parameters.size()) + " parameters");
    }
    std::vector<long long> integers(statement.parameters.size());
    std::vector<MYSQL_BIND> binds(statement.parameters.size());
    for (std::size_t i = 0; i < binds.size(); ++i) binds[i] = Bind(statement.parameters[i], &integers[i]);
    if (!binds.empty() && mysql_stmt_bind_param(prepared.get(), binds.data()) != 0) return last_error();
    if (mysql_stmt_execute(prepared.get()) != 0) return last_error();
    // An error can follow the first rows, or the first result set of a stored procedure.
    for (;;) {
      const bool has_rows = mysql_stmt_field_count(prepared.get()) != 0;
      if (has_rows && mysql_stmt_store_result(prepared.get()) != 0) return last_error();
      const std::uint64_t rows =
          has_rows ? mysql_stmt_num_rows(prepared.get()) : mysql_stmt_affected_rows(prepared.get());
      if (mysql_stmt_more_results(prepared.get()) == 0) return rows;
      mysql_stmt_free_result(prepared.get());
      if (mysql_stmt_next_result(prepared.get()) != 0) return last_error();
    }
  }

  const Connection connection_;
  const std::string non_transactional_tables_;
  bool rolled_back_partly_ = false;
  quorate::MariaDb branch_;
};

class MariaDb final : public Database {
 public:
  explicit MariaDb(DatabaseConfig config) : config_(std::move(config)) {}

  Result<std::vector<std::string>> FindConfigProblems() override {
    ASSIGN_OR_RETURN(
        const Rows rows,
        Run("SHOW GLOBAL VARIABLES WHERE Variable_name IN ('innodb_flush_log_at_trx_commit', 'wsrep_on')"));
    std::vector<std::string> problems;
    while (const MYSQL_ROW row = mysql_fetch_row(rows.get())) {
      const std::string_view name = row[0];
      const std::string_view value = row[1];
      if (name == "wsrep_on" && value == "ON")
        problems.emplace_back("it is a Galera cluster, which has no XA transactions");
      if (name == "innodb_flush_log_at_trx_commit" && value != "1") {
        problems.emplace_back(
            "prepared transactions may be lost: set innodb_flush_log_at_trx_commit = 1 under [mysqld] in my.cnf");
      }
    }
    return problems;
  }

  Result<std::vector<txn::PreparedBranch>> ListPrepared() override {
    ASSIGN_OR_RETURN(const Rows rows, Run("XA RECOVER"));
    // A switchover demotes the primary without closing its connections.
    if (Status primary = CheckIsPrimary(connection_.get()); !primary.ok()) {
      connection_.reset();
      return primary;
    }
    std::vector<txn::PreparedBranch> prepared;
    while (const MYSQL_ROW row = mysql_fetch_row(rows.get())) {
      const unsigned long* const lengths = mysql_fetch_lengths(rows.get());
      const std::int64_t format = std::strtoll(row[0], nullptr, 10);
      const std::size_t gtrid_length = std::strtoul(row[1], nullptr, 10);
      const std::string_view data(row[3], lengths[3]);
      if (gtrid_length > data.size()) continue;
      const std::string_view qualifier = data.substr(gtrid_length);
      prepared.push_back({quorate::MariaDb::XaName(data.substr(0, gtrid_length), qualifier, format), "",
                          txn::ParseXaName(format, data.substr(0, gtrid_length), qualifier)});
      // XA RECOVER lists the whole server's branches. Skip those of other configured databases.
      if (prepared.back().name && prepared.back().name->database != config_.name) prepared.pop_back();
    }
    return prepared;
  }

  Status EndBranch(const txn::PreparedBranch& branch, bool commit) override {
    const Status status = Run((commit ? "XA COMMIT " : "XA ROLLBACK ") + branch.raw_name).status();
    return connection_ != nullptr && mysql_errno(connection_.get()) == kBranchRolledBack ? Status::Ok() : status;
  }

  Result<std::unique_ptr<Session>> OpenSession(int timeout_seconds) override {
    ASSIGN_OR_RETURN(Connection connection, FindPrimary(config_, &primary_, timeout_seconds));
    // Outside strict mode the server cuts or replaces values that a column cannot store, and only warns.
    RETURN_IF_ERROR(
        RunQuery(connection.get(), "SET SESSION sql_mode = CONCAT(@@sql_mode, ',STRICT_ALL_TABLES')").status());
    // The warning about a partial rollback names no table, and by then the server may be unreachable.
    ASSIGN_OR_RETURN(std::string tables,
                     QueryValue(connection.get(),
                                "SELECT GROUP_CONCAT(table_name, ' (', engine, ')' ORDER BY table_name SEPARATOR ', ') "
                                "FROM information_schema.tables JOIN information_schema.engines USING (engine) "
                                "WHERE table_schema = DATABASE() AND transactions = 'NO'"));
    return std::unique_ptr<Session>(std::make_unique<MariaDbSession>(std::move(connection), std::move(tables)));
  }

 private:
  Result<Rows> Run(const std::string& sql) {
    if (connection_ == nullptr) {
      ASSIGN_OR_RETURN(connection_, FindPrimary(config_, &primary_, kTimeoutSeconds));
    }
    Result<Rows> rows = RunQuery(connection_.get(), sql);
    if (!rows.ok() && rows.status().code() == StatusCode::kUnavailable) connection_.reset();
    return rows;
  }

  const DatabaseConfig config_;
  std::size_t primary_ = 0;  // An index into config_.hosts.
  Connection connection_;
};

}  // namespace

std::unique_ptr<Database> MakeMariaDb(DatabaseConfig config) {
  return std::make_unique<MariaDb>(std::move(config));
}

}  // namespace quorate::drivers
