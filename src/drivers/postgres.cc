#include <libpq-fe.h>
#include <poll.h>
#include <quorate/postgresql.h>
#include <sys/socket.h>

#include <utility>

#include "drivers/database.h"

namespace quorate::drivers {
namespace {

struct FreeConnection {
  void operator()(PGconn* connection) const { PQfinish(connection); }
};
struct FreeAnswer {
  void operator()(PGresult* answer) const { PQclear(answer); }
};
using Connection = std::unique_ptr<PGconn, FreeConnection>;
using Rows = std::unique_ptr<PGresult, FreeAnswer>;

std::string Trimmed(std::string text) {
  while (!text.empty() && (text.back() == '\n' || text.back() == ' ')) text.pop_back();
  return text;
}

Result<Connection> Connect(const DatabaseConfig& config) {
  std::vector<const char*> names;
  std::vector<const char*> values;
  const auto add = [&](const char* name, const std::string& value) {
    if (value.empty()) return;
    names.push_back(name);
    values.push_back(value.c_str());
  };
  const std::string port = config.port == 0 ? "" : std::to_string(config.port);
  const std::string patience = std::to_string(kPatienceSeconds);
  const std::string name = "quorate";
  const std::string verify = config.ca_file.empty() ? "" : "verify-full";
  // A server that has gone without a word is noticed, too.
  const std::string probe = "2";
  add("host", config.host);
  add("port", port);
  add("user", config.user);
  add("password", config.password);
  add("dbname", config.database);
  add("sslrootcert", config.ca_file);
  add("sslcert", config.cert_file);
  add("sslkey", config.key_file);
  add("sslmode", verify);
  add("connect_timeout", patience);
  add("keepalives_idle", probe);
  add("keepalives_interval", probe);
  add("keepalives_count", probe);
  add("application_name", name);
  names.push_back(nullptr);
  values.push_back(nullptr);
  Connection connection(PQconnectdbParams(names.data(), values.data(), 0));
  if (connection == nullptr) return Status::ResourceExhausted("no memory for a connection");
  if (PQstatus(connection.get()) != CONNECTION_OK)
    return Status::Unavailable(Trimmed(PQerrorMessage(connection.get())));
  return connection;
}

// The last answer to what was sent. A server that stands still keeps no timeout, and its kernel answers every probe.
Result<Rows> Receive(PGconn* connection, int patience_seconds) {
  const auto give_up = [connection](const char* why) {
    ::shutdown(PQsocket(connection), SHUT_RDWR);
    return Status::Unavailable(why);
  };
  for (Rows last;;) {
    while (PQisBusy(connection) == 1) {
      pollfd socket{PQsocket(connection), POLLIN, 0};
      if (::poll(&socket, 1, patience_seconds * 1'000) == 0) return give_up("it did not answer");
      if (PQconsumeInput(connection) == 0) return Status::Unavailable(Trimmed(PQerrorMessage(connection)));
    }
    Rows next(PQgetResult(connection));
    if (next == nullptr) return last;
    if (const ExecStatusType status = PQresultStatus(next.get()); status == PGRES_COPY_IN || status == PGRES_COPY_OUT)
      return give_up("a step has no STDIN or STDOUT to COPY with");
    last = std::move(next);
  }
}

Result<Rows> Ask(PGconn* connection, const Statement& statement, int patience_seconds = kPatienceSeconds) {
  std::vector<const char*> values;
  values.reserve(statement.parameters.size());
  for (const std::string& value : statement.parameters) values.push_back(value.c_str());
  if (PQsendQueryParams(connection, statement.text.c_str(), static_cast<int>(values.size()), nullptr, values.data(),
                        nullptr, nullptr, 0) == 0) {
    return Status::Unavailable(Trimmed(PQerrorMessage(connection)));
  }
  Result<Rows> rows = Receive(connection, patience_seconds);
  if (!rows.ok()) return rows;
  const ExecStatusType status = PQresultStatus(rows->get());
  if (status == PGRES_TUPLES_OK || status == PGRES_COMMAND_OK || status == PGRES_EMPTY_QUERY) return rows;
  const std::string why = Trimmed(PQerrorMessage(connection));
  if (PQstatus(connection) != CONNECTION_OK) return Status::Unavailable(why);
  const char* const code = PQresultErrorField(rows->get(), PG_DIAG_SQLSTATE);
  if (code != nullptr && std::string_view(code) == "42704") return Status::NotFound(why);  // no such prepared one
  return Status::FailedPrecondition(why);
}

// Statements that take no parameters, such as PREPARE TRANSACTION: names are quoted here.
std::string Quoted(PGconn* connection, const std::string& text) {
  char* const quoted = PQescapeLiteral(connection, text.data(), text.size());
  std::string copy = quoted == nullptr ? "''" : quoted;
  PQfreemem(quoted);
  return copy;
}
std::string QuotedName(PGconn* connection, const std::string& name) {
  char* const quoted = PQescapeIdentifier(connection, name.data(), name.size());
  std::string copy = quoted == nullptr ? "\"\"" : quoted;
  PQfreemem(quoted);
  return copy;
}

class PostgresSession final : public Session {
 public:
  PostgresSession(Connection connection, int patience_seconds)
      : connection_(std::move(connection)), patience_seconds_(patience_seconds), branch_(connection_.get()) {}

  quorate::Database& branch() override { return branch_; }
  Status Execute(const Statement& statement) override {
    return Ask(connection_.get(), statement, patience_seconds_).status();
  }

 private:
  const Connection connection_;
  const int patience_seconds_;
  PostgreSql branch_;
};

class Postgres final : public Database {
 public:
  explicit Postgres(DatabaseConfig config) : config_(std::move(config)) {}

  Result<std::vector<std::string>> Obstacles() override {
    const Result<Rows> rows =
        Run({"SELECT name, setting FROM pg_settings WHERE name IN ('max_prepared_transactions', 'fsync')", {}});
    if (!rows.ok()) return rows.status();
    std::vector<std::string> obstacles;
    for (int i = 0; i < PQntuples(rows->get()); ++i) {
      const std::string_view name = PQgetvalue(rows->get(), i, 0);
      const std::string_view value = PQgetvalue(rows->get(), i, 1);
      if (name == "fsync" && value == "off")
        obstacles.emplace_back("fsync is off, so what it prepares may be lost: set fsync = on in postgresql.conf");
      if (name == "max_prepared_transactions" && value == "0") {
        obstacles.emplace_back(
            "it prepares no transactions: set max_prepared_transactions = 100 in postgresql.conf and restart it");
      }
    }
    return obstacles;
  }

  Result<std::vector<txn::Prepared>> ListPrepared() override {
    // Those of other databases of the same server can only be ended over a connection to them.
    const Result<Rows> rows = Run({"SELECT gid, owner FROM pg_prepared_xacts WHERE database = current_database()", {}});
    if (!rows.ok()) return rows.status();
    std::vector<txn::Prepared> prepared;
    for (int i = 0; i < PQntuples(rows->get()); ++i) {
      const std::string raw = PQgetvalue(rows->get(), i, 0);
      prepared.push_back({raw, PQgetvalue(rows->get(), i, 1), txn::ParsePostgresName(raw)});
    }
    return prepared;
  }

  Status End(const txn::Prepared& branch, bool commit) override {
    Status connected = Run({"SELECT 1", {}}).status();
    if (!connected.ok()) return connected;
    // Only who prepared it may end it.
    const std::string owner = QuotedName(connection_.get(), branch.owner);
    if (Status role = Run({"SET ROLE " + owner, {}}).status(); !role.ok()) {
      if (connection_ == nullptr) return role;
      return Status::FailedPrecondition(role.message() + ": say there GRANT " + owner + " TO " +
                                        QuotedName(connection_.get(), PQuser(connection_.get())));
    }
    Status ended =
        Run({(commit ? "COMMIT PREPARED " : "ROLLBACK PREPARED ") + Quoted(connection_.get(), branch.raw), {}})
            .status();
    if (connection_ != nullptr) (void)Run({"RESET ROLE", {}});
    return ended;
  }

  Result<std::unique_ptr<Session>> Open(int patience_seconds) override {
    Result<Connection> connection = Connect(config_);
    if (!connection.ok()) return connection.status();
    return std::unique_ptr<Session>(std::make_unique<PostgresSession>(*std::move(connection), patience_seconds));
  }

 private:
  Result<Rows> Run(const Statement& statement) {
    if (connection_ == nullptr) {
      Result<Connection> connection = Connect(config_);
      if (!connection.ok()) return connection.status();
      connection_ = *std::move(connection);
      const std::string patience = std::to_string(kPatienceSeconds) + "s";
      if (Result<Rows> set = Ask(connection_.get(), {"SET statement_timeout = '" + patience + "'", {}}); !set.ok()) {
        connection_.reset();
        return set.status();
      }
    }
    Result<Rows> rows = Ask(connection_.get(), statement);
    if (!rows.ok() && rows.status().code() == StatusCode::kUnavailable) connection_.reset();
    return rows;
  }

  const DatabaseConfig config_;
  Connection connection_;
};

}  // namespace

std::unique_ptr<Database> MakePostgres(DatabaseConfig config) {
  return std::make_unique<Postgres>(std::move(config));
}

}  // namespace quorate::drivers
