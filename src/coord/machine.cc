#include "coord/machine.h"

#include <algorithm>
#include <array>
#include <limits>
#include <utility>
#include <variant>

#include "base/bug.h"
#include "base/check.h"
#include "base/limits/sliced_task.h"
#include "base/time_units.h"
#include "coord/consul/bulk_change.h"
#include "coord/consul/change_feed.h"
#include "coord/consul/store.h"
#include "coord/errors.h"
#include "coord/execution.h"
#include "coord/kv/kv_executor.h"
#include "coord/kv/range.h"
#include "coord/lock/periodic_tasks.h"
#include "coord/plan.h"
#include "coord/session/expiry.h"
#include "coord/snapshot.h"
#include "coord/state.h"
#include "coord/tree_reads.h"
#include "coord/txn/participant.h"
#include "coord/watch_hub.h"
#include "coord/znode/periodic_tasks.h"
#include "store/timeline.h"

namespace quorate::coord {
namespace {

constexpr int kReadAttemptsMax = 100;
constexpr std::size_t kExpectedMax = 64;
constexpr std::size_t kRecordsFreedAtOnceMax = 4'096;
constexpr std::uint64_t kRetryNs = 100'000'000;  // after a read that failed
constexpr std::uint64_t kSparingShare = 10;
constexpr std::uint64_t kSparingPatience = 60;
constexpr std::uint64_t kTokenPatience = 10;  // tokens alone need cluster time less exactly than leases do

Status OpenState(const MachineOptions& options, store::Engine& engine, std::unique_ptr<State>* out) {
  Result<std::unique_ptr<State>> state = State::Open(options, engine);
  if (state.ok()) *out = *std::move(state);
  return state.status();
}

// Marks the part of Prepare or Apply in which the task may be suspended. It does nothing outside a SlicedTask.
class LongEntryScope {
 public:
  explicit LongEntryScope(store::WriteBuffer& buffer) : buffer_(SlicedTask::IsRunning() ? &buffer : nullptr) {
    if (buffer_ != nullptr) buffer_->BeginLongEntry();
  }
  ~LongEntryScope() {
    if (buffer_ != nullptr) buffer_->EndLongEntry();
  }
  LongEntryScope(const LongEntryScope&) = delete;
  LongEntryScope& operator=(const LongEntryScope&) = delete;

 private:
  store::WriteBuffer* const buffer_;
};

class GroupMachine final : public Machine {
 public:
  GroupMachine(MachineOptions options, store::Engine& engine, std::unique_ptr<State> state)
      : options_(std::move(options)),
        engine_(engine),
        state_(std::move(state)),
        key_reader_(*state_, options_.reads, memory_account_),
        tree_reads_(*state_, options_.reads.slice_work),
        watches_(*state_->timeline, options_.watches, memory_account_),
        locks_(*state_),
        znodes_(*state_),
        consul_(*state_, tree_reads_),
        znode_chores_(options_.reap_znodes_every_ns),
        applied_(engine.flushed()) {}

  void Expect(std::span<const consensus::Entry* const> entries) override;
  std::optional<std::uint64_t> SliceWorkFor(const consensus::Entry& entry) override;
  bool Prepare(const consensus::Entry& entry, const std::function<void()>& ready) override;
  Status halted() const override { return halted_; }
  std::unique_ptr<replica::Outcome> Apply(const consensus::Entry& entry) override;
  LogIndex applied() const override { return applied_; }
  LogIndex flushed() const override { return state_->buffer->flushed(); }
  std::shared_ptr<replica::SnapshotSource> OpenSnapshot() override;
  std::unique_ptr<replica::SnapshotSink> BeginInstall(LogIndex last) override;
  void Stamp(std::string& command, std::uint64_t monotonic_ns, std::int64_t wall_ns) override {
    StampCommand(command, state_->cluster_time.Stamp(monotonic_ns), wall_ns, state_->cluster_time.stamps_as());
  }
  Status CheckForwarded(const Bytes& command) const override { return Understand(command).status(); }
  void OnLeadership(const consensus::Leadership& leadership, std::uint64_t monotonic_ns) override;
  std::uint64_t StateHash() const override { return state_->buffer->applied_hash(); }

  bool is_applying_long_command() const override { return state_->buffer->in_long_entry(); }
  void AfterLongCommand(std::function<void()> task) override { state_->buffer->AfterLongEntry(std::move(task)); }

  Revision revision() const override { return keyspace().revision(); }
  Revision compact_revision() const override { return keyspace().compact_revision(); }
  void ReadRange(const Identity& who, RangeRequest request, KeyReader::Done done, ListPage page) override {
    if (page.cursor == nullptr) ++operations_.ranges;
    key_reader_.Read(who, std::move(request), std::move(page), std::move(done));
  }
  std::optional<Result<RangeResponse>> ReadRangeIfInMemory(const Identity& who, const RangeRequest& request) override {
    std::optional<Result<RangeResponse>> response = key_reader_.ReadIfInMemory(who, request);
    if (response) ++operations_.ranges;
    return response;
  }
  void ReadTxn(const Identity& who, TxnRequest request, KeyReader::Done done) override {
    ++operations_.txns;
    key_reader_.Read(who, std::move(request), std::move(done));
  }
  void ReadPart(const Identity& who, const PartQuery& query, std::function<void(Result<PartReply>)> done) override;
  void ReadHash(Revision at, std::function<void(Result<HashKv>)> done) override;
  Status CheckReadBytes(const CommandBody& body) const override;
  std::uint64_t ReadBytes(const CommandBody& body) const override { return Plan(body).read_bytes(keyspace()); }
  std::uint64_t ReadBytes(const RangeRequest& request) const override {
    return coord::ReadBytes(keyspace(), request, store::SizePrecision::kLowerBound);
  }
  std::size_t CountIndexEntries(const RangeRequest& request) const override {
    return keyspace().CountIndexEntries(request.key, request.end);
  }
  std::string StopOf(const RangeRequest& request, std::size_t max_keys, std::uint64_t max_bytes) const override {
    return keyspace().FindChunkEnd(request.key, request.end, max_keys, max_bytes,
                                   std::max<Revision>(request.revision, 0));
  }
  std::string FindCountChunkEnd(const RangeRequest& request, std::size_t max_keys) const override {
    return keyspace().FindCountChunkEnd(request.key, request.end, std::max<Revision>(request.revision, 0), max_keys);
  }
  std::uint64_t answer_bytes_max() const override { return options_.reads.answer_bytes_max; }
  Result<RangeResponse> Range(const RangeRequest& request) const override { return key_reader_.ReadBlocking(request); }
  Result<TxnResponse> ReadTxn(const TxnRequest& request) const override { return key_reader_.ReadBlocking(request); }
  std::optional<LeaseInfo> Lease(std::int64_t id, bool with_keys) const override {
    return state_->sessions.Find(id, with_keys, state_->cluster_time.known());
  }
  std::vector<std::int64_t> Leases() const override { return state_->sessions.All(); }
  std::size_t lease_count() const override { return state_->sessions.lease_count(); }
  std::vector<SessionId> NativeSessions() const override { return state_->sessions.AllNative(); }
  std::optional<std::uint64_t> LastSequence(SessionId session) const override {
    return state_->sessions.LastSequence(session);
  }
  Result<HashKv> Hash(Revision at) const override;
  std::vector<MemberInfo> members() const override { return state_->members.All(); }
  std::vector<ReplicaId> removed_members() const override { return state_->members.Removed(); }
  std::uint64_t member_changes() const override { return changes_before_ + state_->members.changes(); }
  std::vector<Alarm> alarms() const override { return state_->alarms.All(); }
  std::uint32_t feature_level() const override { return state_->level.now(); }
  const History& history() const override { return state_->history; }
  const Auth& auth() const override { return state_->auth; }
  const Access& access() const override { return state_->access; }
  const cross_space::Participant& participant() const override { return *state_->participant; }
  const SpaceTable& spaces() const override { return state_->spaces; }
  const Tokens::Token* FindToken(LogIndex index, std::string_view secret_digest) const override {
    return state_->auth.tokens().Find(index, secret_digest, state_->cluster_time.known());
  }
  std::uint64_t TokenLifeLeftMs(const Tokens::Token& token) const override {
    const std::uint64_t now_ns = state_->cluster_time.known();
    return token.deadline_ns > now_ns ? (token.deadline_ns - now_ns) / kMillisecond : 0;
  }
  MemoryBreakdown memory() const override;
  std::uint64_t size_bytes() const override { return keyspace().size_bytes() + UnversionedBytes(); }
  std::uint64_t size_in_use_bytes() const override { return keyspace().size_in_use_bytes() + UnversionedBytes(); }
  Contents contents() const override;
  void VisitSizes(store::Model model, std::string_view first, const store::SizeVisitor& visit) const override;
  std::vector<store::KeyVersion> VersionsOf(std::string_view key, std::size_t limit) const override {
    return keyspace().VersionsOf(key, limit);
  }
  void SetChangeObserver(std::shared_ptr<ChangeObserver> observer) override {
    change_observer_ = std::move(observer);
    changes_.Enable(change_observer_->scope());
    change_observer_->OnStateLoaded(applied_, revision());
  }
  TreeReads& tree_reads() override { return tree_reads_; }
  WatchHub& watches() override { return watches_; }
  LockReader& locks() override { return locks_; }
  ZnodeFeed& znodes() override { return znodes_; }
  consul::ChangeFeed& consul() override { return consul_; }
  bool backlogged() const override { return backlog_bytes() > state_->buffer->options().backlog_bytes; }
  std::uint64_t backlog_bytes() const override { return state_->buffer->backlog_bytes(); }
  void FlushAll(std::function<void(Status)> done) override;
  void LimitCache(std::uint64_t bytes) override {
    state_->cache_limit = bytes;
    state_->Balance(options_.memory_bytes);
  }
  bool is_preparing_bulk_change() const override { return prepared_ && prepared_->is_bulk_running; }
  void DropCompactedPins() override { keyspace().DropCompactedPins(); }
  bool IsRemoving(Revision at) const override { return keyspace().IsRemoving(at); }
  store::Sweeper& sweeper() override { return timeline().sweeper(); }
  MachineStats stats() const override;
  Accounts accounts() const override;
  std::vector<Command> Due(std::uint64_t monotonic_ns) override;
  void ScheduleClockPause(std::uint64_t monotonic_ns, const ClockPause& pause) override {
    state_->cluster_time.SchedulePause(monotonic_ns, pause);
  }
  std::uint64_t ClusterTimeAt(std::uint64_t monotonic_ns) const override {
    return state_->cluster_time.Project(monotonic_ns);
  }
  bool HasChores() const override { return TimeMatters() || !state_->znodes.reapable_paths().empty(); }

 private:
  std::uint64_t UnversionedBytes() const;
  bool TimeMatters() const;
  std::uint64_t ClockIntervalNs(std::uint64_t now_ns) const;
  store::Timeline& timeline() const { return *state_->timeline; }
  store::Keyspace& keyspace() const { return timeline().keyspace(store::Model::kEtcd); }

  void ApplyCommand(const consensus::Entry& entry, const Command& command, CommandOutcome* outcome);
  void Execute(const Command& command, CommandOutcome* outcome);
  std::uint64_t CountLiveLeases(const ExpireRequest& request) const;
  void CountOperation(const ResponseBody& response);
  void NoteObstacle(const consensus::Entry& entry, CommandOutcome* outcome);
  std::function<void(Status)> WhenLoaded(std::function<void()> ready);

  void ReadPartWith(const Identity& who, const PartQuery& query, const std::shared_ptr<store::ReadSet>& reads,
                    int attempts, std::function<void(Result<PartReply>)> done);
  // As DecodeCommand; a feature level that this build does not know is of a newer one, too.
  Result<Command> Understand(const Bytes& encoded) const;
  const Result<Command>& CommandOf(const consensus::Entry& entry);
  void Need(const CommandBody& body, store::ReadSet* reads) const;
  bool PrepareBulkChange(const Command& command, const std::function<void()>& ready);
  void StartBulkChange(const Command& command);
  void Flip(LogIndex last, std::uint64_t resident_bytes, std::function<void(Status)> done);
  void Replace(std::unique_ptr<State> state, LogIndex last);

  // The entry that comes next, once it was looked at.
  struct Prepared {
    Prepared(const GroupMachine& machine, const consensus::Entry& entry)
        : index(entry.index), command(machine.Understand(entry.payload)) {}

    LogIndex index;
    Result<Command> command;
    std::shared_ptr<store::ReadSet> reads;
    int attempts = 0;
    std::shared_ptr<consul::BulkChange> bulk_change;
    bool is_bulk_running = false;
    std::function<void()> on_bulk_done;
  };

  const MachineOptions options_;
  store::Engine& engine_;
  std::unique_ptr<State> state_;
  const std::shared_ptr<MemoryAccount> memory_account_ = std::make_shared<MemoryAccount>(options_.working_memory);
  KeyReader key_reader_;
  TreeReads tree_reads_;
  AppliedWatchHub watches_;
  LockReader locks_;
  ZnodeFeed znodes_;
  consul::ChangeFeed consul_;
  ChangeList changes_;
  std::shared_ptr<ChangeObserver> change_observer_;
  ZnodePeriodicTasks znode_chores_;
  Expiry expiry_;
  LockPeriodicTasks lock_chores_;
  std::optional<Prepared> prepared_;
  Status halted_;
  OperationCounts operations_;
  bool overtaken_ = false;            // the engine has another state than state_
  std::uint64_t changes_before_ = 0;  // of the member tables of earlier states
  LogIndex applied_;
  Revision revision_before_command_ = 0;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

void GroupMachine::Expect(std::span<const consensus::Entry* const> entries) {
  std::array<std::string_view, kExpectedMax> keys;
  std::size_t count = 0;
  for (const consensus::Entry* entry : entries.first(std::min(entries.size(), keys.size()))) {
    if (entry->kind != consensus::EntryKind::kCommand) continue;
    if (const std::string_view key = KeyOfPut(entry->payload.view()); !key.empty()) keys.at(count++) = key;
  }
  keyspace().PrefetchForPuts(std::span(keys).first(count));
}

std::optional<std::uint64_t> GroupMachine::SliceWorkFor(const consensus::Entry& entry) {
  if (entry.kind != consensus::EntryKind::kCommand) return std::nullopt;
  const Result<Command>& command = CommandOf(entry);
  if (!command.ok() || !Plan(command->body).may_be_long()) return std::nullopt;

  revision_before_command_ = revision();
  return options_.command_slice_work;
}

// Only commands that answer with old values, compare them, or read ranges can need the disk. Entries are also held back
// here while too much waits for the disk: that bounds the memory of followers, whom nobody asks before proposing.
bool GroupMachine::Prepare(const consensus::Entry& entry, const std::function<void()>& ready) {
  CHECK(entry.index == applied_.Next()) << "entry " << entry.index.value << " is prepared after " << applied_.value;
  if (tree_reads_.HoldsApply(ready)) return false;
  const std::uint64_t bound = state_->buffer->options().backlog_bytes;
  if (backlog_bytes() > bound + bound / 4) {
    state_->buffer->WhenBelow(bound, ready);
    return false;
  }
  if (entry.kind != consensus::EntryKind::kCommand) return true;
  const Result<Command>& command = CommandOf(entry);
  if (!command.ok()) {
    if (command.status().code() != StatusCode::kUnimplemented) return true;
    halted_ = {StatusCode::kUnimplemented, "entry " + std::to_string(entry.index.value) + " of the log cannot be " +
                                               "executed: " + command.status().message()};
    return false;
  }
  if (RulesOf(command->body).level == kTransactionsLevel &&
      !state_->participant->CanExecute(command->body, WhenLoaded(ready))) {
    return false;
  }
  if (std::holds_alternative<ChangeConsul>(command->body)) return PrepareBulkChange(*command, ready);
  store::ReadSet first;
  store::ReadSet* reads = prepared_->reads != nullptr ? prepared_->reads.get() : &first;
  {
    const LongEntryScope scope(*state_->buffer);
    Need(command->body, reads);
  }
  if (reads->missing.empty()) {
    if (!first.loaded.empty()) prepared_->reads = std::make_shared<store::ReadSet>(std::move(first));
    timeline().Pin(prepared_->reads);
    return true;
  }
  if (++prepared_->attempts == kReadAttemptsMax) {
    halted_ = Status::DataLoss("entry " + std::to_string(entry.index.value) + " reads records that are not there");
    return false;
  }
  if (prepared_->reads == nullptr) prepared_->reads = std::make_shared<store::ReadSet>(std::move(first));
  timeline().Load(prepared_->reads, WhenLoaded(ready));
  return false;
}

bool GroupMachine::PrepareBulkChange(const Command& command, const std::function<void()>& ready) {
  if (prepared_->bulk_change == nullptr) {
    const auto& change = std::get<ChangeConsul>(command.body);
    const consul::BulkSize size = consul::MeasureBulk(*state_->consul, change, consul::kBulkRecords);
    if (size.removed_records + size.added_records < consul::kBulkRecords) return true;
    StartBulkChange(command);
  }

  // An engine in memory has finished it already.
  if (prepared_->is_bulk_running) prepared_->on_bulk_done = ready;
  return !prepared_->is_bulk_running;
}

void GroupMachine::StartBulkChange(const Command& command) {
  const consul::BulkChange::Inputs inputs{static_cast<consul::Index>(timeline().revision()) + 1,
                                          std::max(state_->cluster_time.applied(), command.envelope.cluster_time_ns),
                                          state_->level.now()};
  const auto bulk =
      std::make_shared<consul::BulkChange>(state_->consul, std::get<ChangeConsul>(command.body), inputs, changes_);
  prepared_->bulk_change = bulk;
  prepared_->is_bulk_running = true;

  const auto run = [bulk] {
    bulk->Run();
    return Status();
  };
  engine_.Apart(run, [this, index = prepared_->index, alive = std::weak_ptr<const bool>(alive_)](const Status&) {
    if (alive.expired() || !prepared_ || prepared_->index != index) return;  // A snapshot has replaced the state.
    prepared_->is_bulk_running = false;
    if (prepared_->on_bulk_done) std::exchange(prepared_->on_bulk_done, nullptr)();
  });
}

auto GroupMachine::WhenLoaded(std::function<void()> ready) -> std::function<void(Status)> {
  return [this, ready = std::move(ready), alive = std::weak_ptr<const bool>(alive_)](const Status& status) {
    if (alive.expired()) return;
    if (status.ok()) return ready();
    if (prepared_) prepared_->attempts = 0;  // the disk failed, the index did not
    engine_.executor().After(kRetryNs, [ready, alive] {
      if (!alive.expired()) ready();
    });
  };
}

const Result<Command>& GroupMachine::CommandOf(const consensus::Entry& entry) {
  if (!prepared_ || prepared_->index != entry.index) prepared_.emplace(*this, entry);
  return prepared_->command;
}

Result<Command> GroupMachine::Understand(const Bytes& encoded) const {
  Result<Command> command = DecodeCommand(encoded);
  if (!command.ok()) return command;
  const auto* begin = std::get_if<BeginHistory>(&command->body);
  const auto* raise = begin != nullptr ? &begin->raise : std::get_if<RaiseFeatureLevel>(&command->body);
  if (raise == nullptr) return command;
  if (Status known = FeatureLevel::CheckKnown(raise->level, options_.feature_level_max); !known.ok()) command = known;
  return command;
}

void GroupMachine::Need(const CommandBody& body, store::ReadSet* reads) const {
  std::visit(
      [&](const auto& one) {
        if constexpr (requires { coord::Need(one, *state_, reads); }) coord::Need(one, *state_, reads);
      },
      body);
}

Status GroupMachine::CheckReadBytes(const CommandBody& body) const {
  return ReadBytes(body) > kReadBytesMax ? errors::ReadsTooMuch() : Status();
}

std::unique_ptr<replica::Outcome> GroupMachine::Apply(const consensus::Entry& entry) {
  CHECK(entry.index == applied_.Next()) << "entry " << entry.index.value << " after " << applied_.value;
  auto outcome = std::make_unique<CommandOutcome>();
  std::int64_t wall_ns = 0;
  if (entry.kind == consensus::EntryKind::kCommand) {
    const Result<Command>& command = CommandOf(entry);
    if (command.ok()) {
      ApplyCommand(entry, *command, outcome.get());
      wall_ns = command->envelope.wall_time_ns;
    } else {
      outcome->status = command.status();  // damaged before it came into the log: no member executes it
      CHECK(outcome->status.code() != StatusCode::kUnimplemented)
          << "entry " << entry.index.value << " was not prepared";
    }
  }
  if (prepared_ && prepared_->reads != nullptr) {
    timeline().Pin(nullptr);
    if (prepared_->reads->loaded.size() > kRecordsFreedAtOnceMax) timeline().FreeLater(std::move(prepared_->reads));
  }
  if (prepared_ && prepared_->bulk_change != nullptr) timeline().FreeLater(std::move(prepared_->bulk_change));
  prepared_.reset();
  applied_ = entry.index;
  state_->buffer->Commit(applied_);
  if (options_.memory_bytes != 0 && applied_.value % options_.balance_entries == 0)
    state_->Balance(options_.memory_bytes);
  outcome->revision = keyspace().revision();
  if (change_observer_ != nullptr) change_observer_->OnApplied(applied_, wall_ns, outcome->revision, changes_);
  changes_.Clear();
  return outcome;
}

void GroupMachine::ApplyCommand(const consensus::Entry& entry, const Command& command, CommandOutcome* outcome) {
  const LongEntryScope scope(*state_->buffer);
  changes_.Begin(command.envelope);
  Execute(command, outcome);
  changes_.Finish(command, *outcome, revision());
  if (!participant().idle()) NoteObstacle(entry, outcome);

  znodes_.Publish(command.envelope, *outcome);
  if (std::holds_alternative<ChangeConsul>(command.body) || std::holds_alternative<BeginHistory>(command.body))
    consul_.NotifyListeners();
}

void GroupMachine::Execute(const Command& command, CommandOutcome* outcome) {
  outcome->kind = command.body.index();
  if (state_->level.now() >= kLateCommandsLevel && state_->cluster_time.IsLate(command.envelope.leader) &&
      !QUORATE_BUG(coord_late_command_runs)) {
    outcome->status = errors::LeaderLost();
    return;
  }
  state_->cluster_time.Apply(command.envelope.cluster_time_ns, command.envelope.leader);
  outcome->status = state_->admission.Judge(command.envelope, Plan(command.body));
  if (!outcome->status.ok()) return;
  consul::BulkChange* const bulk_change = prepared_->is_bulk_running ? nullptr : prepared_->bulk_change.get();
  const Execution run{*state_, watches_, locks_, znodes_, changes_, command.envelope, applied_.Next(), bulk_change};
  const auto* expiry = std::get_if<ExpireRequest>(&command.body);
  const std::uint64_t leases_before = expiry == nullptr ? 0 : CountLiveLeases(*expiry);
  std::visit(
      [&](const auto& body) {
        auto response = coord::Execute(body, run);
        if (response.ok()) {
          outcome->body = std::move(response).value();
        } else {
          outcome->status = response.status();
        }
      },
      command.body);
  if (expiry != nullptr) operations_.leases_expired += leases_before - CountLiveLeases(*expiry);
  CountOperation(outcome->body);
}

std::uint64_t GroupMachine::CountLiveLeases(const ExpireRequest& request) const {
  return std::ranges::count_if(request.leases, [this](std::int64_t id) { return Lease(id, false).has_value(); });
}

void GroupMachine::CountOperation(const ResponseBody& response) {
  if (std::holds_alternative<TxnResponse>(response)) ++operations_.txns;
  if (std::holds_alternative<LeaseGrantResponse>(response)) ++operations_.leases_granted;
  if (std::holds_alternative<LeaseRevokeResponse>(response)) ++operations_.leases_revoked;
  const auto* renewal = std::get_if<LeaseRenewResponse>(&response);
  if (renewal != nullptr && renewal->ttl > 0) ++operations_.leases_renewed;
}

void GroupMachine::NoteObstacle(const consensus::Entry& entry, CommandOutcome* outcome) {
  const std::optional<cross_space::AttemptId> obstacle = state_->participant->TakeBlocker();
  if (!obstacle) return;
  if (outcome->status.ok()) return expiry_.Hurry();  // it has passed over a session
  outcome->body = PartReply{cross_space::Encode(cross_space::BlockedCommand{*obstacle, entry.payload.ToString()})};
}

void GroupMachine::OnLeadership(const consensus::Leadership& leadership, std::uint64_t monotonic_ns) {
  const bool led = state_->cluster_time.leads();
  state_->cluster_time.OnLeadership(leadership, monotonic_ns);
  if (led) return;
  expiry_.Reset();
  znode_chores_.Reset(monotonic_ns);
}

bool GroupMachine::TimeMatters() const {
  return !state_->sessions.empty() || !state_->auth.tokens().empty() || state_->znodes.has_ttl_nodes() ||
         consul_.NextDeadline();
}

std::uint64_t GroupMachine::ClockIntervalNs(std::uint64_t now_ns) const {
  const std::uint64_t least = options_.time_interval_ns;
  if (consul_.NextDeadline()) return least;
  if (state_->sessions.empty()) return least * kTokenPatience;
  if (!options_.sparing_clock || !state_->locks.waiting().empty()) return least;
  const std::uint64_t left = std::max(state_->sessions.deadlines().begin()->at_ns, now_ns) - now_ns;
  return std::clamp(left / kSparingShare, least,
                    least * (state_->auth.tokens().empty() ? kSparingPatience : kTokenPatience));
}

// Idle time is logged only while it matters to somebody: without it, a new leader would start from the last write and
// every lease would live longer by the whole idle time.
std::vector<Command> GroupMachine::Due(std::uint64_t monotonic_ns) {
  const Tokens& tokens = state_->auth.tokens();
  if (!state_->cluster_time.leads() || is_applying_long_command()) return {};
  const std::uint64_t now_ns = state_->cluster_time.Project(monotonic_ns);
  std::vector<Command> due = znode_chores_.RenewSessionsAfterElection(state_->znodes, state_->sessions, now_ns);
  if (due.empty()) due = expiry_.Due(state_->sessions, now_ns, monotonic_ns);
  znode_chores_.AddDue(state_->znodes, now_ns, monotonic_ns, &due);
  consul_.CollectDueCommands(now_ns, &due);
  const bool time_matters = TimeMatters();
  if (time_matters) lock_chores_.AddDue(state_->locks, now_ns, monotonic_ns, &due);
  if (!tokens.empty() && tokens.first_deadline_ns() <= now_ns) due.push_back({Envelope{}, ExpireTokens{}});
  const std::uint64_t interval_ns = ClockIntervalNs(now_ns);
  if (time_matters && due.empty() && monotonic_ns >= state_->cluster_time.last_stamp_monotonic_ns() + interval_ns) {
    due.push_back({Envelope{}, AdvanceTime{}});
  }
  for (Command& command : due) command.envelope.group = options_.group;
  return due;
}

Result<HashKv> GroupMachine::Hash(Revision at) const {
  if (at > 0) RETURN_IF_ERROR(CheckRevision(keyspace(), at));
  const Revision revision = at > 0 ? at : keyspace().revision();
  return HashKv{keyspace().Hash(revision), keyspace().compact_revision(), revision};
}

void GroupMachine::ReadPart(const Identity& who, const PartQuery& query, std::function<void(Result<PartReply>)> done) {
  ReadPartWith(who, query, std::make_shared<store::ReadSet>(), 0, std::move(done));
}

// Repeats the read until nothing is missing.
void GroupMachine::ReadPartWith(const Identity& who, const PartQuery& query,
                                const std::shared_ptr<store::ReadSet>& reads, int attempts,
                                std::function<void(Result<PartReply>)> done) {
  if (!is_applying_long_command()) {
    Result<PartReply> reply = participant().AnswerQuery(who, query, reads.get());
    if (reads->missing.empty() || (attempts > 0 && !reply.ok())) return done(std::move(reply));
    if (++attempts == kReadAttemptsMax)
      return done(Status::DataLoss("the index names records that the disk does not hold"));
  }

  auto read_again = [this, who, query, reads, attempts, done = std::move(done),
                     alive = std::weak_ptr<const bool>(alive_)](const Status& status) {
    if (!status.ok()) return done(status);
    if (alive.expired()) return done(Status::Unavailable("the server is stopping"));
    ReadPartWith(who, query, reads, attempts, done);
  };
  if (is_applying_long_command()) {
    AfterLongCommand(std::bind_front(std::move(read_again), Status()));
  } else {
    timeline().Load(reads, std::move(read_again));
  }
}

void GroupMachine::ReadHash(Revision at, std::function<void(Result<HashKv>)> done) {
  if (at > 0) {
    if (const Status readable = CheckRevision(keyspace(), at); !readable.ok()) return done(readable);
  }
  const Revision revision = at > 0 ? at : keyspace().revision();
  keyspace().StartHash(revision,
                       [revision, done = std::move(done)](Result<std::optional<store::Keyspace::HashResult>> hashed) {
                         if (!hashed.ok()) return done(hashed.status());
                         if (!hashed->has_value()) return done(errors::Compacted());
                         done(HashKv{(*hashed)->hash, (*hashed)->compact_revision, revision});
                       });
}

void GroupMachine::FlushAll(std::function<void(Status)> done) {
  if (!state_->buffer->stopped()) return state_->buffer->Flush(std::move(done));
  engine_.executor().Post([done = std::move(done)] { done(Status::Unavailable("a snapshot is being installed")); });
}

Accounts GroupMachine::accounts() const {
  Accounts all = watches_.accounts();
  all["who await tickets"] = locks_.listeners();
  return all;
}

// The data that has no history.
std::uint64_t GroupMachine::UnversionedBytes() const {
  const bool counts_leases = state_->level.now() >= kLeasesInQuotaLevel;
  return state_->znodes.bytes() + consul_.bytes() + (counts_leases ? state_->sessions.lease_count() * kLeaseBytes : 0);
}

MemoryBreakdown GroupMachine::memory() const {
  return {.key_index_bytes = keyspace().stats().index_bytes,
          .znode_bytes = state_->znodes.bytes(),
          .consul_bytes = consul_.bytes(),
          .session_bytes = state_->sessions.memory_bytes(),
          .watch_bytes = watches_.memory_bytes(),
          .request_bytes = memory_account_->reserved_bytes()};
}

Contents GroupMachine::contents() const {
  constexpr std::uint64_t kBuiltInZnodes = 4;  // A tree has all of them, or is empty.
  return {.keys = keyspace().stats().live_keys,
          .znodes = std::max(state_->znodes.size(), kBuiltInZnodes) - kBuiltInZnodes,
          .consul_keys = consul_.store().count<consul::Entry>(),
          .consul_services = consul_.store().count<consul::Service>(),
          .locks = locks_.holders(),
          .key_bytes = keyspace().size_in_use_bytes(),
          .znode_bytes = state_->znodes.bytes(),
          .consul_bytes = consul_.bytes()};
}

void GroupMachine::VisitSizes(store::Model model, std::string_view first, const store::SizeVisitor& visit) const {
  if (model == store::Model::kEtcd) keyspace().VisitSizes(first, visit);
  if (model == store::Model::kZnode) state_->znodes.VisitSizes(first, visit);
  if (model != store::Model::kConsul) return;
  for (const consul::Entry& entry : consul_.store().All<consul::Entry>({}, first)) {
    if (!visit(entry.key, entry.key.size() + entry.value.size(), 0)) return;
  }
}

MachineStats GroupMachine::stats() const {
  return {keyspace().stats(),     engine_.stats(), backlog_bytes(), state_->buffer->bytes(),
          state_->cache_capacity, operations_,     watches_.stats()};
}

std::shared_ptr<replica::SnapshotSource> GroupMachine::OpenSnapshot() {
  const Revision applied_revision = is_applying_long_command() ? revision_before_command_ : revision();
  return std::make_shared<ImageSource>(engine_, state_->buffer->Pin(), applied_revision, size_bytes());
}

std::unique_ptr<replica::SnapshotSink> GroupMachine::BeginInstall(LogIndex last) {
  return std::make_unique<InstallSink>(*state_->buffer, !overtaken_, last, options_.feature_level_max,
                                       std::bind_front(&GroupMachine::Flip, this, last));
}

// The index of a large state takes seconds to build, and this thread has peers and clients to answer. Meanwhile the old
// state answers those who read without asking anybody, from what it has in memory.
void GroupMachine::Flip(LogIndex last, std::uint64_t resident_bytes, std::function<void(Status)> done) {
  overtaken_ = true;
  timeline().Retire();
  if (options_.may_hold_both_states && !options_.may_hold_both_states(state_->ResidentBytes(), resident_bytes)) return;

  auto opened = std::make_shared<std::unique_ptr<State>>();
  engine_.Apart(
      [options = options_, &engine = engine_, opened] { return OpenState(options, engine, opened.get()); },
      [this, last, opened, done = std::move(done), alive = std::weak_ptr<const bool>(alive_)](const Status& status) {
        if (alive.expired()) return;
        if (status.ok()) Replace(std::move(*opened), last);
        done(status);
      });
}

void GroupMachine::Replace(std::unique_ptr<State> state, LogIndex last) {
  CHECK(engine_.flushed() == last) << "the snapshot covers " << last.value << ", installed was "
                                   << engine_.flushed().value;
  key_reader_.Rebase(*state);
  tree_reads_.Rebase(*state);
  watches_.Rebase(*state->timeline);
  locks_.Rebase(*state);
  znodes_.Rebase(*state);
  consul_.ResetState(*state);
  changes_before_ += state_->members.changes() + 1;
  state->cluster_time.GoOnAs(state_->cluster_time);
  state->spaces.ContinueChangeCount(state_->spaces);
  state->cache_limit = state_->cache_limit;
  if (state->cache_limit != UINT64_MAX) state->Balance(options_.memory_bytes);
  state_ = std::move(state);
  overtaken_ = false;
  state_->timeline->Start();
  prepared_.reset();
  applied_ = last;
  changes_.ForgetTransactions();
  if (change_observer_ != nullptr) change_observer_->OnStateLoaded(applied_, revision());
}

}  // namespace

Result<std::unique_ptr<Machine>> Machine::Open(MachineOptions options, store::Engine& engine) {
  Result<std::unique_ptr<State>> state = State::Open(options, engine);
  if (!state.ok()) return state.status();
  (*state)->timeline->Start();
  return std::unique_ptr<Machine>(std::make_unique<GroupMachine>(std::move(options), engine, *std::move(state)));
}

void Machine::OpenApart(MachineOptions options, store::Engine& engine,
                        std::function<void(Result<std::unique_ptr<Machine>>)> done) {
  auto state = std::make_shared<std::unique_ptr<State>>();
  engine.Apart([options, &engine, state] { return OpenState(options, engine, state.get()); },
               [options, &engine, state, done = std::move(done)](const Status& status) {
                 if (!status.ok()) return done(status);
                 (*state)->timeline->Start();
                 done(std::unique_ptr<Machine>(std::make_unique<GroupMachine>(options, engine, std::move(*state))));
               });
}

std::unique_ptr<Machine> Machine::Make(MachineOptions options, store::Engine& engine) {
  Result<std::unique_ptr<Machine>> machine = Open(std::move(options), engine);
  CHECK(machine.ok()) << machine.status().message();
  return *std::move(machine);
}

}  // namespace quorate::coord
