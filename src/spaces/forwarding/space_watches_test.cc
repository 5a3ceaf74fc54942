// Tests that a watch keeps its position across replicas, pauses and progress reports.
#include "spaces/forwarding/space_watches.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "spaces/forwarding/forwarding_testing.h"

namespace quorate::spaces::forwarding {
namespace {

// A watch's handle and its ids on remote nodes come from one counter, so the first watch is sent as #2.
class SpaceWatchesTest : public ForwardingTest, public coord::WatchSink {
 protected:
  void OnEvents(std::int64_t, Revision revision, std::vector<coord::WatchEvent>) override {
    Note("events " + std::to_string(revision));
  }
  void OnCompacted(std::int64_t, Revision revision) override { Note("compacted " + std::to_string(revision)); }
  bool CanTake() const override { return can_take_; }

  coord::WatchHandle Watch(Revision start = 0, const coord::Credential& who = {}) {
    return space_->Watch({0, who}, {"k", "", start}, this, Record("created"));
  }
  coord::WatchHandle RemoteWatch(Revision start = 0) {  // n1 starts it at revision 10.
    const coord::WatchHandle handle = Watch(start);
    ReceiveStart(1, handle + 1);
    Trace();
    return handle;
  }
  void ReceiveStart(std::uint64_t from, std::uint64_t id) {
    Receive(from, Type::kWatchStarted, id, Status(), Revision{10});
  }
  void ReceiveEvent(std::uint64_t from, std::uint64_t id, Revision revision, std::size_t bytes = 1) {
    const store::KeyValue kv{Bytes("k"), Bytes(std::string(bytes, 'v')), 1, revision, 1, 0};
    Receive(from, Type::kEvents, id, revision, std::vector{coord::WatchEvent{{store::Event::Type::kPut, kv}, {}}});
  }
  std::string Progress(coord::WatchHandle handle) {
    space_->AskProgress({handle}, [this](std::optional<Revision> revision) {
      Note(revision ? "progress " + std::to_string(*revision) : "no progress");
    });
    return Trace();
  }

  bool can_take_ = true;
};

TEST_F(SpaceWatchesTest, WatchWaitsForARouteFollowsQueuedCallsAndIsAuthorizedOnce) {
  OpenWithoutRoute(4);
  EXPECT_EQ(Progress(Watch(0, coord::UserCredential{"u"})), "no progress");
  StartPut();
  Tick();
  Accept(1);
  EXPECT_EQ(Trace(), "n1 propose#2, n1 watch#3 from 0 as u");
  ReceiveStart(1, 3);
  EXPECT_EQ(Trace(), "created: ok");
  EXPECT_EQ(MoveRoute(2), "n2 watch#4 from 11");
  ReceiveStart(2, 4);
  EXPECT_EQ(Trace(), "");
}

TEST_F(SpaceWatchesTest, OnlyEventsForTheConfirmedCurrentIdAreDelivered) {
  Open(4);
  RemoteWatch(5);
  ReceiveEvent(1, 2, 5);
  Accept(1, 2);
  EXPECT_EQ(Tick(), "events 5, n2 subscribe");
  Accept(2, 2);
  EXPECT_EQ(Trace(), "n1 unsubscribe, n2 watch#3 from 6");
  Receive(2, Type::kWatchStarted, 3);
  ReceiveEvent(2, 3, 6);
  ReceiveStart(2, 3);
  ReceiveEvent(1, 3, 7);
  ReceiveEvent(2, 2, 8);
  Receive(2, Type::kCompacted, 3);
  Receive(2, Type{72}, 3, Revision{9});
  ReceiveEvent(2, 3, 9);
  EXPECT_EQ(Trace(), "events 9");
}

TEST_F(SpaceWatchesTest, RefusedOrCompactedWatchIsReleased) {
  Open(4);
  const coord::WatchHandle compacted = RemoteWatch(5);
  Receive(1, Type::kCompacted, 2, Revision{8});
  EXPECT_EQ(Progress(compacted), "compacted 8, no progress, n1 cancel#2");
  space_->CancelWatch(compacted);
  Watch();
  Receive(1, Type::kWatchStarted, 4, coord::errors::InvalidAuthToken(), Revision{0});
  EXPECT_EQ(Trace(), "created: bad token, n1 watch#4 from 0, n1 cancel#4");
  EXPECT_EQ(context_->watch_pool.used, 0u);
}

TEST_F(SpaceWatchesTest, DeletionFailsUnconfirmedWatchesBeforeCalls) {
  Open(4);
  RemoteWatch();
  StartGet();
  space_->Watch({}, {"k", ""}, this, [this](const Result<Revision>&) { space_->CancelWatch(6); });
  ASSERT_EQ(Watch(), 6u);
  Watch();
  Trace();
  ForceDelete();
  EXPECT_EQ(Trace(), "created: deleted, get: deleted, n1 unsubscribe");
}

TEST_F(SpaceWatchesTest, QuotaRefusesClientsButNotTheServer) {
  OpenWithoutRoute(4);
  const auto others = Exhaust(context_->watch_pool);
  for (int i = 0; i < 16; ++i) EXPECT_NE(Watch(), 0u);
  EXPECT_EQ(Watch(), 0u);
  EXPECT_EQ(Watch(0, coord::UserCredential{"u"}), 0u);
  EXPECT_NE(Watch(0, coord::ServerIdentity()), 0u);
  EXPECT_EQ(Trace(), "created: too many, created: too many");
}

TEST_F(SpaceWatchesTest, FullSinkPausesItsWatchAtTheFirstDroppedEvent) {
  Open(4);
  const coord::WatchHandle watch = RemoteWatch();
  can_take_ = false;
  ReceiveEvent(1, 2, 15);
  ReceiveEvent(1, 2, 16);
  EXPECT_EQ(Tick(), "n1 cancel#2");
  EXPECT_EQ(Progress(watch), "no progress");
  can_take_ = true;
  space_->ResumeWatches();
  EXPECT_EQ(Trace(), "n1 watch#3 from 15");
  ReceiveStart(1, 3);
  EXPECT_EQ(Tick(), "");
  Receive(1, Type::kEvents, 3, Revision{20}, std::vector<coord::WatchEvent>());
  EXPECT_EQ(Trace(), "n1 cancel#3");
  EXPECT_EQ(MoveRoute(2), "n2 watch#4 from 15");
  EXPECT_EQ(Tick(), "") << "it is no longer paused";
}

TEST_F(SpaceWatchesTest, EventsAreAcknowledgedAtEachQuarterOfTheWindow) {
  constexpr std::size_t kEighth = kWatchWindowBytes / 8 - 15;  // The rest of the message takes 15 bytes.
  Open(4);
  RemoteWatch();
  for (const Revision revision : {11, 12, 13}) ReceiveEvent(1, 2, revision, kEighth);
  EXPECT_EQ(Trace(), "events 11, events 12, events 13, n1 ack#2");
  EXPECT_EQ(last_body_, Encode(kWatchWindowBytes / 4));
  MoveRoute(2);
  ReceiveStart(2, 3);
  ReceiveEvent(2, 3, 14, kEighth);
  EXPECT_EQ(Trace(), "events 14");
}

TEST_F(SpaceWatchesTest, ProgressReportAdvancesOnlyConfirmedAndSyncedWatches) {
  Open(4);
  for (const Revision start : {5, 5, 30}) RemoteWatch(start);
  Watch(5);
  Receive(1, Type::kWatchProgress, kNoId, Revision{20}, Ids{4});
  Receive(1, Type::kWatchProgress, kNoId, Revision{25});
  Receive(1, Type::kWatchProgress, kNoId, Revision{INT64_MAX}, Ids());
  EXPECT_EQ(MoveRoute(2), "n2 watch#9 from 21, n2 watch#10 from 5, n2 watch#11 from 30, n2 watch#12 from 5");
}

TEST_F(SpaceWatchesTest, RequestedProgressCountsOnlyIfTheWatchHasNotRestarted) {
  Open(4);
  const coord::WatchHandle watch = RemoteWatch();
  for (int i = 0; i < 5; ++i) Progress(watch);
  EXPECT_TRUE(last_body_.ends_with(Encode(Ids{2})));
  ReceiveReply(1, 3, {}, std::optional<Revision>(20));
  ReceiveReply(1, 4, {}, std::optional<Revision>());
  ReceiveReply(1, 5, coord::errors::NoLeader(), std::optional<Revision>(30));
  ReceiveReply(1, 6, {}, true);
  EXPECT_EQ(Trace(), "progress 20, no progress, no progress, no progress");
  EXPECT_EQ(MoveRoute(2), "n2 progress#7, n2 watch#8 from 21");
  ReceiveReply(2, 7, {}, std::optional<Revision>(40));
  EXPECT_EQ(Trace(), "no progress");
}

TEST_F(SpaceWatchesTest, LocalWatchResumesAndEndsWithItsBackend) {
  Open(2);
  const std::size_t before = machine(2).watches().size();
  const coord::WatchHandle watch = Watch();
  can_take_ = false;
  Commit(PutOf("k", "v"));
  EXPECT_EQ(Progress(watch), "created: ok, no progress");
  can_take_ = true;
  space_->ResumeWatches();
  EXPECT_EQ(Trace(0), "events 2");
  EXPECT_EQ(Progress(watch), "progress 2");
  space_.reset();
  EXPECT_EQ(machine(2).watches().size(), before);
}

TEST_F(SpaceWatchesTest, LocalWatchesMoveWithThePositionsThatTheyReached) {
  Open(2);
  Commit(PutOf("k", "v"));
  Watch();
  Commit(PutOf("other", "v"));
  Watch(2);
  EXPECT_EQ(MoveRoute(1), "n1 watch#3 from 4, n1 watch#4 from 2");
  Commit(PutOf("k", "w"));
  EXPECT_EQ(Trace(), "");
}

TEST_F(SpaceWatchesTest, IdleLocalWatchAdvancesPastACompaction) {
  Open(2);
  Watch();
  for (int i = 0; i < 2; ++i) Commit(PutOf("other", "v"));
  Commit(coord::CompactRequest{3});
  space_->OnApplied();
  can_take_ = false;
  Commit(PutOf("k", "v"));
  EXPECT_EQ(MoveRoute(1), "n1 watch#2 from 4");
}

}  // namespace
}  // namespace quorate::spaces::forwarding
