#include "spaces/backends.h"

#include <map>
#include <utility>

#include "base/bug.h"
#include "coord/space/texts.h"
#include "spaces/forwarding/kept_backend.h"
#include "spaces/forwarding/space_backend.h"
#include "spaces/manager/fleet.h"
#include "spaces/offload/lender.h"

namespace quorate::fleet {
namespace {

// After a start, names are resolved only from a current table for this long. Then a node that has no leader falls back
// to its own table, so that serializable reads work without a quorum.
constexpr std::uint64_t kCurrentTableWaitNs = 2'000'000'000;

}  // namespace

class Backends::Parts final : public remote::FairMux::Receiver, public ReplicaSetObserver {
 public:
  explicit Parts(SpaceManager& manager) : context{manager.context(), manager.replicas(), *this} {
    context.replicas.Observe(this);
    context.space_context.router.BeforeChange([this] { scheduler.ReclaimAll(); });
  }
  ~Parts() override {
    scheduler.ReclaimAll();
    context.space_context.router.BeforeChange([] {});
    for (auto& [group, space] : spaces) space.calls().Forget();  // what waits may hold a watch or a download
    context.replicas.StopObserving(this);
    if (timer_ != 0) context.space_context.node.executor.Cancel(timer_);
  }

  remote::SpaceBackend* Find(GroupId group) {
    const auto found = spaces.find(group);
    return found == spaces.end() ? nullptr : &found->second;
  }

  remote::SpaceBackend* FindOnMain(GroupId group) {
    remote::SpaceBackend* space = Find(group);
    return space == nullptr || space->strand().offloaded() ? nullptr : space;
  }

  remote::SpaceBackend& Open(GroupId group) {
    const auto [space, fresh] = spaces.try_emplace(group, context, group);
    if (fresh) space->second.route().Refresh();
    TickLater();
    return space->second;
  }

  remote::ForwardingContext context;
  std::map<GroupId, remote::SpaceBackend> spaces;  // that are in use
  const std::uint64_t started_ns = context.space_context.now_ns();
  remote::SpaceScheduler scheduler{context, std::bind_front(&Parts::Open, this)};

 private:
  void TickLater() {
    if (timer_ != 0 || (spaces.empty() && scheduler.idle())) return;
    timer_ = context.space_context.node.executor.After(remote::kTickNs, [this] {
      for (auto at = spaces.begin(); at != spaces.end();) {
        const bool used = at->second.strand().offloaded() || TickOnMain(at->second);
        if (!used) at->second.route().Leave();
        at = used ? std::next(at) : spaces.erase(at);
      }
      scheduler.Tick();
      timer_ = 0;
      TickLater();
    });
  }

  bool TickOnMain(remote::SpaceBackend& space) {
    if (space.Dozes()) return true;
    if (Replica* replica = space.server().replica()) scheduler.Notice(*replica);
    return space.Tick();
  }

  void OnMessage(ReplicaId node, GroupId group, const Bytes& message) override {
    using remote::MessageType;
    MessageType type = MessageType::kEnter;
    std::uint64_t id = remote::kNoId;
    if (!remote::Wire(message).Get(&type, &id)) return;
    if (type == MessageType::kEvents && QUORATE_BUG(fleet_events_of_another_space)) {
      for (auto& [any, space] : spaces) space.OnMessage(space.route().node(), message);
    } else if (spaces.contains(group) || context.replicas.Find(group) != nullptr) {
      Open(group).channel().Deliver(node, message);
    } else if (type == MessageType::kView) {
      context.mux.Send(node, group, remote::Encode(MessageType::kLeave, remote::kNoId));
    } else if (type == MessageType::kEnter || (type >= MessageType::kPropose && type < MessageType::kView)) {
      context.mux.Send(node, group, remote::Encode(MessageType::kNotHere, id));
    }
  }
  void OnLost(ReplicaId node) override {
    for (auto& [group, space] : spaces) space.server().OnLost(node);
    OnSilent(node);
  }
  void OnSilent(ReplicaId node) override {
    for (auto& [group, space] : spaces) space.OnSilent(node);
  }
  void OnDrained(GroupId group) override {
    if (remote::SpaceBackend* space = FindOnMain(group)) space->server().OnDrained();
  }

  void OnTableChanged() override {
    for (auto& [group, space] : spaces) {
      if (!space.strand().offloaded()) space.route().OnTableChanged();  // else it was recalled, had its row changed
    }
  }
  void OnReplicaStarted(Replica& replica) override {
    remote::SpaceBackend* space = Find(replica.spec().group);
    if (space == nullptr || space->server().replica() == &replica) return;  // another observer has asked for it just now
    space->server().SetReplica(&replica);
    space->route().Refresh();
  }
  void OnApplied(Replica& replica) override {
    if (remote::SpaceBackend* space = Find(replica.spec().group)) space->OnApplied();
    scheduler.Notice(replica);
    TickLater();
  }
  void OnWithdrawn(Replica& replica) override { OnReplicaStopping(replica); }
  void OnReplicaStopping(Replica& replica) override {
    if (remote::SpaceBackend* space = Find(replica.spec().group)) space->OnReplicaStopping();
  }

  env::TimerId timer_ = 0;
};

Backends::Backends(SpaceManager& manager) : parts_(std::make_unique<Parts>(manager)) {}

Backends::~Backends() = default;

void Backends::Resolve(const std::string& name, std::function<void(Result<GroupId>)> done) {
  if (name == coord::kDefaultSpace) return done(coord::kSystemGroup);
  SpaceContext& space_context = parts_->context.space_context;
  const auto lookup = [&space_context, name]() -> Result<GroupId> {
    const coord::Space* row = space_context.table().Named(name);
    if (row == nullptr) return coord::errors::NoSuchSpace(name);
    if (row->phase > coord::Space::Phase::kServing) return coord::errors::SpaceDeleted();
    return row->group;
  };
  // The name may have been given to a new space while this node was away.
  const auto usable = [&replicas = parts_->context.replicas](const Result<GroupId>& group) {
    const Replica* replica = group.ok() ? replicas.Find(*group) : nullptr;
    return group.ok() && (replica == nullptr || replica->withdrawal() != Replica::Withdrawal::kDeleted);
  };
  coord::RequestContext context;
  if (const Result<GroupId> known = lookup(); usable(known)) {
    context.deadline_ns = parts_->started_ns + kCurrentTableWaitNs;
    if (space_context.IsTableReplayed() || space_context.now_ns() >= context.deadline_ns) return done(known);
  }
  space_context.first_group.backend().ReadBarrier(context, [lookup, usable, done = std::move(done),
                                                   alive = std::weak_ptr(parts_->context.alive)](const Status& passed) {
    if (alive.expired()) return;
    const Result<GroupId> group = lookup();
    done(passed.ok() || usable(group) ? group : coord::errors::NoLeader());
  });
}

std::shared_ptr<coord::Backend> Backends::Find(GroupId group) {
  if (group == coord::kSystemGroup) return {std::shared_ptr<void>(), &parts_->context.space_context.first_group.backend()};
  remote::SpaceBackend& space = parts_->Open(group);
  if (!space.strand().movable()) return space.NewReference();
  return std::make_shared<remote::PinningBackend>(space.strand(), space.NewReference());
}

Backends::Handle Backends::Reach(GroupId group) {
  remote::SpaceBackend& space = parts_->Open(group);
  return {space.NewReference(), space, space.strand().movable() ? &space.hub() : nullptr};
}

void Backends::SetWorkers(std::vector<env::Executor*> reactors) {
  parts_->scheduler.UseReactors(std::move(reactors));
}

OffloadCounts Backends::offload_counts() const {
  return parts_->scheduler.counts();
}

ReplicaId Backends::ServedBy(GroupId group) const {
  remote::SpaceBackend* space = parts_->Find(group);
  if (space == nullptr) return {};
  return space->strand().offloaded() ? parts_->context.space_context.self : space->route().node();
}

void Backends::OnViews(std::function<void(GroupId)> changed) {
  parts_->context.on_view = std::move(changed);
}

void Backends::NameAddressesBy(Addresses addresses) {
  parts_->context.addresses = std::move(addresses);
}

Accounts Backends::accounts() const {
  const remote::ForwardingContext& context = parts_->context;
  std::uint64_t at_desks = 0;
  for (auto& [group, space] : parts_->spaces) at_desks += space.strand().offloaded() ? 0 : space.server().held_count();
  return {{"bytes asked of spaces", context.request_pool.used},
          {"bytes proposed to spaces", context.proposed.used},
          {"watches and waits in spaces", context.watches.used},
          {"held for other nodes", at_desks}};
}

}  // namespace quorate::fleet
