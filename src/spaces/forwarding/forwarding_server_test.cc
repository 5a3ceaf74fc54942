// Tests how the follower n2 serves the calls, watches, lock waits and downloads of n4.
#include "spaces/forwarding/forwarding_server.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "coord/lock/reader.h"
#include "spaces/forwarding/forwarding_testing.h"

namespace quorate::spaces::forwarding {
namespace {

class ForwardingServerTest : public ForwardingTest {
 protected:
  ForwardingServerTest() { Subscribe(2); }

  void Subscribe(std::uint64_t n) {
    Open(n);
    Receive(4, Type::kSubscribe);
    EXPECT_EQ(Trace(), "n4 view");
  }
  template <class... Field>
  void Request(Type type, std::uint64_t id, const Field&... fields) {
    Receive(4, type, id, seen_index_, timeout_ns_, caller_, fields...);
  }
  void RequestRead(std::uint64_t id, const coord::Query& query) { Request(Type::kRead, id, false, false, query); }
  void RequestPut(std::uint64_t id) { Request(Type::kPropose, id, false, coord::Command{{}, PutOf("k", "v")}); }
  void RequestChunk(std::uint64_t id, std::optional<coord::SnapshotFormat> format = {}, std::uint64_t download = 50) {
    Request(Type::kSnapshotChunk, id, download, format);
  }
  void RequestWatch(std::uint64_t id, Revision start = 0, Revision seen = 0) {
    Receive(4, Type::kWatch, id, caller_, coord::WatchRequest{"k", "", start}, seen);
  }
  coord::AwaitTicket Acquire(std::int64_t session) {
    const coord::AcquireLock request{.lock = "l", .owner = "o", .session = session, .ttl_ms = 60'000};
    return {"l", std::get<coord::TicketState>(Commit(request).body).ticket.id};
  }
  void FallBehind() {
    world_.stalled = {{1, 2}};
    seen_index_ = Commit(PutOf("k", "new")).index;
  }
  std::string CatchUp() {
    world_.stalled.clear();
    return Trace();
  }

  static constexpr coord::SnapshotFormat kFormat = coord::SnapshotFormat::kOurs;
  LogIndex seen_index_;
  std::uint64_t timeout_ns_ = UINT64_MAX;
  coord::RequestContext caller_;
};

// ---- subscriptions

TEST_F(ForwardingServerTest, OnlySubscribersOfAServingReplicaAreServed) {
  EXPECT_FALSE(server().idle());
  Receive(4, Type::kUnsubscribe);
  EXPECT_TRUE(server().idle());
  RequestWatch(1);
  RequestPut(2);
  Receive(4, Type::kSubscribe);
  EXPECT_EQ(Trace(), "n4 not-here#2, n4 view");
  RequestWatch(3);
  StopServing();
  RequestPut(4);
  RequestChunk(5, kFormat);
  Receive(5, Type::kSubscribe);
  EXPECT_EQ(Trace(), "n4 started#3 at 1, n4 not-here#4, n4 not-here#5, n5 not-here");
  server().Tick();
  EXPECT_EQ(Trace(), "n4 synced at 1, n4 not-here, n1 subscribe");
  EXPECT_TRUE(server().idle());
}

TEST_F(ForwardingServerTest, DrainingNodeServesOnlyItself) {
  context_->draining = true;
  RequestPut(1);
  space_->Read({}, coord::StatusQuery(), Record("status"));
  EXPECT_EQ(Trace(), "status: ok, n4 not-here#1");
}

TEST_F(ForwardingServerTest, NewIndexIsSentAtTheNextTickButANewLeaderAtOnce) {
  Commit(PutOf("k", "v"));
  space_->OnApplied();
  EXPECT_EQ(Trace(), "");
  EXPECT_EQ(Tick(2), "n4 view");
  EXPECT_EQ(last_body_, Encode(replica(2, a_)->view()));
  replica(1, a_)->MoveLeader(NodeId(3), 0, Record("move"));
  RunFor(100 * kMillisecond);
  space_->OnApplied();
  EXPECT_EQ(Trace(), "move: ok, n4 view");
  Disconnect(2, {1, 3});
  ASSERT_TRUE(RunUntil([this] { return !server().view().leader; }));
  EXPECT_EQ(Tick(), "n4 view");
}

// ---- calls

TEST_F(ForwardingServerTest, MalformedCallGetsExactlyOneError) {
  for (const Type type : {Type::kPropose, Type::kRead, Type::kAdmit, Type::kProgress, Type::kSnapshotChunk, Type{63}}) {
    Request(type, 1);
    EXPECT_EQ(Trace(), "n4 reply#1 malformed") << static_cast<int>(type);
  }
  Receive(4, Type::kBarrier, 1);
  Request(Type::kRead, 2, false, true, coord::Query(coord::StatusQuery()));
  RequestChunk(3, coord::SnapshotFormat{3});
  space_->OnMessage(NodeId(4), Bytes());
  EXPECT_EQ(Trace(), "n4 reply#1 malformed, n4 reply#2 malformed, n4 reply#3 malformed");
}

TEST_F(ForwardingServerTest, LaggingReplicaAnswersOnlyWhatTheSenderCannotKnowBetter) {
  FallBehind();
  RequestRead(1, RangeOf("k"));
  Request(Type::kAdmit, 2, coord::Privilege::kUser);
  RequestChunk(3, kFormat);
  seen_index_ = machine(2).applied();
  Request(Type::kRead, 4, false, true, coord::Query(coord::TxnQuery()));
  Request(Type::kAdmit, 5, coord::Privilege::kUser);
  Request(Type::kBarrier, 6);
  Request(Type::kRead, 7, true, false, RangeOf("k"));
  EXPECT_EQ(Trace(), "n4 not-here#3, n4 reply#4 ok, n4 reply#5 ok");
  EXPECT_EQ(CatchUp(), "n4 reply#1 ok, n4 reply#2 ok, n4 reply#6 ok, n4 reply#7 ok");
  EXPECT_NE(last_body_.find("new"), std::string::npos);
  EXPECT_EQ(replica(2, a_)->stats().reads, 3u);
}

TEST_F(ForwardingServerTest, CallsFailAtTheSendersDeadline) {
  FallBehind();
  timeout_ns_ = 50 * kMillisecond;
  RequestRead(1, RangeOf("k"));
  RequestRead(2, coord::AwaitTicket{"l", 1});
  EXPECT_EQ(Trace(40 * kMillisecond), "");
  EXPECT_EQ(Trace(200 * kMillisecond), "n4 reply#1 timed out, n4 not-here#2");
}

TEST_F(ForwardingServerTest, ReplicaThatStopsServingRefusesOnlyCallsWithoutEffect) {
  FallBehind();
  timeout_ns_ = 50 * kMillisecond;
  RequestPut(1);
  timeout_ns_ = kSecond;
  RequestRead(2, RangeOf("k"));
  caller_.who = coord::InvalidToken();
  StopServing();
  EXPECT_EQ(Trace(240 * kMillisecond), "n4 reply#1 timed out");
  EXPECT_EQ(CatchUp(), "n4 not-here#2");
  replica(2, a_)->Withdraw(Replica::Withdrawal::kNone);
  EnableAuth();
  RequestPut(3);
  EXPECT_EQ(Trace(), "n4 reply#3 bad token");
  RequestPut(4);
  StopServing();
  EXPECT_EQ(Trace(), "n4 not-here#4");
}

TEST_F(ForwardingServerTest, NoReplyFollowsAReplacedLinkOrADestroyedServer) {
  const coord::AwaitTicket ticket = Acquire(1);
  for (const bool destroyed : {false, true}) {
    FallBehind();
    RequestPut(1);
    RequestRead(2, RangeOf("k"));
    RequestRead(destroyed ? 3 : 4, ticket);
    destroyed ? space_.reset() : router().OnLinkUp(ReplicaId(4), LinkId(2), {});
    EXPECT_EQ(CatchUp(), "");
    EXPECT_EQ(context_->proposal_pool.used, 0u);
  }
}

TEST_F(ForwardingServerTest, OnlyTheLeaderTransfersLeadership) {
  Request(Type::kMoveLeader, 1, NodeId(2));
  EXPECT_EQ(Trace(), "n4 reply#1 not leader");
  Subscribe(1);
  Request(Type::kMoveLeader, 2);
  Request(Type::kMoveLeader, 3, NodeId(1));
  Request(Type::kMoveLeader, 4, NodeId(3));
  EXPECT_EQ(Trace(100 * kMillisecond), "n4 reply#2 malformed, n4 reply#3 ok, n4 reply#4 ok");
  EXPECT_TRUE(replica(3, a_)->is_leader());
}

// ---- the proposal quota, whose guaranteed share holds one small proposal

TEST_F(ForwardingServerTest, QueuedProposalsExpireOrAreRefusedWhenTheReplicaStops) {
  const auto others = Exhaust(context_->proposal_pool);
  FallBehind();
  RequestPut(1);
  EXPECT_FALSE(server().waiting_for_quota());
  RequestPut(2);
  timeout_ns_ = 1;
  RequestPut(3);
  EXPECT_EQ(context_->quota_waiters.size(), 1u);
  EXPECT_EQ(Tick(), "");
  ++world_.now_ns;
  EXPECT_EQ(Tick(), "n4 reply#3 too many");
  server().SetReplica(nullptr);
  EXPECT_EQ(Trace(), "n1 subscribe, n4 not-here, n4 not-here#2");
  EXPECT_EQ(CatchUp(), "n4 reply#1 ok");
  EXPECT_EQ(server().held_count(), 0u);
}

TEST_F(ForwardingServerTest, EachCompletedProposalLetsTheNextOneStart) {
  const auto others = Exhaust(context_->proposal_pool);
  for (const std::uint64_t id : {1, 2, 3}) RequestPut(id);
  EXPECT_EQ(server().held_count(), 2u);
  EXPECT_EQ(Trace(60 * kMillisecond), "n4 reply#1 ok, n4 reply#2 ok, n4 reply#3 ok");
  EXPECT_FALSE(server().waiting_for_quota());
}

TEST_F(ForwardingServerTest, NoProposalOvertakesTheQueueAndATickGrantsAllFreedQuota) {
  auto others = Exhaust(context_->proposal_pool);
  for (const std::uint64_t id : {1, 2, 3}) RequestPut(id);
  others.reset();
  StartPut();
  EXPECT_EQ(server().held_count(), 3u);
  Tick();
  EXPECT_EQ(server().held_count(), 0u);
}

TEST_F(ForwardingServerTest, OffloadedSpaceReturnsToTheMainThreadToWaitForQuota) {
  auto others = Exhaust(context_->proposal_pool);
  Offload();
  RequestPut(1);
  RequestPut(2);
  world_.worker.RunDue();
  others.reset();
  world_.executor.RunDue();
  ASSERT_FALSE(space_->strand().offloaded());
  EXPECT_EQ(server().held_count(), 0u);
  EXPECT_EQ(Trace(), "n4 reply#1 ok, n4 reply#2 ok");
}

// ---- downloads

TEST_F(ForwardingServerTest, DownloadOutlivesTheSubscriptionAndServesOneChunkAtATime) {
  Commit(PutOf("k", std::string(300'000, 'v')));
  seen_index_ = machine(2).applied();
  Receive(4, Type::kUnsubscribe);
  RequestChunk(1);
  RequestChunk(2, kFormat);
  RequestChunk(3, kFormat);
  EXPECT_EQ(Trace(), "n4 reply#1 interrupted, n4 reply#3 interrupted, n4 reply#2 ok");
  Receive(4, Type::kWatchAck, 50);
  server().OnNodeLost(NodeId(5));
  EXPECT_FALSE(server().idle());
  std::size_t bytes = last_body_.size();
  for (; last_body_.ends_with(Encode(false)); bytes += last_body_.size()) {
    RequestChunk(4);
    ASSERT_EQ(Trace(), "n4 reply#4 ok");
  }
  EXPECT_GT(bytes, 300'000u);
  RequestChunk(5);
  EXPECT_EQ(Trace(), "n4 reply#5 interrupted");
  Receive(4, Type::kCancel, 50);
  EXPECT_TRUE(server().idle());
}

TEST_F(ForwardingServerTest, DownloadsAreLimitedAndEndWithTheirNodeOrReplica) {
  Commit(PutOf("k", std::string(300'000, 'v')));
  for (std::uint64_t id = 1; id <= 8; ++id) RequestChunk(id, kFormat, id);
  RequestChunk(9, coord::SnapshotFormat::kEtcd);
  EXPECT_EQ(server().held_count(), 8u);
  server().OnNodeLost(NodeId(4));
  EXPECT_TRUE(server().idle());
  EXPECT_TRUE(Trace().starts_with("n4 reply#9 etcdserver: too many requests"));
  RequestChunk(10, kFormat, 10);
  EXPECT_EQ(Trace(), "n4 reply#10 ok");
  RequestChunk(11, kFormat, 11);
  server().SetReplica(nullptr);
  EXPECT_EQ(Trace(), "n1 subscribe, n4 reply#11 interrupted");
  EXPECT_TRUE(server().idle());
}

// ---- watches

TEST_F(ForwardingServerTest, WatchStartsAfterTheRevisionThatItsNodeHasSeen) {
  RequestWatch(1, 0, 2);
  Commit(PutOf("k", "2"));
  Commit(PutOf("k", "3"));
  EXPECT_EQ(Trace(), "n4 started#1 at 2, n4 events#1 at 3");
}

TEST_F(ForwardingServerTest, InvalidRefusedAndCompactedWatchesAreNotKept) {
  Commit(PutOf("k", "v"));
  Commit(coord::CompactRequest{2});
  Receive(4, Type::kWatch, 1);
  RequestWatch(2, -1);
  RequestWatch(3, 0, INT64_MAX);
  RequestWatch(4, 1);
  RequestWatch(4);
  EXPECT_EQ(Trace(), "n4 started#4 at 2, n4 compacted#4 at 2");
  EnableAuth();
  caller_.who = coord::InvalidToken();
  RequestWatch(5);
  EXPECT_EQ(Trace(), "n4 started#5 bad token");
  EXPECT_EQ(server().held_count(), 0u);
}

TEST_F(ForwardingServerTest, WatchWithAFullWindowWaitsForAnAcknowledgement) {
  RequestWatch(1);
  Commit(PutOf("k", std::string(kWatchWindowBytes - 15, 'v')));  // The rest of the message takes 15 bytes.
  Commit(PutOf("k", "v"));
  Receive(4, Type::kWatchAck, 2, UINT64_MAX);
  Receive(4, Type{6}, 1, UINT64_MAX);
  EXPECT_EQ(Trace(), "n4 started#1 at 1, n4 events#1 at 2");
  Receive(4, Type::kWatchAck, 1, std::uint64_t{1});
  Commit(PutOf("k", "v"));
  EXPECT_EQ(Trace(0), "n4 events#1 at 3");
  Receive(4, Type::kWatchAck, 1, 2 * kWatchWindowBytes);
  EXPECT_EQ(Trace(0), "n4 events#1 at 4");
}

TEST_F(ForwardingServerTest, WatchOnACongestedLinkResumesAtATick) {
  RequestWatch(1);
  Congest(4);
  Commit(PutOf("k", "v"));
  links_.stalled = false;
  EXPECT_EQ(Trace(0), "n4 started#1 at 1");
  EXPECT_EQ(Tick(), "n4 view, n4 events#1 at 2");
}

TEST_F(ForwardingServerTest, ProgressCoversOnlySyncedWatches) {
  RequestWatch(1, 99);
  server().UpdateWatchProgress();
  RequestWatch(2);
  server().UpdateWatchProgress();
  EXPECT_EQ(Trace(), "n4 started#1 at 1, n4 started#2 at 1, n4 synced at 1");
  EXPECT_EQ(last_body_, Encode(Ids{1}));
  for (const std::uint64_t other : {1, 2, 3}) {
    Request(Type::kProgress, 9, Ids{2, other});
    EXPECT_EQ(Trace(), "n4 reply#9 ok");
    EXPECT_EQ(last_body_, other == 2 ? Encode(true, Revision{1}) : Encode(false));
  }
}

TEST_F(ForwardingServerTest, ProgressIsSentEveryThirtyTicksIfTheRevisionHasChanged) {
  RequestWatch(1);
  Commit(PutOf("other", "v"));
  EXPECT_EQ(Tick(29), "n4 started#1 at 1, n4 view");
  EXPECT_EQ(Tick(), "n4 synced at 2");
  EXPECT_EQ(Tick(30), "");
}

// ---- lock waits

TEST_F(ForwardingServerTest, LockWaitStartsOnceAfterTheReplicaHasItsTicket) {
  FallBehind();
  const coord::AwaitTicket ticket = Acquire(1);
  for (const std::uint64_t id : {1, 2, 3, 3}) RequestRead(id, ticket);
  Receive(4, Type::kCancel, 1);
  Receive(4, Type::kCancel, 2);
  RequestRead(2, ticket);
  EXPECT_EQ(CatchUp(), "n4 waiting#2, n4 waiting#3");
  Receive(4, Type::kCancel, 3);
  EXPECT_EQ(machine(2).locks().listeners(), 1u);
  Commit(coord::ReleaseLock{{"l", 1, ticket.ticket}});
  RequestRead(4, ticket);
  EXPECT_EQ(Trace(0), "n4 reply#2 ok, n4 reply#4 ok");
  EXPECT_EQ(server().held_count(), 0u);
}

TEST_F(ForwardingServerTest, LostNodeLeavesNoWatchOrLockWait) {
  const std::size_t watches = machine(2).watches().size();
  const coord::AwaitTicket ticket = Acquire(1);
  RequestWatch(1);
  RequestRead(2, ticket);
  EXPECT_TRUE(Trace(0).ends_with("n4 waiting#2"));
  FallBehind();
  RequestRead(3, ticket);
  server().OnNodeLost(NodeId(4));
  EXPECT_EQ(CatchUp(), "");
  EXPECT_EQ(machine(2).watches().size(), watches);
  EXPECT_EQ(machine(2).locks().listeners(), 0u);
}

}  // namespace
}  // namespace quorate::spaces::forwarding
