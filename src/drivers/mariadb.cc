#include <mysql.h>
#include <quorate/mariadb.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "drivers/database.h"

namespace quorate::drivers {
namespace {

constexpr unsigned kUnknownXid = 1397;        // XAER_NOTA
constexpr unsigned kWroteNothing = 1402;      // XA_RBROLLBACK: the server has dropped such a branch
constexpr unsigned kConnectionErrors = 2000;  // and above: of the client library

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

Status StatusOf(unsigned code, const char* why) {
  if (code >= kConnectionErrors && code < 3000) return Status::Unavailable(why);
  return code == kUnknownXid ? Status::NotFound(why) : Status::FailedPrecondition(why);
}

Result<Connection> Connect(const DatabaseConfig& config, int patience_seconds = kPatienceSeconds) {
  Connection connection(mysql_init(nullptr));
  if (connection == nullptr) return Status::ResourceExhausted("no memory for a connection");
  const auto patience = static_cast<unsigned>(patience_seconds);
  for (const mysql_option option : {MYSQL_OPT_CONNECT_TIMEOUT, MYSQL_OPT_READ_TIMEOUT, MYSQL_OPT_WRITE_TIMEOUT})
    mysql_optionsv(connection.get(), option, &patience);
  if (!config.ca_file.empty()) {
    const my_bool verify = 1;
    mysql_optionsv(connection.get(), MYSQL_OPT_SSL_CA, config.ca_file.c_str());
    mysql_optionsv(connection.get(), MYSQL_OPT_SSL_VERIFY_SERVER_CERT, &verify);
  }
  if (!config.cert_file.empty()) mysql_optionsv(connection.get(), MYSQL_OPT_SSL_CERT, config.cert_file.c_str());
  if (!config.key_file.empty()) mysql_optionsv(connection.get(), MYSQL_OPT_SSL_KEY, config.key_file.c_str());
  const bool socket = config.host.starts_with('/');
  if (mysql_real_connect(connection.get(), socket ? nullptr : config.host.c_str(), config.user.c_str(),
                         config.password.c_str(), config.database.c_str(), config.port,
                         socket ? config.host.c_str() : nullptr, 0) == nullptr) {
    return Status::Unavailable(mysql_error(connection.get()));
  }
  return connection;
}

Result<Rows> Ask(MYSQL* connection, const std::string& text) {
  if (mysql_real_query(connection, text.data(), text.size()) != 0)
    return StatusOf(mysql_errno(connection), mysql_error(connection));
  Rows rows(mysql_store_result(connection));
  if (rows == nullptr && mysql_field_count(connection) != 0)
    return StatusOf(mysql_errno(connection), mysql_error(connection));
  return rows;
}

class MariaDbSession final : public Session {
 public:
  explicit MariaDbSession(Connection connection) : connection_(std::move(connection)), branch_(connection_.get()) {}

  quorate::Database& branch() override { return branch_; }

  Status Execute(const Statement& statement) override {
    const std::unique_ptr<MYSQL_STMT, FreeStatement> prepared(mysql_stmt_init(connection_.get()));
    if (prepared == nullptr) return Status::ResourceExhausted("no memory for a statement");
    const auto failed = [&prepared] {
      return StatusOf(mysql_stmt_errno(prepared.get()), mysql_stmt_error(prepared.get()));
    };
    if (mysql_stmt_prepare(prepared.get(), statement.text.data(), statement.text.size()) != 0) return failed();
    if (mysql_stmt_param_count(prepared.get()) != statement.parameters.size()) {
      return Status::InvalidArgument("the statement has " + std::to_string(mysql_stmt_param_count(prepared.get())) +
                                     " marks (?) and " + std::to_string(statement.parameters.size()) + " parameters");
    }
    std::vector<MYSQL_BIND> binds(statement.parameters.size());
    for (std::size_t i = 0; i < binds.size(); ++i) {
      std::memset(&binds[i], 0, sizeof binds[i]);
      binds[i].buffer_type = MYSQL_TYPE_STRING;
      binds[i].buffer = const_cast<char*>(statement.parameters[i].data());
      binds[i].buffer_length = statement.parameters[i].size();
    }
    if (!binds.empty() && mysql_stmt_bind_param(prepared.get(), binds.data()) != 0) return failed();
    if (mysql_stmt_execute(prepared.get()) != 0) return failed();
    mysql_stmt_free_result(prepared.get());
    return Status::Ok();
  }

 private:
  const Connection connection_;
  quorate::MariaDb branch_;
};

class MariaDb final : public Database {
 public:
  explicit MariaDb(DatabaseConfig config) : config_(std::move(config)) {}

  Result<std::vector<std::string>> Obstacles() override {
    const Result<Rows> rows =
        Run("SHOW GLOBAL VARIABLES WHERE Variable_name IN ('innodb_flush_log_at_trx_commit', 'wsrep_on')");
    if (!rows.ok()) return rows.status();
    std::vector<std::string> obstacles;
    while (const MYSQL_ROW row = mysql_fetch_row(rows->get())) {
      const std::string_view name = row[0];
      const std::string_view value = row[1];
      if (name == "wsrep_on" && value == "ON")
        obstacles.emplace_back("it is a Galera cluster, which has no XA transactions");
      if (name == "innodb_flush_log_at_trx_commit" && value != "1") {
        obstacles.emplace_back(
            "what it prepares may be lost: set innodb_flush_log_at_trx_commit = 1 below [mariadb] in my.cnf");
      }
    }
    return obstacles;
  }

  Result<std::vector<txn::Prepared>> ListPrepared() override {
    const Result<Rows> rows = Run("XA RECOVER");
    if (!rows.ok()) return rows.status();
    std::vector<txn::Prepared> prepared;
    while (const MYSQL_ROW row = mysql_fetch_row(rows->get())) {
      const unsigned long* const lengths = mysql_fetch_lengths(rows->get());
      const std::int64_t format = std::strtoll(row[0], nullptr, 10);
      const std::size_t global = std::strtoul(row[1], nullptr, 10);
      const std::string_view data(row[3], lengths[3]);
      if (global > data.size()) continue;
      const std::string_view qualifier = data.substr(global);
      prepared.push_back({quorate::MariaDb::XaName(data.substr(0, global), qualifier, format), "",
                          txn::ParseXaName(format, data.substr(0, global), qualifier)});
      // Two databases of one server see the same list: each ends its own.
      if (prepared.back().name && prepared.back().name->database != config_.name) prepared.pop_back();
    }
    return prepared;
  }

  Status End(const txn::Prepared& branch, bool commit) override {
    const Status ended = Run((commit ? "XA COMMIT " : "XA ROLLBACK ") + branch.raw).status();
    return connection_ != nullptr && mysql_errno(connection_.get()) == kWroteNothing ? Status::Ok() : ended;
  }

  Result<std::unique_ptr<Session>> Open(int patience_seconds) override {
    Result<Connection> connection = Connect(config_, patience_seconds);
    if (!connection.ok()) return connection.status();
    return std::unique_ptr<Session>(std::make_unique<MariaDbSession>(*std::move(connection)));
  }

 private:
  Result<Rows> Run(const std::string& text) {
    if (connection_ == nullptr) {
      Result<Connection> connection = Connect(config_);
      if (!connection.ok()) return connection.status();
      connection_ = *std::move(connection);
    }
    Result<Rows> rows = Ask(connection_.get(), text);
    if (!rows.ok() && rows.status().code() == StatusCode::kUnavailable) connection_.reset();
    return rows;
  }

  const DatabaseConfig config_;
  Connection connection_;
};

}  // namespace

std::unique_ptr<Database> MakeMariaDb(DatabaseConfig config) {
  return std::make_unique<MariaDb>(std::move(config));
}

}  // namespace quorate::drivers
