// Model: what coord::Machine must do, written the simplest way: every version of every key in a map, nothing indexed,
// nothing removed. Executes the decided commands once and says what each outcome, read and event must be.
//
// Used by sim/model_checker. It knows the commands that the workload makes: put, delete range, transaction (nested
// too), compaction, leases, by LockModel locks, by ZnodeModel znodes, and by ConsulModel Consul's. Thread rule: one
// thread.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "coord/command.h"
#include "sim/checkers/lock_model.h"
#include "store/key_value.h"

namespace quorate::sim {

namespace consul {
class ConsulModel;
}
namespace zookeeper {
class ZnodeModel;
}

class Model {
 public:
  Model();
  ~Model();

  coord::CommandOutcome Execute(const coord::Command& command);

  Revision revision() const { return revision_; }
  std::uint64_t time_ns() const { return time_ns_; }
  Revision compact_revision() const { return compacted_; }
  // Reads below the compact revision are answered too: a member that lags may still give them.
  coord::RangeResponse Range(const coord::RangeRequest& request) const;
  // A transaction of ranges without revisions, as of `at`.
  coord::TxnResponse ReadTxn(const coord::TxnRequest& txn, Revision at) const;
  std::vector<std::string> KeysOfLease(std::int64_t lease, Revision at) const;
  const std::vector<store::Event>& EventsOf(Revision revision) const;
  std::optional<store::KeyValue> At(const std::string& key, Revision revision) const;

  struct Lease {
    std::int64_t ttl = 0;
    std::uint64_t deadline_ns = 0;  // of cluster time
    std::set<std::string> keys;
    std::uint64_t ttl_ms = 0;  // of a native session; 0 for a lease
    std::uint64_t last_sequence = 0;
    std::uint64_t renewals = 0;  // of a native session
  };
  const std::map<std::int64_t, Lease>& leases() const { return leases_; }
  const LockModel& locks() const { return locks_; }
  const zookeeper::ZnodeModel& znodes() const { return *znodes_; }
  const consul::ConsulModel& consul() const { return *consul_; }

 private:
  friend class LockModel;
  friend class zookeeper::ZnodeModel;
  using Path = std::vector<bool>;  // which branch each transaction takes, in order of execution

  coord::CommandOutcome Run(const coord::PutRequest& put);
  coord::CommandOutcome Run(const coord::IncrementRequest& increment);
  coord::CommandOutcome Run(const coord::DeleteRangeRequest& erase);
  coord::CommandOutcome Run(const coord::TxnRequest& txn);
  coord::CommandOutcome Run(const coord::CompactRequest& compact);
  coord::CommandOutcome Run(const coord::ChangeConsul& change);
  coord::CommandOutcome Run(const coord::LeaseGrantRequest& grant);
  coord::CommandOutcome Run(const coord::LeaseRevokeRequest& revoke);
  coord::CommandOutcome Run(const coord::LeaseRenewRequest& renew);
  coord::CommandOutcome Run(const coord::ExpireRequest& expire);
  coord::CommandOutcome Run(const coord::AdvanceTime&);
  coord::CommandOutcome Run(const coord::PublishMember&);
  coord::CommandOutcome Run(const coord::RaiseFeatureLevel& raise);
  coord::CommandOutcome Run(const coord::BeginHistory& begin) { return Run(begin.raise); }
  // Who belongs to the cluster is no part of the keyspace: nothing that a client of it could tell apart.
  coord::CommandOutcome Run(const coord::AddMember&);
  coord::CommandOutcome Run(const coord::RemoveMember&);
  coord::CommandOutcome Run(const coord::UpdateMember&);
  coord::CommandOutcome Run(const coord::PromoteMember&);
  coord::CommandOutcome Run(const coord::ReplaceMember&);
  coord::CommandOutcome Run(const coord::AlarmRequest& alarm);
  coord::CommandOutcome Run(const coord::OpenSessionRequest& open);
  coord::CommandOutcome Run(const coord::CloseSessionRequest& close);
  coord::CommandOutcome Run(const coord::RenewSessionsRequest& renew);
  // Nobody in the simulator has a name: these are not proposed there.
  template <class Body>
    requires(coord::kIsAuthBody<Body>)
  coord::CommandOutcome Run(const Body&) {
    return {};
  }

  template <class Body>
    requires(coord::LockKinds::kContains<Body>)
  coord::CommandOutcome Run(const Body& body) {
    const auto response = locks_.Run(body);
    coord::CommandOutcome outcome;
    outcome.status = response.status();
    if (response.ok()) outcome.body = *response;
    return outcome;
  }

  template <class Body>
    requires(coord::ZnodeKinds::kContains<Body>)
  coord::CommandOutcome Run(const Body& body);

  template <class Body>
    requires(coord::SpaceKinds::kContains<Body> || coord::TransactionKinds::kContains<Body>)
  coord::CommandOutcome Run(const Body&) {
    return {};  // sim/fleet judges these by what follows from them
  }

  coord::CommandOutcome Run(const coord::SetDesiredConfig& follow);

  // By the locks, for the command that runs.
  bool MayWrite(const std::string& key, const std::string& end = {}) const {
    return locks_.MayWrite(envelope_, shown_, key, end);
  }
  bool MayWrite(const coord::TxnRequest& txn, const Path& path, std::size_t* at) const;
  bool MayEnd(std::int64_t lease);
  void Prolong(std::int64_t lease);

  void Choose(const coord::TxnRequest& txn, Path* path);
  Status Validate(const coord::TxnRequest& txn, const Path& path, std::size_t* at) const;
  Status Validate(const coord::PutRequest& put) const;
  Status ValidateRevision(Revision revision) const;
  coord::TxnResponse Perform(const coord::TxnRequest& txn, const Path& path, std::size_t* at);
  coord::PutResponse Perform(const coord::PutRequest& put);
  coord::DeleteRangeResponse Perform(const coord::DeleteRangeRequest& erase);
  bool Holds(const coord::Compare& compare, Revision at) const;
  bool Hold(const std::vector<coord::Compare>& compares, Revision at) const;
  void Write(store::KeyValue kv, store::Event::Type type);
  void Erase(const std::string& key);
  Status TakeTurn(const coord::Envelope& envelope);
  bool KnowsSessions() const { return level_ >= 3; }
  // The lease, or the native session, of that id.
  Lease* FindLease(std::int64_t id);
  Lease* FindSession(SessionId id);
  void End(std::int64_t lease);
  Revision newest() const { return revision_ + 1; }  // what the open command has written so far is there
  std::optional<store::KeyValue> Latest(const std::string& key) const { return At(key, newest()); }
  std::vector<std::string> KeysIn(const std::string& key, const std::string& end) const;

  Revision revision_ = 1;
  Revision compacted_ = 0;
  std::uint64_t time_ns_ = 0;
  consensus::Ballot newest_leader_;  // of those that stamped what was executed
  std::uint32_t level_ = 1;
  std::set<ReplicaId> short_of_room_;                             // whose alarm stands
  std::map<std::string, std::vector<store::KeyValue>> versions_;  // ascending; version 0 = a deletion
  std::map<Revision, std::vector<store::Event>> events_;          // those of revision_ + 1 are of the open command
  std::map<std::int64_t, Lease> leases_;
  LockModel locks_{*this};
  bool closed_ = false;  // a space that was deleted
  std::unique_ptr<zookeeper::ZnodeModel> znodes_;
  std::unique_ptr<consul::ConsulModel> consul_;
  coord::Envelope envelope_;         // of the command that runs
  std::vector<coord::Fence> shown_;  // by its compares, or the session that it ends
};

// Everything a client could tell apart, as text; of a refusal the code alone.
std::string Digest(const coord::CommandOutcome& outcome);
std::string Digest(const coord::RangeResponse& range);
std::string Digest(const store::KeyValue& kv);

}  // namespace quorate::sim
