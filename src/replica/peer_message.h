// What one member's host says to another's: a core's message, a proposal or change of members for the leader, the
// refusal of one, or a piece of the conversation about snapshots.
//
// Called by Group and Driver. Plain values, no thread rule. Frames are versioned; Decode is total: garbage, another
// version or another group gives nothing.
#pragma once

#include <optional>
#include <variant>

#include "base/bytes.h"
#include "base/ids.h"
#include "consensus/core.h"

namespace quorate::replica {

struct CoreMessage {
  Bytes payload;
};
// Sent to the member that the origin takes for the leader. The link carries it at most once; a receiver that does not
// lead refuses it.
struct ForwardedProposal {
  consensus::Origin origin;
  Bytes command;
};
struct ForwardedChange {
  consensus::Origin origin;
  consensus::Membership target;
};
// The receiver is certain that the proposal entered no log.
struct ProposalRefused {
  Incarnation incarnation;  // the origin's when it sent the proposal
  ProposalId proposal;
  consensus::FailureReason reason = consensus::FailureReason::kNotLeader;
  enum class Why : std::uint8_t {  // with kDropped
    kNotUnderstood = 0,            // the command is damaged, or of a newer build than the leader's
    kNoRoom = 1,                   // the leader's disk is nearly full
    kBound = 2,                    // over a bound; the frame does not say it
  };
  Why why = Why::kBound;
};
struct SnapshotFrame {  // snapshot_message.h
  Bytes payload;
};
struct Lull {};  // quiescer.h; between copies of a space only
struct Rouse {};
struct NotLeading {};  // The answer to a Rouse from a follower that may be waiting for a busy leader (busy_peers.h).
// The leader tells the voters which entries a lagging voter still needs (replica/log_release.h).
struct KeepLog {
  LogIndex first_needed;  // Zero if no voter lags any more.
};
using PeerMessage = std::variant<CoreMessage, ForwardedProposal, ForwardedChange, ProposalRefused, SnapshotFrame, Lull,
                                 Rouse, NotLeading, KeepLog>;

Bytes EncodePeerMessage(GroupId group, const PeerMessage& message);
std::optional<PeerMessage> DecodePeerMessage(GroupId group, const Bytes& frame);
GroupId GroupOfPeerMessage(std::string_view frame);  // 0: it is none

}  // namespace quorate::replica
