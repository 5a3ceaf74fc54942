#include "sql/drivers/step_runner.h"

#include <cstdio>
#include <future>
#include <map>
#include <memory>
#include <utility>

#include "client/ledger/ledger_client.h"
#include "env/posix/os_random.h"
#include "env/posix/posix_clock.h"
#include "sql/drivers/recovery_runner.h"
#include "txn/proto/ledger_proto.h"
#include "txn/sql/recovery_setup.h"
#include "txn/sql/retention.h"
#include "txn/sql/two_phase_commit.h"

namespace quorate::drivers {
namespace {

using dtx::Steps;

// All spaces together form one participant. The name cannot collide with a database, because it contains a space.
constexpr char kSpacesParticipant[] = "the spaces";

// The state of one database's branch. Used by one thread at a time.
struct Participant {
  const Steps::DatabaseSteps* steps = nullptr;
  std::unique_ptr<Database> database;
  std::unique_ptr<Session> session;
  txn::BranchName name;
  std::string error;              // The first error.
  std::string remaining_changes;  // Describes the changes that a rollback did not undo.

  void RollBack() {
    if (session != nullptr) remaining_changes = session->RollBack();
    session.reset();
  }

  txn::StepResult RecordAnswer(const DatabaseAnswer& answer) {
    if (error.empty()) error = answer.why;
    constexpr txn::StepResult kResultByCode[] = {txn::StepResult::kOk, txn::StepResult::kRefused,
                                                 txn::StepResult::kReadOnly, txn::StepResult::kUnknown};
    return kResultByCode[static_cast<std::size_t>(answer.word)];
  }
};

// The digest detects the reuse of an id for different steps. Each text is length-prefixed, so the encoding is
// unambiguous.
std::string ComputeStepsDigest(const Steps& steps) {
  std::string encoded = dtx::Digest(steps.keys);
  const auto add = [&encoded](char kind, const std::string& text) {
    encoded += kind + std::to_string(text.size()) + ":" + text;
  };
  for (const Steps::DatabaseSteps& entry : steps.databases) {
    add('d', entry.database);
    for (const Statement& statement : entry.statements) {
      add('s', statement.sql);
      for (const Parameter& parameter : statement.parameters) add('p', parameter.text);
      if (statement.expected_rows) add('r', std::to_string(*statement.expected_rows));
    }
  }
  for (Steps::SpaceSteps entry : steps.spaces) {
    entry.part.clear_fence();
    add('k', entry.part.SerializeAsString());
  }
  return txn::DigestOf(encoded);
}

Status ExecuteAndCountRows(Session& session, const Statement& statement) {
  const Result<std::uint64_t> rows = session.Execute(statement);
  if (!rows.ok() || !statement.expected_rows || *rows == *statement.expected_rows) return rows.status();
  return Status::FailedPrecondition("expected rows = " + std::to_string(*statement.expected_rows) +
                                    ", but the statement matched " + std::to_string(*rows) + ": " + statement.sql);
}

class StepRunner {
 public:
  StepRunner(const client::StoreAccess& store, const std::vector<DatabaseConfig>& databases, const Steps& steps,
             const RunOptions& options)
      : store_(store.endpoints, store.options),
        spaces_(store, steps.spaces, options.limit_ms),
        steps_(steps),
        options_(options),
        start_ms_(env::MonotonicMs()) {
    for (const Steps::DatabaseSteps& entry : steps.databases) {
      Participant& participant = participants_[entry.database];
      participant.steps = &entry;
      for (const DatabaseConfig& config : databases) {
        if (config.name == entry.database) participant.database = MakeDatabase(config);
      }
      database_names_.push_back(entry.database);
    }
    std::sort(database_names_.begin(), database_names_.end());
    id_ = options.id.empty() ? txn::MakeTransactionId(env::WallMs(), env::OsRandom().Next()) : options.id;
  }

  int Run() {
    std::printf("transaction %s\n", id_.c_str());
    std::fflush(stdout);
    std::vector<std::string> participant_names = database_names_;
    if (!steps_.spaces.empty()) participant_names.emplace_back(kSpacesParticipant);
    txn::TwoPhaseCommit protocol(participant_names);
    for (std::vector<txn::StepRequest> orders = protocol.TakeRequests(); !orders.empty();
         orders = protocol.TakeRequests()) {
      std::vector<std::future<txn::StepResult>> database_results;
      for (const txn::StepRequest& order : orders) {
        if (!order.database.empty())
          database_results.push_back(
              std::async(std::launch::async, [this, order] { return ExecuteOnParticipant(order); }));
      }
      std::size_t next = 0;
      for (const txn::StepRequest& order : orders) {
        if (!order.database.empty()) {
          protocol.OnResult(order, database_results[next++].get());
        } else {
          ExecuteOnLedger(order, &protocol);
        }
      }
      if (env::MonotonicMs() > start_ms_ + 2 * options_.limit_ms) protocol.GiveUp();
    }
    return PrintOutcome(protocol.outcome());
  }

 private:
  txn::StepResult ExecuteOnParticipant(const txn::StepRequest& order) {
    if (order.database == kSpacesParticipant) return ExecuteOnSpaces(order.step);
    Participant& participant = participants_.at(order.database);
    switch (order.step) {
      case txn::Step::kWork:
        return participant.RecordAnswer(RunStatements(&participant));
      case txn::Step::kPrepare:
        return participant.RecordAnswer(participant.session->branch().Prepare()());
      case txn::Step::kCommit:
        return participant.RecordAnswer(participant.session->branch().Commit()());
      default:
        participant.RollBack();
        return txn::StepResult::kOk;
    }
  }

  // Keys are locked in the prepare phase, after all statements have locked their rows. A transaction that holds keys
  // therefore waits for no row lock, so spaces and databases cannot deadlock.
  txn::StepResult ExecuteOnSpaces(txn::Step step) {
    if (step != txn::Step::kPrepare) {
      if (spaces_prepare_sent_) spaces_.Finish(id_, attempt_);
      return txn::StepResult::kOk;
    }
    spaces_prepare_sent_ = true;
    const Result<v1::RunResponse> vote = spaces_.Prepare(id_, attempt_);
    if (vote.ok() && vote->succeeded()) return txn::StepResult::kOk;
    spaces_error_ = vote.ok() ? "a compare does not hold" : vote.status().message();
    return txn::StepResult::kUnknown;  // Some spaces may hold locks until the ledger records the abort.
  }

  DatabaseAnswer RunStatements(Participant* participant) {
    const auto reject = [](const Status& status) {
      return DatabaseAnswer{DatabaseAnswer::Word::kNo, status.message()};
    };
    const Result<std::vector<std::string>> problems = participant->database->FindConfigProblems();
    if (!problems.ok()) return reject(problems.status());
    if (!problems->empty()) return reject(Status::FailedPrecondition(problems->front()));
    // Wait longer than the limit, so that the database times out first and reports its own error.
    Result<std::unique_ptr<Session>> session =
        participant->database->OpenSession(static_cast<int>(options_.limit_ms / 1'000) + 2);
    if (!session.ok()) return reject(session.status());
    participant->session = *std::move(session);
    const txn::BranchName& name = participant->name;
    DatabaseAnswer started =
        participant->session->Start({txn::kXaFormat, txn::XaGlobalId(name), name.database, txn::PostgresName(name),
                                     std::chrono::milliseconds(options_.limit_ms)});
    if (started.word != DatabaseAnswer::Word::kYes) {
      participant->session.reset();
      return started;
    }
    for (const Statement& statement : participant->steps->statements) {
      const Status statement_status = ExecuteAndCountRows(*participant->session, statement);
      if (statement_status.ok()) continue;
      participant->RollBack();  // Release the row locks without waiting for the other databases.
      return reject(statement_status);
    }
    return {};
  }

  Status CheckRecovery() {
    if (options_.recovers_itself)
      return txn::RecordRecovery(txn::kRecoveredByCallerPrefix, database_names_, ledger_.Hooks()).status();
    RETURN_IF_ERROR(ledger_.Identify().status());
    return txn::RequireRecovery(database_names_, "--recovers-itself", ledger_.Hooks());
  }

  Result<txn::Entry> Begin() {
    RETURN_IF_ERROR(txn::CheckIdAge(id_, env::WallMs()));
    RETURN_IF_ERROR(CheckRecovery());

    start_ms_ = env::MonotonicMs();  // A wait for recovery does not count against the limit.
    const std::uint64_t now_ms = env::WallMs();
    Result<txn::Entry> entry =
        ledger_.Begin({id_, database_names_, now_ms, now_ms + options_.limit_ms, !options_.id.empty()});
    if (!entry.ok() || entry->outcome != txn::Outcome::kCommit) return entry;
    // An operator's decision has no digest. The client library and older versions digest only the keys.
    const std::string& digest = entry->digest;
    if (digest.empty() || digest == ComputeStepsDigest(steps_) || digest == dtx::Digest(steps_.keys)) return entry;
    return Status(StatusCode::kAlreadyExists, "transaction " + id_ + " committed something else: use another id");
  }

  void ExecuteOnLedger(const txn::StepRequest& order, txn::TwoPhaseCommit* protocol) {
    if (order.step == txn::Step::kBegin) {
      const Result<txn::Entry> entry = Begin();
      begin_refused_ =
          !entry.ok() && (!options_.id.empty() || entry.status().code() == StatusCode::kFailedPrecondition);
      if (!entry.ok()) error_ = entry.status().message();
      if (entry.ok() && entry->outcome != txn::Outcome::kOpen) error_ = "it was decided before";
      if (!error_.empty()) {
        if (entry.ok()) earlier_outcome_ = entry->outcome;
        return protocol->OnResult(order, txn::StepResult::kRefused);
      }
      attempt_ = entry->attempt;
      const std::string service = ledger_.Identify().value().service;
      for (auto& [name, participant] : participants_) participant.name = {service, id_, entry->attempt, name};
      return protocol->OnResult(order, txn::StepResult::kOk);
    }
    const bool commit = order.step == txn::Step::kDecide;
    txn::DecideArguments arguments{.id = id_,
                                   .attempt = attempt_,
                                   .requested = commit ? txn::Outcome::kCommit : txn::Outcome::kAbort,
                                   .with_client_txn = commit,
                                   .digest = commit ? ComputeStepsDigest(steps_) : "",
                                   .reason = commit                  ? ""
                                             : spaces_error_.empty() ? "a database said no"
                                                                     : "a space said no",
                                   .now_ms = env::WallMs()};
    const auto decided = ledger_.Decide(arguments, commit ? &steps_.keys : nullptr);
    if (decided.ok()) {
      if (decided->compares_failed) error_ = "a compare does not hold";
      return protocol->OnOutcome(order, decided->outcome);
    }
    error_ = decided.status().message();
    const bool outcome_unknown =
        decided.status().code() == StatusCode::kUnavailable || decided.status().code() == StatusCode::kDeadlineExceeded;
    protocol->OnResult(order, outcome_unknown ? txn::StepResult::kUnknown : txn::StepResult::kRefused);
  }

  // Prints the changes that were not rolled back, and returns whether there are any. A database is rolled back only if
  // the transaction cannot commit.
  bool PrintRemainingChanges() const {
    bool any = false;
    for (const auto& [name, participant] : participants_) {
      if (participant.remaining_changes.empty()) continue;
      std::printf("aborted, but not rolled back in %s: %s\n", name.c_str(), participant.remaining_changes.c_str());
      any = true;
    }
    return any;
  }

  int PrintOutcome(txn::Outcome outcome) const {
    if (earlier_outcome_ != txn::Outcome::kOpen) outcome = earlier_outcome_;
    for (const auto& [name, participant] : participants_) {
      if (!participant.error.empty()) std::fprintf(stderr, "%s: %s\n", name.c_str(), participant.error.c_str());
    }
    if (!spaces_error_.empty()) std::fprintf(stderr, "%s\n", spaces_error_.c_str());
    if (!error_.empty()) std::fprintf(stderr, "%s\n", error_.c_str());
    if (begin_refused_) return 2;
    if (PrintRemainingChanges()) return 4;
    switch (outcome) {
      case txn::Outcome::kCommit:
        std::puts("committed");
        return 0;
      case txn::Outcome::kAbort:
        std::puts("aborted: nothing has changed");
        return 1;
      default:
        std::printf("not known yet: ask with `quorate dtx show %s`\n", id_.c_str());
        return 3;
    }
  }

  client::EtcdClient store_;
  client::LedgerClient ledger_{store_};
  client::SpaceTxnClient spaces_;
  bool spaces_prepare_sent_ = false;
  std::string spaces_error_;
  const Steps& steps_;
  const RunOptions options_;
  std::uint64_t start_ms_;
  std::string id_;
  std::uint32_t attempt_ = 1;
  std::vector<std::string> database_names_;
  std::map<std::string, Participant> participants_;
  std::string error_;
  // Begin was refused, or it failed for a user's id, which an earlier run may have committed.
  bool begin_refused_ = false;
  txn::Outcome earlier_outcome_ = txn::Outcome::kOpen;
};

void PrintSteps(const Steps& steps) {
  std::printf("%d compares, %d operations on keys\n", steps.keys.compare_size(), steps.keys.success_size());
  for (const Steps::SpaceSteps& entry : steps.spaces) std::puts(dtx::SummarizeSteps(entry).c_str());
  for (const Steps::DatabaseSteps& entry : steps.databases) {
    for (const Statement& statement : entry.statements) {
      std::printf("%s: %s", entry.database.c_str(), statement.sql.c_str());
      for (const Parameter& parameter : statement.parameters) std::printf(" [%s]", parameter.text.c_str());
      if (statement.expected_rows) std::printf(" (rows = %s)", std::to_string(*statement.expected_rows).c_str());
      std::puts("");
    }
  }
}

}  // namespace

int RunSteps(const client::StoreAccess& store, const std::vector<DatabaseConfig>& databases, const Steps& steps,
             const RunOptions& options) {
  if (!options.id.empty() && !txn::IdTimeMs(options.id)) {
    std::fputs("an id is milliseconds since 1970, a dash and 1 to 22 letters or digits: 1766327211123-4f2a9c\n",
               stderr);
    return 2;
  }
  if (options.dry_run) {
    PrintSteps(steps);
    return 0;
  }
  return StepRunner(store, databases, steps, options).Run();
}

}  // namespace quorate::drivers
