// ConsulModel: what coord/consul must do with keys, sessions, nodes, services and checks, written the simplest way. It
// keeps no indexes of queries: after each command it asks every question anew, and a question's index is the last
// revision that changed its answer.
//
// Owned by Model. It knows the operations that Clients and the ports make. Thread rule: one thread.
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

  std::string target() const;  // ends where a parameter may follow
};
const std::vector<ModelQuery>& ModelQueries();

// An answer is told as the words of its records.
std::string FormatRecord(const std::string& label, Index modify_index);
std::string FormatRecord(const coord::consul::Entry& entry);
std::string Digest(const coord::ConsulChanged& changed);

class ConsulModel {
 public:
  using ResultHistory = std::map<Index, std::string>;  // from that index on

  ConsulModel();
  coord::ConsulChanged Run(const coord::ChangeConsul& change, Index index, std::uint64_t now_ns);

  Index changed_at() const { return state_.changed_at; }
  const ResultHistory& ResultsOf(const ModelQuery& query) const { return results_.at(query.target()); }
  Index IndexAt(const ModelQuery& query, Index revision) const;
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

  // False: it fails.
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
  std::map<std::string, ResultHistory> results_;
  Index index_ = 0;  // of the command that runs
  std::uint64_t now_ns_ = 0;
};

}  // namespace quorate::sim::consul
