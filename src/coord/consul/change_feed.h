// ChangeFeed exposes the Consul state to the rest of the member. It gives access to the store, tells listeners which
// topics (indexes.h) each command changed, and produces the commands that expire due timers.
//
// GroupMachine owns the feed, which stays valid when a snapshot replaces the state. It runs on the space's strand.
// Listeners are notified between commands, and must not call the backend, AddListener or RemoveListener from OnChanged.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace quorate::coord {
struct Command;
struct State;
class TreeReads;
}  // namespace quorate::coord

namespace quorate::coord::consul {

class Store;

class ChangeListener {
 public:
  virtual ~ChangeListener() = default;
  // An empty topic means that anything may have changed, for example because a snapshot was installed.
  virtual void OnChanged(const std::string& topic) = 0;
};

class ChangeFeed {
 public:
  ChangeFeed(const State& state, TreeReads& tree_reads) : state_(&state), tree_reads_(tree_reads) {}

  void AddListener(ChangeListener* listener) { listeners_.push_back(listener); }
  void RemoveListener(ChangeListener* listener) { std::erase(listeners_, listener); }
  const Store& store() const;    // Do not keep the reference: a snapshot replaces the store.
  std::uint64_t now_ns() const;  // The latest cluster time that this member knows.
  std::uint32_t feature_level() const;
  TreeReads& tree_reads() const { return tree_reads_; }

  // The following methods are for GroupMachine.
  std::uint64_t bytes() const;
  std::optional<std::uint64_t> NextDeadline() const;  // The cluster time at which the first timer is due, if any.
  // If any timers are due at `now_ns`, appends one command that expires a batch of them.
  void CollectDueCommands(std::uint64_t now_ns, std::vector<Command>* due) const;
  // Reports the topics that the last command changed.
  void NotifyListeners();
  // Switches to `state`, and tells the listeners that anything may have changed.
  void ResetState(const State& state);

 private:
  const State* state_;
  TreeReads& tree_reads_;
  std::vector<ChangeListener*> listeners_;
};

}  // namespace quorate::coord::consul
