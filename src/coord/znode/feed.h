// ZnodeFeed is the ZooKeeper frontend's view of the state machine. It gives read access to the tree, and reports the
// effects of each command to a ZnodeListener. Machine keeps one feed for its whole lifetime, also across snapshots. The
// feed runs on the space's strand.
//
// The listener is called between two commands, so it reads exactly the state after the first. This is how a read
// between two pipelined writes sees the first write and not the second. The listener must not call the backend from its
// callbacks. The events of a long command are reported over several turns of the event loop.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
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
  // The values are those of ZooKeeper's wire protocol.
  enum class Type : std::uint8_t { kCreated = 1, kDeleted = 2, kDataChanged = 3, kChildrenChanged = 4 };
  Type type = Type::kCreated;
  std::string path;
  std::shared_ptr<const IndexedAcl> acl;  // Only clients that may read the znode get the event.
  Revision zxid = -1;                     // As in ZooKeeper, an event that a client missed while disconnected has none.
};

// For each command, the listener gets all OnEvent calls, then OnExecuted if the command has a session, then OnDetached.
class ZnodeListener {
 public:
  virtual ~ZnodeListener() = default;
  virtual std::size_t OnEvent(const ZnodeEvent& event) = 0;  // Returns the number of watchers that it has notified.
  virtual void OnExecuted(SessionId session, std::uint64_t sequence, const CommandOutcome& outcome) = 0;
  virtual void OnDetached(SessionId session) = 0;  // The session has ended or moved to another connection.
  virtual void OnSnapshotInstalled() = 0;          // The events that the snapshot covers are not reported.
};

class ZnodeFeed {
 public:
  explicit ZnodeFeed(const State& state) : state_(&state) {}

  void SetListener(ZnodeListener* listener) { listener_ = listener; }  // Null removes the listener.
  const ZnodeTree& tree() const;                                       // A snapshot invalidates the reference.
  Revision revision() const;
  std::optional<std::uint64_t> LastSequence(SessionId session) const;  // nullopt if there is no such session.
  std::optional<std::uint64_t> TimeoutMs(SessionId session) const;     // nullopt unless it is a ZooKeeper session.

  // See Machine::is_applying_long_command. While it is true, the tree and the revision must not be shown to a client.
  bool is_applying_long_command() const;
  void AfterLongCommand(std::function<void()> task) const;

  // The methods below are for the state machine. It records effects while it applies a command, and then calls Publish.
  void RecordEvent(ZnodeEvent::Type type, std::string_view path, const std::shared_ptr<const IndexedAcl>& acl,
                   Revision zxid) {
    if (listener_ != nullptr) events_.push_back({type, std::string(path), acl, zxid});
  }
  void RecordDetached(SessionId session) {
    if (listener_ != nullptr) detached_.push_back(session);
  }
  void DiscardEvents() { events_.clear(); }
  void Publish(const Envelope& envelope, const CommandOutcome& outcome) {
    if (listener_ != nullptr || !events_.empty() || !detached_.empty()) NotifyListener(envelope, outcome);
  }
  // Switches to the state of a newly installed snapshot.
  void Rebase(const State& state);

 private:
  void NotifyListener(const Envelope& envelope, const CommandOutcome& outcome);

  const State* state_;
  ZnodeListener* listener_ = nullptr;
  std::deque<ZnodeEvent> events_;
  std::vector<SessionId> detached_;
};

}  // namespace quorate::coord
