#include "consensus/reads.h"

#include <gtest/gtest.h>

#include <string>
#include <variant>
#include <vector>

namespace quorate::consensus {
namespace {

TEST(LeaderReadsTest, DropPeerRemovesOnlyThatPeersReads) {
  LeaderReads reads;
  for (const bool in_round : {true, false}) {
    reads.Add(OwnRead{ReadId(1)});
    reads.Add(PeerRead{ReplicaId(2), {}});
    reads.Add(PeerRead{ReplicaId(3), {}});
    if (in_round) reads.StartRound(LogIndex(5));
  }
  reads.DropPeer(ReplicaId(2));
  std::string origins;
  for (const PendingRead& read : reads.TakeAll()) {
    const auto* peer = std::get_if<PeerRead>(&read);
    origins += peer != nullptr ? std::to_string(peer->from.value) : "-";
  }
  EXPECT_EQ(origins, "-3-3");
  EXPECT_TRUE(reads.TakeAll().empty());
}

TEST(ForwardedReadsTest, EachReadIsAnsweredExpiredOrTakenExactlyOnce) {
  ForwardedReads reads;
  const auto send = [&reads](ReadId id) {
    reads.Add(id);
    return reads.Send(Life(2));
  };
  const ReadRequestId expired = send(ReadId(1)), answered = send(ReadId(2));
  EXPECT_TRUE(reads.Expire(2).empty());
  EXPECT_TRUE(reads.Answered({Life(1), answered.counter}).empty());
  EXPECT_EQ(reads.Answered(answered), std::vector{ReadId(2)});
  send(ReadId(3));
  EXPECT_EQ(reads.Expire(2), std::vector{ReadId(1)});
  EXPECT_TRUE(reads.Answered(expired).empty());
  reads.Add(ReadId(4));
  EXPECT_EQ(reads.TakeAll(), (std::vector{ReadId(3), ReadId(4)}));
  EXPECT_TRUE(reads.empty());
}

}  // namespace
}  // namespace quorate::consensus
