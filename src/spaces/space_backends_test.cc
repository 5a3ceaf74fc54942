// Tests the requests and watches of a space's clients, on nodes with a replica (n1 to n3) and without one (n4).
#include "spaces/space_backends.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/time_units.h"
#include "coord/errors.h"
#include "coord/space/errors.h"
#include "spaces/cluster_testing.h"
#include "spaces/forwarding/wire_codec.h"
#include "worker/fast_path.h"

namespace quorate::spaces {
namespace {

class SpaceBackendsTest : public ClusterTest, public coord::WatchSink {
 protected:
  using FastPath = worker::FastPath;

  void OnEvents(std::int64_t, Revision, std::vector<coord::WatchEvent> events) override {
    for (const coord::WatchEvent& event : events) seen_ += event.event.kv.value.view().front();
  }
  void OnCompacted(std::int64_t, Revision revision) override { seen_ += "compacted at " + std::to_string(revision); }
  bool CanTake() const override { return can_take_; }

  coord::WatchHandle Watch(std::uint64_t n, Revision start = 0) {
    const Reply<Result<Revision>> created;
    const coord::WatchHandle handle = backend(n, a_).Watch({}, {"k", "", start}, this, created);
    EXPECT_EQ(TextOf(Wait(created).status()), "ok");
    return handle;
  }
  void PutEach(const std::string& values, std::size_t bytes = 1) {
    for (const char value : values) EXPECT_EQ(Put(2, a_, "k", std::string(bytes, value)), "ok");
    RunFor(200 * kMillisecond);
  }
  void SendMessage(std::uint64_t from, std::uint64_t to, const std::string& message) {
    Writer frame = PeerRouter::NewFrame(Channel::kForwarding);  // See forwarding/fair_mux.cc.
    frame.PutVarint(0);
    frame.PutId(a_);
    frame.PutBool(true);
    frame.PutBytes(message);
    node(from).router().Send(NodeId(to), std::move(frame));
  }
  void ExpectNothingHeld() {
    RunFor(10 * kMillisecond);
    for (TestNode& each : nodes_) EXPECT_THAT(each.backends->accounts(), testing::Each(testing::Pair(testing::_, 0u)));
  }
  Result<GroupId> Resolve(std::uint64_t n, const std::string& name) {
    return Call<Result<GroupId>>(*node(n).backends, &SpaceBackends::Resolve, name);
  }
  FastPath& fast_path(std::uint64_t n) { return node(n).backends->OpenHandle(a_).fast_path; }
  FastPath::SmallProposeResult ProposeIfSmall(std::uint64_t n, coord::CommandBody body) {
    return Call<FastPath::SmallProposeResult>(fast_path(n), &FastPath::ProposeIfSmall, coord::RequestContext(),
                                              coord::Command{{}, std::move(body)});
  }

  std::string seen_;  // The first byte of each event's value.
  bool can_take_ = true;
};

TEST_F(SpaceBackendsTest, EveryNodeReadsAndWritesAndThenHoldsNothing) {
  for (std::uint64_t n = 1; n <= 5; ++n) {
    EXPECT_EQ(Put(n, a_, "k", std::to_string(n)), "ok");
    EXPECT_EQ(Get(n % 5 + 1, a_, "k"), std::to_string(n));
    EXPECT_EQ(TextOf(Call<coord::AuthResult>(backend(n, a_), &coord::Backend::Admit, Within(kSecond),
                                             coord::Privilege::kAdmin)
                         .status),
              "ok");
  }
  RunFor(200 * kMillisecond);
  for (std::uint64_t n = 1; n <= 5; ++n) {
    const coord::ClusterView view = backend(n, a_).cluster();
    EXPECT_THAT((std::vector{view.cluster.value, view.self.value, view.leader.value}),
                testing::ElementsAre(a_.value, n, 1u));
    EXPECT_EQ(view.revision, 6);
    EXPECT_FALSE(view.auth_enabled);
    EXPECT_EQ(node(n).backends->ServedBy(a_), NodeId(n <= 3 ? n : 1)) << "the local replica, or else the leader";
  }
  ExpectNothingHeld();
}

TEST_F(SpaceBackendsTest, UnknownGroupCountsAsDeleted) {
  EXPECT_EQ(Put(4, GroupId(99), "k", "v"), coord::errors::SpaceDeleted().message());
}

TEST_F(SpaceBackendsTest, UnansweredWriteFailsWithAnErrorThatSaysWhetherItWasSent) {
  const GroupId b = CreateSpace("b", {"n2"});
  ASSERT_EQ(Put(4, b, "k", "v"), "ok");
  const auto failure = [&](std::uint64_t timeout_ns) {
    return Propose(4, b, PutOf("k", "w"), Within(timeout_ns)).status().reason();
  };
  world_.stalled = {{4, 2}};
  EXPECT_EQ(failure(100 * kMillisecond), Reason::kTimedOut);
  world_.stalled = {{2, 4}};
  EXPECT_EQ(failure(5 * kSecond), Reason::kLeaderLost);
  const std::uint64_t start_ns = world_.now_ns;
  EXPECT_EQ(failure(300 * kMillisecond), Reason::kNoLeader);
  EXPECT_NEAR(world_.now_ns - start_ns, 350 * kMillisecond, 50 * kMillisecond);
}

TEST_F(SpaceBackendsTest, WriteThatADrainingNodeRefusesIsAppliedOnceElsewhere) {
  PutEach("1");
  ASSERT_EQ(Get(4, a_, "k"), "1");
  RunFor(200 * kMillisecond);
  node(1).backends->Drain();
  EXPECT_EQ(Propose(4, a_, PutOf("k", "2"))->revision, 3);
  EXPECT_NE(node(4).backends->ServedBy(a_), NodeId(1));
  EXPECT_EQ(Put(1, a_, "k", "3"), "ok") << "it still serves its own clients";
  EXPECT_TRUE(node(1).backends->drained());
}

TEST_F(SpaceBackendsTest, LaggingReplicaAnswersOnlySerializableReadsFromItsOldState) {
  ASSERT_EQ(Put(3, a_, "k", "old"), "ok");
  world_.stalled = {{1, 3}};
  ASSERT_EQ(Put(1, a_, "k", "new"), "ok");
  const Reply<FastPath::SmallReadResult> serializable, linearizable;
  fast_path(3).ReadIfSmall({}, true, RangeOf("k"), serializable);
  fast_path(3).ReadIfSmall({}, false, RangeOf("k"), linearizable);
  world_.stalled.clear();
  EXPECT_EQ(ValueOf(std::get<0>(Wait(serializable))), "old");
  EXPECT_EQ(ValueOf(std::get<0>(Wait(linearizable))), "new");
}

TEST_F(SpaceBackendsTest, FastPathExecutesOnlyRequestsWithSmallResponses) {
  PutEach("x", 5'000);
  coord::TxnRequest reads_too_much{{}, {PutOf("big", std::string(1 << 20, 'v'))}, {}};
  reads_too_much.success.insert(reads_too_much.success.end(), 100, coord::RangeRequest{"big", ""});
  for (const std::uint64_t n : {1, 4}) {
    EXPECT_TRUE(std::get<0>(ProposeIfSmall(n, PutOf("small", "v")))->status.ok());
    EXPECT_GE(std::get<1>(ProposeIfSmall(n, coord::DeleteRangeRequest{"k", "", true})).bytes, 5'000u);
    EXPECT_EQ(std::get<0>(ProposeIfSmall(n, reads_too_much)).status().reason(), Reason::kReadsTooMuch);
    const auto read = [&](const std::string& key) {
      return Call<FastPath::SmallReadResult>(fast_path(n), &FastPath::ReadIfSmall, Within(kSecond), false,
                                             RangeOf(key));
    };
    EXPECT_EQ(ValueOf(std::get<0>(read("small"))), "v");
    EXPECT_GE(std::get<1>(read("k")).bytes, 5'000u);
  }
}

TEST_F(SpaceBackendsTest, ForwardedLockWaitLastsUntilItIsGrantedOrCancelled) {
  const auto acquire = [this](std::int64_t session) {
    const coord::AcquireLock request{.lock = "l", .owner = "o", .session = session, .ttl_ms = 60'000};
    return std::get<coord::TicketState>(Propose(4, a_, request)->body).ticket.id;
  };
  const coord::TicketId holder = acquire(1), waiter = acquire(2);
  const Reply<Result<coord::Answer>> granted, cancelled;
  backend(4, a_).Read(Within(kMillisecond), coord::AwaitTicket{"l", waiter, true, 1}, granted);
  backend(4, a_).Read({}, coord::AwaitTicket{"l", waiter, true, 2}, cancelled);
  RunFor(kSecond);
  EXPECT_TRUE(Read(4, a_, coord::CancelAwaitTicket{waiter, 2}).ok());
  EXPECT_EQ(Wait(cancelled).status().code(), StatusCode::kCancelled);
  RunFor(10 * kMillisecond);
  EXPECT_EQ(node(1).backends->accounts().at("held for other nodes"), 1u);
  EXPECT_FALSE(granted.ready());
  ASSERT_TRUE(Propose(1, a_, coord::ReleaseLock{{"l", 1, holder}})->status.ok());
  EXPECT_NE(std::get<coord::TicketState>(Wait(granted)->body).ticket.token, 0);
  ExpectNothingHeld();
}

TEST_F(SpaceBackendsTest, WatchSeesEachEventOnceAcrossAFullSinkAndALostReplica) {
  const coord::WatchHandle watch = Watch(4);
  PutEach("12345678", 64 << 10);  // Twice the window of a watch.
  can_take_ = false;
  PutEach("ab");
  EXPECT_EQ(seen_, "12345678");
  can_take_ = true;
  PutEach("c");
  Disconnect(4, {1});
  PutEach("de");
  EXPECT_EQ(seen_, "12345678abcde");
  EXPECT_EQ(Call<std::optional<Revision>>(backend(4, a_), &coord::Backend::AskProgress, std::vector{watch}), 14);
  backend(4, a_).CancelWatch(watch);
  ExpectNothingHeld();
}

TEST_F(SpaceBackendsTest, WatchThatIsCancelledWhilePausedNeverResumes) {
  const coord::WatchHandle watch = Watch(4);
  can_take_ = false;
  PutEach("1");
  backend(4, a_).CancelWatch(watch);
  can_take_ = true;
  PutEach("2");
  EXPECT_EQ(seen_, "");
  ExpectNothingHeld();
}

TEST_F(SpaceBackendsTest, WatchRestartsAfterATruncatedEventMessage) {
  ASSERT_EQ(Get(4, a_, "k"), "absent");
  RunFor(200 * kMillisecond);
  const std::uint64_t upstream_id = Watch(4) + 1;  // The node takes both ids from one counter.
  SendMessage(1, 4, forwarding::Encode(forwarding::MessageType::kEvents, upstream_id));
  PutEach("12");
  EXPECT_EQ(seen_, "12");
}

TEST_F(SpaceBackendsTest, NodeWithoutAReplicaRefusesCallsAndEndsSubscriptions) {
  using Type = forwarding::MessageType;
  const std::string not_here = forwarding::Encode(Type::kNotHere, std::uint64_t{7});
  const std::vector<std::pair<Type, std::string>> cases = {
      {Type::kSubscribe, not_here},
      {Type::kPropose, not_here},
      {Type::kSnapshotChunk, not_here},
      {Type::kView, forwarding::Encode(Type::kUnsubscribe, forwarding::kNoId)}};
  world_.stalled = {{5, 4}};
  for (const auto& [type, reply] : cases) {
    world_.links[{5, 4}].clear();
    SendMessage(4, 5, forwarding::Encode(type, std::uint64_t{7}));
    RunFor(5 * kMillisecond);
    EXPECT_THAT((world_.links[{5, 4}]),
                testing::Contains(testing::Property(&Bytes::ToString, testing::EndsWith(reply))));
  }
}

TEST_F(SpaceBackendsTest, NodeWithoutAReplicaLearnsOfAuthAtOnceAndIsAuthorizedByTheReplica) {
  const std::vector<coord::CommandBody> setup = {
      coord::AddUser{"root", "", true},
      coord::AddRole{"root"},
      coord::GrantRole{"root", "root"},
      coord::AddUser{"u", "", true},
      coord::AddRole{"r"},
      coord::GrantRole{"u", "r"},
      coord::GrantPermission{"r", {coord::Permission::Type::kRead, "a", "c"}}};
  for (const coord::CommandBody& body : setup) ASSERT_EQ(TextOf(Propose(4, a_, body)->status), "ok");
  RunFor(200 * kMillisecond);
  ASSERT_FALSE(backend(4, a_).cluster().auth_enabled);
  ASSERT_EQ(TextOf(Propose(1, a_, coord::AuthEnable{})->status), "ok");
  RunFor(2 * kMillisecond);
  EXPECT_TRUE(backend(4, a_).cluster().auth_enabled);
  const coord::RequestContext user{0, coord::UserCredential{"u"}};
  const auto may_read = [&](const char* key, const char* end) {
    const coord::Query query = coord::MayReadQuery{key, end};
    return Call<Result<coord::Answer>>(backend(4, a_), &coord::Backend::Read, user, query).status().code();
  };
  EXPECT_THAT((std::vector{may_read("a", "c"), may_read("a", "d"), may_read("c", "")}),
              testing::ElementsAre(StatusCode::kOk, StatusCode::kPermissionDenied, StatusCode::kPermissionDenied));
  EXPECT_EQ(
      Call<coord::AuthResult>(backend(4, a_), &coord::Backend::Admit, user, coord::Privilege::kAdmin).status.code(),
      StatusCode::kPermissionDenied);
}

TEST_F(SpaceBackendsTest, WritesBeyondTheProposalQuotaWaitAndAreAppliedInOrder) {
  const GroupId b = CreateSpace("b", {"n4"});
  const coord::PutRequest put = PutOf("k", std::string(1 << 20, 'v'));
  const std::vector<Reply<Result<coord::CommandOutcome>>> replies(19);  // One space gets 16 MiB of the quota.
  for (const auto& reply : replies) backend(4, b).Propose({}, {{}, put}, reply);
  EXPECT_EQ(node(4).backends->accounts().at("held for other nodes"), 3u);
  Revision revision = 1;
  for (const auto& reply : replies) EXPECT_EQ(Wait(reply)->revision, ++revision);
  ExpectNothingHeld();
}

TEST_F(SpaceBackendsTest, NodeIsNotDrainedWhileTheWriteOfALostSenderIsPending) {
  const GroupId b = CreateSpace("b", {"n4"});
  ASSERT_EQ(Get(5, b, "k"), "absent");
  RunFor(200 * kMillisecond);
  replica(4, b)->PauseProposals(true);
  backend(5, b).Propose(Within(10 * kSecond), {{}, PutOf("k", "v")}, [](const auto&) {});
  RunFor(10 * kMillisecond);
  Disconnect(5, {4});
  RunFor(4 * kSecond);  // An unused backend is closed after three seconds.
  EXPECT_FALSE(node(4).backends->drained());
  replica(4, b)->PauseProposals(false);
  EXPECT_TRUE(RunUntil([this] { return node(4).backends->drained(); }));
}

TEST_F(SpaceBackendsTest, WatchThatACongestedLinkHasPausedResumesWhenTheLinkDrains) {
  ASSERT_EQ(Put(4, a_, "big", std::string(1 << 20, 'v')), "ok");
  RunFor(200 * kMillisecond);
  Watch(4);
  world_.stalled = {{1, 4}};
  for (int i = 0; i < 5; ++i) backend(4, a_).Read({}, RangeOf("big"), [](const auto&) {});
  PutEach("1");
  world_.stalled.clear();
  RunFor(20 * kMillisecond);
  EXPECT_EQ(seen_, "1");
}

TEST_F(SpaceBackendsTest, CompactionEndsOnlyWatchesThatAreBehind) {
  Watch(4);
  for (int i = 0; i < 3; ++i) ASSERT_EQ(Put(1, a_, "other", "v"), "ok");
  RunFor(200 * kMillisecond);
  ASSERT_TRUE(Propose(1, a_, coord::CompactRequest{4})->status.ok());
  const int frames_before = FramesSent(Channel::kForwarding);
  for (int i = 0; i < 20; ++i) ASSERT_EQ(Put(1, a_, "other", "v"), "ok");
  EXPECT_LT(FramesSent(Channel::kForwarding) - frames_before, 5) << "progress is not sent for each write";
  Disconnect(4, {1});
  PutEach("1");
  Watch(4, 2);
  RunFor(10 * kMillisecond);
  EXPECT_EQ(seen_, "1compacted at 4");
}

TEST_F(SpaceBackendsTest, DivergedLeaderGivesUpItsClientsAndItsLeadership) {
  Watch(1);
  std::vector<NodeId> routes;
  node(1).backends->SetViewListener([&](GroupId) { routes.push_back(node(1).backends->ServedBy(a_)); });
  node(1).manager->replicas().Withdraw(a_, Replica::Withdrawal::kDiverged);
  RunFor(2 * kSecond);
  PutEach("12");
  EXPECT_EQ(seen_, "12");
  EXPECT_THAT(routes, testing::Each(testing::Ne(NodeId(1))));
  EXPECT_FALSE(replica(1, a_)->is_leader());
  EXPECT_EQ(replica(1, a_)->stats().problem, "its state has diverged; run quorate doctor");
  node(1).backends->SetViewListener(nullptr);
}

TEST_F(SpaceBackendsTest, NameIsResolvedAtOnceOnlyIfTheLocalTableHasIt) {
  const std::uint64_t start_ns = world_.now_ns;
  EXPECT_EQ(*Resolve(4, "default"), coord::kSystemGroup);
  EXPECT_EQ(*Resolve(4, "a"), a_);
  EXPECT_EQ(*Resolve(2, "a"), a_);
  EXPECT_EQ(world_.now_ns, start_ns);
  EXPECT_EQ(Resolve(4, "b").status().reason(), Reason::kSpaceUnknown);
  world_.stalled = {{1, 4}};
  const GroupId b = *Call<Result<GroupId>>(admin(), &SpaceAdmin::Create, SpaceOn("b", {"n2"}));
  world_.stalled.clear();
  EXPECT_EQ(*Resolve(4, "b"), b);
  EXPECT_EQ(&backend(4, coord::kSystemGroup), &node(4).system->backend());
}

TEST_F(SpaceBackendsTest, RestartedNodeWithoutAQuorumUsesItsOwnTableAfterTwoSeconds) {
  CreateSpace("b", {"n1"});  // The log then records that the row of "a" is committed.
  world_.links.clear();
  for (TestNode& each : nodes_) each.Kill();
  world_.executor = {};
  ASSERT_EQ(TextOf(node(4).Boot()), "ok");
  const std::uint64_t start_ns = world_.now_ns;
  RunFor(kSecond);  // The node replays its log.
  EXPECT_EQ(TextOf(Resolve(4, "a").status()), "ok");
  const std::uint64_t resolved_ns = world_.now_ns;
  EXPECT_NEAR(resolved_ns - start_ns, 2'150 * kMillisecond, 150 * kMillisecond);
  EXPECT_EQ(TextOf(Resolve(4, "a").status()), "ok");
  EXPECT_EQ(world_.now_ns, resolved_ns);
}

TEST_F(SpaceBackendsTest, RouteReactsToALostLinkAndAnErasedRowAtOnce) {
  ASSERT_EQ(Get(4, a_, "k"), "absent");
  ASSERT_EQ(Get(5, a_, "k"), "absent");
  Disconnect(5, {1});
  EXPECT_FALSE(node(5).backends->ServedBy(a_));
  node(1).manager->context().Erase(*row(a_), [](const Status&) {});
  ASSERT_TRUE(RunUntil([this] { return node(4).manager->context().table().all().empty(); }));
  const Reply<Status> barrier;
  backend(4, a_).ReadBarrier({}, barrier);
  world_.executor.RunDue();
  ASSERT_TRUE(barrier.ready());
  EXPECT_EQ(Wait(barrier).reason(), Reason::kSpaceDeleted);
}

TEST_F(SpaceBackendsTest, NameOfADeletedSpaceIsNotResolved) {
  Disconnect(2, {1, 3, 4, 5});
  ASSERT_EQ(Get(4, a_, "k"), "absent");
  ASSERT_EQ(TextOf(Call(admin(), &SpaceAdmin::Delete, "a", true)), "ok");
  RunFor(5 * kMillisecond);
  EXPECT_FALSE(node(4).backends->ServedBy(a_));
  EXPECT_EQ(Resolve(4, "a").status().reason(), Reason::kSpaceDeleted);
  node(2).manager->replicas().Withdraw(a_, Replica::Withdrawal::kDeleted);
  EXPECT_EQ(Resolve(2, "a").status().reason(), Reason::kNoLeader);
}

TEST_F(SpaceBackendsTest, RequestsAboutTheWholeClusterAreRefused) {
  EXPECT_THAT(TextOf(Propose(4, a_, coord::RemoveMember()).status()), testing::HasSubstr("members are not changed"));
  EXPECT_THAT(TextOf(Propose(1, a_, coord::RaiseFeatureLevel()).status()), testing::HasSubstr("follows the cluster"));
}

TEST_F(SpaceBackendsTest, MemberListHasEveryNodeWithTheUrlsOfTheSpace) {
  const auto members = [this](GroupId group) {
    const Result<coord::Answer> answer = Read(4, group, coord::MembersQuery());
    std::string text;
    for (const coord::MemberInfo& member : std::get<std::vector<coord::MemberInfo>>(answer->body))
      text.append(member.client_urls.empty() ? "-" : member.client_urls[0]).append(member.learner ? "? " : " ");
    return text;
  };
  EXPECT_EQ(members(a_), "- - - - - ");
  node(4).backends->SetAddressResolver([](const coord::Space& space, const coord::MemberInfo& member) {
    return coord::Names{member.name + space.name};
  });
  EXPECT_EQ(members(a_), "n1a n2a n3a n4a n5a ");
  EXPECT_EQ(members(GroupId(99)), "- - - - - ");
}

TEST_F(SpaceBackendsTest, StatusHasTheQuotaAndOnlyALeaseQueryRefreshesTheClock) {
  ASSERT_TRUE(Propose(1, a_, coord::LeaseGrantRequest{7, 600})->status.ok());
  RunFor(2'500 * kMillisecond);
  const LogIndex applied = backend(1, a_).cluster().applied;
  EXPECT_EQ(std::get<coord::StatusInfo>(Read(1, a_, coord::StatusQuery())->body).quota_bytes, row(a_)->quota_bytes);
  EXPECT_EQ(backend(1, a_).cluster().applied, applied);
  EXPECT_EQ(std::get<std::optional<coord::LeaseInfo>>(Read(1, a_, coord::LeaseQuery{7})->body)->remaining_ttl, 597);
}

TEST_F(SpaceBackendsTest, ResponseOfExactlyTheLimitIsSmallAndOtherRequestsHaveNoLimit) {
  const coord::DeleteRangeRequest erase{"k", "", true};
  PutEach("x");
  const coord::SizeQuery size{std::get<coord::RangeQuery>(RangeOf("k"))};
  const std::size_t limit = worker::kSmallResponseBytes + 1 - std::get<std::uint64_t>(Read(1, a_, size)->body);
  for (const std::uint64_t n : {1, 4}) {
    for (const std::size_t excess : {0, 1}) {
      PutEach("x", limit + excess);
      const Reply<FastPath::SmallReadResult> read;
      fast_path(n).ReadIfSmall({}, true, RangeOf("k"), read);
      EXPECT_EQ(Wait(read).index(), excess);
      EXPECT_EQ(ProposeIfSmall(n, erase).index(), excess);
    }
    EXPECT_EQ(Get(n, a_, "k").size(), limit + 1);
    EXPECT_TRUE(Propose(n, a_, erase).ok());
  }
}

TEST_F(SpaceBackendsTest, UnusedBackendIsClosedAndThenSoIsThatOfItsReplica) {
  EXPECT_EQ(node(4).backends->OpenHandle(a_).hub, nullptr);
  RunFor(10 * kMillisecond);
  EXPECT_EQ(node(4).backends->ServedBy(a_), NodeId(1));
  RunFor(2'900 * kMillisecond);
  EXPECT_TRUE(node(4).backends->ServedBy(a_));
  RunFor(200 * kMillisecond);
  EXPECT_FALSE(node(4).backends->ServedBy(a_));
  EXPECT_TRUE(RunUntil([this] { return !node(1).backends->ServedBy(a_); }, 5 * kSecond));
}

TEST_F(SpaceBackendsTest, ClientsFollowAReplicaThatMovesToTheirNode) {
  Watch(3);
  Watch(4);
  int view_changes = 0;
  node(4).backends->SetViewListener([&view_changes](GroupId) { ++view_changes; });
  const auto replace_n3 = [](coord::Space& space) {
    space.nodes.back() = "n4";
    return Status();
  };
  EXPECT_EQ(TextOf(Call(admin(), &SpaceAdmin::Update, "a", replace_n3)), "ok");
  EXPECT_TRUE(RunUntil([this] { return replica(3, a_) == nullptr; }));
  node(4).backends->SetViewListener(nullptr);
  PutEach("12");
  EXPECT_EQ(seen_, "1122");
  EXPECT_EQ(node(4).backends->ServedBy(a_), NodeId(4));
  EXPECT_EQ(node(3).backends->ServedBy(a_), NodeId(1));
  EXPECT_GT(view_changes, 0);
}

TEST_F(SpaceBackendsTest, NewReplicaServesAWaitingBackendAsSoonAsItStarts) {
  const GroupId b = *Call<Result<GroupId>>(admin(), &SpaceAdmin::Create, SpaceOn("b", {"n4"}));
  ASSERT_EQ(replica(4, b), nullptr);
  backend(4, b);
  ASSERT_TRUE(RunUntil([&] { return replica(4, b) != nullptr; }));
  EXPECT_EQ(node(4).backends->ServedBy(b), NodeId(4));
}

TEST_F(SpaceBackendsTest, NodeWithoutAReplicaIgnoresMessagesThatNeedNoReply) {
  using Type = forwarding::MessageType;
  const int before = FramesSent(Channel::kForwarding);
  for (const Type type : {Type::kUnsubscribe, Type::kCancel, Type::kNotHere, Type::kEvents})
    SendMessage(4, 5, forwarding::Encode(type, forwarding::kNoId));
  SendMessage(4, 5, forwarding::Encode(Type::kSubscribe));
  RunFor(5 * kMillisecond);
  EXPECT_EQ(FramesSent(Channel::kForwarding), before + 5);
}

// A space qualifies for the worker thread at 100 requests per second.
class OffloadTest : public ClusterTest {
 protected:
  OffloadTest()
      : ClusterTest([](SpaceManagerOptions& options) {
          options.has_workers = true;
          options.offload = {.node_load_min = 0, .space_load_min = 100, .share_percent_max = 100, .cooldown_ticks = 1};
        }) {
    node(1).backends->SetWorkers({&world_.worker});
  }
  // Writes through n4 for 1.5 s, and returns the number of spaces that n1 then has on its worker thread.
  std::size_t OffloadedAfterWritingEvery(std::uint64_t interval_ms) {
    for (std::uint64_t ms = 0; ms < 1'500; ms += interval_ms) {
      backend(4, a_).Propose({}, {{}, PutOf("k", "v")}, [](const auto& outcome) { EXPECT_TRUE(outcome.ok()); });
      RunFor(interval_ms * kMillisecond);
    }
    return node(1).backends->offload_counts().spaces_per_reactor.at(0);
  }
};

TEST_F(OffloadTest, SpaceRunsOnTheWorkerFromItsThresholdUntilHalfOfIt) {
  EXPECT_EQ(OffloadedAfterWritingEvery(15), 0u);
  EXPECT_EQ(OffloadedAfterWritingEvery(6), 1u);
  EXPECT_EQ(node(1).backends->ServedBy(a_), NodeId(1));
  EXPECT_EQ(OffloadedAfterWritingEvery(15), 1u);
  EXPECT_EQ(OffloadedAfterWritingEvery(50), 0u);
  EXPECT_EQ(node(1).backends->offload_counts().offloads, 1u);
}

TEST_F(OffloadTest, FollowerWithoutClientsIsOffloadedToo) {
  node(2).backends->SetWorkers({&world_.worker});
  OffloadedAfterWritingEvery(8);
  EXPECT_TRUE(replica(2, a_)->strand().offloaded());
}

TEST_F(OffloadTest, MainThreadCallOrLinkChangeReclaimsTheSpace) {
  EXPECT_NE(node(1).backends->OpenHandle(a_).hub, nullptr);
  ASSERT_EQ(OffloadedAfterWritingEvery(8), 1u);
  EXPECT_EQ(backend(1, a_).cluster().leader, ReplicaId(1));
  EXPECT_FALSE(replica(1, a_)->strand().offloaded());
  ASSERT_EQ(OffloadedAfterWritingEvery(8), 1u);
  ASSERT_TRUE(Call<Result<GroupId>>(admin(), &SpaceAdmin::Create, SpaceOn("b", {"n2"})).ok());
  EXPECT_TRUE(replica(1, a_)->strand().offloaded()) << "the row of another space does not matter";
  Disconnect(1, {5});
  EXPECT_FALSE(replica(1, a_)->strand().offloaded());
}

TEST_F(OffloadTest, ReplicaKeepsRunningOnTheMainThreadAfterItsBackendsAreDestroyed) {
  ASSERT_EQ(OffloadedAfterWritingEvery(8), 1u);
  RunFor(20 * kMillisecond);
  world_.executor.RunDue();  // The tasks that the worker has posted refer to the backends.
  node(1).transactions.reset();
  node(1).backends.reset();
  EXPECT_FALSE(replica(1, a_)->strand().offloaded());
  Disconnect(1, {5});
  RunFor(200 * kMillisecond);
  EXPECT_EQ(Put(2, a_, "k", "v"), "ok");
}

}  // namespace
}  // namespace quorate::spaces
