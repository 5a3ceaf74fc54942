// Copy: one space's replica on this node: its engine, its links, its host, and what it does when it leads.
//
// Owned by Copies. Thread rule: the home thread. Who keeps anything of it (a watch, a download, a port) observes
// Copies, and lets go when it ends.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "fleet/copy_links.h"
#include "fleet/copy_spec.h"
#include "fleet/site.h"
#include "fleet/steering.h"

namespace quorate::fleet {

class Copy {
 public:
  struct Sinks {
    std::function<void(Copy&)> on_applied;  // as host::Surroundings'
    Done on_damage;                         // of this copy's own state
  };
  // Blocks while it reads what the store has. REQUIRES that its group has begun in the log.
  static Result<std::unique_ptr<Copy>> Open(Site& site, CopySpec spec, Sinks sinks);

  const CopySpec& spec() const { return spec_; }
  host::GroupHost& host() const { return *host_; }
  CopyLinks& links() { return links_; }

  // It votes, as far as it knows: it is no newcomer that is still being taught.
  bool serves() const;
  bool leads() const;
  // For clients: the cluster is the group, and members are named by their nodes.
  coord::ClusterView view() const;
  void MoveLeader(ReplicaId to_node, std::uint64_t deadline_ns, Done done);
  // An idle space logs its clock seldom. Before the time that is left to a lease is told, this has it logged unless
  // that was done within a second; then `done` is called from inside.
  void WithFreshClock(Done done);
  void KeepLast(Done done);  // FleetOptions::keep_last, unless that was done

  // ---- for Copies and Budget
  void Follow(const coord::Space& space);
  void OnSilent(ReplicaId node);
  void Hold(bool held) { held_ = held; }  // its proposals wait
  void Measure();                         // once a second
  std::uint64_t load() const;             // entries and read barriers a second, lately
  bool keeping() const { return keeping_; }

 private:
  Copy(Site& site, CopySpec spec) : site_(site), spec_(std::move(spec)), links_(site.router, spec_.self) {}
  Status Start(Sinks sinks);
  host::HostOptions Options(Done on_damage);
  void MeetMembers();
  bool HearsAMajority() const;
  std::uint64_t Requests() const;

  Site& site_;
  const CopySpec spec_;
  CopyLinks links_;
  std::unique_ptr<store::Engine> engine_;
  std::unique_ptr<host::GroupHost> host_;
  std::optional<Steering> steering_;
  std::uint64_t applied_at_ns_ = 0;
  std::uint64_t requests_ = 0;  // at the last Measure
  std::uint64_t load_sum_ = 0;
  bool stirred_ = true;  // it was awake since the last Measure, which looks at no other
  bool held_ = false;
  bool keeping_ = false;
  bool kept_ = false;
};

}  // namespace quorate::fleet
