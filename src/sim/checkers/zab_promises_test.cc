#include "sim/checkers/zab_promises.h"

#include <gtest/gtest.h>

#include <utility>

#include "replica/peer_message.h"
#include "sim/core/recovered_core_testing.h"

namespace quorate::sim {
namespace {

using consensus::zab::Ack;
using consensus::zab::AckEpoch;
using consensus::zab::AckLeader;
using consensus::zab::Epoch;
using consensus::zab::NewEpoch;
using consensus::zab::SessionNumber;

constexpr ReplicaId kOne{1}, kTwo{2}, kThree{3};

template <class Body>
Bytes Frame(std::uint64_t epoch, Body body) {
  const consensus::zab::Message message{Epoch(epoch), SessionNumber(1), std::move(body)};
  return replica::EncodePeerMessage(GroupId(1), replica::CoreMessage{consensus::zab::EncodeMessage(message)});
}

AckEpoch Promise() {
  AckEpoch ack;
  ack.runs = {{Epoch(0), LogIndex(0)}};
  return ack;
}

RecoveredCore Recovered(std::uint64_t accepted, std::uint64_t current, std::uint64_t last) {
  return RecoveredCore({{"accepted_epoch", accepted}, {"current_epoch", current}, {"last_index", last}});
}

TEST(ZabPromises, AnEpochIsPromisedToOneLeaderUnlessAQuorumHasPromisedItToTheOther) {
  ZabPromises promises;
  EXPECT_FALSE(promises.OnSent(kOne, kTwo, Frame(3, Promise())));
  EXPECT_FALSE(promises.OnSent(kOne, kTwo, Frame(3, Promise())));
  EXPECT_TRUE(promises.OnSent(kOne, kThree, Frame(3, Promise())));
  EXPECT_FALSE(promises.OnSent(kThree, kOne, Frame(3, NewEpoch{true})));
  EXPECT_FALSE(promises.OnSent(kOne, kThree, Frame(3, Promise())));
  EXPECT_TRUE(promises.OnSent(kOne, kThree, Frame(2, Promise())));
}

TEST(ZabPromises, APromiseSurvivesTheCrash) {
  ZabPromises promises;
  EXPECT_FALSE(promises.OnSent(kOne, kTwo, Frame(3, Promise())));
  EXPECT_FALSE(promises.OnStart(kOne, Recovered(3, 0, 0)));
  EXPECT_TRUE(promises.OnStart(kOne, Recovered(2, 0, 0)));
}

TEST(ZabPromises, AnAcceptedHistorySurvivesTheCrash) {
  ZabPromises promises;
  EXPECT_FALSE(promises.OnSent(kOne, kTwo, Frame(3, AckLeader{})));
  EXPECT_FALSE(promises.OnSent(kOne, kTwo, Frame(3, Ack{LogIndex(9)})));
  EXPECT_FALSE(promises.OnStart(kOne, Recovered(3, 3, 9)));
  EXPECT_TRUE(promises.OnStart(kOne, Recovered(3, 2, 9)));
  EXPECT_TRUE(promises.OnStart(kOne, Recovered(3, 3, 8)));
  EXPECT_FALSE(promises.OnStart(kOne, Recovered(4, 4, 8)));  // a later leader has cut it
}

}  // namespace
}  // namespace quorate::sim
