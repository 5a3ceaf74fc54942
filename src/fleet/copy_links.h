// CopyLinks: the node's links as one copy's group sees them: to the other copies, under their ids.
//
// Owned by Copy. Thread rule: the home thread.
//
// Invariants:
//  1. A frame reaches the copy that it was sent to, never an earlier or later one on that node.
//  2. Of one node's copies only the newest is linked: it was placed when the others were needed no more.
#pragma once

#include <optional>
#include <set>
#include <vector>

#include "env/transport.h"
#include "fleet/router.h"

namespace quorate::fleet {

// On Channel::kCopies: the generations of sender and receiver, then the group's own frame.
struct CopyFrame {
  GroupId group;
  ReplicaId from, to;
  Bytes inner;
};
std::optional<CopyFrame> DecodeCopyFrame(ReplicaId from_node, ReplicaId to_node, const Bytes& body);

class CopyLinks final : public env::Transport {
 public:
  CopyLinks(Router& router, ReplicaId self) : router_(router), self_(self) {}

  void Start(env::TransportListener* listener) override { group_ = listener; }
  void Send(ReplicaId peer, Bytes frame) override;

  void Meet(ReplicaId copy);    // the group is told of the link to it, from now on
  void Review(ReplicaId node);  // its link has changed
  void Deliver(CopyFrame frame);
  void Cut();  // all, for good
  std::set<ReplicaId> Linked() const;

 private:
  struct Known {
    ReplicaId copy;
    ReplicaId node = {};
    LinkId link = {};  // that the group was told of
  };
  Known* On(ReplicaId node_or_copy);
  void Drop(Known& known);

  Router& router_;
  const ReplicaId self_;
  env::TransportListener* group_ = nullptr;
  std::vector<Known> known_;
};

}  // namespace quorate::fleet
