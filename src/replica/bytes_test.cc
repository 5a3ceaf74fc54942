// Pins the wire format of peer and snapshot messages, which nodes of other versions must be able to read.
#include <gtest/gtest.h>

#include "base/testing/golden_bytes.h"
#include "replica/peer_message.h"
#include "replica/snapshot_message.h"

namespace quorate::replica {
namespace {

const consensus::Origin kGoldenOrigin{ReplicaId(2), Incarnation(300), ProposalId(5)};
const consensus::Membership kGoldenMembers{{ReplicaId(1), ReplicaId(300)}, {ReplicaId(4)}, {ReplicaId(3)}};

TEST(PeerBytes, PeerMessagesMatchGoldenBytes) {
  const consensus::Membership target{kGoldenMembers.voters, {}, kGoldenMembers.learners};
  const ProposalRefused refused{Incarnation(300), ProposalId(5), consensus::FailureReason::kNotLeader};
  ProposalRefused full{Incarnation(300), ProposalId(5), consensus::FailureReason::kDropped};
  full.why = ProposalRefused::Why::kNoRoom;
  ExpectGoldenBytes<PeerMessage>(
      {{CoreMessage{Bytes("core")}, "01ac0201636f7265"},
       {ForwardedProposal{kGoldenOrigin, Bytes("command")}, "01ac020202ac0205636f6d6d616e64"},
       {ForwardedChange{kGoldenOrigin, target}, "01ac020502ac02050201ac020103"},
       {refused, "01ac0203ac020501"},
       {full, "01ac0203ac02050201"},
       {SnapshotFrame{Bytes("piece")}, "01ac02047069656365"}},
      [](const PeerMessage& message) { return EncodePeerMessage(GroupId(300), message); },
      [](const Bytes& frame) { return DecodePeerMessage(GroupId(300), frame); });
}

TEST(PeerBytes, UnknownVersionOrReasonAndTrailingBytesAreRejected) {
  for (const char* hex : {"020106", "010103010100", "010103010104", "0101030101020100", "010105020101000000",
                          "01010600", "01010700", "01010800"}) {
    EXPECT_FALSE(DecodePeerMessage(GroupId(1), Bytes(Unhex(hex)))) << hex;
  }
  EXPECT_EQ(GroupOfPeerMessage(Unhex("01ac0206")), GroupId(300));
  EXPECT_EQ(GroupOfPeerMessage(Unhex("02ac0206")), GroupId());
}

TEST(PeerBytes, SnapshotMessagesMatchGoldenBytes) {
  const consensus::SnapshotMeta meta{300, LogIndex(301), {302, ReplicaId(2)}, kGoldenMembers};
  ExpectGoldenBytes<SnapshotMessage>(
      {{SnapshotWanted{}, "01"},
       {SnapshotOffer{meta, 303, 304, true}, "02ac02ad02ae02020201ac0201040103af02b00201"},
       {SnapshotAccept{300, 1000}, "03ac02e807"},
       {SnapshotRefused{300, "why"}, "04ac0203776879"},
       {SnapshotData{300, 1000, true, Bytes("rows")}, "05ac02e80701726f7773"},
       {SnapshotProgress{300, 1000, true}, "06ac02e80701"},
       {SnapshotStopped{300, "why"}, "07ac0203776879"}},
      EncodeSnapshotMessage, DecodeSnapshotMessage);
}

}  // namespace
}  // namespace quorate::replica
