// Feed: what the rest of a member sees of Consul's state: the store, after each command the topics that it changed
// (indexes.h), and what its timers ask of the leader.
//
// Owned by Machine, over all its states. Thread rule: the group's executor thread. Listeners are told between two
// commands; from there they call neither the backend nor Listen and Leave.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace quorate::coord {
struct Command;
struct State;
}  // namespace quorate::coord

namespace quorate::coord::consul {

class Store;

class ChangeListener {
 public:
  virtual ~ChangeListener() = default;
  // The empty topic: anything may have changed, as by a snapshot.
  virtual void OnChanged(const std::string& topic) = 0;
};

class ChangeFeed {
 public:
  explicit ChangeFeed(const State& state) : state_(&state) {}

  void AddListener(ChangeListener* listener) { listeners_.push_back(listener); }
  void RemoveListener(ChangeListener* listener) { std::erase(listeners_, listener); }
  const Store& store() const;    // not to be kept
  std::uint64_t now_ns() const;  // cluster time, as far as it is known here
  std::uint32_t feature_level() const;

  // For the machine.
  std::uint64_t bytes() const;
  std::optional<std::uint64_t> NextDeadline() const;  // cluster time; nothing: no timer runs
  void CollectDueCommands(std::uint64_t now_ns, std::vector<Command>* due) const;
  void NotifyListeners();
  void ResetState(const State& state);

 private:
  const State* state_;
  std::vector<ChangeListener*> listeners_;
};

}  // namespace quorate::coord::consul
