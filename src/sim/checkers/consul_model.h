// ConsulModel is a simple reference implementation of Consul's keys, sessions, nodes, services and checks, against
// which the simulator compares coord/consul. The model re-evaluates every query after each command, so a query's index
// is the last revision that changed its result.
//
// It supports only the operations that the simulated Consul clients cause. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "coord/consul/operations.h"

namespace quorate::sim::consul {

using coord::consul::Index;

struct ModelQuery {
  enum class Kind : std::uint8_t { kKey, kPrefix, kService, kSessions } kind;
  std::string name;

  std::string target() const;  // The path after /v1/, ending in "?" or "&" so that a parameter can follow.
};
// Returns the fixed set of queries that the model tracks.
const std::vector<ModelQuery>& ModelQueries();

// Formats one record as text. A query's result is the concatenation of its formatted records.
std::string FormatRecord(const std::string& label, Index modify_index);
std::string FormatRecord(const coord::consul::Entry& entry);
// Summarizes a command's outcome as success or failure.
std::string Digest(const coord::ConsulChanged& changed);

class ConsulModel {
 public:
  using ResultHistory = std::map<Index, std::string>;  // Each result holds from its index until the next one.

  ConsulModel();
  // Applies all operations of `change` at `index`. If one fails, the state is left unchanged.
  coord::ConsulChanged Run(const coord::ChangeConsul& change, Index index, std::uint64_t now_ns);

  // Returns the index of the last command that changed the state.
  Index changed_at() const { return state_.changed_at; }
  const ResultHistory& ResultsOf(const ModelQuery& query) const { return results_.at(query.target()); }
  // Returns the index that `query` reports at `revision`.
  Index IndexAt(const ModelQuery& query, Index revision) const;
  // Maps an index to the keys that it changed, and each key to whether it was deleted.
  const std::map<Index, std::map<std::string, bool>>& key_changes() const { return key_changes_; }
  bool HasSession(const std::string& id) const { return state_.sessions.contains(id); }
  bool HasSessions() const { return !state_.sessions.empty(); }

 private:
  using Verb = coord::consul::Verb;
  struct State {
    std::map<std::string, coord::consul::Entry> keys;
    std::map<std::string, coord::consul::Session> sessions;
    std::map<std::string, coord::consul::Node> nodes;
    std::map<std::string, coord::consul::Service> services;
    std::map<std::string, coord::consul::Check> checks;
    std::map<std::string, std::uint64_t> expiry_ns, delayed_until_ns;  // by session, by key
    Index changed_at = 0;
  };

  // These return false if the operation fails.
  bool Run(const coord::consul::Operation& operation);
  bool Run(Verb verb, coord::consul::Entry entry);
  bool Run(Verb verb, const coord::consul::Session& session);
  bool Run(Verb verb, coord::consul::Check check);
  template <class Record>
  bool Write(Verb verb, std::map<std::string, Record>& table, Record record);
  bool IsSessionValid(const coord::consul::Session& session) const;
  void InvalidateSession(const std::string& id);
  void DropOrphans();
  std::string Evaluate(const ModelQuery& query) const;
  std::string FormatInstances(const std::string& name) const;

  State state_;
  std::map<Index, std::map<std::string, bool>> key_changes_;
  std::map<std::string, ResultHistory> results_;
  Index index_ = 0;  // The index of the command being applied.
  std::uint64_t now_ns_ = 0;
};

}  // namespace quorate::sim::consul
