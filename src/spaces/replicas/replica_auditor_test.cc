// Tests one ReplicaAuditor frame by frame. It audits the replicas of n1, and the test plays its peers.
#include "spaces/replicas/replica_auditor.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "coord/fields.h"
#include "replica/idle_group_testing.h"
#include "spaces/replicas/replica_testing.h"

namespace quorate::spaces {
namespace {

class ReplicaAuditorTest : public LocalReplicaTest, public env::Transport {
 protected:
  using Groups = std::vector<GroupId>;
  using Points = std::vector<replica::HashPoint>;
  static constexpr GroupId kSystem = coord::kSystemGroup, kUnknown{99};

  // Only n2 and n3 run auditors, and they agree with n1.
  ReplicaAuditorTest() {
    context_.router.Start(idle_group_);
    auditor_.emplace(context_, replicas(1), "build", [this](GroupId, const HashComparison&) { ++outvotes_; });
    for (const std::uint64_t n : {2, 3}) {
      LinkUp(n);
      for (const GroupId group : {kSystem, a_}) Respond(n, group, PointsOf(group));
    }
    Round();
  }
  void Start(env::TransportListener*) override {}
  // Records a request as "2?as " and a response as "2!s-a ", where "-" marks a deleted space and "_" missing hashes.
  void Send(ReplicaId peer, Bytes frame) override {
    if (IsHeartbeat(frame)) return;
    Reader in(frame.view().substr(2));
    const bool is_request = in.Get8() == 1;
    const auto name = [&] {
      const auto group = in.GetId<GroupId>();
      return group == kSystem ? 's' : group == a_ ? 'a' : 'x';
    };
    sent_.append(std::to_string(peer.value)).append(is_request ? "?" : "!");
    is_request ? void(in.GetVarint()) : void(in.GetBytes());
    for (std::size_t groups = in.GetCount(); groups > 0; --groups) {
      sent_ += name();
      if (is_request) continue;
      EXPECT_TRUE(coord::IsSameNode(in.GetId<ReplicaId>(), NodeId(1)));
      const std::size_t points = in.GetCount();
      for (std::size_t i = 0; i < 2 * points; ++i) in.GetVarint();
      if (points == 0) sent_ += '_';
    }
    for (std::size_t groups = in.GetCount(); groups > 0; --groups) sent_.append(is_request ? "" : "-") += name();
    sent_ += ' ';
    EXPECT_TRUE(in.Done());
  }
  std::string Sent() { return std::exchange(sent_, {}); }
  std::string Round(std::uint64_t after_ns = kSecond) {
    clock_.now_ns += after_ns;
    auditor_->Tick();
    return Sent();
  }
  void LinkUp(std::uint64_t n) { context_.router.OnLinkUp(ReplicaId(n), LinkId(1), Incarnation(1)); }
  void LinkDown(std::uint64_t n) { context_.router.OnLinkDown(ReplicaId(n), LinkId(1)); }
  template <class... Fields>
  static std::string Encoded(const Fields&... fields) {
    Writer out;
    (coord::EncodeField(fields, &out), ...);
    return std::move(out).Take();
  }
  std::string Receive(std::uint64_t n, const std::string& body) {
    context_.router.OnFrame(ReplicaId(n), LinkId(1), Bytes(PeerRouter::NewFrame(Channel::kAudit).str() + body));
    return Sent();
  }
  LogIndex TableIndex() { return node(1).system->machine().applied(); }
  std::string Request(const Groups& listed, const Groups& unlisted = {}) {
    return Receive(2, Encoded(1u, TableIndex(), listed, unlisted));
  }
  void Respond(std::uint64_t n, GroupId group, const Points& points, const std::string& build = "build") {
    std::string body = Encoded(2u, build, 1u, group, IdOn(n, group == kSystem ? 0 : 1), std::uint64_t{points.size()});
    for (const replica::HashPoint& point : points) body += Encoded(point.index, point.hash);
    Receive(n, body + Encoded(Groups()));
  }
  // Returns the newest hash of n1, off by `error`.
  Points PointsOf(GroupId group, std::uint64_t error = 0) {
    const coord::Machine& state = group == kSystem ? node(1).system->machine() : machine(1, group);
    return {{state.applied(), state.StateHash() + error}};
  }
  void Write(GroupId group) { ASSERT_EQ(Put(1, group, "k", "v"), "ok"); }
  std::size_t Dissenters() {
    return auditor_->differing().contains(a_) ? auditor_->differing().at(a_).differing_nodes.size() : 0;
  }

  TestWorld clock_;
  replica::IdleGroup idle_group_;
  const host::NodeServices services_{*node(1).log, *this, node(1).disk, world_.executor, clock_};
  host::PeerTable peers_{ReplicaId(1), /*silent_after_ticks=*/3};
  SpaceContext context_{{}, NodeId(1), services_, node(1).store, world_, *node(1).system, PeerRouter(*this, peers_)};
  std::optional<ReplicaAuditor> auditor_;
  std::string sent_;
  int outvotes_ = 0;
};

TEST_F(ReplicaAuditorTest, ChangedGroupIsAuditedEverySecondUntilAllVotersHaveItsNewestHash) {
  for (const auto& [group, requests] : {std::pair(a_, "2?a 3?a "), std::pair(kSystem, "2?s 3?s ")}) {
    EXPECT_EQ(Round(), "");
    Write(group);
    EXPECT_EQ(Round(kSecond - 1), "");
    EXPECT_EQ(Round(1), requests);
    Respond(2, group, PointsOf(group));
    EXPECT_EQ(Round(), requests);
    Respond(3, group, {{LogIndex(1'000), PointsOf(group)[0].hash}});
    EXPECT_EQ(Round(), requests);
    Respond(3, group, PointsOf(group));
    EXPECT_EQ(Round(), requests);
    EXPECT_EQ(Round(), "");
  }
}

TEST_F(ReplicaAuditorTest, AgreedIndexCoversOnlyTheSystemGroupAndNeverFalls) {
  const LogIndex agreed = TableIndex();
  while (machine(1, a_).applied() <= agreed) Write(a_);
  LinkUp(2);
  Respond(2, a_, PointsOf(a_));
  Respond(2, kSystem, {});
  EXPECT_EQ(auditor_->system_group_agreed(), agreed);
}

TEST_F(ReplicaAuditorTest, NewLinkGetsOneRequestUntilThePeerSendsAFrame) {
  LinkDown(3);
  LinkUp(2);
  EXPECT_EQ(Sent(), "2?as ");
  EXPECT_EQ(Round(), "");
  Request({});
  EXPECT_EQ(Round(), "2?as ");
}

TEST_F(ReplicaAuditorTest, ReportOfAnOffloadedReplicaStartsAnAuditButANewRowVersionDoesNot) {
  ASSERT_EQ(TextOf(PutRow(*row(a_))), "ok");
  EXPECT_EQ(Round(), "2?s 3?s ");
  replicas(1).OnReport(a_, {});
  EXPECT_EQ(Round(), "2?as 3?as ");
}

TEST_F(ReplicaAuditorTest, OnlyAMajorityOnTheSameBuildOutvotesTheReplica) {
  Write(a_);
  Respond(2, a_, PointsOf(a_, 1));
  Respond(3, a_, PointsOf(a_, 1), "other");
  EXPECT_EQ(Dissenters(), 2u);
  EXPECT_EQ(outvotes_, 0);
  Respond(3, a_, PointsOf(a_, 1));
  Round();
  LinkDown(5);
  EXPECT_EQ(outvotes_, 1);
}

TEST_F(ReplicaAuditorTest, DifferenceEndsIfThePeerSendsNoUsableHashesOrDisconnects) {
  Write(a_);
  for (const std::size_t points : {1, 0, 64, 65, 1}) {
    Respond(2, a_, Points(points, PointsOf(a_, 1)[0]));
    EXPECT_EQ(Round(), "2?a 3?a ");
    EXPECT_EQ(Dissenters(), points == 0 || points == 65 ? 0u : 1u) << points;
  }
  LinkDown(2);
  EXPECT_TRUE(auditor_->differing().empty());
}

TEST_F(ReplicaAuditorTest, DifferingReadReplicaIsAuditedUntilItLeavesTheSpace) {
  Place(row(a_)->desired, {}, {IdOn(4)});
  RunMs(400);
  for (const std::uint64_t n : {2, 3, 4}) Respond(n, a_, PointsOf(a_, n == 4 ? 1 : 0));
  Round();
  EXPECT_EQ(Round(), "2?as 3?as 4?as ");
  EXPECT_EQ(Dissenters(), 1u);
  Place(row(a_)->desired, {});
  Round();
  EXPECT_EQ(Dissenters(), 0u);
}

TEST_F(ReplicaAuditorTest, ForceDeletedSpaceIsForgottenAndReportedAsDeleted) {
  Write(a_);
  Respond(2, a_, PointsOf(a_, 1));
  Delete("a", true);
  EXPECT_EQ(Dissenters(), 0u);
  EXPECT_EQ(Round(), "2?s 3?s ");
  EXPECT_EQ(Request({a_}), "2!-a ");
}

TEST_F(ReplicaAuditorTest, MissingRowCountsAsDeletedOnlyInATableThatIsNewEnoughAndUndisputed) {
  EXPECT_EQ(Request({a_, kUnknown}, {kSystem}), "2!as-x ");
  EXPECT_EQ(Request({}, {a_, kUnknown}), "2!a ");
  EXPECT_EQ(Receive(2, Encoded(1u, TableIndex().Next(), Groups{kUnknown}, Groups())), "2! ");
  LinkUp(3);
  Respond(3, kSystem, PointsOf(kSystem, 1));
  Round();
  EXPECT_EQ(Request({kUnknown}), "2! ");
}

TEST_F(ReplicaAuditorTest, QuarantinedReplicasSendNoHashesAndReportNoDeletion) {
  replicas(1).Withdraw(a_, Replica::Withdrawal::kDiverged);
  node(1).system->group().Quarantine();
  EXPECT_EQ(Request({a_, kUnknown}, {kSystem}), "2!a_s_ ");
}

TEST_F(ReplicaAuditorTest, PeerCountsAsQuarantinedWhileItSendsNoHashesOfTheSystemGroup) {
  Respond(2, kSystem, {});
  Respond(3, a_, {});
  EXPECT_EQ(context_.quarantined_nodes, std::set{NodeId(2)});
  Respond(3, kSystem, {});
  Respond(2, kSystem, PointsOf(kSystem));
  LinkDown(3);
  EXPECT_TRUE(context_.quarantined_nodes.empty());
}

TEST_F(ReplicaAuditorTest, TruncatedOversizedAndUnknownFramesAreIgnored) {
  EXPECT_EQ(Receive(2, Encoded(1u, TableIndex(), Groups{a_})), "");
  EXPECT_EQ(Request({a_}, Groups(2 * coord::kSpacesMax - 1, kUnknown)), "2!a ");
  EXPECT_EQ(Request({a_}, Groups(2 * coord::kSpacesMax, kUnknown)), "");
  const std::string build = "build";
  Receive(2, Encoded(3u, build, 0u, Groups{a_}));
  Receive(2, Encoded(2u, build, 0u, 2u, a_));
  EXPECT_TRUE(replica(1, a_)->is_serving());
  Receive(2, Encoded(2u, build, 0u, Groups{kUnknown, a_}) + "a later field");
  EXPECT_FALSE(replica(1, a_)->is_serving());
}

TEST_F(ReplicaAuditorTest, DestroyedAuditorGetsNoMoreEvents) {
  auditor_.reset();
  Write(a_);
  EXPECT_EQ(Request({a_}), "");
}

}  // namespace
}  // namespace quorate::spaces
