#include "sim/checkers/paxos_promises.h"

#include <gtest/gtest.h>

#include <utility>
#include <vector>

#include "replica/peer_message.h"
#include "sim/core/recovered_core_testing.h"

namespace quorate::sim {
namespace {

using consensus::Ballot;
using consensus::paxos::HeartbeatReply;
using consensus::paxos::Learned;
using consensus::paxos::Phase1a;
using consensus::paxos::Phase1b;
using consensus::paxos::Phase2b;

constexpr ReplicaId kOne{1}, kTwo{2};

template <class Body>
Bytes Frame(std::uint64_t round, Body body) {
  const consensus::paxos::Message message{{8, 0, 0}, Ballot{round, kTwo}, std::move(body)};
  return replica::EncodePeerMessage(GroupId(1), replica::CoreMessage{consensus::paxos::EncodeMessage(message)});
}

Phase1b Reported(std::uint64_t from, std::uint64_t chosen, const std::vector<std::uint64_t>& slots,
                 std::uint64_t next = 0) {
  Phase1b page{LogIndex(from), LogIndex(chosen), LogIndex(next), {}};
  for (const std::uint64_t slot : slots) {
    consensus::Entry entry;
    entry.index = LogIndex(slot);
    entry.ballot = Ballot{1, kTwo};
    page.accepted.push_back(entry);
  }
  return page;
}

RecoveredCore Recovered(std::uint64_t round) {
  return RecoveredCore({{"round", round}, {"promised_to", kTwo.value}});
}

TEST(PaxosPromises, ALateAnswerOfALowerBallotIsNone) {
  PaxosPromises promises;
  EXPECT_FALSE(promises.OnSent(kOne, Frame(3, Reported(1, 1, {3}))));
  EXPECT_FALSE(promises.OnSent(kOne, Frame(2, Phase2b{{{LogIndex(3), LogIndex(3)}}, LogIndex(1)})));
  EXPECT_FALSE(promises.OnSent(kOne, Frame(2, Reported(1, 1, {}))));
  EXPECT_TRUE(promises.OnStart(kOne, Recovered(2)));
  EXPECT_TRUE(promises.OnSent(kOne, Frame(4, Reported(1, 1, {}))));
}

TEST(PaxosPromises, AProposerHasPromisedItsOwnBallot) {
  PaxosPromises promises;
  Phase1a request;
  request.from = LogIndex(1);
  EXPECT_FALSE(promises.OnSent(kTwo, Frame(5, request)));
  EXPECT_TRUE(promises.OnStart(kTwo, Recovered(4)));
  EXPECT_FALSE(promises.OnStart(kTwo, Recovered(5)));
}

TEST(PaxosPromises, WhatWasAcceptedIsReported) {
  PaxosPromises promises;
  EXPECT_FALSE(promises.OnSent(kOne, Frame(1, Phase2b{{{LogIndex(5), LogIndex(5)}}, LogIndex(3)})));
  EXPECT_FALSE(promises.OnSent(kOne, Frame(2, Reported(1, 1, {2, 3, 5}))));
  EXPECT_FALSE(promises.OnSent(kOne, Frame(2, Reported(2, 0, {2}, 3))));  // a page
  EXPECT_FALSE(promises.OnSent(kOne, Frame(2, Reported(3, 0, {3, 5}))));  // the next
  EXPECT_FALSE(promises.OnSent(kOne, Frame(2, Reported(1, 5, {}))));      // all are chosen
  EXPECT_TRUE(promises.OnSent(kOne, Frame(3, Reported(1, 1, {2, 5}))));
  EXPECT_TRUE(promises.OnSent(kOne, Frame(4, Reported(1, 3, {}))));
}

TEST(PaxosPromises, AnAnswerToAHeartbeatIsAnAcceptanceToo) {
  PaxosPromises promises;
  HeartbeatReply reply;
  reply.held = reply.match = LogIndex(2);
  EXPECT_FALSE(promises.OnSent(kOne, Frame(1, reply)));
  EXPECT_TRUE(promises.OnSent(kOne, Frame(1, Reported(1, 1, {}))));
}

}  // namespace
}  // namespace quorate::sim
