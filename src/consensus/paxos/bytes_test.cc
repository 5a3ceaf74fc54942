// Pins the encoding of Paxos messages and hard state, which must stay compatible across builds.
#include <gtest/gtest.h>

#include "base/testing/golden_bytes.h"
#include "consensus/change.h"
#include "consensus/paxos/messages.h"

namespace quorate::consensus::paxos {
namespace {

Entry GoldenEntry(std::uint64_t slot, Ballot ballot) {
  return {LogIndex(slot), ballot, EntryKind::kCommand, {ReplicaId(2), Incarnation(7), ProposalId(300)}, Bytes("value")};
}

TEST(PaxosBytes, MessagesMatchGoldenBytes) {
  const Ballot ballot{300, ReplicaId(2)};
  const Ballot older{299, ReplicaId(3)};
  Entry noop{LogIndex(8), ballot, EntryKind::kNoop, {}, {}};
  Entry change{LogIndex(9), ballot, EntryKind::kMembership, {}, {}};
  change.payload = EncodeChange({{{ReplicaId(1), ReplicaId(2)}, {}, {ReplicaId(3)}}, {}});
  const ReadRequestId read{Life(3), 300};
  const auto message = [&](Body body) { return Message{{16, 2, 3}, ballot, std::move(body)}; };
  ExpectGoldenBytes<Message>(
      {
          {message(Poll{5, Campaign::kRefused, LogIndex(7)}), "0101100203ac0202050307"},
          {message(PollReply{5, true}), "0102100203ac02020501"},
          {message(Phase1a{Campaign::kTransfer, LogIndex(7), older}), "0103100203ac02020207ab0203"},
          {message(Phase1b{LogIndex(7), LogIndex(6), LogIndex(9), {GoldenEntry(7, older), noop}}),
           "0104100203ac020207060902070f0103ab02010207ac020576616c756508090102ac020200000000"},
          {message(Preempted{}), "0105100203ac0202"},
          {message(Phase2a{LogIndex(6), {GoldenEntry(7, ballot), noop, change}}),
           "0106100203ac02020603070f0102ac02010207ac020576616c756508090102ac02020000000009130102ac02030000000a010201020"
           "00103000000"},
          {message(Phase2b{{{LogIndex(7), LogIndex(9)}, {LogIndex(300), LogIndex(300)}}, LogIndex(5)}),
           "0107100203ac020205020702ac0200"},
          {message(Chosen{LogIndex(300)}), "0108100203ac0202ac02"},
          {message(Decision{LogIndex(300), {GoldenEntry(7, older), noop}}),
           "0109100203ac0202ac0202070f0103ab02010207ac020576616c756508090102ac020200000000"},
          {message(Learned{LogIndex(300)}), "010a100203ac0202ac02"},
          {message(Learn{LogIndex(300)}), "010b100203ac0202ac02"},
          {message(Heartbeat{LogIndex(300), ReadRound(6), LogIndex(301), LogIndex(299)}),
           "010c100203ac0202ac0206ad02ab02"},
          {message(HeartbeatReply{ReadRound(6), LogIndex(5), LogIndex(4), LogIndex(3), LogIndex(2), LogIndex(1), true}),
           "010d100203ac020206050403020101"},
          {message(TakeOver{}), "010e100203ac0202"},
          {message(ReadRequest{read}), "010f100203ac020203ac02"},
          {message(ReadReply{read, LogIndex(99)}), "0110100203ac020203ac020163"},
          {message(ReadReply{read, std::nullopt}), "0110100203ac020203ac0200"},
          {{{}, {}, Poll{5, Campaign::kTimeout, LogIndex(1)}}, "01010000000000050101"},
      },
      EncodeMessage, DecodeMessage);
}

TEST(PaxosBytes, HardStateMatchesGoldenBytes) {
  ExpectGoldenBytes<HardState>(
      {{{{300, ReplicaId(2)}, LogIndex(5), Life(6), {{ReplicaId(1), ReplicaId(2)}, {}, {ReplicaId(3)}}, {16, 2, 3}},
        "01100203ac020205060201020103"},
       {{}, "01000000000000000000"}},
      EncodeHardState, DecodeHardState);
}

}  // namespace
}  // namespace quorate::consensus::paxos
