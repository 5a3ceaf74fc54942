// MemberMonitor fails the service instances on the host of a dead member, and restores them when the member returns. It
// runs on the main thread of every member that serves Consul's API for a group.
//
// Problem: a member is the agent of its own node, so nothing reports the death of that node. But clients on other hosts
// also register through the member, and their instances and sessions must survive it.
//
// Rule: each member counts how long each peer has been silent. If a peer has been silent for its timeout, the leader
// adds a critical check to each instance on the peer's node that has the node's address or none. With
// end_sessions_of_dead_members, the same command ends the sessions that depend on the node's serfHealth check. That
// check becomes critical too, unless it would fail an instance with another address. The leader undoes the checks when
// it hears the peer again. So does the peer itself, in case the leader does not serve Consul's API.
//
// A member that runs as `consul agent -server` owns its node, so all instances there fail, whatever their addresses.
//
// A member keeps a Note in the store while it runs, and deletes it when it stops cleanly. The timeout is member_timeout
// if the note exists, and stopped_member_timeout otherwise.
//
// Failure cases:
//  - Silence is counted in ticks, and only under a known leader. A member that was paused or cut off therefore does not
//    blame its peers, and an outage of the whole cluster does not count.
//  - Followers count too, so a new leader does not start from zero. It may have been the only member that could not
//    hear a peer, so it fails nothing until it has led and heard a majority for two thirds of member_timeout.
//  - If the whole cluster is stopped, the last members have no quorum and cannot delete their notes. So if any note was
//    missing at the start, a peer gets the long timeout until it has been heard once.
//  - Only contact with a peer clears its checks. They survive leader changes and restarts.
//  - A peer that is removed from the cluster is dead at once with end_sessions_of_dead_members, and otherwise after
//    member_timeout, which leaves time for a replacement with the same name. Only members that saw the removal know of
//    it, so a renamed member fails nothing.
//  - Nobody sees the removal of the members that a recovery or a restore leaves behind. If the catalog has a member's
//    node from before that, or its note, and no member has that name for member_timeout, it counts as removed.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/time_units.h"
#include "frontend/consul/group_client.h"

namespace quorate::server::consul {

class MemberMonitor {
 public:
  static constexpr std::uint64_t kTickNs = 500 * kMillisecond;
  static constexpr std::uint64_t kSilentAfterNs = 5 * kSecond;  // A peer no longer counts as alive after this silence.

  // A member of the cluster. The local member is listed too.
  struct Peer {
    ReplicaId id;
    std::string name;
    bool has_replica = true, voter = true;  // In this group. A member that lost its replica may still have instances.
    bool connected = true;                  // The peer is linked, and was heard within the last kTickNs.
  };
  struct Hooks {
    std::function<bool()> caught_up;
    std::function<std::vector<Peer>()> peers;
  };

  MemberMonitor(const frontend::consul::Options& options, frontend::consul::GroupClient& group, Hooks hooks);

  // Records that this member stops cleanly. stop_announced() is true once that has ended, or after `timeout_ns`.
  void AnnounceStop(std::uint64_t timeout_ns);
  bool stop_announced() const { return stop_announced_; }
  std::string Metrics() const;

 private:
  struct Contact {
    std::string name;
    std::uint64_t silent_ns = 0;
    bool heard_now = false, heard_once = false;
    bool failed = false;  // The silence has reached the peer's timeout.
  };

  void Tick();
  void UpdateContacts(const std::vector<Peer>& peers);
  void FindLostMembers(const std::vector<Peer>& peers);
  bool LeadsMajority(const std::vector<Peer>& peers) const;
  void AddNoteChanges(const std::vector<Peer>& peers, coord::consul::Operations* operations) const;
  std::size_t RetireRemovedMembers(coord::consul::Operations* operations);
  void Reconcile(const std::vector<Peer>& peers);

  const frontend::consul::Options& options_;
  frontend::consul::GroupClient& group_;  // Cancels the callbacks, so it must be destroyed together with this object.
  const Hooks hooks_;
  const bool started_after_clean_stop_;
  std::map<ReplicaId, Contact> contacts_;
  std::map<std::string, std::uint64_t> removed_ns_;  // The time since the removal, by the name of the former member.
  std::set<std::string> maybe_lost_;                 // Lowercase names of former members that no peer has had so far.
  std::uint64_t observed_ns_ = 0;
  std::uint64_t term_ = 0, led_ns_ = 0;  // `led_ns_` is the time for which LeadsMajority() has held in `term_`.
  std::uint64_t sessions_ended_ = 0;
  bool proposing_ = false, stopping_ = false, stop_announced_ = false;
};

}  // namespace quorate::server::consul
