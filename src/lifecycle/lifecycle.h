// Lifecycle decides whether a node may vote, whether it may serve, and how it ends. It is a state machine without I/O,
// like a consensus core. Facts about the data directory, the peers' verdicts and requests to stop go in. A state and
// the next action come out. The server and the simulator perform the actions, each in its own world.
// docs/dev/architecture.md draws the states.
//
// Invariants:
//  1. The groups start only on a directory that has an identity, is not marked as rolled back, and has its whole log.
//  2. A node that a peer has refused as outdated never votes under its id again, even after a restart.
//  3. A node sets its data aside only if the cluster no longer counts on that data.
//  4. A node that was asked to stop does not start again.
//
// Not thread-safe.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "base/result.h"
#include "coord/serving_state.h"
#include "env/peer_handshake.h"

namespace quorate::server {

enum class NodeState : std::uint8_t {
  kOpening,            // It reads its data directory and its log.
  kJoining,            // Its directory is empty. It asks its peers whether to found or to join.
  kAwaitsReplacement,  // It may have lost promises. It reports that, and takes part in no group.
  kLoading,            // It opens its keyspace and starts its groups.
  kRunning,            // It votes. It serves clients unless it holds them.
  kLeaving,            // It was removed, and sends its last answers.
  kDraining,           // It finishes its clients' requests.
  kStopping,           // It transfers its leaderships and flushes.
  kMarking,            // It records in its directory that it must not continue under its id.
  kClosed,             // Nothing runs. exit() says what follows.
};

// Each comment names the event that reports the end of the action. Any action may also end with OnFailed.
enum class NodeAction : std::uint8_t {
  kNone,
  kOpenDirectory,       // OnDirectoryOpened
  kJoin,                // OnAdmitted. See inquiry.h.
  kOpenLog,             // OnLogOpened. An empty directory gets its identity first.
  kReportLoss,          // OnReplaced. See inquiry.h.
  kStartGroups,         // OnGroupsStarted
  kOpenPorts,           // Opens the ports as far as serving_state() allows, and begins to talk to the peers.
  kAdmitClients,        // Opens the ports that were held.
  kSendLastAnswers,     // OnLeft, after a short time.
  kDrain,               // OnDrained
  kStopGroups,          // OnGroupsStopped
  kMarkRolledBack,      // OnMarked
  kSetDataAside,        // OnMarked
  kSetUnusedDataAside,  // OnMarked. The node never had data, so it may still found a cluster.
  kClose,               // Releases everything. If result() is OK, it closes the log cleanly.
};

enum class NodeExit : std::uint8_t {
  kStop,
  kRestart,    // Call Start again.
  kDismissed,  // The node is no member any more, and its caller has it admitted again.
};

struct DirectoryFacts {
  bool needs_identity = false;  // It is empty, and the node has peers to ask.
  bool is_marked_rolled_back = false;
  bool is_alone = false;  // It lists no other member.
};

struct MemberFacts {
  bool is_founder = false;
  bool has_met_peers = false;
  bool has_applied = false;
  bool has_member_table = false;
};

// The reasons for which a running node holds all its clients.
struct HoldFacts {
  bool awaits_converted_data = false;  // It would deny that the keys of the former etcd exist.
  bool has_server_list_conflict = false;
};

class Lifecycle {
 public:
  struct Options {
    std::string name;  // The name and the path appear only in messages.
    std::string data_dir;
    bool caller_readmits = false;  // A node that is no member any more ends with NodeExit::kDismissed.
  };

  explicit Lifecycle(Options options) : options_(std::move(options)) {}

  NodeState state() const { return state_; }
  // The node's part of the serving state of its system group (host::GroupBackend::SetNodeState).
  coord::ServingState serving_state() const;
  const std::string& loss() const { return loss_; }  // In kAwaitsReplacement, describes what is lost.
  NodeExit exit() const { return exit_; }
  const Status& result() const { return result_; }

  // ---- The start.
  [[nodiscard]] NodeAction Start();  // REQUIRES kClosed with NodeExit::kRestart, as a new object is.
  [[nodiscard]] NodeAction OnDirectoryOpened(const DirectoryFacts& directory);
  [[nodiscard]] NodeAction OnAdmitted();
  [[nodiscard]] NodeAction OnLogOpened(const Status& status);
  [[nodiscard]] NodeAction OnReplaced();
  [[nodiscard]] NodeAction OnGroupsStarted(const HoldFacts& hold);

  // ---- These may happen at any time.
  [[nodiscard]] NodeAction OnHoldFacts(const HoldFacts& hold);
  [[nodiscard]] NodeAction OnRefused(env::PeerRejection reason, const MemberFacts& member);  // In a handshake.
  [[nodiscard]] NodeAction OnRemoved();                                                      // That is committed.
  // The node has no data, and its zoo.cfg shows that it belongs to another cluster. `why` follows its name in the log.
  [[nodiscard]] NodeAction OnClusterAbandoned(const std::string& why, bool may_found_again);
  [[nodiscard]] NodeAction OnRestartNeeded();
  [[nodiscard]] NodeAction OnStopRequested();
  [[nodiscard]] NodeAction OnFailed(const Status& failure);

  // ---- The end. The first three are ignored if the node has meanwhile ended for another reason.
  // `advice` says what to do with the data directory, in case the node does not rejoin.
  [[nodiscard]] NodeAction OnLeft(bool may_rejoin, const std::string& advice);
  [[nodiscard]] NodeAction OnDrained();
  [[nodiscard]] NodeAction OnGroupsStopped();
  [[nodiscard]] NodeAction OnMarked(const Status& status);

 private:
  bool RunsGroups() const;
  NodeAction Enter(NodeState next, NodeAction action);
  NodeAction HoldBack(std::string loss);
  NodeAction OnUnknownDirectory(const MemberFacts& member);
  NodeAction Rejoin(const std::string& why, NodeAction action = NodeAction::kSetDataAside);
  NodeExit ExitToRestart() const { return stop_requested_ ? NodeExit::kStop : NodeExit::kRestart; }

  const Options options_;
  NodeState state_ = NodeState::kClosed;
  NodeExit exit_ = NodeExit::kRestart;
  Status result_;
  DirectoryFacts directory_;
  std::string loss_;
  coord::ServingState hold_ = coord::ServingState::kServing;
  bool removed_ = false;
  bool stop_requested_ = false;
  bool warned_of_earlier_restore_ = false;
};

}  // namespace quorate::server
