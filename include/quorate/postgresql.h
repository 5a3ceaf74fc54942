// PostgreSql lets a PostgreSQL database take part in a Transaction (quorate/transaction.h), over your own libpq
// connection. Not thread-safe.
//
// This file is header-only, so that the client library does not depend on libpq. Build with `pkg-config --cflags --libs
// libpq`. The server needs max_prepared_transactions above 0.
//
// Between Transaction::Begin and Commit, run your statements on the connection, but do not run BEGIN or COMMIT.
//
// Guarantees:
// 1. A branch counts as prepared only if the server responds with the tag "PREPARE TRANSACTION". For a failed
//    transaction, PostgreSQL turns that statement into a rollback and reports no error.
// 2. No call waits for a response longer than the transaction's limit. After such a timeout, the connection is shut
//    down and cannot be used again.
// 3. The session's own timeouts stay if they are shorter, unless you pass Timeouts::kOfSession.
// 4. A role that the program sets between Begin and Commit ends with the transaction.
#pragma once

#include <libpq-events.h>
#include <libpq-fe.h>
#include <poll.h>
#include <quorate/transaction.h>
#include <sys/socket.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace quorate {

class PostgreSql final : public Database {
 public:
  explicit PostgreSql(PGconn* connection, Timeouts timeouts = Timeouts::kOfTransaction)
      : connection_(connection), timeouts_(timeouts) {
    PQregisterEventProc(connection_, NoteResult, "quorate", nullptr);  // Fails harmlessly if already registered.
  }

  Answer Start(const Branch& branch) override {
    branch_ = branch;
    started_ = prepared_ = ending_ = false;
    if (PQstatus(connection_) != CONNECTION_OK) return Now(Refused());
    if (PQtransactionStatus(connection_) != PQTRANS_IDLE)
      return Now({Word::kNo, "the connection is in a transaction of its own"});
    started_ = true;
    PQsetInstanceData(connection_, NoteResult, nullptr);
    if (timeouts_ == Timeouts::kOfTransaction) return BeginWithTimeouts();
    const Session session{PQbackendPID(connection_), branch.limit};
    if (session == set_) return Ask("SHOW role; BEGIN");
    return [this, session, begun = Ask("SHOW role; BEGIN" + SetTimeouts("SESSION") + "; COMMIT; BEGIN")] {
      DatabaseAnswer answer = begun();
      PQsetInstanceData(connection_, NoteResult, nullptr);  // That COMMIT was not the program's.
      set_ = answer.word == Word::kYes ? session : Session();
      return answer;
    };
  }

  Answer Prepare() override {
    if (!InTransaction()) return Now(Refused());
    prepared_ = ending_ = true;

    // Only the role that prepares a branch can end it, so the session's role comes back first. Deferred triggers run
    // before that, with the program's role.
    const std::string restore_role = "SET CONSTRAINTS ALL IMMEDIATE; SET role = " + Quote(role_) + "; ";
    const std::string prepare = "PREPARE TRANSACTION " + Name();
    if (Saw(kWrite)) return Ask(restore_role + prepare, "PREPARE TRANSACTION");
    last_value_.clear();
    Answer prepared =
        Ask(restore_role + "SELECT pg_current_xact_id_if_assigned() IS NOT NULL; " + prepare, "PREPARE TRANSACTION");
    return [this, prepared = std::move(prepared)] {
      DatabaseAnswer answer = prepared();
      // A read-only branch does not need to wait for the decision.
      if (answer.word == Word::kYes && last_value_ != "t" && Commit()().word == Word::kYes) answer.word = Word::kOnlyRead;
      return answer;
    };
  }

  Answer Commit() override { return Ask("COMMIT PREPARED " + Name()); }
  Answer RollBack() override {
    if (prepared_) return Ask("ROLLBACK PREPARED " + Name());
    if (!std::exchange(started_, false)) return Now({});  // Nothing to undo.
    // Discard results that the program left unread.
    if (PQtransactionStatus(connection_) == PQTRANS_ACTIVE) (void)Receive();
    const bool over = PQstatus(connection_) != CONNECTION_OK || PQtransactionStatus(connection_) == PQTRANS_IDLE;
    const bool partial = !ending_ && (Saw(kEnd) || (over && Saw(kStatementAfterRollback)));
    return [partial, ended = over ? Now({}) : Ask("ROLLBACK")] {
      const DatabaseAnswer answer = ended();  // If it fails, the connection is lost, which also rolls back.
      return partial ? DatabaseAnswer{Word::kYes, "changes that the program committed were not rolled back"} : answer;
    };
  }
  Answer CommitAlone() override {
    if (!InTransaction()) return Now(Refused());
    ending_ = true;
    return Ask("COMMIT", "COMMIT");
  }

 private:
  using Word = DatabaseAnswer::Word;
  struct FreeRows {
    void operator()(PGresult* rows) const { PQclear(rows); }
  };
  using Rows = std::unique_ptr<PGresult, FreeRows>;
  using Session = std::pair<int, std::chrono::milliseconds>;  // The backend's process id, and the limit.

  // What the command tags have shown since Start. ROLLBACK TO SAVEPOINT has the same tag as ROLLBACK.
  enum Mark : std::uintptr_t { kWrite = 1, kRollback = 2, kStatementAfterRollback = 4, kEnd = 8 };
  static std::uintptr_t MarksOf(const PGconn* connection) {
    return reinterpret_cast<std::uintptr_t>(PQinstanceData(connection, NoteResult));
  }
  bool Saw(Mark mark) const { return (MarksOf(connection_) & mark) != 0; }

  // A libpq event handler that sets the marks. They show without a query that the branch has written, or that the
  // program has ended it. The handler is static because it stays registered on the connection after this object is
  // destroyed.
  static int NoteResult(PGEventId event, void* about, void* /*given*/) {
    if (event != PGEVT_RESULTCREATE) return 1;
    const auto& [connection, answer] = *static_cast<PGEventResultCreate*>(about);
    const std::string_view tag = PQcmdStatus(answer);
    std::uintptr_t marks = MarksOf(connection);
    if ((tag.starts_with("INSERT") || tag.starts_with("UPDATE") || tag.starts_with("DELETE")) && !tag.ends_with(" 0"))
      marks |= kWrite;
    if (tag == "COMMIT" || tag == "PREPARE TRANSACTION") marks |= kEnd;
    if ((marks & kRollback) != 0)
      marks |= tag == "BEGIN" || tag == "START TRANSACTION" ? kEnd : kStatementAfterRollback;
    if (tag == "ROLLBACK") marks |= kRollback;
    PQsetInstanceData(connection, NoteResult, reinterpret_cast<void*>(marks));  // NOLINT(performance-no-int-to-ptr)
    return 1;
  }

  // Asks in the same round trip for statements that put back the session's shorter timeouts. That query has a
  // transaction of its own, because after it the program could no longer choose an isolation level.
  Answer BeginWithTimeouts() {
    const std::string limit = std::to_string(branch_.limit.count());
    const std::string query =
        "SELECT string_agg(format('SET LOCAL %s = %L', name, current_setting(name)), '; ') FROM (VALUES "
        "('lock_timeout', " + limit + " / 2), ('statement_timeout', " + limit + "), "
        "('idle_in_transaction_session_timeout', " + limit + ")) AS timeouts(name, most) "
        "WHERE extract(epoch FROM current_setting(name)::interval) * 1000 BETWEEN 1 AND most";
    return [this, begun = Ask("SHOW role; BEGIN; " + query + "; COMMIT; BEGIN" + SetTimeouts("LOCAL"))] {
      DatabaseAnswer answer = begun();
      PQsetInstanceData(connection_, NoteResult, nullptr);  // That COMMIT was not the program's.
      return answer.word == Word::kYes && !last_value_.empty() ? Ask(std::string(last_value_))() : answer;
    };
  }

  // Neither database can detect a deadlock that spans both, so lock waits time out after half the limit.
  std::string SetTimeouts(const std::string& scope) const {
    const std::string set = "; SET " + scope;
    const std::string limit = std::to_string(branch_.limit.count());
    return set + " lock_timeout = " + std::to_string(branch_.limit.count() / 2 + 1) + set +
           " statement_timeout = " + limit + set + " idle_in_transaction_session_timeout = " + limit;
  }

  bool InTransaction() const { return PQtransactionStatus(connection_) == PQTRANS_INTRANS && !Saw(kEnd); }

  // Sends `text` immediately. If `tag` is not null, the last result must have that command tag.
  Answer Ask(const std::string& text, const char* tag = nullptr) {
    if (!Send(text)) return Now({Word::kUnknown, Why()});
    return [this, tag]() -> DatabaseAnswer {
      const Rows answer = Receive();
      if (answer == nullptr) return {Word::kUnknown, Why()};
      if (PQresultStatus(answer.get()) == PGRES_COMMAND_OK) {
        if (tag == nullptr || std::string_view(PQcmdStatus(answer.get())) == tag) return {};
        return Rejected({Word::kNo, "a statement of the transaction has failed"});
      }
      return Rejected({PQstatus(connection_) == CONNECTION_OK ? Word::kNo : Word::kUnknown, Why()});
    };
  }
  DatabaseAnswer Rejected(DatabaseAnswer answer) {
    if (answer.word == Word::kNo) prepared_ = false;
    return answer;
  }

  bool Send(const std::string& text) {
    until_ = std::chrono::steady_clock::now() + branch_.limit;
    return PQsendQuery(connection_, text.c_str()) == 1;
  }

  // Reads all pending results and returns the last one. Returns null if there is none, or if the connection fails or
  // times out.
  Rows Receive() {
    Rows last;
    while (WaitForAnswer()) {
      Rows next(PQgetResult(connection_));
      if (next == nullptr) return last;
      const ExecStatusType status = PQresultStatus(next.get());
      if (status == PGRES_COPY_IN || status == PGRES_COPY_OUT || status == PGRES_COPY_BOTH) {
        // The program has left a COPY unfinished. libpq repeats this result until it sees the connection end.
        ::shutdown(PQsocket(connection_), SHUT_RDWR);
        while (PQconsumeInput(connection_) == 1) continue;
        return nullptr;
      }
      // The rows may also be those of a query that the program has not read.
      if (status == PGRES_TUPLES_OK && PQntuples(next.get()) > 0 && PQnfields(next.get()) > 0) {
        std::string& value = std::string_view(PQcmdStatus(next.get())) == "SHOW" ? role_ : last_value_;
        value = PQgetvalue(next.get(), 0, 0);
      }
      last = std::move(next);
    }
    return nullptr;
  }
  bool WaitForAnswer() {
    using std::chrono::milliseconds;
    while (PQisBusy(connection_) == 1) {
      const auto left = std::chrono::ceil<milliseconds>(until_ - std::chrono::steady_clock::now()).count();
      pollfd socket{PQsocket(connection_), POLLIN, 0};
      const int ready = ::poll(&socket, 1, left > 0 ? static_cast<int>(left) : 0);
      if (ready == 0) ::shutdown(PQsocket(connection_), SHUT_RDWR);
      if (PQconsumeInput(connection_) == 0) return false;
    }
    return true;
  }

  DatabaseAnswer Refused() const {
    switch (PQtransactionStatus(connection_)) {
      case PQTRANS_IDLE:
      case PQTRANS_INTRANS:  // The program has begun another transaction.
        return {Word::kNo, "the program has ended the transaction by itself"};
      case PQTRANS_ACTIVE:
        return {Word::kNo, "the program has not read the answer to its last statement"};
      default:  // A statement or the connection failed.
        return {Word::kNo, Why()};
    }
  }
  std::string Why() const {
    const std::string why = PQerrorMessage(connection_);
    return why.empty() ? "it did not answer" : why.substr(0, why.find('\n'));
  }
  std::string Quote(const std::string& text) const {
    const std::unique_ptr<char, void (*)(void*)> quoted(PQescapeLiteral(connection_, text.data(), text.size()), PQfreemem);
    return quoted == nullptr ? "" : quoted.get();  // Without the literal, the statement fails.
  }
  std::string Name() const { return "'" + branch_.postgresql_name + "'"; }  // The name needs no escaping.

  PGconn* const connection_;
  const Timeouts timeouts_;
  Session set_;  // With kOfSession: the session and limit for which the timeouts are already set.
  Branch branch_;
  bool started_ = false;
  bool prepared_ = false;  // PREPARE TRANSACTION was sent and may have succeeded.
  bool ending_ = false;    // The branch was intact when Prepare or CommitAlone took it over from the program.
  std::string role_;        // The session's setting `role` at the start of the branch.
  std::string last_value_;  // The first value of the last query that returned a row.
  std::chrono::steady_clock::time_point until_;
};

}  // namespace quorate
