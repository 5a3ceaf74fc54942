// ZnodeFeed: what ZooKeeper's port sees of the state: the tree, and after each command what it did.
//
// Owned by Machine, over all its states. Thread rule: the group's executor thread. The listener is told between two
// commands, so what it reads then is exactly the state after the one: that is how a read between two pipelined writes
// sees the first and not the second. It must not call the backend from there.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "coord/command.h"

namespace quorate::coord {

struct State;
class IndexedAcl;
class ZnodeTree;

struct ZnodeEvent {
  enum class Type : std::uint8_t {
    kCreated = 1,
    kDeleted = 2,
    kDataChanged = 3,
    kChildrenChanged = 4
  };  // as on the wire
  Type type = Type::kCreated;
  std::string path;
  std::shared_ptr<const IndexedAcl> acl;  // only who may read is told
};

// Of one command, in this order.
class ZnodeListener {
 public:
  virtual ~ZnodeListener() = default;
  virtual void OnEvent(const ZnodeEvent& event) = 0;
  virtual void OnExecuted(SessionId session, std::uint64_t sequence, const CommandOutcome& outcome) = 0;
  virtual void OnDetached(SessionId session) = 0;  // it has ended, or another connection has it
  virtual void OnSnapshotInstalled() = 0;          // by a snapshot: nobody knows what happened in between
};

class ZnodeFeed {
 public:
  explicit ZnodeFeed(const State& state) : state_(&state) {}

  void SetListener(ZnodeListener* listener) { listener_ = listener; }  // null: nobody
  const ZnodeTree& tree() const;                                       // not to be kept
  Revision revision() const;
  std::optional<std::uint64_t> LastSequence(SessionId session) const;  // empty: no such session
  std::optional<std::uint64_t> TimeoutMs(SessionId session) const;     // empty unless it is a ZooKeeper session

  // For the machine.
  void RecordEvent(ZnodeEvent::Type type, std::string_view path, const std::shared_ptr<const IndexedAcl>& acl) {
    if (listener_ != nullptr) events_.push_back({type, std::string(path), acl});
  }
  void RecordDetached(SessionId session) {
    if (listener_ != nullptr) detached_.push_back(session);
  }
  void DiscardEvents() { events_.clear(); }
  void Publish(const Envelope& envelope, const CommandOutcome& outcome) {
    if (listener_ != nullptr) NotifyListener(envelope, outcome);
  }
  void Rebase(const State& state);

 private:
  void NotifyListener(const Envelope& envelope, const CommandOutcome& outcome);

  const State* state_;
  ZnodeListener* listener_ = nullptr;
  std::vector<ZnodeEvent> events_;
  std::vector<SessionId> detached_;
};

}  // namespace quorate::coord
