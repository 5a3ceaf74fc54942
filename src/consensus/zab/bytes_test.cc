// Pins the encoding of Zab messages and hard state, which must stay compatible across builds.
#include <gtest/gtest.h>

#include "base/testing/golden_bytes.h"
#include "consensus/change.h"
#include "consensus/zab/messages.h"

namespace quorate::consensus::zab {
namespace {

TEST(ZabBytes, MessagesMatchGoldenBytes) {
  const Zxid zxid{Epoch(299), LogIndex(7)};
  const Vote vote{Epoch(3), zxid, true, ReplicaId(5)};
  const Entry command{LogIndex(8),
                      {300, ReplicaId()},
                      EntryKind::kCommand,
                      {ReplicaId(2), Incarnation(7), ProposalId(300)},
                      Bytes("value")};
  const Entry noop{LogIndex(9), {300, ReplicaId()}, EntryKind::kNoop, {}, {}};
  Entry change{LogIndex(10), {300, ReplicaId()}, EntryKind::kMembership, {}, {}};
  change.payload = EncodeChange({{{ReplicaId(1), ReplicaId(2)}, {}, {ReplicaId(3)}}, {}});
  const ReadRequestId read{Life(3), 300};
  const auto message = [](Body body) { return Message{Epoch(300), SessionNumber(9), std::move(body)}; };
  ExpectGoldenBytes<Message>(
      {
          {{{}, {}, Notification{State::kObserving, true, 300, vote, zxid}}, "010100000401ac0203ab02070105ab0207"},
          {{{}, SessionNumber(9), CEpoch{{299, ReplicaId(2)}}}, "01020009ab0202"},
          {message(NewEpoch{true}), "0103ac020901"},
          {message(AckEpoch{Epoch(3), LogIndex(2), {{Epoch(1), LogIndex(2)}, {Epoch(3), LogIndex(300)}}, zxid}),
           "0104ac0209030202010203ac02ab0207"},
          {message(Trunc{zxid}), "0105ac0209ab0207"},
          {message(Snap{zxid}), "0106ac0209ab0207"},
          {message(Diff{zxid, {command, noop, change}}),
           "0107ac0209ab0207030f0100ac02010207ac020576616c7565090100ac020200000000130100ac02030000000a01020102000103000"
           "000"},
          {message(Received{LogIndex(300)}), "0108ac0209ac02"},
          {message(NewLeader{zxid}), "0109ac0209ab0207"},
          {message(AckLeader{}), "010aac0209"},
          {message(UpToDate{LogIndex(300)}), "010bac0209ac02"},
          {message(Propose{zxid, LogIndex(5), {command, noop}}),
           "010cac0209ab020705020f0100ac02010207ac020576616c7565090100ac020200000000"},
          {message(Ack{LogIndex(300)}), "010dac0209ac02"},
          {message(Commit{LogIndex(300)}), "010eac0209ac02"},
          {message(Inform{zxid, {command}}), "010fac0209ab0207010f0100ac02010207ac020576616c7565"},
          {message(Ping{ReadRound(300)}), "0110ac0209ac02"},
          {message(Pong{ReadRound(300)}), "0111ac0209ac02"},
          {message(Restart{}), "0112ac0209"},
          {message(Handover{vote}), "0113ac020903ab02070105"},
          {message(ReadRequest{read}), "0114ac020903ac02"},
          {message(ReadReply{read, LogIndex(99)}), "0115ac020903ac020163"},
          {message(ReadReply{read, std::nullopt}), "0115ac020903ac0200"},
      },
      EncodeMessage, DecodeMessage);
}

TEST(ZabBytes, HardStateMatchesGoldenBytes) {
  ExpectGoldenBytes<HardState>(
      {{{{300, ReplicaId(2)}, Epoch(299), LogIndex(5), {{ReplicaId(1), ReplicaId(2)}, {}, {ReplicaId(3)}}},
        "01ac0202ab02050201020103"},
       {{}, "01000000000000"}},
      EncodeHardState, DecodeHardState);
}

}  // namespace
}  // namespace quorate::consensus::zab
