// ZnodeModel is a simple reference implementation of ZooKeeper's data tree. It keeps every version of every znode with
// its full Stat, every event, and every write of every session, so that checkers can look up any past state. It shares
// no logic with coord/znode, and does not model ACLs or ZooKeeper's quotas.
//
// It is part of Model, and uses Model's revisions, time and sessions. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "coord/znode/feed.h"
#include "sim/checkers/model.h"

namespace quorate::sim::zookeeper {

using EventType = coord::ZnodeEvent::Type;
using Event = std::pair<EventType, std::string>;

class ZnodeModel {
 public:
  struct Node {
    std::string data;
    coord::ZnodeStat stat;
    std::set<std::string> children;
    std::uint64_t children_created = 0;
    coord::Lifetime lifetime = coord::Lifetime::kPersistent;
    std::uint64_t ttl_ms = 0, written_ms = 0;
  };
  struct Write {
    std::vector<coord::ZnodeOp> ops;
    coord::ZnodesWritten written;
    Revision before = 0, after = 0;
  };

  explicit ZnodeModel(Model& model);

  Result<coord::ZnodesWritten> Run(const coord::WriteZnodes& write);
  Result<coord::ZnodeSessionAttached> Run(const coord::OpenZnodeSession& open);
  Result<coord::ZnodeSessionAttached> Run(const coord::AttachZnodeSession& attach);
  Result<coord::ZnodesChanged> Run(const coord::ReapZnodes& reap);
  // The simulator never proposes these commands.
  static Result<coord::ZnodesChanged> Run(const coord::SetZnodeConfig&) { return Status::Internal(""); }
  static Result<coord::ZnodesChanged> Run(const coord::ImportZnodes&) { return Status::Internal(""); }
  // Removes the ephemeral znodes of the sessions that `body` ended. Call it after each command.
  void AfterCommand(const coord::CommandBody& body);

  const Node* At(const std::string& path, Revision zxid) const;  // Null if the znode did not exist at `zxid`.
  std::vector<std::string> EphemeralsOf(SessionId session, Revision zxid) const;
  // Returns the events with a zxid in (after, until], in order.
  std::vector<Event> EventsIn(Revision after, Revision until) const;
  bool WasOpened(SessionId session) const { return writes_.contains(session); }
  const std::vector<Write>& WritesOf(SessionId session) const { return writes_.at(session); }

 private:
  coord::ZnodeCode Perform(const coord::ZnodeOp& op, coord::ZnodeResult* result);
  coord::ZnodeCode Create(const coord::ZnodeOp& op, coord::ZnodeResult* result);
  void Remove(const std::string& path);
  void SetData(Node* node, const std::string& data) const;
  void UpdateParent(const std::string& path, bool added);
  void RemoveEphemeralsIfEnded(SessionId session);
  // The zxid under which the current command records its changes.
  Revision next_zxid() const { return model_.revision() + 1; }
  Node& MutableNode(const std::string& path);
  void Commit();
  void Undo();

  Model& model_;
  std::map<std::string, std::map<Revision, std::optional<Node>>> versions_;
  std::multimap<Revision, Event> events_;
  std::map<SessionId, std::vector<Write>> writes_;
};

}  // namespace quorate::sim::zookeeper
