// Decides what a Consul server with an empty data directory does next: wait, promise a list of founders, found a
// cluster, or join one. docs/dev/design/013-consul-servers.md gives the argument. The functions are pure.
//
// Invariants:
// 1. A server founds a cluster only if every server on its list has durably promised that list.
// 2. A server gives up a promise only for a smaller list, and only if one server on the old list has promised a smaller
//    list too. That server will never promise the old list, so nobody can found it.
// Two lists that are both founded therefore share no server.
#pragma once

#include <cstdint>
#include <string>
#include <tuple>
#include <vector>

#include "env/posix/host_port.h"

namespace quorate::cli::consul {

// Identifies a server by its name and its data directory. The address may change, and is not compared.
struct Founder {
  std::string name;
  std::uint64_t nonce = 0;  // A random number that is stored in the data directory.
  env::HostPort peer = {};

  friend bool operator==(const Founder& a, const Founder& b) { return a.name == b.name && a.nonce == b.nonce; }
  friend auto operator<=>(const Founder& a, const Founder& b) {
    return std::tie(a.name, a.nonce) <=> std::tie(b.name, b.nonce);
  }
};
using Founders = std::vector<Founder>;  // Sorted.

// What a server tells other servers about itself.
struct ServerStatus {
  enum class State : std::uint8_t {
    kEmpty,
    kMember,  // It has data, or is about to start as a member.
    kLeft,    // It was a member before. It may join a cluster, but never founds one.
  };

  // What the host of a member that `consul prepare` runs is doing.
  enum class Preparation : std::uint8_t {
    kIdle,
    kCopying,    // Its Consul leads, and the copy follows the changes.
    kWaiting,    // Its Consul was stopped for the switch, and does not start while this member runs.
    kFinishing,  // Its Consul has led until the quorum was lost, and the last changes are being copied.
    kSwitched,   // It knows that the import has finished.
    kFailed,     // It could not finish the import.
  };

  Founder self;
  State state = State::kEmpty;
  std::uint32_t bootstrap_expect = 0;
  Founders promise = {};
  std::string token = {};                   // Of a member's cluster.
  env::HostPort lan = {};                   // Where the server answers agents and other servers.
  std::vector<env::HostPort> servers = {};  // The LAN addresses of the servers that it reaches, and its own.
  std::vector<env::HostPort> peers = {};    // The peer addresses in a member's table.
  std::uint64_t member_id = 0;              // Zero until the member runs.
  bool imported = false;                    // The member has a leader, and the data of a finished import.
  bool has_leader = false;                  // Not sent to others.
  Preparation preparation = Preparation::kIdle;
};

struct FoundingStep {
  enum class Kind : std::uint8_t { kWait, kPromise, kFound, kJoin };

  Kind kind = Kind::kWait;
  std::string reason = {};  // Says why the server waits.
  Founders founders = {};   // The list to promise or to found.
  std::string token = {};   // Of the cluster to found or to join.
};

// `others` are the answers from one round of requests to all known addresses, those from `retry_join` first. The
// promise in `self` must be durable, and must have been so before the round began.
FoundingStep PlanFounding(const ServerStatus& self, const std::vector<ServerStatus>& others);

// Returns the token of the cluster that these servers found.
std::string ClusterTokenOf(const Founders& founders);

}  // namespace quorate::cli::consul
