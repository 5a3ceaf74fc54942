#include "server/consul/liveness/member_monitor.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/log.h"
#include "base/time_units.h"
#include "coord/consul/store.h"
#include "frontend/consul/builtin_registrar.h"
#include "monitor/metrics/exposition.h"
#include "server/consul/liveness/member_node.h"

namespace quorate::server::consul {
namespace {

using coord::consul::Lower;
using coord::consul::Note;
using coord::consul::Verb;

constexpr std::uint64_t kMonitorStartTickNs = 20 * kMillisecond;
constexpr std::string_view kRunningNotePrefix = "running/";

Note RunningNoteOf(std::string_view member) {
  return {std::string(kRunningNotePrefix) + Lower(member)};
}

bool HasRunningNote(const coord::consul::Store& store, std::string_view member) {
  return store.Find<Note>(RunningNoteOf(member).id) != nullptr;
}

bool AnyMemberLacksNote(const coord::consul::Store& store) {
  for (const auto& service :
       store.Lookup<coord::consul::Service>(coord::consul::By::kName, frontend::consul::kConsulService)) {
    if (!HasRunningNote(store, service.node)) return true;
  }
  return false;
}

}  // namespace

MemberMonitor::MemberMonitor(const frontend::consul::Options& options, frontend::consul::GroupClient& group,
                             Hooks hooks)
    : options_(options),
      group_(group),
      hooks_(std::move(hooks)),
      started_after_clean_stop_(AnyMemberLacksNote(group.store())) {
  group_.After(0, [this] { Tick(); });
}

void MemberMonitor::Tick() {
  if (stopping_) return;
  const bool caught_up = hooks_.caught_up();
  // Until the first tick has written the note, a crash would look like a clean stop.
  group_.After(caught_up || !contacts_.empty() ? kTickNs : kMonitorStartTickNs, [this] { Tick(); });
  if (!caught_up) {
    led_ns_ = 0;
    return;
  }
  const std::vector<Peer> peers = hooks_.peers();
  UpdateContacts(peers);
  FindLostMembers(peers);
  const std::uint64_t term = group_.view().term;
  led_ns_ = std::exchange(term_, term) == term && LeadsMajority(peers) ? led_ns_ + kTickNs : 0;
  if (!proposing_) Reconcile(peers);
}

void MemberMonitor::UpdateContacts(const std::vector<Peer>& peers) {
  const ReplicaId self = group_.view().self;
  std::map<ReplicaId, Contact> previous = std::exchange(contacts_, {});
  for (const Peer& peer : peers) {
    // The peer may have died just before this tick, so the first tick that misses it counts nothing.
    const bool missed_before = previous.contains(peer.id) && !previous[peer.id].heard_now;
    Contact& contact = contacts_[peer.id] = previous[peer.id];
    previous.erase(peer.id);
    contact.name = peer.name;
    contact.heard_now = peer.id == self || peer.connected;
    contact.heard_once = contact.heard_once || contact.heard_now;
    contact.silent_ns = contact.heard_now || !missed_before ? 0 : contact.silent_ns + kTickNs;
    const bool may_have_stopped = !peer.has_replica || !HasRunningNote(group_.store(), peer.name) ||
                                  (started_after_clean_stop_ && !contact.heard_once);
    contact.failed =
        contact.silent_ns >= (may_have_stopped ? options_.stopped_member_timeout_ns : options_.member_timeout_ns);
  }
  for (auto& [name, elapsed_ns] : removed_ns_) elapsed_ns += kTickNs;
  for (const auto& [id, removed] : previous) removed_ns_.emplace(Lower(removed.name), 0);
  for (const Peer& peer : peers) removed_ns_.erase(Lower(peer.name));
}

void MemberMonitor::FindLostMembers(const std::vector<Peer>& peers) {
  if (observed_ns_ == 0) {
    for (const std::string& name : MembersBeforeRestore(group_.store())) maybe_lost_.insert(Lower(name));
    for (const Note& note : group_.store().All<Note>(kRunningNotePrefix))
      maybe_lost_.insert(note.id.substr(kRunningNotePrefix.size()));
  }
  observed_ns_ += kTickNs;
  maybe_lost_.erase(Lower(options_.node));
  for (const Peer& peer : peers) maybe_lost_.erase(Lower(peer.name));
  if (observed_ns_ < options_.member_timeout_ns) return;
  for (const std::string& name : std::exchange(maybe_lost_, {})) removed_ns_.emplace(name, observed_ns_);
}

bool MemberMonitor::LeadsMajority(const std::vector<Peer>& peers) const {
  const std::uint64_t recent_ns = std::min(kSilentAfterNs, options_.member_timeout_ns / 2);
  const auto heard = std::ranges::count_if(
      peers, [&](const Peer& peer) { return peer.voter && contacts_.at(peer.id).silent_ns < recent_ns; });
  const frontend::consul::GroupClient::View view = group_.view();
  return view.leader == view.self && 2 * heard > std::ranges::count(peers, true, &Peer::voter);
}

// Adds this member's note if there is a peer to read it. The leader also deletes the notes of former members.
void MemberMonitor::AddNoteChanges(const std::vector<Peer>& peers, coord::consul::Operations* operations) const {
  std::set<std::string> member_notes;
  for (const Peer& peer : peers) {
    if (peer.has_replica) member_notes.insert(RunningNoteOf(peer.name).id);
  }
  const Note own_note = RunningNoteOf(options_.node);
  if (peers.size() > 1 && member_notes.contains(own_note.id) && !HasRunningNote(group_.store(), options_.node))
    operations->push_back(Op(Verb::kSet, own_note));
  if (led_ns_ == 0) return;
  for (const Note& note : group_.store().All<Note>(kRunningNotePrefix)) {
    if (!member_notes.contains(note.id)) operations->push_back(Op(Verb::kDelete, note));
  }
}

// Every member computes the changes, so that it can forget a removal once the leader has made them.
std::size_t MemberMonitor::RetireRemovedMembers(coord::consul::Operations* operations) {
  std::size_t sessions = 0;
  std::erase_if(removed_ns_, [&](const auto& removed) {
    const bool end_sessions = options_.end_sessions_of_dead_members;
    if (!end_sessions && removed.second < options_.member_timeout_ns) return false;
    coord::consul::Operations changes;
    const std::size_t ended = RetireMemberNode(group_.store(), removed.first, options_, &changes);
    if (led_ns_ > 0) {
      sessions += ended;
      operations->insert(operations->end(), changes.begin(), changes.end());
    }
    return changes.empty();
  });
  return sessions;
}

void MemberMonitor::Reconcile(const std::vector<Peer>& peers) {
  const bool may_fail_peers = led_ns_ >= options_.member_timeout_ns / 3 * 2;
  const ReplicaId self = group_.view().self;
  coord::consul::Operations operations;
  AddNoteChanges(peers, &operations);
  std::size_t sessions = RetireRemovedMembers(&operations);
  coord::consul::Strings events;
  for (const Peer& peer : peers) {
    const Contact& contact = contacts_.at(peer.id);
    const std::size_t count_before = operations.size();
    if (contact.heard_now && (led_ns_ > 0 || peer.id == self)) {
      RestoreMemberNode(group_.store(), peer.name, &operations);
    } else if (contact.failed && may_fail_peers) {
      sessions += FailMemberNode(group_.store(), peer.name, options_, &operations);
    }
    if (operations.size() == count_before) continue;
    events.push_back("member " + peer.name +
                     (contact.heard_now ? " is back, so its host's Consul services no longer count as failed"
                                        : " is silent, so its host's Consul services count as failed"));
  }
  if (operations.empty()) return;
  proposing_ = true;
  // The command declares no added bytes, because failures must be reported even if the quota is used up.
  group_.Write({EncodeOperations(operations).operations, 0}, {}, 0,
               [this, sessions, events = std::move(events)](const Result<coord::consul::Outcome>& outcome) {
                 proposing_ = false;
                 if (!outcome.ok() || !outcome->failures.empty()) return;  // The next tick tries again.
                 sessions_ended_ += sessions;
                 for (const std::string& event : events) LogInfo("space " + options_.acl.space + ": " + event);
               });
}

void MemberMonitor::AnnounceStop(std::uint64_t timeout_ns) {
  if (std::exchange(stopping_, true)) return;
  stop_announced_ = !group_.view().leader || !(proposing_ || HasRunningNote(group_.store(), options_.node));
  if (stop_announced_) return;
  group_.Write({coord::consul::EncodeOperations({Op(Verb::kDelete, RunningNoteOf(options_.node))}).operations, 0}, {},
               1, [this](const auto&) { stop_announced_ = true; });
  group_.After(timeout_ns, [this] { stop_announced_ = true; });
}

std::string MemberMonitor::Metrics() const {
  Exposition page;
  page.Gauge("quorate_consul_members_failed", "Members that this member has not heard from within their timeout.",
             std::ranges::count_if(contacts_, [](const auto& entry) { return entry.second.failed; }));
  page.Counter("quorate_consul_member_sessions_ended_total", "Sessions of dead members that this member has ended.",
               sessions_ended_);
  return page.Take();
}

}  // namespace quorate::server::consul
