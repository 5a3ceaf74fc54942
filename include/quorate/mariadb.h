// MariaDb lets a MariaDB or MySQL database take part in a Transaction (quorate/transaction.h), over your own libmariadb
// connection. Not thread-safe.
//
// This file is header-only, so that the client library does not depend on libmariadb. Build with `pkg-config --cflags
// --libs libmariadb`.
//
// Between Transaction::Begin and Commit, run your statements on the connection, but do not run BEGIN or COMMIT. If you
// run SET TRANSACTION READ ONLY just before Begin, the branch is read-only and skips the second phase.
//
// Guarantees:
// 1. No call waits for a response longer than the transaction's limit. After such a timeout, the connection is shut
//    down and cannot be used again.
// 2. The server closes a connection that stays idle in the transaction for longer than the limit. This matters because
//    recovery cannot end a prepared branch while its connection is open.
// 3. The session's own lock timeouts stay if they are shorter. All timeouts are restored when the transaction ends,
//    unless you pass Timeouts::kOfSession. MySQL has no timeout for idle transactions, so it ignores that argument.
#pragma once

#include <mysql.h>
#include <poll.h>
#include <quorate/transaction.h>
#include <sys/socket.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace quorate {

class MariaDb final : public Database {
 public:
  // RollBack's report if the program has run XA COMMIT or XA ROLLBACK.
  static constexpr char kEndedByProgram[] = "the program has ended the transaction, so its changes may remain";

  explicit MariaDb(MYSQL* connection, Timeouts timeouts = Timeouts::kOfTransaction)
      : connection_(connection), timeouts_(timeouts) {}

  Answer Start(const Branch& branch) override {
    limit_ = branch.limit;
    name_ = XaName(branch.xa_global, branch.xa_qualifier, branch.xa_format);
    const std::string start = "XA START " + name_;
    if (!KeepsTimeouts()) {
      return AskToStart(
          "SET @quorate_wait = @@wait_timeout, @quorate_lock = @@lock_wait_timeout, "
          "@quorate_row = @@innodb_lock_wait_timeout, " +
          TimeoutsWith("wait_timeout") + "; " + start);
    }
    const Session session{mysql_thread_id(connection_), limit_};
    if (session == set_) return AskToStart(start);
    // Unlike wait_timeout, these timeouts do not close a connection that is idle between transactions.
    // idle_write_transaction_timeout is cleared because it would take precedence.
    return [this, session,
            begun = AskToStart("SET SESSION idle_write_transaction_timeout = 0, " +
                               TimeoutsWith("idle_transaction_timeout") + "; " + start)] {
      DatabaseAnswer answer = begun();
      set_ = answer.word == Word::kYes ? session : Session();
      return answer;
    };
  }
  Answer Prepare() override {
    if (InTransaction()) with_program_ = false;
    if ((connection_->server_status & SERVER_STATUS_IN_TRANS_READONLY) == 0)
      return Ask("XA END " + name_ + "; XA PREPARE " + name_);
    return [ended = CommitAlone()] {  // The server rejects writes in a read-only transaction, so it can commit at once.
      DatabaseAnswer answer = ended();
      if (answer.word == Word::kYes) answer.word = Word::kOnlyRead;
      return answer;
    };
  }
  Answer Commit() override { return Ask(Restore() + "XA COMMIT " + name_); }
  Answer RollBack() override {
    DiscardUnreadResults();
    const bool left_transaction = std::exchange(with_program_, false) && !InTransaction();
    bool warned = mysql_errno(connection_) == kDeadlock && WarnedOfPartialRollback();
    bool gone = false;
    if (left_transaction) {  // After a deadlock, the server still knows the branch.
      gone = Ask("XA ROLLBACK " + name_)().word == Word::kNo && mysql_errno(connection_) == kUnknownBranch;
      warned = warned || WarnedOfPartialRollback();
    }
    return [this, warned, gone, ended = AskIgnoringErrors(Restore() + "XA END " + name_ + "; XA ROLLBACK " + name_)] {
      DatabaseAnswer answer = ended();
      if (answer.word == Word::kYes && (warned || (mysql_warning_count(connection_) > 0 && WarnedOfPartialRollback())))
        answer.why = "changes to non-transactional tables were not rolled back";
      if (gone) answer = {Word::kYes, kEndedByProgram};
      return answer;
    };
  }
  Answer CommitAlone() override {
    if (InTransaction()) with_program_ = false;
    return Ask(Restore() + "XA END " + name_ + "; XA COMMIT " + name_ + " ONE PHASE");
  }

  // Returns whether the last statement rolled the transaction back and left changes in a table without transactions,
  // such as a MyISAM, Aria or MEMORY table.
  bool WarnedOfPartialRollback() {
    if (Ask("SHOW WARNINGS")().word != Word::kYes) return false;
    MYSQL_RES* const warnings = mysql_store_result(connection_);
    if (warnings == nullptr) return false;
    bool warned = false;
    while (const MYSQL_ROW row = mysql_fetch_row(warnings)) warned = warned || row[1] == kIncompleteRollback;
    mysql_free_result(warnings);
    return warned;
  }

  // Formats an XID for XA statements. `global` and `qualifier` may contain any bytes.
  static std::string XaName(std::string_view global, std::string_view qualifier, std::int64_t format) {
    return Hex(global) + "," + Hex(qualifier) + "," + std::to_string(format);
  }

 private:
  using Word = DatabaseAnswer::Word;
  using Session = std::pair<unsigned long, std::chrono::milliseconds>;  // The server's connection id, and the limit.

  static constexpr unsigned kDeadlock = 1213;  // the server has rolled the transaction back
  static constexpr std::string_view kIncompleteRollback = "1196";
  static constexpr unsigned kUnknownBranch = 1397;  // XAER_NOTA

  bool IsMySql() const { return mariadb_connection(connection_) == 0; }
  bool KeepsTimeouts() const { return timeouts_ == Timeouts::kOfSession && !IsMySql(); }
  bool InTransaction() const { return (connection_->server_status & SERVER_STATUS_IN_TRANS) != 0; }
  Answer AskToStart(const std::string& statements) {
    return [this, begun = Ask(statements)] {
      DatabaseAnswer answer = begun();
      with_program_ = answer.word == Word::kYes;
      return answer;
    };
  }

  // The connection accepts no statement until the rows of the program's last query are read.
  void DiscardUnreadResults() {
    do {
      if (connection_->status == MYSQL_STATUS_GET_RESULT) mysql_free_result(mysql_use_result(connection_));
    } while (connection_->status == MYSQL_STATUS_READY && mysql_more_results(connection_) != 0 &&
             mysql_next_result(connection_) == 0);
  }

  // `idle` names the server variable that closes an idle connection.
  std::string TimeoutsWith(const std::string& idle) const {
    const auto seconds = std::max<std::int64_t>(1, std::chrono::ceil<std::chrono::seconds>(limit_).count());
    // Neither database can detect a deadlock that spans both, so lock waits time out after half the limit.
    const std::string patience = std::to_string((seconds + 1) / 2);
    const auto at_most = [this, &patience](const std::string& name) {
      const std::string smaller = "CAST(LEAST(@@" + name + ", " + patience + ") AS UNSIGNED)";
      return ", SESSION " + name + " = " + (KeepsTimeouts() ? patience : smaller);
    };
    return "SESSION " + idle + " = " + std::to_string(seconds) + at_most("lock_wait_timeout") +
           at_most("innodb_lock_wait_timeout");
  }
  std::string Restore() const {
    if (KeepsTimeouts()) return "";
    return "SET SESSION wait_timeout = @quorate_wait, SESSION lock_wait_timeout = @quorate_lock, "
           "SESSION innodb_lock_wait_timeout = @quorate_row; ";
  }

  // Sends the statements immediately, in one round trip. The server stops at the first statement that fails.
  Answer Ask(const std::string& statements) {
    const bool several = statements.find(';') != std::string::npos;  // XIDs are hexadecimal, so they contain no ';'.
    if (several && IsMySql()) return AskOneByOne(statements, /*ignores_errors=*/false);
    const std::string text = several ? "BEGIN NOT ATOMIC " + statements + "; END" : statements;
    if (mysql_send_query(connection_, text.data(), text.size()) != 0) return Now(Failure());
    return [this, until = std::chrono::steady_clock::now() + limit_]() -> DatabaseAnswer {
      const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - std::chrono::steady_clock::now()).count();
      pollfd socket{mysql_get_socket(connection_), POLLIN, 0};
      if (::poll(&socket, 1, static_cast<int>(std::max<std::int64_t>(left, 0))) == 0) ::shutdown(socket.fd, SHUT_RDWR);
      if (mysql_read_query_result(connection_) != 0) return Failure();
      return {};
    };
  }

  // A rollback must work in every XA state.
  Answer AskIgnoringErrors(const std::string& statements) {
    if (IsMySql()) return AskOneByOne(statements, /*ignores_errors=*/true);
    return Ask("DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; " + statements);
  }

  // MySQL has compound statements only in stored programs.
  Answer AskOneByOne(const std::string& statements, bool ignores_errors) {
    for (std::size_t begin = 0; begin < statements.size();) {
      const std::size_t end = std::min(statements.find(';', begin), statements.size());
      DatabaseAnswer answer = Ask(statements.substr(begin, end - begin))();
      if (answer.word == Word::kUnknown || (answer.word == Word::kNo && !ignores_errors)) return Now(std::move(answer));
      begin = end + 1;
    }
    return Now({});
  }

  DatabaseAnswer Failure() const {
    const unsigned code = mysql_errno(connection_);
    const bool of_connection = code >= 2000 && code < 3000;  // Error codes of the client library.
    return {of_connection ? Word::kUnknown : Word::kNo, mysql_error(connection_)};
  }

  static std::string Hex(std::string_view bytes) {
    constexpr std::string_view kDigits = "0123456789abcdef";
    std::string text = "X'";
    for (const char byte : bytes) {
      text += kDigits[static_cast<unsigned char>(byte) >> 4];
      text += kDigits[static_cast<unsigned char>(byte) & 15];
    }
    return text + "'";
  }

  MYSQL* const connection_;
  const Timeouts timeouts_;
  Session set_;  // With kOfSession: the session and limit for which the timeouts are already set.
  std::string name_;
  bool with_program_ = false;  // The branch has started, and only the program can have ended it.
  std::chrono::milliseconds limit_{0};
};

}  // namespace quorate
