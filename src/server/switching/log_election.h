// The rules by which the members of a stopped etcd cluster or ZooKeeper ensemble agree on the one log that they
// convert. docs/dev/design/012-switch-in-place.md explains why no acknowledged write is lost.
//
// The agreement is single-decree Paxos without messages: each member publishes its SwitchState, and takes its next step
// from the states that it has read from the others. Those states may be arbitrarily old. The caller must make a new
// state durable before it publishes it. The functions are pure.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backup/etcd/etcd_log.h"
#include "backup/etcd/etcd_membership.h"
#include "base/ids.h"

namespace quorate::server::switching {

using etcd_file::EtcdMembership;
using etcd_file::LogEnd;

// Describes the old server's log of one member.
struct LogSummary {
  ReplicaId owner;
  LogEnd end;
  EtcdMembership membership;

  bool IsCandidate() const;  // Whether the log may be chosen.
  // Keeps the log from being chosen. Its owner still counts for the logs of other members.
  void Withdraw();
  friend bool operator==(const LogSummary&, const LogSummary&) = default;
};

// These numbers are stored, and sent to other members.
enum class Phase : std::uint8_t {
  kWaiting = 0,    // The directory is unchanged, and the old server may run on it again.
  kCommitted = 1,  // The old server refuses to start on the directory, so the log is final.
  kConverted = 2,  // The member runs Quorate. `accepted` has the chosen log's end and the current members.
};

struct Ballot {
  std::uint64_t number = 0;
  ReplicaId owner;
  friend auto operator<=>(const Ballot&, const Ballot&) = default;
};

struct SwitchState {
  ClusterId cluster;
  Phase phase = Phase::kWaiting;
  LogSummary log;  // The member's own.
  Ballot promised;
  Ballot accepted_ballot;  // Zero if no log was accepted.
  LogSummary accepted;
  friend bool operator==(const SwitchState&, const SwitchState&) = default;
};

// Returns the most up-to-date log that would win an election among `states`, or null if none would.
const LogSummary* WinningLog(const std::vector<SwitchState>& states);

// Returns the next state of a member. `others` has at most one state for each member that currently answers.
SwitchState NextState(SwitchState self, const std::vector<SwitchState>& others);

// Returns the chosen log if `states` prove that there is one, and null otherwise. All members get the same log.
const LogSummary* ChosenLog(const std::vector<SwitchState>& states);

// The encoding of the file "switch" and of the answers on the peer port. Decoding returns nullopt for bad input.
std::string EncodeSwitchState(const SwitchState& state);
std::optional<SwitchState> DecodeSwitchState(std::string_view input);

}  // namespace quorate::server::switching
