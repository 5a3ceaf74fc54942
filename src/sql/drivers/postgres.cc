#include <libpq-fe.h>
#include <poll.h>
#include <quorate/postgresql.h>
#include <sys/socket.h>

#include <cstdlib>
#include <utility>

#include "sql/drivers/database.h"

namespace quorate::drivers {
namespace {

struct FreeConnection {
  void operator()(PGconn* connection) const { PQfinish(connection); }
};
struct FreeResult {
  void operator()(PGresult* result) const { PQclear(result); }
};
using Connection = std::unique_ptr<PGconn, FreeConnection>;
using Rows = std::unique_ptr<PGresult, FreeResult>;

std::string TrimTrailingSpace(std::string text) {
  while (!text.empty() && (text.back() == '\n' || text.back() == ' ')) text.pop_back();
  return text;
}

Result<Connection> Connect(const DatabaseConfig& config, const DatabaseHost& host) {
  std::vector<const char*> names;
  std::vector<const char*> values;
  const auto add = [&](const char* name, const std::string& value) {
    if (value.empty()) return;
    names.push_back(name);
    values.push_back(value.c_str());
  };
  const std::string port = host.port == 0 ? "" : std::to_string(host.port);
  const std::string timeout = std::to_string(kTimeoutSeconds);
  const std::string name = "quorate";
  const std::string encoding = "UTF8";  // Of the steps file. The server converts the text or rejects it.
  const std::string verify = config.ca_file.empty() ? "" : "verify-full";
  // TCP keepalives detect a server that disappears without closing the connection.
  const std::string keepalive = "2";
  add("host", host.name);
  add("port", port);
  add("user", config.user);
  add("password", config.password);
  add("dbname", config.database);
  add("sslrootcert", config.ca_file);
  add("sslcert", config.cert_file);
  add("sslkey", config.key_file);
  add("sslmode", verify);
  add("connect_timeout", timeout);
  add("keepalives_idle", keepalive);
  add("keepalives_interval", keepalive);
  add("keepalives_count", keepalive);
  add("application_name", name);
  add("client_encoding", encoding);
  names.push_back(nullptr);
  values.push_back(nullptr);
  Connection connection(PQconnectdbParams(names.data(), values.data(), 0));
  if (connection == nullptr) return Status::ResourceExhausted("no memory for a connection");
  if (PQstatus(connection.get()) != CONNECTION_OK)
    return Status::Unavailable(TrimTrailingSpace(PQerrorMessage(connection.get())));
  return connection;
}

// Returns the last result of the pending query. It needs its own timeout: a frozen server enforces no statement
// timeout, while its kernel still answers keepalives.
Result<Rows> Receive(PGconn* connection, int timeout_seconds) {
  const auto abort_connection = [connection](const char* message) {
    ::shutdown(PQsocket(connection), SHUT_RDWR);
    return Status::Unavailable(message);
  };
  for (Rows last;;) {
    while (PQisBusy(connection) == 1) {
      pollfd socket{PQsocket(connection), POLLIN, 0};
      if (::poll(&socket, 1, timeout_seconds * 1'000) == 0) return abort_connection("it did not answer");
      if (PQconsumeInput(connection) == 0) return Status::Unavailable(TrimTrailingSpace(PQerrorMessage(connection)));
    }
    Rows next(PQgetResult(connection));
    if (next == nullptr) return last;
    if (const ExecStatusType status = PQresultStatus(next.get()); status == PGRES_COPY_IN || status == PGRES_COPY_OUT)
      return abort_connection("a step has no STDIN or STDOUT to COPY with");
    if (PQresultStatus(next.get()) == PGRES_PIPELINE_SYNC) return next;
    last = std::move(next);
  }
}

bool Send(PGconn* connection, const Statement& statement) {
  std::vector<const char*> values;
  values.reserve(statement.parameters.size());
  for (const Parameter& value : statement.parameters) values.push_back(value.text.c_str());
  return PQsendQueryParams(connection, statement.sql.c_str(), static_cast<int>(values.size()), nullptr, values.data(),
                           nullptr, nullptr, 0) == 1;
}

Result<Rows> ReceiveRows(PGconn* connection, int timeout_seconds) {
  Result<Rows> rows = Receive(connection, timeout_seconds);
  if (!rows.ok()) return rows;
  const ExecStatusType status = PQresultStatus(rows->get());
  if (status == PGRES_TUPLES_OK || status == PGRES_COMMAND_OK || status == PGRES_EMPTY_QUERY) return rows;
  const std::string message = TrimTrailingSpace(PQerrorMessage(connection));
  if (PQstatus(connection) != CONNECTION_OK) return Status::Unavailable(message);
  const char* const code = PQresultErrorField(rows->get(), PG_DIAG_SQLSTATE);
  if (code != nullptr && std::string_view(code) == "42704") return Status::NotFound(message);  // No such branch.
  return Status::FailedPrecondition(message);
}

Result<Rows> RunQuery(PGconn* connection, const Statement& statement, int timeout_seconds = kTimeoutSeconds) {
  if (!Send(connection, statement)) return Status::Unavailable(TrimTrailingSpace(PQerrorMessage(connection)));
  return ReceiveRows(connection, timeout_seconds);
}

// Statements such as COMMIT PREPARED take no parameters, so names must be quoted on the client.
std::string QuoteLiteral(PGconn* connection, const std::string& text) {
  char* const quoted = PQescapeLiteral(connection, text.data(), text.size());
  std::string copy = quoted == nullptr ? "''" : quoted;
  PQfreemem(quoted);
  return copy;
}
std::string QuoteIdentifier(PGconn* connection, const std::string& name) {
  char* const quoted = PQescapeIdentifier(connection, name.data(), name.size());
  std::string copy = quoted == nullptr ? "\"\"" : quoted;
  PQfreemem(quoted);
  return copy;
}

// Runs `statement` as `role` (a quoted name), and leaves the session's role as it was.
//
// COMMIT PREPARED cannot run in a transaction block, so SET LOCAL is no option. A pooler in transaction mode could hand
// the server connection to an application between a SET ROLE and its RESET ROLE. A pooler does so only after the server
// has answered a Sync message. All statements therefore go in one pipeline, and the only Sync follows RESET ROLE.
//
// After an error the caller must close the connection. The pooler then closes its busy server connection, too.
Status RunAsRole(PGconn* connection, const std::string& role, const std::string& statement) {
  const auto connection_error = [connection] {
    return Status::Unavailable(TrimTrailingSpace(PQerrorMessage(connection)));
  };
  const std::string grant_hint = ": say there GRANT " + role + " TO " + QuoteIdentifier(connection, PQuser(connection));
  const std::string set_role = "SET ROLE " + role;
  if (PQenterPipelineMode(connection) != 1) return connection_error();
  for (const std::string& text : std::vector<std::string>{"BEGIN", set_role, "COMMIT", statement, "RESET ROLE"}) {
    if (!Send(connection, {text}) || PQsendFlushRequest(connection) != 1 || PQflush(connection) != 0)
      return connection_error();
    const Status status = ReceiveRows(connection, kTimeoutSeconds).status();
    if (text == set_role && status.code() == StatusCode::kFailedPrecondition)
      return Status::FailedPrecondition(status.message() + grant_hint);
    RETURN_IF_ERROR(status);
  }
  if (PQpipelineSync(connection) != 1) return connection_error();
  RETURN_IF_ERROR(Receive(connection, kTimeoutSeconds).status());
  return PQexitPipelineMode(connection) == 1 ? Status::Ok() : connection_error();
}

// A standby lists no prepared transactions, although its primary holds them.
Status CheckNotStandby(const PGresult* in_recovery) {
  if (PQntuples(in_recovery) > 0 && PQgetvalue(in_recovery, 0, 0)[0] == 'f') return Status::Ok();
  return Status::Unavailable("the server is a standby: add the primary to `host` in the file of databases");
}

class PostgresSession final : public Session {
 public:
  PostgresSession(Connection connection, int timeout_seconds)
      : connection_(std::move(connection)), timeout_seconds_(timeout_seconds), branch_(connection_.get()) {}

  quorate::Database& branch() override { return branch_; }

  // The server reports each change of application_name, and undoes SET LOCAL when the transaction ends. So the name
  // shows without a query that the transaction is the same. A query would make a later SET TRANSACTION fail.
  DatabaseAnswer Start(const Branch& name) override {
    DatabaseAnswer start_result = Session::Start(name);
    if (start_result.word != DatabaseAnswer::Word::kYes) return start_result;
    original_application_name_ = ApplicationName();
    const Result<Rows> marker_result =
        RunQuery(connection_.get(), {"SET LOCAL application_name = '" + std::string(kMarker) + "'"});
    return marker_result.ok() ? start_result
                              : DatabaseAnswer{DatabaseAnswer::Word::kNo, marker_result.status().message()};
  }

  Result<std::uint64_t> Execute(const Statement& statement) override {
    ASSIGN_OR_RETURN(const Rows rows, RunQuery(connection_.get(), statement, timeout_seconds_));
    const std::string_view tag = PQcmdStatus(rows.get());
    // ROLLBACK TO SAVEPOINT has the same tag as ROLLBACK AND CHAIN, and COMMIT AND CHAIN leaves a transaction open.
    if (tag == "ROLLBACK" && ApplicationName() == original_application_name_)
      return Status::FailedPrecondition("a statement has rolled the transaction back");
    if (tag == "COMMIT" || PQtransactionStatus(connection_.get()) != PQTRANS_INTRANS) {
      remaining_changes_ = "the statements before this one, which ran " + std::string(tag) + ": " + statement.sql;
      return Status::FailedPrecondition("a statement has ended the transaction");
    }
    return std::uint64_t{std::strtoull(PQcmdTuples(rows.get()), nullptr, 10)};
  }

  std::string RollBack() override {
    (void)branch_.RollBack()();
    return remaining_changes_;
  }

 private:
  static constexpr std::string_view kMarker = "quorate dtx run";

  std::string ApplicationName() const {
    const char* const name = PQparameterStatus(connection_.get(), "application_name");
    return name == nullptr ? "" : name;
  }

  const Connection connection_;
  const int timeout_seconds_;
  PostgreSql branch_;
  std::string original_application_name_;  // application_name before the transaction; a step may set its own inside.
  std::string remaining_changes_;
};

class Postgres final : public Database {
 public:
  explicit Postgres(DatabaseConfig config) : config_(std::move(config)) {}

  Result<std::vector<std::string>> FindConfigProblems() override {
    ASSIGN_OR_RETURN(
        const Rows rows,
        Run({"SELECT name, setting FROM pg_settings WHERE name IN ('max_prepared_transactions', 'fsync')", {}}));
    std::vector<std::string> problems;
    for (int i = 0; i < PQntuples(rows.get()); ++i) {
      const std::string_view name = PQgetvalue(rows.get(), i, 0);
      const std::string_view value = PQgetvalue(rows.get(), i, 1);
      if (name == "fsync" && value == "off")
        problems.emplace_back("fsync is off, so prepared transactions may be lost: set fsync = on in postgresql.conf");
      if (name == "max_prepared_transactions" && value == "0") {
        problems.emplace_back(
            "prepared transactions are disabled: set max_prepared_transactions = 100 in postgresql.conf and restart "
            "PostgreSQL");
      }
    }
    return problems;
  }

  Result<std::vector<txn::PreparedBranch>> ListPrepared() override {
    // Lists only this database, because a branch can be ended only over a connection to its own database.
    // The same query checks the server's role, because a pooler may send each query to another server.
    ASSIGN_OR_RETURN(const Rows rows,
                     Run({"SELECT pg_is_in_recovery(), gid, NULLIF(owner, current_user) FROM (SELECT) one "
                          "LEFT JOIN pg_prepared_xacts ON database = current_database()"}));
    if (Status primary = CheckNotStandby(rows.get()); !primary.ok()) {
      connection_.reset();
      return primary;
    }
    std::vector<txn::PreparedBranch> prepared;
    for (int i = 0; i < PQntuples(rows.get()) && PQgetisnull(rows.get(), i, 1) == 0; ++i) {
      const std::string raw = PQgetvalue(rows.get(), i, 1);
      prepared.push_back({raw, PQgetvalue(rows.get(), i, 2), txn::ParsePostgresName(raw)});
    }
    return prepared;
  }

  Status EndBranch(const txn::PreparedBranch& branch, bool commit) override {
    RETURN_IF_ERROR(EnsureConnected());
    const std::string sql =
        (commit ? "COMMIT PREPARED " : "ROLLBACK PREPARED ") + QuoteLiteral(connection_.get(), branch.raw_name);
    if (branch.owner.empty()) return Run({sql}).status();
    // Only the role that prepared a branch may end it.
    Status status = RunAsRole(connection_.get(), QuoteIdentifier(connection_.get(), branch.owner), sql);
    if (!status.ok()) connection_.reset();
    return status;
  }

  Result<std::unique_ptr<Session>> OpenSession(int timeout_seconds) override {
    ASSIGN_OR_RETURN(Connection connection, FindPrimary());
    return std::unique_ptr<Session>(std::make_unique<PostgresSession>(std::move(connection), timeout_seconds));
  }

 private:
  Result<Connection> FindPrimary() {
    return ConnectToPrimary(config_.hosts, &primary_, [this](const DatabaseHost& host) -> Result<Connection> {
      Result<Connection> connection = Connect(config_, host);
      if (!connection.ok()) return connection;
      ASSIGN_OR_RETURN(const Rows in_recovery, RunQuery(connection->get(), {"SELECT pg_is_in_recovery()"}));
      RETURN_IF_ERROR(CheckNotStandby(in_recovery.get()));
      return connection;
    });
  }

  Status EnsureConnected() {
    if (connection_ != nullptr) return Status::Ok();
    ASSIGN_OR_RETURN(connection_, FindPrimary());
    return Status::Ok();
  }

  // Sets nothing in the session: behind a pooler, applications share the server connection.
  Result<Rows> Run(const Statement& statement) {
    RETURN_IF_ERROR(EnsureConnected());
    Result<Rows> rows = RunQuery(connection_.get(), statement);
    if (!rows.ok() && rows.status().code() == StatusCode::kUnavailable) connection_.reset();
    return rows;
  }

  const DatabaseConfig config_;
  std::size_t primary_ = 0;  // An index into config_.hosts.
  Connection connection_;
};

}  // namespace

std::unique_ptr<Database> MakePostgres(DatabaseConfig config) {
  return std::make_unique<Postgres>(std::move(config));
}

}  // namespace quorate::drivers
