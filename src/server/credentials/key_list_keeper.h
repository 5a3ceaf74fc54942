// KeyListKeeper makes this node's ports follow the cluster's listed keys, if the node runs with --listed-keys.
//
// Problem: the list is in the system group, but a node needs it to reach that group. A node that was down while others
// joined may not even know the key of the present leader.
//
// Rule: the node uses the newest list that it has from its file, from its own table, or from a peer that it still
// trusts. It asks its peers only while it has not caught up. Once it has, its table counts whatever the version,
// because a restore can lower that. A peer answers only from its table, so a forged list cannot spread.
//
// A node's key also counts as the certificate `root`, for the commands that run on that node. They could use the admin
// socket anyway, and both uses end together when the node is removed.
//
// Runs on the main thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/lifetime_guard.h"
#include "node/config/config.h"
#include "node/credentials/key_file.h"
#include "server/services/node_relay.h"

namespace quorate::server {

class KeyListKeeper {
 public:
  explicit KeyListKeeper(const ServeConfig& config);  // Reads the file, and puts its list in force.

  void Start(spaces::SpaceContext& context);  // The context must outlive this object.
  void Tick();                                // Call about every 100 ms after Start, and after a change of the list.

 private:
  void Enforce() const;
  void Adopt(KeyList list);
  void Save();
  void AskPeers();
  void AnswerPeer(const std::string& request, const NodeRelay::ReplyFn& reply) const;

  const ServeConfig& config_;
  KeyList list_;
  spaces::SpaceContext* context_ = nullptr;
  std::optional<NodeRelay> relay_;
  std::uint64_t next_question_ns_ = 0;
  std::uint64_t next_save_ns_ = 0;
  bool is_saved_ = true;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server
