// NodeMembership is what a running node does about the other members. It dials and admits them as the member table
// says, answers nodes that have no place in the cluster, and has members replaced that have lost their data. The server
// and the simulator both use it.
//
// Runs on the main thread. Create it after the system group has started.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "base/time_units.h"
#include "env/peer_gate.h"
#include "host/group_host.h"
#include "host/membership/peer_dialer.h"
#include "lifecycle/join_handler.h"
#include "lifecycle/lifecycle.h"
#include "lifecycle/member_replacer.h"

namespace quorate::server {

class NodeMembership {
 public:
  struct Dependencies {  // Everything referenced here must outlive the object.
    NodeIdentity identity;
    members::MemberList startup_members;  // As the data directory lists them, including this member.
    host::GroupHost& host;
    env::PeerGate& gate;
    env::Executor& executor;
    MemberReplacer::ChooseId choose_id;
    std::function<Status(const members::MemberList&)> dial;   // Sets the peers of the transport.
    std::function<Status(const members::MemberList&)> store;  // Writes the members into the data directory.
    std::uint64_t persist_interval_ns = 30 * kSecond;         // For the peers' log positions.
  };

  explicit NodeMembership(Dependencies deps);

  void OnApplied() { dialer_.OnApplied(); }  // Also call it when the member has caught up.
  void Tick(std::uint64_t now_ns);           // Call about every 100 ms.
  std::string HandleRequest(std::string_view request) { return join_handler_.HandleRequest(request); }

  MemberFacts facts() const;
  bool IsRemoved() const;  // Whether this node has applied its own removal.
  const MemberReplacer& replacer() const { return replacer_; }

 private:
  members::PeerDialer::Sinks MakeSinks();

  const Dependencies deps_;
  MemberReplacer replacer_{deps_.gate.incarnations(), deps_.host.backend(), deps_.choose_id};
  JoinHandler join_handler_{deps_.identity, deps_.host, deps_.gate, replacer_};
  members::PeerDialer dialer_;
  std::uint64_t persisted_ns_ = 0;
};

}  // namespace quorate::server
