// Tests the parts of a Paxos replica directly, for limits and event orders that are hard to reach through Node.
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "consensus/paxos/acceptor.h"
#include "consensus/paxos/configurations.h"
#include "consensus/paxos/learner.h"
#include "consensus/paxos/messages.h"
#include "consensus/paxos/proposer.h"
#include "consensus/paxos/replica_under_test.h"
#include "consensus/paxos/write_queue.h"

namespace quorate::consensus::paxos {
namespace {

class PaxosPartsTest : public testing::Test {
 protected:
  static constexpr Ballot kBallot{2, ReplicaId(2)};

  // Returns commands of two bytes each.
  static std::vector<Entry> Values(std::uint64_t first, std::uint64_t last) {
    std::vector<Entry> values;
    while (first <= last) values.push_back(Command(first++, kBallot, "xx"));
    return values;
  }
  static bool Decodes(const Body& body, const Ballot& ballot = kBallot) {
    return DecodeMessage(EncodeMessage({{}, ballot, body})).has_value();
  }
};

TEST_F(PaxosPartsTest, DecoderRejectsFieldsThatBreakTheMessageInvariants) {
  const Entry one = Noop(1, kBallot), higher = Noop(1, At(3, 2));
  const std::vector<Body> bad{Chosen{kSlotMax.Next()},
                              Poll{},
                              Poll{1, Campaign{0}, Slot(1)},
                              Poll{1, Campaign{4}, Slot(1)},
                              Phase1a{},
                              Learn{},
                              Phase1b{Slot(2), {}, {}, {one}},
                              Phase1b{Slot(1), Slot(1), {}, {one}},
                              Phase1b{Slot(1), {}, Slot(2), Values(1, 2)},
                              Phase1b{Slot(1), {}, Slot(1), {}},
                              Phase1b{Slot(1), {}, {}, {higher}},
                              Phase2a{{}, {one, one}},
                              Phase2a{{}, {Noop(1, At(1, 2))}},
                              Phase2a{{}, {{Slot(1), kBallot, EntryKind::kMembership, {}, {}}}},
                              Phase2a{{}, {{Slot(1), kBallot, EntryKind{9}, {}, {}}}},
                              Phase2b{{{Slot(1), Slot(2)}, {Slot(2), Slot(3)}}, {}},
                              Phase2b{{{Slot(1), kSlotMax.Next()}}, {}},
                              Decision{{}, {one}},
                              Decision{Slot(3), {one, Noop(3, kBallot)}},
                              Decision{Slot(1), {higher}},
                              Decision{Slot(1), {Noop(1, {})}},
                              HeartbeatReply{{}, {}, {}, Slot(1), Slot(2), {}}};
  for (std::size_t i = 0; i < bad.size(); ++i) EXPECT_FALSE(Decodes(bad[i])) << i;
  EXPECT_FALSE(Decodes(Heartbeat{}, {}));
  EXPECT_FALSE(Decodes(Heartbeat{}, At(kRoundMax + 1, 2)));
  EXPECT_TRUE(Decodes(Phase2a{{}, {Noop(1, At(kRoundMax, 2))}}, At(kRoundMax, 2)));
  EXPECT_TRUE(Decodes(Phase2b{{{Slot(1), kSlotMax}}, kSlotMax}));
  EXPECT_TRUE(Decodes(ReadRequest{}, {}) && Decodes(ReadReply{}, {}));
}

TEST_F(PaxosPartsTest, DecoderRejectsUnknownVersionUnknownKindAndTrailingBytes) {
  const std::string message(EncodeMessage({{}, kBallot, TakeOver{}}).view()), hard(EncodeHardState({}).view());
  EXPECT_FALSE(DecodeMessage(Bytes("\2" + message.substr(1))));
  EXPECT_FALSE(DecodeMessage(Bytes("\1\x11" + message.substr(2))));
  EXPECT_FALSE(DecodeMessage(Bytes(message + "x")));
  EXPECT_FALSE(DecodeHardState(Bytes("\2" + hard.substr(1))));
  EXPECT_FALSE(DecodeHardState(Bytes(hard + "x")));
}

TEST_F(PaxosPartsTest, AcceptanceRaisesPromiseAndFixesTheValueOfItsBallot) {
  Acceptor acceptor(At(1, 2));
  EXPECT_EQ(acceptor.Accept(Noop(1, kBallot)), Acceptor::Answer::kAccepted);
  EXPECT_EQ(acceptor.Accept(Command(1, kBallot, "x")), Acceptor::Answer::kRefused);
  EXPECT_EQ(acceptor.Accept(Noop(2, At(1, 2))), Acceptor::Answer::kRefused);
}

TEST_F(PaxosPartsTest, PageHoldsAtLeastOneEntryAndOtherwiseFitsTheLimit) {
  const Learner learner({}, Values(1, 3));
  Acceptor acceptor(kBallot);
  for (const Entry& entry : Values(1, 3)) acceptor.Restore(entry);
  LogIndex next;
  for (const auto& [bytes, last] : {std::pair{1u, 1u}, {3u, 1u}, {4u, 2u}, {6u, 3u}}) {
    EXPECT_EQ(learner.From(Slot(1), bytes), Values(1, last));
    EXPECT_EQ(acceptor.Report(Slot(1), bytes, &next), Values(1, last));
    EXPECT_EQ(next, Slot(last == 3 ? 0 : last + 1));
  }
}

TEST_F(PaxosPartsTest, NoticeOfLowerBallotDoesNotExtendNoticeOfHigherBallot) {
  Learner learner({}, {});
  learner.Notice(At(1, 2), Slot(5));
  learner.Notice(kBallot, Slot(2));
  learner.Notice(kBallot, Slot(1));
  learner.Notice(At(1, 2), Slot(6));
  EXPECT_TRUE(learner.IsChosen(Noop(2, kBallot)));
  EXPECT_FALSE(learner.IsChosen(Noop(3, kBallot)));
}

TEST_F(PaxosPartsTest, TrimCountsAndDropsOnlyAppliedValues) {
  for (const auto& [applied, bytes, first] :
       {std::tuple{0u, 0u, 1u}, {3u, 4u, 2u}, {3u, 3u, 3u}, {3u, 0u, 4u}, {4u, 7u, 2u}}) {
    Learner learner({}, Values(1, 4));
    learner.Trim(Slot(applied), bytes);
    EXPECT_EQ(learner.first_cached(), Slot(first)) << applied << " " << bytes;
  }
}

TEST_F(PaxosPartsTest, LoadedValuesAreServedUntilSnapshotCoversThem) {
  Learner learner({}, Values(1, 6));
  learner.Trim(Slot(5), 0);
  EXPECT_EQ(learner.StartLoad(Slot(1), 99).value().last, Slot(5));
  EXPECT_FALSE(learner.StartLoad(Slot(2), 99));
  learner.ReleaseUpto(Slot(1));
  learner.FinishLoad(Values(1, 4));
  EXPECT_TRUE(learner.IsCold(Slot(1)));
  EXPECT_EQ(learner.From(Slot(2), 99), Values(2, 4));
  learner.ReleaseUpto(Slot(2));
  EXPECT_TRUE(learner.IsCold(Slot(2)) && !learner.IsCold(Slot(3)) && !learner.IsCold(Slot(6)));
  learner.Know(Slot(8));
  learner.Reset(Slot(8));
  learner.Know(Slot(8));
  learner.CheckInvariants();
  EXPECT_EQ(learner.cached_bytes(), 0u);
}

TEST_F(PaxosPartsTest, ProposerTakesPagesInOrderAndCountsOnlyCompleteReports) {
  Proposer proposer;
  proposer.Begin(kBallot, Slot(2));
  EXPECT_FALSE(proposer.OnPhase1b(ReplicaId(2), {Slot(3), {}, {}, {}}));
  EXPECT_TRUE(proposer.OnPhase1b(ReplicaId(2), {Slot(2), Slot(2), Slot(4), Values(3, 3)}));
  EXPECT_FALSE(proposer.OnPhase1b(ReplicaId(2), {Slot(5), {}, {}, {}}));
  EXPECT_EQ(proposer.MostChosen().first, Slot(0));
  EXPECT_TRUE(proposer.OnPhase1b(ReplicaId(2), {Slot(4), Slot(1), {}, {}}));
  EXPECT_EQ(proposer.MostChosen().first, Slot(2));
  EXPECT_TRUE(proposer.OnPhase1b(ReplicaId(3), {Slot(1), {}, {}, Values(1, 1)}));
  EXPECT_EQ(proposer.last_seen(), Slot(3));
  proposer.CheckInvariants(Slot(1));
}

TEST_F(PaxosPartsTest, RewrittenSlotIsDurableOnlyWithItsLatestBatch) {
  WriteQueue queue;
  for (const std::uint64_t round : {1, 2}) {
    queue.Put(Noop(1, At(round, 2)));
    EXPECT_TRUE(queue.TakeBatch({}).sync);
  }
  queue.OfferChosen(Slot(1));
  EXPECT_FALSE(queue.TakeBatch({}).sync);
  EXPECT_TRUE(queue.OnPersisted(PersistSeq(1)).empty());
  EXPECT_EQ(queue.Barrier(), PersistSeq(2));
  EXPECT_EQ(queue.OnPersisted(PersistSeq(2)), std::vector{Slot(1)});
  queue.OnPersisted(PersistSeq(1));
  EXPECT_EQ(queue.Barrier(), PersistSeq());
}

TEST_F(PaxosPartsTest, InstallSupersedesPendingSlotsAndRewritesHardState) {
  WriteQueue queue;
  queue.Put(Noop(1, kBallot));
  queue.TakeBatch({});
  queue.Install({1, Slot(1), {}, {}});
  EXPECT_TRUE(queue.TakeBatch({}).hard_state);
  EXPECT_TRUE(queue.OnPersisted(PersistSeq(2)).empty());
  EXPECT_EQ(queue.DurablePart(Slot(1)), Slot(1));
}

TEST_F(PaxosPartsTest, JointChangeMustStartFromCurrentVotersOutsideAnotherChange) {
  Configurations members({0, {}, {}, {Ids({1, 2, 3}), {}, {}}}, kAlpha);
  EXPECT_FALSE(members.Counts({Ids({1}), Ids({1, 2}), {}}));
  EXPECT_TRUE(members.Append(Slot(1), {{Ids({1, 2}), Ids({1, 2, 3}), {}}, {}}));
  EXPECT_FALSE(members.Counts({Ids({1}), Ids({1, 2}), {}}));
  EXPECT_TRUE(members.IsAcceptor(ReplicaId(3)));
}

TEST_F(PaxosPartsTest, SnapshotBallotLocatesChangeOnlyIfOwnerlessAndWithinSnapshot) {
  for (const auto& [ballot, located] : {std::pair{At(9, 0), true}, {At(10, 0), false}, {At(9, 2), false}}) {
    const Configurations members({0, Slot(9), ballot, {Ids({1}), Ids({2}), {}}}, kAlpha);
    EXPECT_EQ(members.Of(Slot(10)).also.empty(), located) << ballot.number;
  }
}

}  // namespace
}  // namespace quorate::consensus::paxos
