// Pins the encoding of Raft messages and hard state, which must stay compatible across builds.
#include <gtest/gtest.h>

#include "base/testing/golden_bytes.h"
#include "consensus/change.h"
#include "consensus/raft/messages.h"

namespace quorate::consensus::raft {
namespace {

TEST(RaftBytes, MessagesMatchGoldenBytes) {
  const Entry command{LogIndex(8),
                      {300, ReplicaId()},
                      EntryKind::kCommand,
                      {ReplicaId(2), Incarnation(7), ProposalId(300)},
                      Bytes("value")};
  const Entry noop{LogIndex(9), {300, ReplicaId()}, EntryKind::kNoop, {}, {}};
  Entry change{LogIndex(10), {300, ReplicaId()}, EntryKind::kMembership, {}, {}};
  change.payload = EncodeChange({{{ReplicaId(1), ReplicaId(2)}, {}, {ReplicaId(3)}}, {}});
  const ReadRequestId read{Life(3), 300};
  const Term term(300);
  ExpectGoldenBytes<Message>(
      {
          {{term, VoteRequest{true, Campaign::kRefused, LogIndex(9), Term(3)}}, "0101ac0201030903"},
          {{term, VoteReply{true, true}}, "0102ac020101"},
          {{term, AppendRequest{LogIndex(7), Term(299), LogIndex(4), {command, noop, change}}},
           "0103ac0207ab0204030f0100ac02010207ac020576616c7565090100ac020200000000130100ac02030000000a01020102000103000"
           "000"},
          {{term, AppendReply{LogIndex(300)}}, "0104ac02ac02"},
          {{term, AppendReject{LogIndex(8), LogIndex(7), Term(3)}}, "0105ac02080703"},
          {{term, Heartbeat{LogIndex(5), ReadRound(6), LogIndex(7)}}, "0106ac02050607"},
          {{term, HeartbeatReply{ReadRound(6), LogIndex(7), LogIndex(7), LogIndex(6)}}, "0107ac0206070706"},
          {{term, CommitNotice{LogIndex(5)}}, "0108ac0205"},
          {{term, TimeoutNow{}}, "0109ac02"},
          {{term, ReadRequest{read}}, "010aac0203ac02"},
          {{term, ReadReply{read, LogIndex(99)}}, "010bac0203ac020163"},
          {{term, ReadReply{read, std::nullopt}}, "010bac0203ac0200"},
      },
      EncodeMessage, DecodeMessage);
}

TEST(RaftBytes, HardStateMatchesGoldenBytes) {
  ExpectGoldenBytes<HardState>(
      {{{Term(300), ReplicaId(2), LogIndex(5), Life(6), {{ReplicaId(1), ReplicaId(2)}, {}, {ReplicaId(3)}}},
        "01ac020205060201020103"},
       {{}, "01000000000000"}},
      EncodeHardState, DecodeHardState);
}

}  // namespace
}  // namespace quorate::consensus::raft
