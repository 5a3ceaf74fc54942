#include "sim/world/observed_machine.h"

#include <utility>

#include "base/lifetime_guard.h"
#include "base/limits/sliced_task.h"
#include "sim/trace/recorder.h"

namespace quorate::sim {
namespace {

class ObservedSink final : public replica::SnapshotSink {
 public:
  ObservedSink(std::unique_ptr<replica::SnapshotSink> sink, std::function<void()> on_loaded)
      : sink_(std::move(sink)), on_loaded_(std::move(on_loaded)) {}
  void Add(std::vector<replica::SnapshotRow> rows, std::function<void(Status)> done) override {
    sink_->Add(std::move(rows), std::move(done));
  }
  void Finish(std::uint64_t state_hash, std::function<void(Status)> done) override {
    sink_->Finish(state_hash, [on_loaded = on_loaded_, done = std::move(done)](const Status& status) {
      if (status.ok()) on_loaded();
      done(status);
    });
  }

 private:
  std::unique_ptr<replica::SnapshotSink> sink_;
  std::function<void()> on_loaded_;
};

class ObservedMachine final : public replica::StateMachine {
 public:
  ObservedMachine(ReplicaId member, coord::Machine& machine, Monitor& monitor, const Scheduler& scheduler,
                  const store::MemoryStorage& keyspace, env::Executor* executor)
      : member_(member),
        machine_(machine),
        monitor_(monitor),
        scheduler_(scheduler),
        keyspace_(keyspace),
        executor_(executor) {}

  void Expect(std::span<const consensus::Entry* const> entries) override { machine_.Expect(entries); }
  std::optional<std::uint64_t> SliceWorkFor(const consensus::Entry& entry) override {
    const std::optional<std::uint64_t> slice_work = machine_.SliceWorkFor(entry);
    if (slice_work && *slice_work < kSliceWork && executor_ != nullptr) CheckAfterSlice(0);
    return slice_work;
  }
  bool Prepare(const consensus::Entry& entry, const std::function<void()>& ready) override {
    const bool prepared = machine_.Prepare(entry, ready);
    if (prepared) prepared_ = entry.index;
    return prepared;
  }
  std::unique_ptr<replica::Outcome> Apply(const consensus::Entry& entry) override {
    monitor_.OnDecided(member_, entry);
    if (Recorder* recorder = TraceRecorder()) recorder->OnExecuted(scheduler_.now(), member_, entry);
    if (prepared_ != entry.index) {
      monitor_.Report("invariant", "member " + std::to_string(member_.value) + " applies entry " +
                                       std::to_string(entry.index.value) +
                                       " before the data that it reads is in memory");
    }
    const std::uint64_t read_before = machine_.stats().keyspace.blocking_reads;
    std::unique_ptr<replica::Outcome> outcome = machine_.Apply(entry);

    const SlicedTask::Uninterrupted uninterrupted;  // The checkers run code that counts work.
    if (machine_.stats().keyspace.blocking_reads != read_before) {
      monitor_.Report("invariant", "member " + std::to_string(member_.value) +
                                       " reads from the disk while it applies entry " +
                                       std::to_string(entry.index.value));
    }
    monitor_.OnExecuted(member_, entry, machine_, outcome.get(), scheduler_.now());
    return outcome;
  }
  LogIndex applied() const override { return machine_.applied(); }
  LogIndex flushed() const override { return machine_.flushed(); }
  std::shared_ptr<replica::SnapshotSource> OpenSnapshot() override { return machine_.OpenSnapshot(); }
  std::unique_ptr<replica::SnapshotSink> BeginInstall(LogIndex last) override {
    return std::make_unique<ObservedSink>(machine_.BeginInstall(last), [this] {
      monitor_.CountSnapshotLoaded();
      if (Recorder* recorder = TraceRecorder()) {
        recorder->OnSnapshotLoaded(scheduler_.now(), member_, machine_.applied());
      }
      monitor_.OnState(member_, machine_, *keyspace_.image());
    });
  }
  Status halted() const override { return machine_.halted(); }
  Status CheckForwarded(const Bytes& command) const override { return machine_.CheckForwarded(command); }
  void Stamp(std::string& command, std::uint64_t monotonic_ns, std::int64_t wall_ns) override {
    machine_.Stamp(command, monotonic_ns, wall_ns);
    monitor_.OnStamp(command, scheduler_.now());
  }
  void OnLeadership(const consensus::Leadership& leadership, std::uint64_t monotonic_ns) override {
    monitor_.OnLeadership(member_, leadership);
    machine_.OnLeadership(leadership, monotonic_ns);
  }
  std::uint64_t StateHash() const override { return machine_.StateHash(); }

 private:
  void CheckAfterSlice(std::uint64_t slice) {
    executor_->Post(lifetime_.Guard([this, slice] {
      constexpr std::uint64_t kSlicesPerCheck = 4;
      if (!machine_.is_applying_long_command()) return;

      if ((machine_.applied().value + slice) % kSlicesPerCheck == 0) CheckThatNothingIsHalfApplied();
      CheckAfterSlice(slice + 1);
    }));
  }

  // The Monitor checks the flushed state when the member next restarts.
  void CheckThatNothingIsHalfApplied() {
    monitor_.CompareState(member_, machine_);
    machine_.FlushAll([](const Status&) {});

    const coord::RangeRequest range{.key = "t", .end = "u"};  // The keys of the background's transactions and leases.
    machine_.ReadRange(coord::Identity(), range, lifetime_.Guard([this, range](const Result<coord::Answer>& answer) {
      if (!answer.ok()) return;
      monitor_.OnRead(member_, range, std::get<coord::RangeAnswer>(answer->body).range, answer->revision, 0);
    }));
  }

  // Returns null for a space, because the trace has one lane per node and shows only the system group's entries.
  Recorder* TraceRecorder() const { return monitor_.of_a_space() ? nullptr : scheduler_.recorder(); }

  ReplicaId member_;
  coord::Machine& machine_;
  Monitor& monitor_;
  const Scheduler& scheduler_;
  const store::MemoryStorage& keyspace_;
  env::Executor* const executor_;
  LogIndex prepared_;
  LifetimeGuard lifetime_;
};

}  // namespace

std::unique_ptr<replica::StateMachine> ObserveMachine(ReplicaId member, coord::Machine& machine, Monitor& monitor,
                                                      const Scheduler& scheduler, const store::MemoryStorage& keyspace,
                                                      env::Executor* executor) {
  return std::make_unique<ObservedMachine>(member, machine, monitor, scheduler, keyspace, executor);
}

}  // namespace quorate::sim
