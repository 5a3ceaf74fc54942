#include "env/peer_memory.h"

#include <gtest/gtest.h>

namespace quorate::env {
namespace {

constexpr ReplicaId kPeer(7);

IncarnationInfo MakeInfo(std::uint64_t incarnation, std::optional<std::uint64_t> found) {
  return {Incarnation(incarnation), found};
}

class PeerMemoryTest : public ::testing::Test {
 protected:
  PeerVerdict Verdict(const IncarnationInfo& info) const { return CheckIncarnation(memory_.of(kPeer), info); }

  KnownPeers persisted_;
  int persist_count_ = 0;
  PeerMemory memory_{{}, [this](const KnownPeers& known) {
                       persisted_ = known;
                       ++persist_count_;
                     }};
};

TEST_F(PeerMemoryTest, AMemberThatComesBackWithAllItHadToldIsWelcome) {
  EXPECT_EQ(Verdict(MakeInfo(3, 10)), PeerVerdict::kWelcome);
  memory_.Met(kPeer, MakeInfo(3, 10));
  memory_.OnPosition(kPeer, 25);
  EXPECT_EQ(Verdict(MakeInfo(3, 10)), PeerVerdict::kWelcome) << "the same life, a new connection";
  EXPECT_EQ(Verdict(MakeInfo(4, 25)), PeerVerdict::kWelcome);
  EXPECT_EQ(Verdict(MakeInfo(9, 40)), PeerVerdict::kWelcome);
}

TEST_F(PeerMemoryTest, OneThatComesBackWithLessWasSetBack) {
  memory_.Met(kPeer, MakeInfo(3, 10));
  memory_.OnPosition(kPeer, 25);
  memory_.OnPosition(kPeer, 20);  // overtaken on its way
  EXPECT_EQ(Verdict(MakeInfo(4, 24)), PeerVerdict::kRolledBack);
  EXPECT_EQ(Verdict(MakeInfo(3, 9)), PeerVerdict::kRolledBack) << "another start that has the same number";
  EXPECT_EQ(Verdict({Incarnation(3), 10, 1}), PeerVerdict::kRolledBack) << "and from the same state";
}

TEST_F(PeerMemoryTest, LonelyStartsDoNotMakeUpForWhatWasForgotten) {
  memory_.Met(kPeer, MakeInfo(3, 10));
  memory_.OnPosition(kPeer, 25);
  const auto after = [](PastStarts starts) {
    return IncarnationInfo{starts.back().incarnation, starts.back().found, 0, std::move(starts)};
  };
  EXPECT_EQ(Verdict(after({{Incarnation(3), 10}, {Incarnation(4), 20}, {Incarnation(6), 30}})), PeerVerdict::kRolledBack);
  EXPECT_EQ(Verdict(after({{Incarnation(2), 5}, {Incarnation(4), 30}})), PeerVerdict::kRolledBack)
      << "it has no third life";
  EXPECT_EQ(Verdict(after({{Incarnation(3), 10}, {Incarnation(4), 25}, {Incarnation(6), 30}})), PeerVerdict::kWelcome);
  EXPECT_EQ(Verdict(after({{Incarnation(4), 25}, {Incarnation(6), 30}})), PeerVerdict::kWelcome)
      << "older ones are gone";
}

TEST_F(PeerMemoryTest, AFormerLifesLateCallIsNotTakenForThat) {
  memory_.Met(kPeer, MakeInfo(3, 10));
  memory_.Met(kPeer, MakeInfo(5, 30));
  EXPECT_EQ(Verdict(MakeInfo(3, 10)), PeerVerdict::kOver);
  EXPECT_EQ(Verdict(MakeInfo(4, 20)), PeerVerdict::kOver) << "a life that was never linked";
}

TEST_F(PeerMemoryTest, WhatWasFoundAtAStartWasTold) {
  memory_.Met(kPeer, MakeInfo(3, 10));
  EXPECT_EQ(Verdict(MakeInfo(4, 9)), PeerVerdict::kRolledBack);
}

TEST_F(PeerMemoryTest, ABuildThatDoesNotSayIsJudgedByItsIncarnation) {
  memory_.Met(kPeer, MakeInfo(3, 10));
  EXPECT_EQ(Verdict(MakeInfo(4, std::nullopt)), PeerVerdict::kWelcome);
  EXPECT_EQ(Verdict(MakeInfo(2, std::nullopt)), PeerVerdict::kOver);
  memory_.Met(kPeer, MakeInfo(4, std::nullopt));
  EXPECT_EQ(Verdict(MakeInfo(5, 9)), PeerVerdict::kRolledBack) << "what it had told before still holds";
  EXPECT_EQ(Verdict(MakeInfo(5, 10)), PeerVerdict::kWelcome);
}

TEST_F(PeerMemoryTest, ItIsRefusedForGoodAndAfterARestartToo) {
  memory_.Met(kPeer, MakeInfo(3, 10));
  memory_.Condemn(kPeer);
  EXPECT_EQ(Verdict(MakeInfo(8, 1'000)), PeerVerdict::kRolledBack);
  const PeerMemory next(persisted_);
  EXPECT_EQ(CheckIncarnation(next.of(kPeer), MakeInfo(8, 1'000)), PeerVerdict::kRolledBack);
}

TEST_F(PeerMemoryTest, WhatAnotherRemembersCountsAsIfItHadBeenTold) {
  memory_.Met(kPeer, MakeInfo(3, 10));
  memory_.Learn({{kPeer, {Incarnation(5), 30, 45, false}}});
  EXPECT_EQ(Verdict(MakeInfo(5, 30)), PeerVerdict::kWelcome) << "the very life that the other one knows";
  EXPECT_EQ(Verdict(MakeInfo(6, 44)), PeerVerdict::kRolledBack);
  EXPECT_EQ(Verdict(MakeInfo(6, 45)), PeerVerdict::kWelcome);
  memory_.Learn({{kPeer, {Incarnation(4), 20, 25, true}}});
  EXPECT_EQ(Verdict(MakeInfo(6, 45)), PeerVerdict::kRolledBack);
}

TEST_F(PeerMemoryTest, EachLifeIsKeptAtOnceAndPositionsNowAndThen) {
  memory_.Met(kPeer, MakeInfo(3, 10));
  memory_.Met(kPeer, MakeInfo(3, 10));
  EXPECT_EQ(persist_count_, 1);
  memory_.OnPosition(kPeer, 25);
  EXPECT_EQ(persisted_.at(kPeer).position, 10u);
  memory_.PersistIfChanged();
  memory_.PersistIfChanged();
  EXPECT_EQ(persisted_.at(kPeer).position, 25u);
  EXPECT_EQ(persist_count_, 2);
}

}  // namespace
}  // namespace quorate::env
