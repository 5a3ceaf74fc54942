#include "sql/drivers/run.h"

#include <cstdio>
#include <future>
#include <map>
#include <memory>
#include <utility>

#include "client/ledger/ledger_client.h"
#include "dtx/host.h"
#include "dtx/wire.h"
#include "sql/drivers/recoverer.h"
#include "txn/sql/retention.h"
#include "txn/sql/two_phase.h"

namespace quorate::drivers {
namespace {

using dtx::Steps;

// All spaces together are one participant. No database has this name.
constexpr char kSpaces[] = "the spaces";

// One database's part, used by one thread at a time.
struct Part {
  const Steps::OfDatabase* steps = nullptr;
  std::unique_ptr<Database> database;
  std::unique_ptr<Session> session;
  txn::BranchName name;
  std::string why;        // the first that went wrong
  std::string remaining;  // describes the changes that a rollback did not undo

  void RollBack() {
    if (session != nullptr) remaining = session->RollBack();
    session.reset();
  }

  txn::StepResult RecordAnswer(const DatabaseAnswer& answer) {
    if (why.empty()) why = answer.why;
    constexpr txn::StepResult kResultByCode[] = {txn::StepResult::kYes, txn::StepResult::kNo, txn::StepResult::kOnlyRead, txn::StepResult::kUnknown};
    return kResultByCode[static_cast<std::size_t>(answer.word)];
  }
};

// Of all that the steps ask for, each text behind its length.
std::string DigestOf(const Steps& steps) {
  std::string all = dtx::Digest(steps.keys);
  const auto add = [&all](char kind, const std::string& text) {
    all += kind + std::to_string(text.size()) + ":" + text;
  };
  for (const Steps::OfDatabase& one : steps.databases) {
    add('d', one.database);
    for (const Statement& statement : one.statements) {
      add('s', statement.text);
      for (const Parameter& parameter : statement.parameters) add('p', parameter.text);
      if (statement.rows) add('r', std::to_string(*statement.rows));
    }
  }
  for (Steps::OfSpace one : steps.spaces) {
    one.part.clear_fence();
    add('k', one.part.SerializeAsString());
  }
  return txn::DigestOf(all);
}

Status ExecuteAndCountRows(Session& session, const Statement& statement) {
  const Result<std::uint64_t> rows = session.Execute(statement);
  if (!rows.ok() || !statement.rows || *rows == *statement.rows) return rows.status();
  return Status::FailedPrecondition("expected rows = " + std::to_string(*statement.rows) +
                                    ", but the statement matched " + std::to_string(*rows) + ": " + statement.text);
}

class Runner {
 public:
  Runner(const client::StoreAccess& store, const std::vector<DatabaseConfig>& databases, const Steps& steps,
         const RunOptions& options)
      : store_(store.endpoints, store.options),
        spaces_(store, steps.spaces, options.limit_ms),
        steps_(steps),
        options_(options),
        began_ms_(dtx::MonotonicMs()) {
    for (const Steps::OfDatabase& one : steps.databases) {
      Part& part = parts_[one.database];
      part.steps = &one;
      for (const DatabaseConfig& config : databases) {
        if (config.name == one.database) part.database = MakeDatabase(config);
      }
      names_.push_back(one.database);
    }
    std::sort(names_.begin(), names_.end());
    id_ = options.id.empty() ? txn::MakeTransactionId(dtx::WallMs(), dtx::Random()) : options.id;
  }

  int Run() {
    std::printf("transaction %s\n", id_.c_str());
    std::fflush(stdout);
    std::vector<std::string> participants = names_;
    if (!steps_.spaces.empty()) participants.emplace_back(kSpaces);
    txn::TwoPhase core(participants);
    for (std::vector<txn::StepRequest> orders = core.Next(); !orders.empty(); orders = core.Next()) {
      std::vector<std::future<txn::StepResult>> of_databases;
      for (const txn::StepRequest& order : orders) {
        if (!order.database.empty())
          of_databases.push_back(std::async(std::launch::async, [this, order] { return Do(order); }));
      }
      std::size_t next = 0;
      for (const txn::StepRequest& order : orders) {
        if (!order.database.empty()) {
          core.On(order, of_databases[next++].get());
        } else {
          ExecuteOnLedger(order, &core);
        }
      }
      if (dtx::MonotonicMs() > began_ms_ + 2 * options_.limit_ms) core.GiveUp();
    }
    return PrintOutcome(core.outcome());
  }

 private:
  txn::StepResult Do(const txn::StepRequest& order) {
    if (order.database == kSpaces) return DoInSpaces(order.step);
    Part& part = parts_.at(order.database);
    switch (order.step) {
      case txn::Step::kWork:
        return part.RecordAnswer(Work(&part));
      case txn::Step::kPrepare:
        return part.RecordAnswer(part.session->branch().Prepare()());
      case txn::Step::kCommit:
        return part.RecordAnswer(part.session->branch().Commit()());
      default:
        part.RollBack();
        return txn::StepResult::kYes;
    }
  }

  // Keys are held after all rows are: who holds keys waits for no database, so the two cannot block each other.
  txn::StepResult DoInSpaces(txn::Step step) {
    if (step != txn::Step::kPrepare) {
      if (spaces_prepare_sent_) spaces_.Finish(id_, attempt_);
      return txn::StepResult::kYes;
    }
    spaces_prepare_sent_ = true;
    const Result<v1::RunResponse> vote = spaces_.Prepare(id_, attempt_);
    if (vote.ok() && vote->succeeded()) return txn::StepResult::kYes;
    spaces_why_ = vote.ok() ? "a compare does not hold" : vote.status().message();
    return txn::StepResult::kUnknown;  // some may hold their keys, until the ledger's word
  }

  DatabaseAnswer Work(Part* part) {
    const auto no = [](const Status& status) { return DatabaseAnswer{DatabaseAnswer::Word::kNo, status.message()}; };
    const Result<std::vector<std::string>> obstacles = part->database->Obstacles();
    if (!obstacles.ok()) return no(obstacles.status());
    if (!obstacles->empty()) return no(Status::FailedPrecondition(obstacles->front()));
    // Longer than the limit, at which the database gives up in its own words.
    Result<std::unique_ptr<Session>> session = part->database->Open(static_cast<int>(options_.limit_ms / 1'000) + 2);
    if (!session.ok()) return no(session.status());
    part->session = *std::move(session);
    const txn::BranchName& name = part->name;
    DatabaseAnswer started =
        part->session->Start({txn::kXaFormat, txn::GlobalPart(name), name.database, txn::PostgresName(name),
                              std::chrono::milliseconds(options_.limit_ms)});
    if (started.word != DatabaseAnswer::Word::kYes) {
      part->session.reset();
      return started;
    }
    for (const Statement& statement : part->steps->statements) {
      const Status done = ExecuteAndCountRows(*part->session, statement);
      if (done.ok()) continue;
      part->RollBack();  // its locks go now, however long the other databases work
      return no(done);
    }
    return {};
  }

  Result<txn::Entry> Begin() {
    const std::uint64_t now_ms = dtx::WallMs();
    RETURN_IF_ERROR(txn::MayBegin(id_, now_ms));
    Result<txn::Entry> begun = ledger_.Begin({id_, names_, now_ms, now_ms + options_.limit_ms, !options_.id.empty()});
    if (!begun.ok() || begun->outcome != txn::Outcome::kCommit) return begun;
    // A person's outcome has no digest; that of a program, or of an older build, is of the keys alone.
    const std::string& digest = begun->digest;
    if (digest.empty() || digest == DigestOf(steps_) || digest == dtx::Digest(steps_.keys)) return begun;
    return Status(StatusCode::kAlreadyExists, "transaction " + id_ + " committed something else: use another id");
  }

  void ExecuteOnLedger(const txn::StepRequest& order, txn::TwoPhase* core) {
    if (order.step == txn::Step::kBegin) {
      const Result<txn::Entry> begun = Begin();
      refused_ = !begun.ok() && !options_.id.empty();
      if (!begun.ok()) why_ = begun.status().message();
      if (begun.ok() && begun->outcome != txn::Outcome::kOpen) why_ = "it was decided before";
      if (!why_.empty()) {
        if (begun.ok()) before_ = begun->outcome;
        return core->On(order, txn::StepResult::kNo);
      }
      attempt_ = begun->attempt;
      const std::string service = ledger_.Identify().value().service;
      for (auto& [name, part] : parts_) part.name = {service, id_, begun->attempt, name};
      return core->On(order, txn::StepResult::kYes);
    }
    const bool commit = order.step == txn::Step::kDecide;
    txn::DecideArguments arguments{.id = id_,
                                   .attempt = attempt_,
                                   .wanted = commit ? txn::Outcome::kCommit : txn::Outcome::kAbort,
                                   .with_program = commit,
                                   .digest = commit ? DigestOf(steps_) : "",
                                   .why = commit                ? ""
                                          : spaces_why_.empty() ? "a database said no"
                                                                : "a space said no",
                                   .now_ms = dtx::WallMs()};
    const auto decided = ledger_.Decide(arguments, commit ? &steps_.keys : nullptr);
    if (decided.ok()) {
      if (decided->compares_failed) why_ = "a compare does not hold";
      return core->OnOutcome(order, decided->outcome);
    }
    why_ = decided.status().message();
    const bool lost =
        decided.status().code() == StatusCode::kUnavailable || decided.status().code() == StatusCode::kDeadlineExceeded;
    core->On(order, lost ? txn::StepResult::kUnknown : txn::StepResult::kNo);
  }

  // Returns whether there are any. A database is only rolled back if the transaction cannot commit.
  bool PrintRemainingChanges() const {
    bool any = false;
    for (const auto& [name, part] : parts_) {
      if (part.remaining.empty()) continue;
      std::printf("aborted, but not rolled back in %s: %s\n", name.c_str(), part.remaining.c_str());
      any = true;
    }
    return any;
  }

  int PrintOutcome(txn::Outcome outcome) const {
    if (before_ != txn::Outcome::kOpen) outcome = before_;
    for (const auto& [name, part] : parts_) {
      if (!part.why.empty()) std::fprintf(stderr, "%s: %s\n", name.c_str(), part.why.c_str());
    }
    if (!spaces_why_.empty()) std::fprintf(stderr, "%s\n", spaces_why_.c_str());
    if (!why_.empty()) std::fprintf(stderr, "%s\n", why_.c_str());
    if (refused_) return 2;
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
  client::SpaceSteps spaces_;
  bool spaces_prepare_sent_ = false;
  std::string spaces_why_;
  const Steps& steps_;
  const RunOptions options_;
  const std::uint64_t began_ms_;
  std::string id_;
  std::uint32_t attempt_ = 1;
  std::vector<std::string> names_;
  std::map<std::string, Part> parts_;
  std::string why_;
  bool refused_ = false;  // an id that others may have used has not begun: nothing can be said of its outcome
  txn::Outcome before_ = txn::Outcome::kOpen;
};

void PrintSteps(const Steps& steps) {
  std::printf("%d compares, %d operations on keys\n", steps.keys.compare_size(), steps.keys.success_size());
  for (const Steps::OfSpace& one : steps.spaces) std::puts(dtx::Summary(one).c_str());
  for (const Steps::OfDatabase& one : steps.databases) {
    for (const Statement& statement : one.statements) {
      std::printf("%s: %s", one.database.c_str(), statement.text.c_str());
      for (const Parameter& parameter : statement.parameters) std::printf(" [%s]", parameter.text.c_str());
      if (statement.rows) std::printf(" (rows = %s)", std::to_string(*statement.rows).c_str());
      std::puts("");
    }
  }
}

}  // namespace

int RunSteps(const client::StoreAccess& store, const std::vector<DatabaseConfig>& databases, const Steps& steps,
             const RunOptions& options) {
  if (!options.id.empty() && !txn::MadeAtMs(options.id)) {
    std::fputs("an id is milliseconds since 1970, a dash and 1 to 22 letters or digits: 1766327211123-4f2a9c\n",
               stderr);
    return 2;
  }
  if (options.dry_run) {
    PrintSteps(steps);
    return 0;
  }
  return Runner(store, databases, steps, options).Run();
}

}  // namespace quorate::drivers
