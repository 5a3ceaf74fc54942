// What members of each protocol say to each other, and what they keep. The first byte says which decoder is meant.
#include "consensus/change.h"
#include "consensus/paxos/messages.h"
#include "consensus/raft/messages.h"
#include "consensus/zab/messages.h"
#include "fuzz/target.h"

namespace quorate::fuzz {
namespace {

enum Kind : char { kRaft, kPaxos, kZab, kRaftState, kPaxosState, kZabState, kChange, kEntry, kKinds };

template <class Variant, std::size_t... kBodies>
std::vector<Variant> OneOfEach(std::index_sequence<kBodies...>) {
  return {Variant(std::in_place_index<kBodies>)...};
}
template <class Message, class Body>
void AddMessages(Kind kind, std::vector<std::string>* seeds) {
  for (Body& body : OneOfEach<Body>(std::make_index_sequence<std::variant_size_v<Body>>())) {
    Message message;
    message.body = std::move(body);
    seeds->push_back(static_cast<char>(kind) + EncodeMessage(message).ToString());
  }
}

consensus::Entry OneEntry(std::uint64_t index) {
  return {LogIndex(index), {3, ReplicaId(1)}, consensus::EntryKind::kCommand, {}, Bytes("payload")};
}

}  // namespace

std::vector<std::string> Seeds() {
  const std::vector<ReplicaId> three{ReplicaId(1), ReplicaId(2), ReplicaId(3)};
  std::vector<std::string> seeds;
  AddMessages<consensus::raft::Message, consensus::raft::Body>(kRaft, &seeds);
  AddMessages<consensus::paxos::Message, consensus::paxos::Body>(kPaxos, &seeds);
  AddMessages<consensus::zab::Message, consensus::zab::Body>(kZab, &seeds);
  const consensus::raft::AppendRequest append{LogIndex(1), consensus::raft::Term(3), LogIndex(1), {OneEntry(2)}};
  seeds.push_back(char{kRaft} + consensus::raft::EncodeMessage({consensus::raft::Term(3), append}).ToString());
  consensus::paxos::Message accept;
  accept.ballot = {3, ReplicaId(1)};
  accept.body = consensus::paxos::Phase2a{LogIndex(1), {OneEntry(2), OneEntry(4)}};
  seeds.push_back(char{kPaxos} + EncodeMessage(accept).ToString());
  seeds.push_back(char{kRaftState} + EncodeHardState(consensus::raft::HardState()).ToString());
  seeds.push_back(char{kPaxosState} + EncodeHardState(consensus::paxos::HardState()).ToString());
  seeds.push_back(char{kZabState} + EncodeHardState(consensus::zab::HardState()).ToString());
  consensus::Change change;
  change.members.voters = three;
  seeds.push_back(char{kChange} + EncodeChange(change).ToString());
  Writer entry;
  consensus::EncodeEntry(OneEntry(2), entry);
  seeds.push_back(char{kEntry} + entry.str());
  return seeds;
}

void Run(std::string_view input) {
  if (input.empty()) return;
  namespace raft = consensus::raft;
  namespace paxos = consensus::paxos;
  namespace zab = consensus::zab;
  const Bytes rest = Bytes::Copy(input.substr(1));
  switch (static_cast<unsigned char>(input[0]) % kKinds) {
    case kRaft:
      return CheckStable(rest, raft::DecodeMessage, raft::EncodeMessage);
    case kPaxos:
      return CheckStable(rest, paxos::DecodeMessage, paxos::EncodeMessage);
    case kZab:
      return CheckStable(rest, zab::DecodeMessage, zab::EncodeMessage);
    case kRaftState:
      return CheckStable(rest, raft::DecodeHardState, raft::EncodeHardState);
    case kPaxosState:
      return CheckStable(rest, paxos::DecodeHardState, paxos::EncodeHardState);
    case kZabState:
      return CheckStable(rest, zab::DecodeHardState, zab::EncodeHardState);
    case kChange:
      return CheckStable(rest, consensus::DecodeChange, consensus::EncodeChange);
    case kEntry:
      return CheckStable(rest, consensus::DecodeEntry, [](const consensus::Entry& entry) {
        Writer encoded;
        consensus::EncodeEntry(entry, encoded);
        return std::move(encoded).TakeBytes();
      });
    default:
      return;
  }
}

}  // namespace quorate::fuzz
