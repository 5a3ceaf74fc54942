// Tests the requests and watches that cross between a worker thread and a group. Two manual executors stand for the
// threads, so a test decides what is in flight between them.
#include "worker/worker_backend.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/time_units.h"
#include "coord/errors.h"
#include "env/disk_testing.h"

namespace quorate::worker {
namespace {

// Records its calls and answers at once. The key of a range is the range's size in bytes, or "denied".
struct FakeGroup final : coord::Backend, FastPath {
  using Context = coord::RequestContext;
  struct HubWatch {
    Context context;
    coord::WatchRequest request;
    coord::WatchSink* sink = nullptr;
  };
  struct Download final : coord::SnapshotDownload {
    explicit Download(FakeGroup& owner) : group(owner) {}
    ~Download() override { group.calls += "close "; }
    std::uint64_t size_estimate_bytes() const override { return 77; }
    void Next(std::function<void(Result<Piece>)> done) override { done(Piece{Bytes(std::to_string(++pieces))}); }
    FakeGroup& group;
    int pieces = 0;
  };

  void Propose(const Context&, coord::Command&&, std::function<void(Result<coord::CommandOutcome>)> done) override {
    calls += "propose ";
    ++view.revision;
    done(coord::CommandOutcome());
  }
  void ReadBarrier(const Context&, std::function<void(Status)> done) override { done(Record("barrier ")); }
  void Admit(const Context&, coord::Privilege, std::function<void(coord::AuthResult)> done) override {
    done({Record("admit ")});
  }
  void MoveLeader(const Context&, ReplicaId, std::function<void(Status)> done) override { done(Record("move ")); }
  void Read(const Context&, coord::Query&& query, std::function<void(Result<coord::Answer>)> done) override {
    Result<std::uint64_t> bytes = std::uint64_t{0};
    if (const auto* may_read = std::get_if<coord::MayReadQuery>(&query)) {
      bytes = SizeOf({may_read->key, ""});
    } else if (const auto* size = std::get_if<coord::SizeQuery>(&query)) {
      const auto* range = std::get_if<coord::RangeQuery>(&size->request);
      bytes = range == nullptr ? command_bytes : SizeOf(range->range);
      if (range == nullptr) estimated_command = *std::get<1>(size->request);
    } else {
      const auto* range = std::get_if<coord::RangeQuery>(&query);
      if (range != nullptr && range->response_bytes_max != 0) bytes = SizeOf(range->range);
      if (range == nullptr || (bytes.ok() && *bytes <= range->response_bytes_max)) {
        calls += "read ";
        done(coord::Answer{0, coord::RangeAnswer()});
        return;
      }
    }
    bytes.ok() ? done(coord::Answer{0, *bytes}) : done(bytes.status());
  }
  coord::WatchHandle Watch(const Context& context, coord::WatchRequest request, coord::WatchSink* sink,
                           std::function<void(Result<Revision>)> created) override {
    watches[++last_watch] = {context, std::move(request), sink};
    if (confirms_watches) status.ok() ? created(Revision{5}) : created(status);
    return last_watch;
  }
  void CancelWatch(coord::WatchHandle watch) override { EXPECT_EQ(watches.erase(watch), 1U); }
  void AskProgress(std::vector<coord::WatchHandle> handles,
                   std::function<void(std::optional<Revision>)> done) override {
    progress_handles = std::move(handles);
    done(9);
  }
  void ResumeWatches() override { calls += "resume "; }
  coord::ClusterView cluster() const override { return view; }
  Result<std::unique_ptr<coord::SnapshotDownload>> OpenSnapshot(coord::SnapshotFormat) override {
    RETURN_IF_ERROR(Record("open "));
    return {std::make_unique<Download>(*this)};
  }
  void ReadIfSmall(Context, bool serializable, coord::Query query, std::function<void(SmallReadResult)> done) override {
    done(TooLarge<coord::Query>{std::move(query), serializable ? 1U : 2U});
  }
  void ProposeIfSmall(Context, coord::Command command, std::function<void(SmallProposeResult)> done) override {
    done(TooLarge<coord::CommandBody>{std::move(command.body), 3});
  }

  Status Record(const char* call) {
    calls += call;
    return status;
  }
  static Result<std::uint64_t> SizeOf(const coord::RangeRequest& range) {
    if (range.key == "denied") return Status(StatusCode::kPermissionDenied, "denied");
    return std::uint64_t{range.keys_only ? 0 : std::stoull(range.key)};
  }

  std::string calls;
  Status status;
  coord::ClusterView view{ClusterId(7), 0, {}, {}, 0, {}, {}};
  Result<std::uint64_t> command_bytes = std::uint64_t{0};
  coord::CommandBody estimated_command;
  bool confirms_watches = true;
  std::map<coord::WatchHandle, HubWatch> watches;
  coord::WatchHandle last_watch = 100;  // The group's handles differ from the worker's.
  std::vector<coord::WatchHandle> progress_handles;
};

class WorkerFixture : public testing::Test {
 protected:
  // Runs both threads, and returns the calls that the group and the client have received since the last time.
  std::string Settle() {
    for (int round = 0; round < 5; ++round) {
      worker_.RunDue();
      main_.RunDue();
    }
    return std::exchange(group_.calls, {}) + "| " + std::exchange(replies_, {});
  }

  std::string replies_;
  std::uint64_t bytes_read_ = 0;
  FakeGroup group_;
  env::ManualExecutor main_, worker_;
  MainThreadHub hub_{group_, main_};
  SocketHooks sockets_{[this] { return bytes_read_; },
                       [this](bool pause) { replies_ += pause ? "pause " : "unpause "; }};
  std::shared_ptr<WorkerBackend> backend_ = std::make_shared<WorkerBackend>(hub_, worker_, sockets_);
};

class WorkerBackendTest : public WorkerFixture {
 protected:
  static std::string Text(const Status& status) { return status.ok() ? "ok" : status.message(); }
  static std::string Text(const Result<coord::SnapshotDownload::Piece>& piece) {
    return piece.ok() ? piece->bytes.ToString() : Text(piece.status());
  }
  template <class T>
  static std::string Text(const Result<T>& result) {
    return Text(result.status());
  }
  template <class T, class Request>
  static std::string Text(const std::variant<T, TooLarge<Request>>& result) {
    return result.index() == 0 ? Text(std::get<0>(result)) : "reserve:" + std::to_string(std::get<1>(result).bytes);
  }
  auto Record() {
    return [this](const auto& result) { replies_.append(Text(result)).append(" "); };
  }
  std::string ReadIfSmall(const char* key, bool serializable) {
    backend_->ReadIfSmall({}, serializable, coord::RangeQuery{{key, ""}, {}}, Record());
    return Settle();
  }
  std::string ProposeIfSmall(Result<std::uint64_t> bytes) {
    group_.command_bytes = std::move(bytes);
    backend_->ProposeIfSmall({}, {}, Record());
    return Settle();
  }
  std::uint64_t Estimate(coord::TxnRequest txn) {
    return ResponseSizeEstimator(coord::TxnQuery{std::move(txn)}).Estimate(group_, {});
  }
};

TEST_F(WorkerBackendTest, CallsKeepTheirOrderAndEachKeepsTheBackendBusyUntilItsReply) {
  const std::vector<std::function<void()>> calls = {
      [this] { backend_->Propose({}, {}, Record()); },
      [this] { backend_->ReadBarrier({}, Record()); },
      [this] { backend_->Read({}, {}, Record()); },
      [this] { backend_->Admit({}, coord::Privilege::kUser, [this](const auto& result) { Record()(result.status); }); },
      [this] { backend_->ProposeIfSmall({}, {}, Record()); },
      [this] { backend_->MoveLeader({}, ReplicaId(2), Record()); },
      [this] { backend_->ReadIfSmall({}, true, coord::TxnQuery(), Record()); },
      [this] { backend_->AskProgress({}, [](auto) {}); }};
  group_.status = Status::Unavailable("no");
  for (const auto& call : calls) call();
  EXPECT_EQ(group_.calls + replies_, "");
  EXPECT_EQ(Settle(), "propose barrier read admit propose move read | ok no ok no ok no ok ");
  for (const auto& call : calls) {
    call();
    EXPECT_FALSE(backend_->idle());
    Settle();
    EXPECT_TRUE(backend_->idle());
  }
}

TEST_F(WorkerBackendTest, EveryWorkerSeesTheNewViewBeforeAnyClientGetsItsReply) {
  const WorkerBackend other(hub_, worker_);
  EXPECT_EQ(other.cluster().cluster, ClusterId(7));
  Revision seen = 0;
  backend_->Propose({}, {}, [&](const auto&) { seen = other.cluster().revision; });
  Settle();
  EXPECT_EQ(seen, 1);
}

TEST_F(WorkerBackendTest, RequestRunsInOneRoundTripOnlyIfItsResponseIsSmall) {
  EXPECT_EQ(ReadIfSmall("4096", true), "read | ok ");
  EXPECT_EQ(ReadIfSmall("4096", false), "barrier read | ok ");
  EXPECT_EQ(ReadIfSmall("4097", false), "barrier | reserve:4097 ");
  EXPECT_EQ(ProposeIfSmall(4096), "propose | ok ");
  EXPECT_EQ(ProposeIfSmall(4097), "| reserve:4097 ");
  group_.status = Status::Unavailable("no");
  EXPECT_EQ(ReadIfSmall("1", false), "barrier | no ");
  EXPECT_EQ(ProposeIfSmall(group_.status), "| no ");
}

TEST_F(WorkerBackendTest, BackendOfASpaceLeavesEstimatesToTheSpace) {
  backend_ = std::make_shared<WorkerBackend>(hub_, group_, worker_, nullptr);
  EXPECT_EQ(ReadIfSmall("0", true), "| reserve:1 ");
  EXPECT_EQ(ReadIfSmall("0", false), "| reserve:2 ");
  EXPECT_EQ(ProposeIfSmall(0), "| reserve:3 ");
}

TEST_F(WorkerBackendTest, EstimateCountsComparedValuesAndBothBranchesAndIsCappedForKeysOnly) {
  using Range = coord::RangeRequest;
  using Target = coord::Compare::Target;
  EXPECT_EQ(Estimate({{{{}, Target::kMod, "1000", "", 0, ""}, {{}, Target::kValue, "100", "", 0, ""}},
                      {Range{"denied", ""}, Range{"20", ""}},
                      {Range{"3", ""}}}),
            123U);
  const Range keys{.key = "90000000", .end = "", .keys_only = true};
  EXPECT_EQ(Estimate({{}, {keys}, {}}), 32U << 20);
  EXPECT_EQ(Estimate({{}, {keys}, {Range{"1", ""}}}), 90'000'001U);
}

TEST_F(WorkerBackendTest, RangesAreNotEstimatedIfTheGroupRefusesToVisitThemAll) {
  coord::TxnRequest txn{{}, {coord::RangeRequest{"10", ""}, coord::RangeRequest{"denied", "z"}}, {}};
  txn.failure.assign(4, coord::RangeRequest{"1", "z"});
  group_.command_bytes = coord::errors::TooManyOps();
  EXPECT_EQ(Estimate(txn), 14U) << "single keys and unreadable ranges do not count";
  txn.failure.push_back(txn.failure.front());
  EXPECT_EQ(Estimate(txn), 0U);
  EXPECT_EQ(Estimate({{}, txn.failure, {}}), 0U);
  const coord::TxnRequest checked = std::get<coord::TxnRequest>(group_.estimated_command);
  EXPECT_TRUE(std::get<coord::RangeRequest>(checked.success.at(4)).count_only);
  group_.command_bytes = Status::Unavailable("another error");
  EXPECT_EQ(Estimate(txn), 15U);
}

TEST_F(WorkerBackendTest, DownloadsAreIndependentAndGetNoChunkAfterTheyAreClosed) {
  auto first = *backend_->OpenSnapshot(coord::SnapshotFormat::kOurs);
  auto second = *backend_->OpenSnapshot(coord::SnapshotFormat::kOurs);
  const auto captured = std::make_shared<int>();
  first->Next([captured, record = Record()](const auto& chunk) { record(chunk); });
  EXPECT_EQ(Settle(), "open open | 1 ");
  EXPECT_EQ(captured.use_count(), 1) << "a callback that owns its download would otherwise leak";
  EXPECT_EQ(first->size_estimate_bytes(), 77U);
  first->Next(Record());
  second->Next(Record());
  EXPECT_EQ(Settle(), "| 2 1 ");
  first->Next(Record());
  first.reset();
  EXPECT_EQ(Settle(), "close | ");
}

TEST_F(WorkerBackendTest, FailureToOpenASnapshotIsReportedWithTheFirstChunk) {
  group_.status = Status::Unavailable("no");
  const auto download = *backend_->OpenSnapshot(coord::SnapshotFormat::kEtcd);
  download->Next(Record());
  EXPECT_EQ(Settle(), "open | no ");
  EXPECT_EQ(download->size_estimate_bytes(), 0U);
}

TEST_F(WorkerBackendTest, RetiredBackendOutlivesItsTasksAndIsDestroyedOnTheMainThreadBeforeItsGroup) {
  const std::weak_ptr<WorkerBackend> weak = backend_;
  const auto release = [this, weak](const void*) { replies_ += weak.expired() ? "released" : "too early"; };
  WorkerBackend::Retire(std::exchange(backend_, nullptr), std::shared_ptr<const void>(this, release));
  for (env::ManualExecutor* thread : {&worker_, &main_, &worker_}) thread->RunDue();
  main_.RunFirst();
  EXPECT_FALSE(weak.expired());
  main_.RunDue();
  EXPECT_EQ(replies_, "released");
}

TEST_F(WorkerBackendTest, SocketsPauseEachTimeThatMoreThanEightMiBWaitForTheGroup) {
  for (int round = 0; round < 3; ++round) {
    bytes_read_ += (8 << 20) - 1024;
    backend_->ReadBarrier({}, Record());
    EXPECT_EQ(Settle(), "barrier | ok ");
    bytes_read_ += (8 << 20) - 1023;
    backend_->ReadBarrier({}, Record());
    EXPECT_EQ(replies_, "pause ");
    backend_->ReadBarrier({}, Record());
    EXPECT_EQ(Settle(), "barrier barrier | pause unpause ok ok ");
  }
}

TEST_F(WorkerBackendTest, AcknowledgementsWakeTheWorkerOnceAndOnlyWhileItIsPaused) {
  SendWindow window(worker_, sockets_);
  bytes_read_ = 8 << 20;
  EXPECT_EQ(window.OnSend(), bytes_read_ + 1024);
  window.OnAck(1000);
  window.OnAck(23);
  EXPECT_EQ(worker_.waiting(), 1U);
  EXPECT_EQ(Settle(), "| pause ");
  window.OnAck(1);
  EXPECT_EQ(Settle(), "| unpause ");
  window.OnAck(1);
  EXPECT_EQ(worker_.waiting(), 0U);
  bytes_read_ = 0;  // The worker shuts down.
  EXPECT_EQ(window.OnSend(), 0U);
}

TEST_F(WorkerBackendTest, MailboxJoinsBatchesInOrderAndWakesTheReceiverOnce) {
  Mailbox mailbox(worker_, main_, [this] { replies_ += "send "; });
  for (const std::string batch : {"ab", "cd", "ef"}) {
    for (const char task : batch) mailbox.Add([this, task] { replies_ += task; });
    EXPECT_EQ(worker_.waiting(), 1U);
    const std::uint64_t unsent = mailbox.version();
    mailbox.Send();
    EXPECT_NE(mailbox.version(), unsent);
    worker_.RunDue();
  }
  EXPECT_EQ(main_.waiting(), 1U);
  EXPECT_EQ(Settle(), "| send send send abcdef");
}

// The fixture is also the client's sink.
class WorkerWatchesTest : public WorkerFixture, public coord::WatchSink {
 protected:
  void OnEvents(std::int64_t id, Revision revision, std::vector<coord::WatchEvent> events) override {
    replies_ += std::to_string(id) + "@" + std::to_string(revision) + " ";
    received_.insert(received_.end(), events.begin(), events.end());
    on_events_();
  }
  void OnCompacted(std::int64_t id, Revision revision) override {
    replies_ += std::to_string(id) + "-compacted@" + std::to_string(revision) + " ";
  }
  bool CanTake() const override { return !full_; }

  coord::WatchHandle Watch(std::int64_t id) {
    return backend_->Watch({}, {.key = "k", .end = "", .id = id}, this,
                           [this](const Result<Revision>& created) { replies_ += created.ok() ? "ok " : "refused "; });
  }
  coord::WatchHandle WatchAndSettle(std::int64_t id) {
    const coord::WatchHandle handle = Watch(id);
    EXPECT_EQ(Settle(), "| ok ");
    return handle;
  }
  void AskProgress(std::vector<coord::WatchHandle> handles) {
    backend_->AskProgress(std::move(handles), [this](std::optional<Revision> revision) {
      replies_ += revision ? "progress@" + std::to_string(*revision) + " " : "behind ";
    });
  }
  static coord::WatchEvent EventAt(Revision revision) {
    const store::KeyValue kv{Bytes::Copy("key"), Bytes::Copy("value"), 1, revision, 2};
    return {{store::Event::Type::kPut, kv}, kv};
  }
  // The delivery and each of the two records count 64 bytes in addition to the keys and values.
  static coord::WatchEvent EventOfSize(std::size_t bytes) {
    coord::WatchEvent event = EventAt(6);
    event.event.kv.value = Bytes(std::string(bytes - 203, 'v'));
    return event;
  }
  void Emit(const std::vector<coord::WatchEvent>& events) {
    for (const auto& [handle, watch] : group_.watches)
      watch.sink->OnEvents(watch.request.id, events.back().event.kv.mod_revision, events);
  }
  FakeGroup::HubWatch& newest() { return group_.watches.at(group_.last_watch); }

  bool full_ = false;
  std::function<void()> on_events_ = [] {};
  std::vector<coord::WatchEvent> received_;
};

TEST_F(WorkerWatchesTest, WatchGetsEventsAndProgressUntilItIsCancelled) {
  const coord::WatchHandle first = WatchAndSettle(11), second = WatchAndSettle(12);
  EXPECT_EQ(group_.watches.at(101).sink, newest().sink);
  Emit({EventAt(6)});
  AskProgress({first, second});
  EXPECT_EQ(Settle(), "| 11@6 12@6 progress@9 ");
  Emit({EventAt(7)});
  backend_->CancelWatch(first);
  backend_->CancelWatch(first);
  AskProgress({first, second});
  EXPECT_EQ(Settle(), "| 12@7 behind ");
  EXPECT_EQ(group_.progress_handles, (std::vector<coord::WatchHandle>{0, 102}));
  EXPECT_FALSE(backend_->idle());
  on_events_ = [&] { backend_->CancelWatch(second); };
  for (const Revision revision : {8, 9}) Emit({EventAt(revision)});
  EXPECT_EQ(Settle(), "| 12@8 ");
  EXPECT_TRUE(backend_->idle() && group_.watches.empty());
}

TEST_F(WorkerWatchesTest, CompactedRefusedOrUnconfirmedWatchLeavesNothingBehind) {
  WatchAndSettle(11);
  for (const Revision revision : {3, 4}) newest().sink->OnCompacted(newest().request.id, revision);
  EXPECT_EQ(Settle(), "| 11-compacted@3 ");
  group_.status = Status::Unavailable("no");
  Watch(12);
  EXPECT_EQ(Settle(), "| refused ");
  group_.confirms_watches = false;
  backend_->CancelWatch(Watch(13));
  EXPECT_FALSE(backend_->idle());
  EXPECT_EQ(Settle(), "| ");
  EXPECT_TRUE(backend_->idle() && group_.watches.empty());
}

TEST_F(WorkerWatchesTest, DestroyedBackendCancelsItsWatches) {
  WatchAndSettle(11);
  backend_.reset();
  EXPECT_TRUE(group_.watches.empty());
}

TEST_F(WorkerWatchesTest, WatchOfAFullSinkRestartsAtTheFirstDiscardedRevision) {
  AskProgress({WatchAndSettle(11)});
  Emit({EventAt(6), EventAt(7)});
  Emit({EventAt(8)});
  full_ = true;
  EXPECT_EQ(Settle(), "| behind ");
  EXPECT_EQ(group_.watches.size(), 1U);
  EXPECT_EQ(newest().request.start_revision, 6);
  EXPECT_EQ(std::get<coord::Identity>(newest().context.who), coord::ServerIdentity());
  EXPECT_FALSE(newest().sink->CanTake());
  full_ = false;
  backend_->ResumeWatches();
  EXPECT_EQ(Settle(), "resume | ");
  EXPECT_TRUE(newest().sink->CanTake());
  Emit({EventAt(6)});
  EXPECT_EQ(Settle(), "| 11@6 ");
}

TEST_F(WorkerWatchesTest, FullSinkIsPolledEveryFiftyMillisecondsUntilItHasCapacity) {
  WatchAndSettle(11);
  on_events_ = [this] { full_ = true; };
  Emit({EventAt(6)});
  EXPECT_EQ(Settle(), "| 11@6 ");
  for (int i = 0; i < 3; ++i) backend_->ResumeWatches();
  EXPECT_EQ(worker_.waiting(), 2U) << "one timer and one poll";
  worker_.RunFor(150 * kMillisecond - 1);
  EXPECT_EQ(worker_.waiting(), 1U);
  full_ = false;
  EXPECT_EQ(Settle(), "| ");
  worker_.RunFor(1);
  EXPECT_EQ(Settle(), "resume | ");
  backend_->ResumeWatches();
  EXPECT_EQ(worker_.waiting(), 0U);
}

TEST_F(WorkerWatchesTest, BackendIsBusyUntilThePollTimerOfACancelledWatchHasFired) {
  const coord::WatchHandle watch = WatchAndSettle(11);
  full_ = true;
  Emit({EventAt(6)});
  Settle();
  backend_->CancelWatch(watch);
  Settle();
  EXPECT_FALSE(backend_->idle());
  worker_.RunFor(50 * kMillisecond);
  EXPECT_TRUE(backend_->idle());
}

TEST_F(WorkerWatchesTest, StreamWithMoreThan256KiBInFlightPausesUntilTheyAreDelivered) {
  WatchAndSettle(11);
  for (const bool over : {false, true, true, false}) {
    Emit({EventOfSize((256 << 10) + (over ? 1 : 0))});
    for (int i = 0; i < 2; ++i) EXPECT_EQ(newest().sink->CanTake(), !over);
    EXPECT_EQ(Settle(), over ? "resume | 11@6 " : "| 11@6 ");
  }
}

TEST_F(WorkerWatchesTest, WorkerWithMoreThanEightMiBInFlightPausesItsIdleStreamsToo) {
  WorkerWatches watches(group_, backend_->bridge(), worker_);
  const WatchFeed::Stream idle_stream(watches.feed());
  for (int i = 0; i < 32; ++i) watches.Add({}, {}, this, [](const auto&) {});
  for (const bool over : {false, true, false}) {
    Settle();
    Emit({EventOfSize((256 << 10) + (over ? 1 : 0))});
    EXPECT_EQ(idle_stream.CanTake(), !over);
  }
}

TEST_F(WorkerWatchesTest, MoreThan64UndeliveredEventsAreABacklog) {
  WatchAndSettle(11);
  for (const int events : {64, 65, 64}) {
    for (int i = 0; i < events; ++i) Emit({EventAt(6)});
    EXPECT_EQ(backend_->HasEventBacklog(), events == 65);
    EXPECT_EQ(Settle().starts_with("resume |"), events == 65);
  }
}

TEST_F(WorkerWatchesTest, EventForSixteenWatchesIsCopiedOnceSoThatThreadsShareNoMemory) {
  const coord::WatchEvent event = EventAt(6);
  for (int watches = 1; watches <= 16; ++watches) {
    WatchAndSettle(watches);
    received_.clear();
    Emit({event});
    Settle();
    ASSERT_EQ(std::ssize(received_), watches);
    const coord::WatchEvent& last = received_.back();
    ASSERT_TRUE(last.event.kv == event.event.kv && last.prev_kv == event.prev_kv);
    EXPECT_EQ(last.event.kv.key.data(), received_.front().event.kv.key.data());
    EXPECT_EQ(last.event.kv.key.data() == event.event.kv.key.data(), watches < 16);
    EXPECT_EQ(last.prev_kv->value.data() == event.prev_kv->value.data(), watches < 16);
  }
}

TEST_F(WorkerWatchesTest, EventsShareADeliveryOnlyIfTheyAreTheSameAndNothingIsSentBetweenThem) {
  WatchAndSettle(11);
  const coord::WatchEvent event = EventAt(6);
  std::vector others(5, event);
  others[0].event.kv.key = Bytes::Copy("yek");
  others[1].event.kv.key = event.event.kv.key.Slice(0, 2);
  others[2].event.kv.mod_revision = 7;
  others[3].event.kv.version = 0;
  others[4].prev_kv.reset();
  for (const coord::WatchEvent& other : others) {
    Emit({event});
    Emit({other});
    ASSERT_NE(Settle(), "| ");
    EXPECT_TRUE(received_.back().event.kv == other.event.kv && received_.back().prev_kv == other.prev_kv);
  }
  Emit({event});
  backend_->bridge().PostToWorker([this] { replies_ += "reply "; });
  Emit({event});
  EXPECT_EQ(Settle(), "| 11@6 reply 11@6 ");
  Emit({event});
  EXPECT_EQ(Settle(), "| 11@6 ");
}

}  // namespace
}  // namespace quorate::worker
