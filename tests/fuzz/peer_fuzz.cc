// The peer port: frames in any split, the handshake, who asks to join, and what a linked member's frames hold.
#include <algorithm>

#include "env/peer_handshake.h"
#include "env/posix/peer_frame.h"
#include "fuzz/target.h"
#include "node/membership/join.h"
#include "node/membership/server_report.h"
#include "replica/peer_message.h"
#include "replica/snapshot_message.h"
#include "server/switching/log_election.h"

namespace quorate::fuzz {
namespace {

constexpr GroupId kGroup(1);
constexpr std::size_t kPayloadMax = 4096;
constexpr std::size_t kChecksumAt = 12;

std::string Frame(env::PeerFrameKind kind, std::string_view payload) {
  const env::PeerFrameHeader header = env::EncodePeerFrameHeader(kind, env::kPeerHandshakeVersion, payload);
  return std::string(header.data(), header.size()).append(payload);
}

template <class Decode, class Encode>
void CheckText(const Bytes& payload, Decode decode, Encode encode) {
  CheckStable(
      payload, [&](const Bytes& input) { return decode(input.view()); },
      [&](const auto& value) { return Bytes(encode(value)); });
}

void ReadPayload(const env::PeerFrame& frame) {
  switch (frame.kind) {
    case env::PeerFrameKind::kHello:
    case env::PeerFrameKind::kWelcome:
      return CheckText(frame.payload, env::DecodePeerHello, env::EncodePeerHello);
    case env::PeerFrameKind::kReject:
      return CheckText(frame.payload, env::DecodePeerReject, env::EncodePeerReject);
    case env::PeerFrameKind::kJoin:
      CheckText(frame.payload, server::DecodeClaim, server::EncodeClaim);
      server::zookeeper::DecodeReportRequest(frame.payload.view(), "token");
      return CheckText(frame.payload, server::DecodeJoinRequest, server::EncodeJoinRequest);
    case env::PeerFrameKind::kJoinAnswer:
      CheckText(frame.payload, server::zookeeper::DecodeServerReport, server::zookeeper::EncodeServerReport);
      CheckText(frame.payload, server::switching::DecodeSwitchState, server::switching::EncodeSwitchState);
      return CheckText(frame.payload, server::DecodeJoinAnswer, server::EncodeJoinAnswer);
    case env::PeerFrameKind::kConfirm:
    case env::PeerFrameKind::kPosition:
      return;
    case env::PeerFrameKind::kLives: {
      Reader r(frame.payload.view());
      env::GetKnownPeers(&r);
      return;
    }
    case env::PeerFrameKind::kMessage:
      break;
  }
  const auto decode = [](const Bytes& input) { return replica::DecodePeerMessage(kGroup, input); };
  const auto encode = [](const replica::PeerMessage& message) { return replica::EncodePeerMessage(kGroup, message); };
  CheckStable(frame.payload, decode, encode);
  const std::optional<replica::PeerMessage> message = decode(frame.payload);
  if (!message) return;
  if (const auto* snapshot = std::get_if<replica::SnapshotFrame>(&*message)) {
    CheckStable(snapshot->payload, replica::DecodeSnapshotMessage, replica::EncodeSnapshotMessage);
  }
}

// Frames get the length and checksum they should have.
void Seal(std::string* text) {
  for (std::size_t at = 0; text->size() >= at + env::kPeerFrameHeaderBytes;) {
    const std::size_t rest = text->size() - at - env::kPeerFrameHeaderBytes;
    std::uint32_t length = 0;
    std::memcpy(&length, text->data() + at + 8, sizeof length);
    length = static_cast<std::uint32_t>(std::min<std::size_t>(length, rest));
    Store32(text, at + 8, length);
    const std::string_view frame = std::string_view(*text).substr(at, env::kPeerFrameHeaderBytes + length);
    Store32(text, at + kChecksumAt,
            ExtendCrc32c(Crc32c(frame.substr(0, kChecksumAt)), frame.substr(env::kPeerFrameHeaderBytes)));
    at += frame.size();
  }
}

}  // namespace

// The first byte: how many bytes arrive at a time; its highest bit: the checksums are as they come.
std::vector<std::string> Seeds() {
  env::PeerHello hello;
  hello.sender = ReplicaId(1);
  hello.protocol = "raft";
  const std::string welcome = env::EncodePeerHello(hello);
  const auto message = [](const replica::PeerMessage& of) {
    return "\x7f" + Frame(env::PeerFrameKind::kMessage, replica::EncodePeerMessage(kGroup, of).view());
  };
  const auto snapshot = [&](const replica::SnapshotMessage& of) {
    return message(replica::SnapshotFrame{replica::EncodeSnapshotMessage(of)});
  };
  consensus::Membership members;
  members.voters = {ReplicaId(1), ReplicaId(2)};
  server::zookeeper::ServerReport report;
  report.record.latest[1] = {{"h", 2888}, false};
  server::switching::SwitchState state;
  state.log.membership.members.push_back({ReplicaId(1), "n1", {"http://h:2380"}, {}, false});
  return {"\x07" + Frame(env::PeerFrameKind::kHello, welcome) + Frame(env::PeerFrameKind::kConfirm, ""),
          "\xff" + Frame(env::PeerFrameKind::kWelcome, welcome),
          "\x7f" + Frame(env::PeerFrameKind::kReject, env::EncodePeerReject(env::PeerRejection::kWrongCluster)),
          "\x7f" + Frame(env::PeerFrameKind::kJoin, server::EncodeJoinRequest({"n4", {"10.0.0.4", 2380}, "raft", 2})),
          "\x7f" + Frame(env::PeerFrameKind::kJoinAnswer, server::EncodeJoinAnswer({})),
          "\x7f" + Frame(env::PeerFrameKind::kJoin, server::zookeeper::EncodeReportRequest({"token", true})),
          "\x7f" + Frame(env::PeerFrameKind::kJoinAnswer, server::zookeeper::EncodeServerReport(report)),
          "\x7f" + Frame(env::PeerFrameKind::kJoinAnswer, server::switching::EncodeSwitchState(state)),
          message(replica::CoreMessage{Bytes("core")}),
          message(replica::ForwardedProposal{{}, Bytes("command")}),
          message(replica::ForwardedChange{{}, members}),
          message(replica::ProposalRefused{}),
          snapshot(replica::SnapshotWanted{}),
          snapshot(replica::SnapshotOffer{}),
          snapshot(replica::SnapshotAccept{1, 2}),
          snapshot(replica::SnapshotRefused{1, "why"}),
          snapshot(replica::SnapshotData{1, 2, true, Bytes("rows")}),
          snapshot(replica::SnapshotProgress{1, 2, true}),
          snapshot(replica::SnapshotStopped{1, "why"})};
}

void Run(std::string_view input) {
  if (input.empty()) return;
  const auto how = static_cast<unsigned char>(input[0]);
  const std::size_t piece = (how & 127u) + 1u;
  std::string sealed(input.substr(1));
  if (how < 128) Seal(&sealed);
  env::PeerFrameParser parser(env::kPeerHandshakeVersion, kPayloadMax);
  for (std::string_view rest = sealed; !rest.empty() && parser.error() == nullptr;) {
    std::string_view part = rest.substr(0, piece);
    rest.remove_prefix(part.size());
    while (const std::optional<env::PeerFrame> frame = parser.Next(&part)) {
      CHECK(frame->payload.size() <= kPayloadMax);
      ReadPayload(*frame);
    }
  }
}

}  // namespace quorate::fuzz
