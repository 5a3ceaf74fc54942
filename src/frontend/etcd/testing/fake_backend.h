// For the frontend's tests: a cluster of one member that decides at once, on the real state machine, with time that
// stands still until the test moves it.
//
// Thread rule: the test's thread. Nothing runs from inside a call: answers and timers wait for RunReady or Advance.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "coord/machine_backend.h"
#include "env/executor.h"
#include "env/random.h"
#include "host/token_renewals.h"
#include "store/engine_memory/memory_engine.h"

namespace quorate::frontend::etcd {

class ManualExecutor final : public env::Executor {
 public:
  // Another executor, in another thread (main_thread_testing.h).
  class Companion {
   public:
    virtual ~Companion() = default;
    // Moves its time and does all that it has to, while `task`, if any, runs here. False: it had nothing to do.
    virtual bool RunBeside(std::uint64_t advance_ns, const std::function<void()>& task) = 0;
  };

  void Post(std::function<void()> task) override {
    const std::lock_guard lock(mutex_);
    ready_.push_back(std::move(task));
  }
  env::TimerId After(std::uint64_t delay_ns, std::function<void()> task) override {
    timers_.emplace(std::pair(now_ns_ + delay_ns, ++last_timer_), std::move(task));
    return last_timer_;
  }
  void Cancel(env::TimerId timer) override {
    std::erase_if(timers_, [timer](const auto& entry) { return entry.first.second == timer; });
  }

  // False: there was nothing to do.
  bool RunReady() {
    bool any = false;
    while (RunOne()) any = true;
    return any;
  }
  // A turn of the loop; false: there is nothing to do.
  bool RunOne() {
    const std::function<void()> task = Pop();
    if (companion_ != nullptr) return companion_->RunBeside(0, task) || task;
    if (task) task();
    return task != nullptr;
  }
  // Runs every timer that falls due on the way, at its time.
  void Advance(std::uint64_t ns) {
    RunReady();
    if (companion_ != nullptr && companion_->RunBeside(ns, nullptr)) RunReady();
    const std::uint64_t until = now_ns_ + ns;
    while (!timers_.empty() && timers_.begin()->first.first <= until) {
      const auto timer = timers_.extract(timers_.begin());
      now_ns_ = timer.key().first;
      timer.mapped()();
      RunReady();
    }
    now_ns_ = until;
  }
  void JoinWith(Companion* companion) { companion_ = companion; }
  bool idle() {
    const std::lock_guard lock(mutex_);
    return ready_.empty();
  }
  std::uint64_t now_ns() const { return now_ns_; }
  std::size_t timers() const { return timers_.size(); }

 private:
  std::function<void()> Pop() {
    const std::lock_guard lock(mutex_);
    if (ready_.empty()) return nullptr;
    std::function<void()> task = std::move(ready_.front());
    ready_.pop_front();
    return task;
  }

  std::mutex mutex_;  // of ready_
  std::deque<std::function<void()>> ready_;
  std::map<std::pair<std::uint64_t, env::TimerId>, std::function<void()>> timers_;
  std::uint64_t now_ns_ = 1'000'000'000;
  env::TimerId last_timer_ = 0;
  Companion* companion_ = nullptr;
};

class CountingRandom final : public env::Random {
 public:
  std::uint64_t Next() override { return next_++; }
  void Restart(std::uint64_t next) { next_ = next; }

 private:
  std::uint64_t next_ = 1000;
};

// A file in pieces of 200,000 bytes.
class FakeDownload final : public coord::SnapshotDownload {
 public:
  FakeDownload(std::string file, ManualExecutor& executor) : file_(std::move(file)), executor_(executor) {}
  std::uint64_t size_estimate_bytes() const override { return file_.size(); }
  void Next(std::function<void(Result<Piece>)> done) override {
    const std::size_t length = std::min<std::size_t>(kPieceBytes, file_.size() - at_);
    Piece piece{Bytes(file_.substr(at_, length)), at_ + length == file_.size()};
    at_ += length;
    executor_.Post([alive = std::weak_ptr<const bool>(alive_), piece = std::move(piece), done = std::move(done)] {
      if (!alive.expired()) done(piece);
    });
  }

 private:
  static constexpr std::size_t kPieceBytes = 200'000;
  const std::string file_;
  ManualExecutor& executor_;
  std::size_t at_ = 0;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

class FakeBackend final : public coord::MachineBackend {
 public:
  explicit FakeBackend(ManualExecutor& executor)
      : executor_(executor), engine_(storage_, executor), machine_(coord::Machine::Make({}, engine_)) {
    view_.cluster = ClusterId(0xC1);
    view_.self = ReplicaId(0xA);
    view_.leader = ReplicaId(0xA);
    view_.term = 7;
    consensus::Leadership leadership;
    leadership.role = consensus::Role::kLeader;
    leadership.leader = view_.self;
    leadership.established = true;
    machine_->OnLeadership(leadership, executor_.now_ns());
  }

  void ProposeAs(const coord::Identity& who, const coord::RequestContext& context, coord::Command&& command,
                 Done&& done) override {
    last_context = context;
    if (propose_later) {
      held_proposals_.push_back([this, who, context, command = std::move(command), done = std::move(done)]() mutable {
        ProposeAs(who, context, std::move(command), std::move(done));
      });
      return;
    }
    ++proposals;
    if (!refuse_with.ok()) return Answer([done = std::move(done), status = refuse_with] { done(status); });
    command.envelope.principal = who.principal;
    command.envelope.auth_revision = who.auth_revision;
    std::string encoded = coord::EncodeCommand(command);
    machine_->Stamp(encoded, executor_.now_ns(), 0);
    consensus::Entry entry;
    entry.index = machine_->applied().Next();
    entry.kind = consensus::EntryKind::kCommand;
    entry.payload = Bytes(std::move(encoded));
    std::shared_ptr<replica::Outcome> outcome = machine_->Apply(entry);
    on_view();
    ResumeWatches();
    Answer([done = std::move(done), outcome] { done(static_cast<const coord::CommandOutcome&>(*outcome)); });
  }
  void Post(std::function<void()> task) override { executor_.Post(std::move(task)); }
  void ResumeWatches() override {
    executor_.Post([this] {
      while (machine_->watches().Pump()) continue;
      machine_->locks().Pump();
    });
  }
  void OnTokenUsed(LogIndex token, std::uint64_t ttl_ms) override { renewals_.RecordUse(token, ttl_ms); }

  void ReadBarrier(const coord::RequestContext& context, std::function<void(Status)> done) override {
    last_context = context;
    ++barriers;
    Answer([done = std::move(done), status = refuse_with] { done(status); });
  }

  // Gives out `snapshot_file` in pieces.
  Result<std::unique_ptr<coord::SnapshotDownload>> OpenSnapshot(coord::SnapshotFormat format) override {
    if (!refuse_with.ok()) return refuse_with;
    snapshot_format = format;
    return std::unique_ptr<coord::SnapshotDownload>(std::make_unique<FakeDownload>(snapshot_file, executor_));
  }
  std::string snapshot_file;
  std::optional<coord::SnapshotFormat> snapshot_format;  // that was asked for last

  coord::Machine& machine() override { return *machine_; }
  coord::ClusterView cluster() const override {
    coord::ClusterView view = view_;
    view.commit = view.applied = machine_->applied();
    view.revision = machine_->revision();
    view.auth_enabled = machine_->auth().enabled();
    view.answer_bytes_max = machine_->answer_bytes_max();
    return view;
  }
  std::vector<coord::MemberInfo> members() const override { return member_list; }

  void MoveLeader(const coord::RequestContext& context, ReplicaId to, std::function<void(Status)> done) override {
    last_context = context;
    moved_to = to;
    Answer([done = std::move(done), status = refuse_with] { done(status); });
  }

  void RaiseFeatureLevel(std::vector<coord::InitialMember> members, std::uint32_t level = 2) {
    Propose({}, coord::Command{{}, coord::RaiseFeatureLevel{level, std::move(members)}}, [](const auto&) {});
    executor_.RunReady();
    proposals = 0;
  }

  // What the leader's clock asks for, as server/ does it about every 100 ms.
  void Tick() {
    for (coord::Command& command : machine_->Due(executor_.now_ns()))
      Propose({}, std::move(command), [](const auto&) {});
  }
  // From now on answers wait for ReleaseAnswers.
  void HoldAnswers() { hold_ = true; }
  void ReleaseAnswers() {
    hold_ = false;
    for (std::function<void()>& answer : std::exchange(held_, {})) executor_.Post(std::move(answer));
  }

  bool propose_later = false;  // proposals wait for ProposeHeld
  void ProposeHeld() {
    for (std::function<void()>& propose : std::exchange(held_proposals_, {})) propose();
  }

  // For `view()->leader = ...`: at the end of that statement `on_view` is called.
  auto view() {
    const auto changed = [this](coord::ClusterView*) { on_view(); };
    return std::unique_ptr<coord::ClusterView, decltype(changed)>(&view_, changed);
  }
  std::function<void()> on_view = [] {};
  Status refuse_with;  // unless ok, what proposals and barriers are answered with
  coord::RequestContext last_context;
  int proposals = 0;
  int barriers = 0;
  ReplicaId moved_to;
  std::vector<coord::MemberInfo> member_list;

 private:
  void Answer(std::function<void()> answer) {
    if (hold_) {
      held_.push_back(std::move(answer));
    } else {
      executor_.Post(std::move(answer));
    }
  }

  ManualExecutor& executor_;
  store::MemoryStorage storage_;
  store::MemoryEngine engine_;
  std::unique_ptr<coord::Machine> machine_;
  host::TokenRenewals renewals_{
      executor_, [this](std::vector<LogIndex> used) {
        Propose({}, coord::Command{{}, coord::RenewTokens{std::move(used)}}, [](const auto&) {});
      }};
  coord::ClusterView view_;
  std::vector<std::function<void()>> held_;
  std::vector<std::function<void()>> held_proposals_;
  bool hold_ = false;
};

}  // namespace quorate::frontend::etcd
