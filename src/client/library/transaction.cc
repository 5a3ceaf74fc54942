#include <quorate/across.h>
#include <quorate/transaction.h>

#include <algorithm>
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
#include "txn/sql/two_phase.h"

namespace quorate {
namespace {

using client::WallMs;
using std::chrono::milliseconds;
using Word = DatabaseAnswer::Word;

constexpr milliseconds kLimitMax = std::chrono::hours(1);
constexpr std::size_t kWhyMax = 1'000;
constexpr std::size_t kStepsMax = 100;  // a store takes 128 operations, the ledger's own among them
constexpr milliseconds kPause(100);     // before the store is asked again
constexpr milliseconds kLingerMax(5);   // of a decision, for others
constexpr char kWhatAnIdIs[] =
    "a transaction's id is milliseconds since 1970, a dash and 1 to 22 letters or digits: 1766327211123-4f2a9c";
const std::string kNobody(16, '0');  // the service's part in a name that no ledger gave

Error Wrong(std::string text) {
  return {ErrorCode::kInvalidArgument, std::move(text)};
}

// The keys of the ledger hold outcomes, which would mean nothing if programs wrote them.
bool WritesLedger(const std::vector<Step>& steps) {
  const std::string first(txn::kLedgerPrefix);
  return std::any_of(steps.begin(), steps.end(), [&first](const Step& step) {
    if (const auto* put = std::get_if<Put>(&step.request)) return put->key.starts_with(first);
    if (const auto* inner = std::get_if<Txn>(&step.request))
      return WritesLedger(inner->then_steps) || WritesLedger(inner->else_steps);
    const auto* erase = std::get_if<Delete>(&step.request);
    if (erase == nullptr) return false;
    const Keys& keys = erase->keys;
    if (keys.end.empty()) return keys.first.starts_with(first);
    return keys.first < PrefixEnd(first) && (keys.end == std::string(1, '\0') || keys.end > first);
  });
}

// Whether an error of the store leaves open what it did: then it is asked again.
bool LeavesOpen(ErrorCode code) {
  return code == ErrorCode::kUnavailable || code == ErrorCode::kDeadlineExceeded || code == ErrorCode::kUnknown ||
         code == ErrorCode::kInternal;
}

// Others write databases, too: what they throw is no answer.
template <class Begin>
Database::Answer Try(Begin begin) {
  try {
    return begin();
  } catch (const std::exception& error) {
    return Database::Now({Word::kUnknown, error.what()});
  }
}
DatabaseAnswer Wait(const Database::Answer& answer) {
  try {
    return answer();
  } catch (const std::exception& error) {
    return {Word::kUnknown, error.what()};
  }
}
// From the last that was asked to the first, which has mostly answered by then: the thread sleeps once.
std::vector<DatabaseAnswer> WaitForAll(const std::vector<Database::Answer>& answers) {
  std::vector<DatabaseAnswer> results(answers.size());
  for (std::size_t i = answers.size(); i-- > 0;) results[i] = Wait(answers[i]);
  return results;
}

}  // namespace

class Transaction::Impl {
 public:
  Impl(std::shared_ptr<Client::Core> core, TransactionOptions options)
      : core_(std::move(core)), options_(std::move(options)), own_id_(!options_.id.empty()), began_ms_(WallMs()) {
    if (!own_id_) options_.id = Across::NewId();
    ++core_->ledger.transactions;
  }
  ~Impl() {
    if (!ended_) End(nullptr, "its program went on without it");
    --core_->ledger.transactions;
  }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  std::optional<Error> Begin(const std::vector<Participant>& databases);
  // `keys`: null to roll back, because of `why`.
  const Ended& End(const Txn* keys, std::string why);
  const std::string& id() const { return options_.id; }

 private:
  std::optional<Error> Check(const std::vector<Participant>& databases);
  std::optional<Error> BeginInLedger();
  std::optional<Error> StartAll(const std::string& service);
  Ended EndAlone(const Txn* keys);
  Ended EndPlain(const Txn* keys);
  Ended EndWithLedger(const Txn* keys);
  void GoOn(const Txn* keys);
  Database::Answer SendToDatabase(const txn::StepRequest& order);
  txn::StepResult OnDatabaseAnswer(const txn::StepRequest& order, const DatabaseAnswer& answer);
  void DecideInLedger(const txn::StepRequest& order, const Txn* keys);
  txn::BeginArguments BeginningOf(std::string id, std::vector<std::string> names, std::uint64_t now_ms,
                                  milliseconds ahead) const {
    return {std::move(id), std::move(names), now_ms,
            now_ms + static_cast<std::uint64_t>((options_.limit + ahead).count()), own_id_};
  }
  void Because(const std::string& why) {
    if (result_.why.empty()) result_.why = why;
  }
  void NoteRemainingChanges(const std::string& database, const DatabaseAnswer& rolled_back) {
    if (rolled_back.word != Word::kYes || rolled_back.why.empty()) return;
    result_.why += (result_.why.empty() ? "" : "; ") + database + ": " + rolled_back.why;
  }

  const std::shared_ptr<Client::Core> core_;
  TransactionOptions options_;
  const bool own_id_;
  const std::uint64_t began_ms_;
  std::uint32_t attempt_ = 1;
  std::map<std::string, Database*> databases_;
  std::optional<txn::TwoPhase> steps_;
  std::vector<txn::StepRequest> working_;  // answered when the program has done its part
  std::optional<txn::StepRequest> begin_;  // answered when the ledger's word is wanted
  std::function<Reply<txn::Entry>()> begun_;
  std::chrono::nanoseconds linger_{0};  // of its decision: short where the databases are quick
  Ended result_;
  std::optional<Ended> ended_;
};

// ---- The beginning

std::optional<Error> Transaction::Impl::Check(const std::vector<Participant>& databases) {
  if (!txn::MadeAtMs(id())) return Wrong(kWhatAnIdIs);
  if (const Status may = txn::MayBegin(id(), began_ms_); !may.ok())
    return Error{static_cast<ErrorCode>(may.code()), may.message()};
  if (options_.limit < milliseconds(1) || options_.limit > kLimitMax)
    return Wrong("a transaction's limit is up to an hour");
  for (const Participant& one : databases) {
    if (!txn::IsDatabaseName(one.name)) return Wrong("a database's name is 1 to 32 letters, digits, '-', '_' or '.'");
    const auto [place, fresh] = databases_.emplace(one.name, &one.database.get());
    if (!fresh && place->second != &one.database.get())
      return Wrong("two connections are called " + one.name + ": one database takes part once");
  }
  if (options_.one_phase && databases_.size() != 1) return Wrong("one_phase is for one database");
  return std::nullopt;
}

std::optional<Error> Transaction::Impl::Begin(const std::vector<Participant>& databases) {
  std::optional<Error> wrong = Check(databases);
  if (!wrong && options_.one_phase) {
    wrong = StartAll(kNobody);
  } else if (!wrong && (!databases_.empty() || own_id_)) {
    wrong = BeginInLedger();
  }
  if (wrong && !ended_) ended_.emplace();  // nothing is left to roll back
  return wrong;
}

std::optional<Error> Transaction::Impl::BeginInLedger() {
  const Reply<txn::LedgerIdentity> identity = client::Identify(*core_);
  if (!identity.ok()) return identity.error();
  std::vector<std::string> names;
  names.reserve(databases_.size());
  for (const auto& [name, database] : databases_) names.push_back(name);
  if (!own_id_) {
    if (auto ahead = core_->ledger.TakePrestarted(names, options_.limit, began_ms_)) {
      options_.id = std::move(ahead->id);
      begun_ = [] { return txn::Entry(); };
    }
  }
  if (!begun_) begun_ = client::BeginEntry(*core_, *identity, BeginningOf(id(), names, began_ms_, milliseconds(0)));
  if (own_id_) {  // its attempt, and with that the branches' names, are the store's to say
    const Reply<txn::Entry> begun = begun_();
    if (!begun.ok()) return begun.error().code == ErrorCode::kAlreadyExists ? Wrong(begun.error().text) : begun.error();
    if (begun->outcome == txn::Outcome::kCommit)
      return Error{ErrorCode::kAlreadyExists, "transaction " + id() + " was committed before"};
    attempt_ = begun->attempt;
  }
  steps_.emplace(names, true);
  for (txn::StepRequest& order : steps_->Next()) {
    if (order.step == txn::Step::kBegin) {
      begin_ = std::move(order);
    } else {
      working_.push_back(std::move(order));
    }
  }
  return StartAll(identity->service);
}

std::optional<Error> Transaction::Impl::StartAll(const std::string& service) {
  std::vector<Database::Answer> answers;
  for (const auto& [name, database] : databases_) {
    const txn::BranchName as{service, id(), attempt_, name};
    const Branch branch{txn::kXaFormat, txn::GlobalPart(as), name, txn::PostgresName(as), options_.limit};
    answers.push_back(Try([&, to = database] { return to->Start(branch); }));
  }
  std::optional<Error> wrong;
  auto database = databases_.begin();
  for (const DatabaseAnswer& result : WaitForAll(answers)) {
    const std::string& name = database++->first;
    if (result.word == Word::kYes || wrong) continue;
    wrong = Error{result.word == Word::kNo ? ErrorCode::kFailedPrecondition : ErrorCode::kUnavailable,
                  name + ": " + result.why};
  }
  if (wrong) End(nullptr, wrong->text);
  return wrong;
}

// ---- The end

const Ended& Transaction::Impl::End(const Txn* keys, std::string why) {
  if (ended_) return *ended_;
  if (keys != nullptr && !keys->else_steps.empty()) {
    why = "a transaction over databases has no Else";
  } else if (keys != nullptr && WritesLedger(keys->then_steps)) {
    why = "keys below " + std::string(txn::kLedgerPrefix) +
          " hold the outcomes of transactions: programs cannot write them";
  } else if (keys != nullptr && options_.one_phase && !(keys->conditions.empty() && keys->then_steps.empty())) {
    why = "with keys there are two phases";
  }
  if (!why.empty()) keys = nullptr;
  result_.why = std::move(why);
  ended_ = options_.one_phase ? EndAlone(keys) : steps_ ? EndWithLedger(keys) : EndPlain(keys);
  return *ended_;
}

Ended Transaction::Impl::EndPlain(const Txn* keys) {
  result_.outcome = Outcome::kAborted;
  if (keys == nullptr) return std::move(result_);
  std::promise<Reply<Committed>> promise;
  client::SendRequest(*core_, *keys, [&promise](Reply<Committed> reply) { promise.set_value(std::move(reply)); });
  Reply<Committed> reply = promise.get_future().get();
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

Ended Transaction::Impl::EndAlone(const Txn* keys) {
  const auto& [name, database] = *databases_.begin();
  const DatabaseAnswer result = Wait(keys == nullptr ? database->RollBack() : database->CommitAlone());
  result_.outcome = keys == nullptr || result.word == Word::kNo ? Outcome::kAborted
                  : result.word == Word::kUnknown             ? Outcome::kUnknown
                                                            : Outcome::kCommitted;
  if (keys == nullptr) NoteRemainingChanges(name, result);
  if (!result.why.empty()) Because(name + ": " + result.why);
  return std::move(result_);
}

Ended Transaction::Impl::EndWithLedger(const Txn* keys) {
  if (keys == nullptr) steps_->GiveUp();  // nothing is prepared: the store is told once, and need not hear it
  for (const txn::StepRequest& order : working_) steps_->On(order, keys == nullptr ? txn::StepResult::kNo : txn::StepResult::kYes);
  GoOn(keys);  // rolls back at once, whether or not the store has answered
  Reply<txn::Entry> begun = !own_id_ ? begun_() : Reply<txn::Entry>(txn::Entry());
  if (!begun.ok()) Because(begun.error().text);
  steps_->On(*begin_, begun.ok() ? txn::StepResult::kYes : txn::StepResult::kNo);
  GoOn(keys);
  result_.outcome = steps_->outcome() == txn::Outcome::kCommit  ? Outcome::kCommitted
                  : steps_->outcome() == txn::Outcome::kAbort ? Outcome::kAborted
                                                              : Outcome::kUnknown;
  if (keys == nullptr && result_.outcome == Outcome::kUnknown) result_.outcome = Outcome::kAborted;  // nothing was prepared
  if (result_.committed()) result_.why.clear();
  return std::move(result_);
}

// Carries out what the core wants: databases side by side, and the ledger.
void Transaction::Impl::GoOn(const Txn* keys) {
  for (std::vector<txn::StepRequest> orders = steps_->Next(); !orders.empty(); orders = steps_->Next()) {
    const bool prepares = orders.front().step == txn::Step::kPrepare;
    const auto start = std::chrono::steady_clock::now();
    if (prepares) ++core_->ledger.decisions.preparing;
    std::vector<Database::Answer> answers;
    for (const txn::StepRequest& order : orders) {
      if (!order.database.empty()) answers.push_back(Try([&] { return SendToDatabase(order); }));
    }
    for (const txn::StepRequest& order : orders) {
      if (order.database.empty()) DecideInLedger(order, keys);
    }
    const std::vector<DatabaseAnswer> results = WaitForAll(answers);
    if (prepares) {
      --core_->ledger.decisions.preparing;
      linger_ = std::min<std::chrono::nanoseconds>((std::chrono::steady_clock::now() - start) / 2, kLingerMax);
    }
    auto answer = results.begin();
    for (const txn::StepRequest& order : orders) {
      if (!order.database.empty()) steps_->On(order, OnDatabaseAnswer(order, *answer++));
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
  if (answer.word == Word::kNo || answer.word == Word::kUnknown) {
    if (order.step != txn::Step::kPrepare) result_.pending.push_back(order.database);
    Because(order.database + ": " + answer.why);
  }
  constexpr txn::StepResult kStepResults[] = {txn::StepResult::kYes, txn::StepResult::kNo, txn::StepResult::kOnlyRead, txn::StepResult::kUnknown};
  return kStepResults[static_cast<std::size_t>(answer.word)];
}

void Transaction::Impl::DecideInLedger(const txn::StepRequest& order, const Txn* keys) {
  const bool commit = order.step == txn::Step::kDecide;
  txn::DecideArguments arguments{.id = id(),
                                 .attempt = attempt_,
                                 .wanted = commit ? txn::Outcome::kCommit : txn::Outcome::kAbort,
                                 .with_program = commit,
                                 .digest = commit ? txn::DigestOf(client::EncodeDecided(*keys)) : "",
                                 .why = commit ? "" : result_.why.substr(0, kWhyMax),
                                 .now_ms = WallMs()};
  if (commit && !own_id_ && keys->then_steps.size() < kStepsMax && core_->ledger.busy()) {
    std::vector<std::string> names;
    names.reserve(databases_.size());
    for (const auto& [name, database] : databases_) names.push_back(name);
    arguments.next = BeginningOf(Across::NewId(), std::move(names), arguments.now_ms, client::kAheadMax);
  }
  Reply<client::LedgerDecision> decided = client::DecideEntry(*core_, arguments, commit ? keys : nullptr, linger_);
  if (arguments.next && (!decided.ok() || decided->next_begun)) {
    // Without an answer it may have begun: then it is taken back.
    client::CachePrestarted(
        *core_, {arguments.next->id, arguments.next->databases, options_.limit, decided.ok() ? arguments.now_ms : 0});
  }
  if (decided.ok()) {
    result_.conditions_failed = decided->conditions_failed;
    if (decided->conditions_failed) Because("its conditions did not hold");
    if (commit) result_.results = std::move(decided->results);
    return steps_->OnOutcome(order, decided->outcome);
  }
  Because(decided.error().text);
  if (!LeavesOpen(decided.error().code)) return steps_->On(order, txn::StepResult::kNo);
  // Twice its limit: by then recovery has aborted what was not decided, and the store would have said so.
  if (WallMs() > began_ms_ + 2 * static_cast<std::uint64_t>(options_.limit.count())) steps_->GiveUp();
  steps_->On(order, txn::StepResult::kUnknown);
  std::this_thread::sleep_for(kPause);
}

// ---- Transaction

Reply<Transaction> Transaction::Begin(Client& client, const std::vector<Participant>& databases,
                                      TransactionOptions options) {
  if (const Error* wrong = client.CannotWait()) return *wrong;
  auto impl = std::make_unique<Impl>(client.core_, std::move(options));
  if (std::optional<Error> wrong = impl->Begin(databases)) return *std::move(wrong);
  return Transaction(std::move(impl));
}

Transaction::Transaction(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Transaction::Transaction(Transaction&&) noexcept = default;
Transaction& Transaction::operator=(Transaction&&) noexcept = default;
Transaction::~Transaction() = default;

const std::string& Transaction::id() const {
  return impl_->id();
}
Ended Transaction::Commit(const Txn& keys) {
  return impl_->End(&keys, {});
}
Ended Transaction::RollBack(std::string why) {
  return impl_->End(nullptr, std::move(why));
}

Reply<Outcome> Transaction::OutcomeOf(Client& client, const std::string& id) {
  if (const Error* wrong = client.CannotWait()) return *wrong;
  if (!txn::MadeAtMs(id)) return Wrong(kWhatAnIdIs);
  const Reply<std::vector<txn::Entry>> attempts = client::ReadEntries(*client.core_, id);
  if (!attempts.ok()) return attempts.error();
  if (attempts->empty()) return Outcome::kUnknown;
  const txn::Outcome last = attempts->back().outcome;
  return last == txn::Outcome::kCommit  ? Outcome::kCommitted
         : last == txn::Outcome::kAbort ? Outcome::kAborted
                                        : Outcome::kUnknown;
}

}  // namespace quorate
