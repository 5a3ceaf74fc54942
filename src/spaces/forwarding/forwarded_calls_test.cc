// Tests the retries, deadlines and quotas of the calls that n4, which has no replica, forwards.
#include "spaces/forwarding/forwarded_calls.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "spaces/forwarding/forwarding_testing.h"

namespace quorate::spaces::forwarding {
namespace {

class ForwardedCallsTest : public ForwardingTest {
 protected:
  ForwardedCallsTest() { Open(4); }

  std::string TickAfter(std::uint64_t ns) {
    world_.now_ns += ns;
    return Tick();
  }
  void StartWait(std::uint64_t listener = 0) { space_->Read(user_, WaitOf(listener), Record("wait")); }
  static coord::Query WaitOf(std::uint64_t listener) { return coord::AwaitTicket{"l", 7, true, listener}; }
  std::unique_ptr<coord::SnapshotDownload> StartDownload() {
    auto download = *space_->OpenSnapshot(coord::SnapshotFormat::kOurs);
    download->Next(Record("next"));
    return download;
  }

  const coord::RequestContext user_{0, coord::UserCredential{"u"}};
};

TEST_F(ForwardedCallsTest, CallCarriesTheSeenIndexTheRemainingTimeAndTheUser) {
  Receive(1, Type::kView, kNoId, ViewOf(1, 50));
  space_->Admit(user_, coord::Privilege::kUser,
                [record = Record("admit")](const auto& result) { record(result.status); });
  EXPECT_EQ(Trace(kSecond), "n1 admit#1");
  EXPECT_EQ(last_body_, Encode(LogIndex(50), 7 * kSecond, user_, coord::Privilege::kUser));
  Receive(1, Type::kLockWaitAccepted, 1);
  EXPECT_EQ(MoveRoute(2), "n2 admit#1");
  EXPECT_EQ(last_body_, Encode(LogIndex(50), 6 * kSecond, user_, coord::Privilege::kUser));
  space_->ReadBarrier({1, user_.who}, Record("expired"));
  Trace();
  EXPECT_EQ(last_body_, Encode(LogIndex(50), std::uint64_t{0}, user_));
}

TEST_F(ForwardedCallsTest, OnlyACompleteReplyFromTheTargetEndsACall) {
  space_->ReadBarrier({}, Record("barrier"));
  ReceiveReply(2, 1);
  Receive(1, Type::kReply, 1, ViewOf(1));
  Receive(1, Type::kLockWaitAccepted, 1, Status());
  EXPECT_EQ(Trace(), "n1 barrier#1");
  ReceiveReply(1, 1, coord::errors::NoLeader());
  ReceiveReply(1, 1);
  EXPECT_EQ(Trace(), "barrier: no leader");
}

TEST_F(ForwardedCallsTest, CallsWithSideEffectsAreResentOnlyAfterARefusal) {
  StartPut();
  StartGet();
  space_->MoveLeader({}, ReplicaId(3), Record("move"));
  EXPECT_EQ(Trace(), "n1 propose#1, n1 read#2, n1 move#3");
  EXPECT_EQ(MoveRoute(2), "n2 read#2");
  Receive(1, Type::kNotHere, 1);
  space_->OnSilent(NodeId(1));
  EXPECT_EQ(Trace(), "move: leader lost, n2 propose#1");
  space_->OnSilent(NodeId(2));
  StartPut();
  Accept(3);
  EXPECT_EQ(Trace(), "put: leader lost, n2 unsubscribe, n3 subscribe, n3 read#2, n3 propose#4");
}

TEST_F(ForwardedCallsTest, SentCallTimesOutHalfASecondAfterItsDeadline) {
  StartGet(Within(kSecond));
  StartPut();
  Trace(0);
  EXPECT_EQ(TickAfter(1'500 * kMillisecond - 1), "");
  EXPECT_EQ(TickAfter(1), "get: timed out");
  EXPECT_EQ(TickAfter(6 * kSecond - 1), "");
  EXPECT_EQ(TickAfter(1), "put: timed out");
}

TEST_F(ForwardedCallsTest, ReadsWithoutADeadlineExpireOnlyWithoutARoute) {
  StartGet();
  StartWait();
  const auto download = StartDownload();
  Trace(0);
  EXPECT_EQ(TickAfter(kHour), "");
  EXPECT_EQ(TickAfter(7 * kSecond), "");
  StartPut(Within(1));
  EXPECT_EQ(TickAfter(kSecond), "put: timed out, n1 propose#5");
  Receive(1, Type::kNotHere);
  EXPECT_EQ(TickAfter(6 * kSecond - 1), "n1 unsubscribe, n2 subscribe");
  EXPECT_EQ(TickAfter(1), "get: no leader");
}

TEST_F(ForwardedCallsTest, CallbackMayCancelAnotherExpiredCall) {
  Receive(1, Type::kNotHere);
  space_->ReadBarrier({}, [this](const Status&) { space_->calls().Fail(2, SnapshotInterruptedError()); });
  StartGet();
  Trace(0);
  EXPECT_EQ(TickAfter(7 * kSecond), "get: interrupted");
}

TEST_F(ForwardedCallsTest, CallsOverTheQuotaAreRefusedButLockWaitsHaveTheirOwn) {
  const auto others = Exhaust(context_->request_pool);
  for (int i = 0; i < 8; ++i) space_->ReadBarrier({}, Record("barrier"));
  EXPECT_TRUE(Trace().ends_with("n1 barrier#8"));
  StartPut();
  EXPECT_EQ(trace_, "") << "the callback runs later";
  StartWait();
  EXPECT_EQ(Trace(), "put: too many, n1 read#9");
  EXPECT_EQ(context_->watch_pool.used, 1u);
  ReceiveReply(1, 1);
  space_->ReadBarrier({}, Record("barrier"));
  EXPECT_EQ(Trace(), "barrier: ok, n1 barrier#10");
}

TEST_F(ForwardedCallsTest, DeletionFailsEveryCallThatCannotHaveBeenApplied) {
  StartPut();
  StartGet();
  Trace();
  ForceDelete();
  EXPECT_EQ(Trace(), "get: deleted, n1 unsubscribe");
  Receive(1, Type::kNotHere, 1);
  StartGet();
  EXPECT_EQ(Trace(), "put: deleted, get: deleted");
}

TEST_F(ForwardedCallsTest, LockWaitIsAuthorizedUntilAReplicaHasAcceptedIt) {
  StartWait();
  Receive(1, Type::kView, 1, ViewOf(1));
  EXPECT_EQ(MoveRoute(2), "n2 read#1");
  EXPECT_TRUE(last_body_.ends_with(Encode(user_, false, false, WaitOf(0))));
  Receive(2, Type::kLockWaitAccepted, 1);
  EXPECT_EQ(MoveRoute(3), "n3 read#1");
  EXPECT_TRUE(last_body_.ends_with(Encode(coord::RequestContext{0, coord::ServerIdentity()}, false, false, WaitOf(0))));
}

TEST_F(ForwardedCallsTest, CancellationEndsOnlyTheWaitOfItsListener) {
  StartWait(1);
  StartWait(2);
  Trace();
  for (int i = 0; i < 2; ++i) space_->Read({}, coord::CancelAwaitTicket{7, 2}, Record("cancel"));
  EXPECT_EQ(Trace(), "wait: cancelled, cancel: ok, cancel: ok, n1 cancel#2");
}

TEST_F(ForwardedCallsTest, UnreadableReplyIsAnError) {
  for (int i = 0; i < 2; ++i) StartPut();
  for (int i = 0; i < 2; ++i) StartGet();
  Trace();
  ReceiveReply(1, 1, {}, kResponseFollows);
  ReceiveReply(1, 2, {}, std::uint64_t{1}, Commit(PutOf("k", "v")));
  ReceiveReply(1, 3, {}, kResponseFollows);
  ReceiveReply(1, 4, {}, std::uint64_t{1}, EmptyAnswerFor(0));
  EXPECT_EQ(Trace(), "put: unknown outcome, put: unknown outcome, get: malformed, get: malformed");
}

TEST_F(ForwardedCallsTest, DownloadStaysWithItsFirstReplicaOrFails) {
  auto download = StartDownload();
  ReceiveReply(1, 2, {}, std::uint64_t{99}, Bytes("b"), false);
  EXPECT_EQ(Trace(), "next: ok, n1 chunk#2");
  EXPECT_EQ(download->size_estimate_bytes(), 99u);
  MoveRoute(2);
  download->Next(Record("next"));
  Receive(1, Type::kNotHere, 3);
  EXPECT_EQ(Trace(), "next: interrupted, n1 chunk#3");
  download = StartDownload();
  ReceiveReply(2, 5, {}, std::uint64_t{99}, Bytes("b"), false);
  EXPECT_EQ(Trace(), "next: ok, n1 cancel#1, n2 chunk#5");
  router().OnLinkDown(ReplicaId(2), LinkId(1));
  download->Next(Record("next"));
  EXPECT_EQ(Trace(), "next: interrupted");
}

}  // namespace
}  // namespace quorate::spaces::forwarding
