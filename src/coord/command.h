// Command: what goes through the log, and CommandOutcome: what executing it gave. Our own versioned encoding, never a
// client's message.
//
// Made by frontends (through coord::Backend) and the leader's timers, executed by coord::Machine. Plain values, no
// thread rule. The encoding changes only in a commit of its own; an unknown version or kind halts apply, it is never
// skipped. A damaged one of a known kind is refused when it is executed, by every member alike. Which kinds there are,
// and how to add one: coord/command_families.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "coord/command_families.h"
#include "coord/large_variant.h"
#include "coord/origin.h"
#include "replica/state_machine.h"

namespace quorate::coord {

// A fencing token that the command brings along (coord/lock/fencing.h). It is of one lock, which need not be named.
struct Fence {
  std::uint64_t space = 0;
  std::string lock;
  Revision granted = 0;
  friend bool operator==(const Fence&, const Fence&) = default;
};

// An operator writes below guards without their tokens.
struct Force {
  std::string who, why;
  friend bool operator==(const Force&, const Force&) = default;
};

// What a newer build wrote into the envelope, and whoever encodes the command anew must keep.
struct NewerField {
  std::uint64_t id = 0;
  std::string bytes;
  friend bool operator==(const NewerField&, const NewerField&) = default;
};

// Origin and proposal id travel in consensus::Entry. The clocks and their leader are written by the leader
// (StampCommand), not by the origin.
struct Envelope {
  GroupId group{1};
  std::uint64_t cluster_time_ns = 0;  // see coord/time; apply takes the maximum
  std::int64_t wall_time_ns = 0;      // for people and for choosing a restore point; apply at most copies it
  consensus::Ballot leader;           // who wrote the clocks, where its commands may come late; zero elsewhere
  SessionId session;                  // of a pipelined client; 0 = none
  std::uint64_t sequence = 0;         // in that session, from 1: executed only right after its predecessor
  std::string idempotency_id;         // empty = none
  std::string principal;              // empty = no auth
  std::uint64_t auth_revision = 0;
  std::vector<Fence> fences;
  std::uint64_t trace_id = 0;
  std::optional<Force> force;
  std::optional<Origin> origin;
  std::vector<NewerField> newer_fields;
  friend bool operator==(const Envelope&, const Envelope&) = default;
};

using CommandBody = LargeVariant<AllKinds::Bodies>;
// By the kind that is asked about; a look-up.
inline const KindRules& RulesOf(const CommandBody& body) {
  return AllKinds::kRules[body.index()];
}
// Returns the lowest feature level at which the command may be proposed. An older member would halt at it.
inline std::uint32_t LevelOf(const CommandBody& body) {
  const auto* acquire = std::get_if<AcquireLock>(&body);
  return acquire != nullptr && acquire->mode == LockMode::kPartitioned ? kPartitionsLevel : RulesOf(body).level;
}
template <class Body>
inline constexpr bool kIsAuthBody = AuthKinds::kContains<Body>;

// The encoded body of a command, behind room for its envelope.
struct EncodedBody {
  std::string bytes;  // Empty once it was used.
  std::size_t envelope_bytes = 0;
};

struct Command {
  Envelope envelope;
  CommandBody body;
  std::shared_ptr<EncodedBody> encoded_body = nullptr;  // See EncodeBodyAhead. If it is set, `body` must not change.
};

// Encodes a put or a transaction with large values, so that the group's thread need not copy them. Returns null for any
// other body. The envelope is not complete yet, so `envelope_bytes` is a guess. If that is wrong, EncodeCommand moves
// the body, and corrects the number for the next guess.
std::shared_ptr<EncodedBody> EncodeBodyAhead(const CommandBody& body, std::size_t envelope_bytes);
std::string EncodeCommand(const Command& command);  // Takes the bytes of `encoded_body`, if it still has them.
// Values share `encoded`'s memory. UNIMPLEMENTED: of a newer build; DATA_LOSS: damaged.
Result<Command> DecodeCommand(const Bytes& encoded);
// Of an encoded put, without decoding the rest. Empty for all else, and for the formats 1 and 2.
std::string_view KeyOfPut(std::string_view encoded);
// Returns Envelope::wall_time_ns of an encoded command, without decoding the rest. Returns 0 if it is too short.
std::int64_t WallTimeOf(std::string_view encoded);
// Overwrites the two clocks of an encoded command in place, and puts `leader` into it unless that is zero. REQUIRES
// what DecodeCommand takes.
void StampCommand(std::string& encoded, std::uint64_t cluster_time_ns, std::int64_t wall_time_ns,
                  consensus::Ballot leader = {});

using ResponseBody = LargeVariant<AllKinds::Responses>;  // and std::monostate
struct CommandOutcome final : replica::Outcome {
  std::size_t kind = std::variant_npos;  // the index in CommandBody of what was executed; npos = no whole command
  Status status;                         // why it was refused; texts are etcd's
  LogIndex index;                        // of its entry; the backend that proposed it says so
  Revision revision = 0;                 // the store's after this command: what a response header carries
  ResponseBody body;                     // monostate when refused, but for what may wait (coord/txn/messages.h)
};

}  // namespace quorate::coord

extern template class quorate::coord::LargeVariant<quorate::coord::AllKinds::Bodies>;
extern template class quorate::coord::LargeVariant<quorate::coord::AllKinds::Responses>;
