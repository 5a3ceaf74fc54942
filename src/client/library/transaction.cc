#include <quorate/across.h>
#include <quorate/transaction.h>

#include <algorithm>
#include <future>
#include <map>
#include <optional>
#include <thread>
#include <utility>

#include "base/prefix.h"
#include "client/library/call.h"
#include "client/library/core.h"
#include "client/library/ledger.h"
#include "client/library/wire.h"
#include "txn/sql/names.h"
#include "txn/sql/retention.h"
#include "txn/sql/two_phase_commit.h"

namespace quorate {
namespace {

using client::WallMs;
using std::chrono::milliseconds;
using AnswerCode = DatabaseAnswer::Word;

constexpr milliseconds kLimitMax = std::chrono::hours(1);
constexpr std::size_t kReasonBytesMax = 1'000;
constexpr std::size_t kStepsMax = 100;    // A Txn allows 128 operations, including the ledger's own.
constexpr milliseconds kRetryDelay(100);  // Between attempts to record the decision.
constexpr milliseconds kLingerMax(5);     // The longest time that a decision waits for a batch.
constexpr char kInvalidIdMessage[] =
    "a transaction's id is milliseconds since 1970, a dash and 1 to 22 letters or digits: 1766327211123-4f2a9c";
const std::string kNoLedgerService(16, '0');  // The ledger id in the branch names of one-phase transactions.

Error InvalidArgumentError(std::string message) {
  return {ErrorCode::kInvalidArgument, std::move(message)};
}

// Applications must not write the ledger's keys, because that could falsify outcomes.
bool WritesLedger(const std::vector<Step>& steps) {
  const std::string prefix(txn::kLedgerPrefix);
  return std::any_of(steps.begin(), steps.end(), [&prefix](const Step& step) {
    if (const auto* put = std::get_if<Put>(&step.request)) return put->key.starts_with(prefix);
    if (const auto* inner = std::get_if<Txn>(&step.request))
      return WritesLedger(inner->then_steps) || WritesLedger(inner->else_steps);
    const auto* erase = std::get_if<Delete>(&step.request);
    if (erase == nullptr) return false;
    const Keys& keys = erase->keys;
    if (keys.end.empty()) return keys.first.starts_with(prefix);
    return keys.first < PrefixEnd(prefix) && (keys.end == std::string(1, '\0') || keys.end > prefix);
  });
}

std::int64_t ModRevisionOrZero(const Found& found) {
  return found.items.empty() ? 0 : found.items.front().mod_revision;
}

// Returns whether the store may have applied a request that failed with `code`. Such a decision is retried.
bool IsOutcomeUnknown(ErrorCode code) {
  return code == ErrorCode::kUnavailable || code == ErrorCode::kDeadlineExceeded || code == ErrorCode::kUnknown ||
         code == ErrorCode::kInternal;
}

// Applications can implement Database themselves, so an exception is treated as an unknown result.
template <class Begin>
Database::Answer StartCatching(Begin begin) {
  try {
    return begin();
  } catch (const std::exception& error) {
    return Database::Now({AnswerCode::kUnknown, error.what()});
  }
}
DatabaseAnswer WaitCatching(const Database::Answer& answer) {
  try {
    return answer();
  } catch (const std::exception& error) {
    return {AnswerCode::kUnknown, error.what()};
  }
}
// Waits in reverse order. The earlier requests have usually finished when the last one does, so the thread blocks only
// once.
std::vector<DatabaseAnswer> WaitForAll(const std::vector<Database::Answer>& answers) {
  std::vector<DatabaseAnswer> results(answers.size());
  for (std::size_t i = answers.size(); i-- > 0;) results[i] = WaitCatching(answers[i]);
  return results;
}

}  // namespace

class Transaction::Impl {
 public:
  Impl(std::shared_ptr<Client::Core> core, TransactionOptions options)
      : core_(std::move(core)),
        options_(std::move(options)),
        caller_chose_id_(!options_.id.empty()),
        start_ms_(WallMs()) {
    if (!caller_chose_id_) options_.id = Across::NewId();
    ++core_->ledger.open_transactions;
  }
  ~Impl() {
    if (!ended_) End(nullptr, "its program went on without it");
    --core_->ledger.open_transactions;
  }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  std::optional<Error> Begin(const std::vector<Participant>& databases);
  Reply<Found> Read(const std::string& key);
  void Write(const std::string& key, std::optional<KeyValue> item) { writes_.insert_or_assign(key, std::move(item)); }
  const Ended& Commit(const Txn& keys);
  // Commits with `keys`. If `keys` is null, rolls back with `reason`.
  const Ended& End(const Txn* keys, std::string reason);
  const std::string& id() const { return options_.id; }

 private:
  template <class Request>
  Reply<typename Request::Result> SendAndWait(const Request& request) {
    const auto promise = std::make_shared<std::promise<Reply<typename Request::Result>>>();
    client::SendRequest(*core_, request, [promise](auto reply) { promise->set_value(std::move(reply)); });
    return promise->get_future().get();
  }
  bool HasReadKeyChanged();
  std::optional<Error> Validate(const std::vector<Participant>& databases);
  std::optional<Error> BeginInLedger();
  std::optional<Error> StartBranches(const std::string& service);
  Ended EndOnePhase(const Txn* keys);
  Ended EndWithoutDatabases(const Txn* keys);
  Ended EndWithLedger(const Txn* keys);
  void RunPendingSteps(const Txn* keys);
  Database::Answer SendToDatabase(const txn::StepRequest& order);
  txn::StepResult OnDatabaseAnswer(const txn::StepRequest& order, const DatabaseAnswer& answer);
  void DecideInLedger(const txn::StepRequest& order, const Txn* keys);
  txn::BeginArguments MakeBeginArguments(std::string id, std::vector<std::string> names, std::uint64_t now_ms,
                                         milliseconds extra_time) const {
    return {std::move(id), std::move(names), now_ms,
            now_ms + static_cast<std::uint64_t>((options_.limit + extra_time).count()), caller_chose_id_};
  }
  void SetReasonIfEmpty(const std::string& reason) {
    if (result_.why.empty()) result_.why = reason;
  }
  void NoteRemainingChanges(const std::string& database, const DatabaseAnswer& rolled_back) {
    if (rolled_back.word != AnswerCode::kYes || rolled_back.why.empty()) return;
    result_.partial_rollback = true;
    result_.why += (result_.why.empty() ? "" : "; ") + database + ": " + rolled_back.why;
  }

  const std::shared_ptr<Client::Core> core_;
  TransactionOptions options_;
  const bool caller_chose_id_;
  std::uint64_t start_ms_;
  std::uint32_t attempt_ = 1;
  std::map<std::string, Database*> databases_;
  std::map<std::string, Found> reads_;
  std::map<std::string, std::optional<KeyValue>> writes_;  // nullopt stands for a deletion.
  std::optional<txn::TwoPhaseCommit> two_phase_;
  std::vector<txn::StepRequest> work_steps_;    // Completed when the application commits or rolls back.
  std::optional<txn::StepRequest> begin_step_;  // Completed when End needs the ledger entry.
  std::function<Reply<txn::Entry>()> await_begin_;
  std::chrono::nanoseconds linger_{0};  // How long the decision may wait for a batch: half the prepare time.
  Ended result_;
  std::optional<Ended> ended_;
};

// ---- Starting a transaction

std::optional<Error> Transaction::Impl::Validate(const std::vector<Participant>& databases) {
  if (!txn::IdTimeMs(id())) return InvalidArgumentError(kInvalidIdMessage);
  if (const Status allowed = txn::CheckIdAge(id(), start_ms_); !allowed.ok())
    return Error{static_cast<ErrorCode>(allowed.code()), allowed.message()};
  if (options_.limit < milliseconds(1) || options_.limit > kLimitMax)
    return InvalidArgumentError("a transaction's limit is up to an hour");
  for (const Participant& participant : databases) {
    if (!txn::IsDatabaseName(participant.name))
      return InvalidArgumentError("a database's name is 1 to 32 letters, digits, '-', '_' or '.'");
    const auto [it, inserted] = databases_.emplace(participant.name, &participant.database.get());
    if (!inserted && it->second != &participant.database.get())
      return InvalidArgumentError("two connections are called " + participant.name + ": one database takes part once");
  }
  if (options_.one_phase && databases_.size() != 1) return InvalidArgumentError("one_phase is for one database");
  return std::nullopt;
}

std::optional<Error> Transaction::Impl::Begin(const std::vector<Participant>& databases) {
  std::optional<Error> error = Validate(databases);
  if (!error && options_.one_phase) {
    error = StartBranches(kNoLedgerService);
  } else if (!error && (!databases_.empty() || caller_chose_id_)) {
    error = BeginInLedger();
  }
  if (error && !ended_) ended_.emplace();  // Nothing is left to roll back.
  return error;
}

std::optional<Error> Transaction::Impl::BeginInLedger() {
  const Reply<txn::LedgerIdentity> identity = client::Identify(*core_);
  if (!identity.ok()) return identity.error();
  std::vector<std::string> names;
  names.reserve(databases_.size());
  for (const auto& [name, database] : databases_) names.push_back(name);
  if (std::optional<Error> refusal = client::CheckRecovery(*core_, names, options_.recovers_itself)) return refusal;
  start_ms_ = WallMs();  // A wait for recovery does not count against the limit.

  if (!caller_chose_id_) {
    if (auto prestarted = core_->ledger.TakePrestarted(names, options_.limit, start_ms_)) {
      options_.id = std::move(prestarted->id);
      await_begin_ = [] { return txn::Entry(); };
    }
  }
  if (!await_begin_)
    await_begin_ = client::BeginEntry(*core_, *identity, MakeBeginArguments(id(), names, start_ms_, milliseconds(0)));
  if (caller_chose_id_) {  // The branch names include the attempt number, which the store assigns.
    const Reply<txn::Entry> entry = await_begin_();
    if (!entry.ok())
      return entry.error().code == ErrorCode::kAlreadyExists ? InvalidArgumentError(entry.error().text) : entry.error();
    if (entry->outcome == txn::Outcome::kCommit)
      return Error{ErrorCode::kAlreadyExists, "transaction " + id() + " was committed before"};
    attempt_ = entry->attempt;
  }
  two_phase_.emplace(names, true);
  for (txn::StepRequest& order : two_phase_->TakeRequests()) {
    if (order.step == txn::Step::kBegin) {
      begin_step_ = std::move(order);
    } else {
      work_steps_.push_back(std::move(order));
    }
  }
  return StartBranches(identity->service);
}

std::optional<Error> Transaction::Impl::StartBranches(const std::string& service) {
  std::vector<Database::Answer> answers;
  for (const auto& [name, database] : databases_) {
    const txn::BranchName branch_name{service, id(), attempt_, name};
    const Branch branch{txn::kXaFormat, txn::XaGlobalId(branch_name), name, txn::PostgresName(branch_name),
                        options_.limit};
    answers.push_back(StartCatching([&, target = database] { return target->Start(branch); }));
  }
  std::optional<Error> error;
  auto database = databases_.begin();
  for (const DatabaseAnswer& result : WaitForAll(answers)) {
    const std::string& name = database++->first;
    if (result.word == AnswerCode::kYes || error) continue;
    error = Error{result.word == AnswerCode::kNo ? ErrorCode::kFailedPrecondition : ErrorCode::kUnavailable,
                  name + ": " + result.why};
  }
  if (error) End(nullptr, error->text);
  return error;
}

// ---- Reading keys

Reply<Found> Transaction::Impl::Read(const std::string& key) {
  if (ended_) return Error{ErrorCode::kFailedPrecondition, "the transaction has ended"};
  if (const auto written = writes_.find(key); written != writes_.end()) {
    const std::optional<KeyValue>& item = written->second;
    return item ? Found{.items = {*item}, .count = 1} : Found();
  }
  if (const auto read = reads_.find(key); read != reads_.end()) return read->second;

  if (core_->on_loop()) return Error{ErrorCode::kFailedPrecondition, "a callback cannot wait for the client"};
  Reply<Found> found = SendAndWait(quorate::Get{key});
  if (found.ok()) reads_.emplace(key, *found);
  return found;
}

// A key that cannot be read counts as changed, because a needless retry is harmless.
bool Transaction::Impl::HasReadKeyChanged() {
  return std::ranges::any_of(reads_, [this](const auto& read) {
    const Reply<Found> current = SendAndWait(quorate::Get{.keys = read.first, .keys_only = true});
    return !current.ok() || ModRevisionOrZero(*current) != ModRevisionOrZero(read.second);
  });
}

// ---- Ending a transaction

const Ended& Transaction::Impl::Commit(const Txn& keys) {
  if (ended_ || (reads_.empty() && writes_.empty())) return End(&keys, {});
  Txn all = keys;
  for (const auto& [key, found] : reads_) all.conditions.push_back(ModRevision(key) == ModRevisionOrZero(found));
  for (const auto& [key, item] : writes_)
    all.then_steps.push_back(item ? Step{quorate::Put{key, item->value, item->lease}} : Step{quorate::Delete{key}});
  End(&all, {});

  // The store does not say which condition has failed. A retry would not help with the caller's own conditions.
  if (ended_->conditions_failed) ended_->conflict = keys.conditions.empty() || HasReadKeyChanged();
  return *ended_;
}

const Ended& Transaction::Impl::End(const Txn* keys, std::string reason) {
  if (ended_) return *ended_;
  if (keys != nullptr && !keys->else_steps.empty()) {
    reason = "a transaction over databases has no Else";
  } else if (keys != nullptr && WritesLedger(keys->then_steps)) {
    reason = "keys below " + std::string(txn::kLedgerPrefix) +
             " hold the outcomes of transactions: programs cannot write them";
  } else if (keys != nullptr && options_.one_phase && !(keys->conditions.empty() && keys->then_steps.empty())) {
    reason = "with keys there are two phases";
  }
  if (!reason.empty()) keys = nullptr;
  result_.why = std::move(reason);
  ended_ = options_.one_phase ? EndOnePhase(keys) : two_phase_ ? EndWithLedger(keys) : EndWithoutDatabases(keys);
  return *ended_;
}

Ended Transaction::Impl::EndWithoutDatabases(const Txn* keys) {
  result_.outcome = Outcome::kAborted;
  if (keys == nullptr) return std::move(result_);
  Reply<Committed> reply = SendAndWait(*keys);
  if (!reply.ok()) {
    result_.why = reply.error().text;
    if (reply.error().may_have_happened) result_.outcome = Outcome::kUnknown;
  } else if (reply->succeeded) {
    result_.outcome = Outcome::kCommitted;
    result_.results = std::move(reply->results);
  } else {
    result_.conditions_failed = true;
    result_.why = "its conditions did not hold";
  }
  return std::move(result_);
}

Ended Transaction::Impl::EndOnePhase(const Txn* keys) {
  const auto& [name, database] = *databases_.begin();
  const DatabaseAnswer result = WaitCatching(keys == nullptr ? database->RollBack() : database->CommitAlone());
  result_.outcome = keys == nullptr || result.word == AnswerCode::kNo ? Outcome::kAborted
                    : result.word == AnswerCode::kUnknown             ? Outcome::kUnknown
                                                                      : Outcome::kCommitted;
  if (keys == nullptr) NoteRemainingChanges(name, result);
  if (!result.why.empty()) SetReasonIfEmpty(name + ": " + result.why);
  if (keys != nullptr && result.word == AnswerCode::kNo) NoteRemainingChanges(name, WaitCatching(database->RollBack()));
  return std::move(result_);
}

Ended Transaction::Impl::EndWithLedger(const Txn* keys) {
  if (keys == nullptr) two_phase_->GiveUp();  // Nothing is prepared, so one attempt to record the abort is enough.
  for (const txn::StepRequest& order : work_steps_)
    two_phase_->OnResult(order, keys == nullptr ? txn::StepResult::kRefused : txn::StepResult::kOk);
  RunPendingSteps(keys);  // A rollback does not wait for the ledger entry.
  Reply<txn::Entry> entry = !caller_chose_id_ ? await_begin_() : Reply<txn::Entry>(txn::Entry());
  if (!entry.ok()) SetReasonIfEmpty(entry.error().text);
  two_phase_->OnResult(*begin_step_, entry.ok() ? txn::StepResult::kOk : txn::StepResult::kRefused);
  RunPendingSteps(keys);
  result_.outcome = two_phase_->outcome() == txn::Outcome::kCommit  ? Outcome::kCommitted
                    : two_phase_->outcome() == txn::Outcome::kAbort ? Outcome::kAborted
                                                                    : Outcome::kUnknown;
  if (keys == nullptr && result_.outcome == Outcome::kUnknown)
    result_.outcome = Outcome::kAborted;  // Nothing was prepared.
  if (result_.committed()) result_.why.clear();
  return std::move(result_);
}

// Runs the steps that TwoPhaseCommit requests, until none is left. Database steps run in parallel.
void Transaction::Impl::RunPendingSteps(const Txn* keys) {
  for (std::vector<txn::StepRequest> orders = two_phase_->TakeRequests(); !orders.empty();
       orders = two_phase_->TakeRequests()) {
    const bool is_prepare = orders.front().step == txn::Step::kPrepare;
    const auto start = std::chrono::steady_clock::now();
    if (is_prepare) ++core_->ledger.decisions.preparing;
    std::vector<Database::Answer> answers;
    for (const txn::StepRequest& order : orders) {
      if (!order.database.empty()) answers.push_back(StartCatching([&] { return SendToDatabase(order); }));
    }
    for (const txn::StepRequest& order : orders) {
      if (order.database.empty()) DecideInLedger(order, keys);
    }
    const std::vector<DatabaseAnswer> results = WaitForAll(answers);
    if (is_prepare) {
      --core_->ledger.decisions.preparing;
      linger_ = std::min<std::chrono::nanoseconds>((std::chrono::steady_clock::now() - start) / 2, kLingerMax);
    }
    auto answer = results.begin();
    for (const txn::StepRequest& order : orders) {
      if (!order.database.empty()) two_phase_->OnResult(order, OnDatabaseAnswer(order, *answer++));
    }
  }
}

Database::Answer Transaction::Impl::SendToDatabase(const txn::StepRequest& order) {
  Database& database = *databases_.at(order.database);
  switch (order.step) {
    case txn::Step::kPrepare:
      return database.Prepare();
    case txn::Step::kCommit:
      return database.Commit();
    default:
      return database.RollBack();
  }
}

txn::StepResult Transaction::Impl::OnDatabaseAnswer(const txn::StepRequest& order, const DatabaseAnswer& answer) {
  if (order.step == txn::Step::kRollBack) NoteRemainingChanges(order.database, answer);
  if (answer.word == AnswerCode::kNo || answer.word == AnswerCode::kUnknown) {
    if (order.step != txn::Step::kPrepare) result_.pending.push_back(order.database);
    SetReasonIfEmpty(order.database + ": " + answer.why);
  }
  constexpr txn::StepResult kStepResults[] = {txn::StepResult::kOk, txn::StepResult::kRefused,
                                              txn::StepResult::kReadOnly, txn::StepResult::kUnknown};
  return kStepResults[static_cast<std::size_t>(answer.word)];
}

void Transaction::Impl::DecideInLedger(const txn::StepRequest& order, const Txn* keys) {
  const bool commit = order.step == txn::Step::kDecide;
  txn::DecideArguments arguments{.id = id(),
                                 .attempt = attempt_,
                                 .requested = commit ? txn::Outcome::kCommit : txn::Outcome::kAbort,
                                 .with_client_txn = commit,
                                 .digest = commit ? txn::DigestOf(client::EncodeDecideRequest(*keys)) : "",
                                 .reason = commit ? "" : result_.why.substr(0, kReasonBytesMax),
                                 .now_ms = WallMs()};
  if (commit && !caller_chose_id_ && keys->then_steps.size() < kStepsMax && core_->ledger.busy()) {
    std::vector<std::string> names;
    names.reserve(databases_.size());
    for (const auto& [name, database] : databases_) names.push_back(name);
    arguments.begin_next =
        MakeBeginArguments(Across::NewId(), std::move(names), arguments.now_ms, client::kPrestartedAgeMax);
  }
  Reply<client::LedgerDecision> decision = client::DecideEntry(*core_, arguments, commit ? keys : nullptr, linger_);
  if (arguments.begin_next && (!decision.ok() || decision->next_begun)) {
    // After an error the entry may exist. A start time of zero makes the cleanup delete it without it being used.
    client::CachePrestarted(*core_, {arguments.begin_next->id, arguments.begin_next->databases, options_.limit,
                                     decision.ok() ? arguments.now_ms : 0});
  }
  if (decision.ok()) {
    result_.conditions_failed = decision->conditions_failed;
    if (decision->conditions_failed) SetReasonIfEmpty("its conditions did not hold");
    if (commit) result_.results = std::move(decision->results);
    return two_phase_->OnOutcome(order, decision->outcome);
  }
  SetReasonIfEmpty(decision.error().text);
  if (!IsOutcomeUnknown(decision.error().code)) return two_phase_->OnResult(order, txn::StepResult::kRefused);
  // Give up after twice the limit. By then recovery has aborted an undecided transaction, and a working store would
  // report it.
  if (WallMs() > start_ms_ + 2 * static_cast<std::uint64_t>(options_.limit.count())) two_phase_->GiveUp();
  two_phase_->OnResult(order, txn::StepResult::kUnknown);
  std::this_thread::sleep_for(kRetryDelay);
}

// ---- Transaction

Reply<Transaction> Transaction::Begin(Client& client, const std::vector<Participant>& databases,
                                      TransactionOptions options) {
  if (const Error* error = client.CannotWait()) return *error;
  auto impl = std::make_unique<Impl>(client.core_, std::move(options));
  if (std::optional<Error> error = impl->Begin(databases)) return *std::move(error);
  return Transaction(std::move(impl));
}

Transaction::Transaction(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Transaction::Transaction(Transaction&&) noexcept = default;
Transaction& Transaction::operator=(Transaction&&) noexcept = default;
Transaction::~Transaction() = default;

const std::string& Transaction::id() const {
  return impl_->id();
}
Reply<Found> Transaction::Get(const std::string& key) {
  return impl_->Read(key);
}
void Transaction::Put(const std::string& key, std::string value, std::int64_t lease) {
  impl_->Write(key, KeyValue{.key = key, .value = std::move(value), .lease = lease});
}
void Transaction::Delete(const std::string& key) {
  impl_->Write(key, std::nullopt);
}
Ended Transaction::Commit(const Txn& keys) {
  return impl_->Commit(keys);
}
Ended Transaction::RollBack(std::string reason) {
  return impl_->End(nullptr, std::move(reason));
}

Reply<Outcome> Transaction::OutcomeOf(Client& client, const std::string& id) {
  if (const Error* error = client.CannotWait()) return *error;
  if (!txn::IdTimeMs(id)) return InvalidArgumentError(kInvalidIdMessage);
  const Reply<std::vector<txn::Entry>> attempts = client::ReadEntries(*client.core_, id);
  if (!attempts.ok()) return attempts.error();
  if (attempts->empty()) return Outcome::kUnknown;
  const txn::Outcome last = attempts->back().outcome;
  return last == txn::Outcome::kCommit  ? Outcome::kCommitted
         : last == txn::Outcome::kAbort ? Outcome::kAborted
                                        : Outcome::kUnknown;
}

}  // namespace quorate
