#include "spaces/space_backends.h"

#include <map>
#include <utility>

#include "base/bug.h"
#include "base/time_units.h"
#include "coord/space/errors.h"
#include "spaces/forwarding/pinning_backend.h"
#include "spaces/forwarding/space_backend.h"
#include "spaces/manager/space_manager.h"
#include "spaces/offload/space_scheduler.h"

namespace quorate::spaces {
namespace {

// For this long after startup, Resolve waits for the space table to become current. After that it uses the local table
// as it is, so that serializable reads work without a quorum.
constexpr std::uint64_t kCurrentTableWaitNs = 2 * kSecond;

}  // namespace

class SpaceBackends::Impl final : public forwarding::FairMux::Receiver, public ReplicaSetObserver {
 public:
  explicit Impl(SpaceManager& manager) : context{manager.context(), manager.replicas(), *this} {
    context.replicas.AddObserver(this);
    context.space_context.router.SetBeforeChangeHook([this] { scheduler.ReclaimAll(); });
  }
  ~Impl() override {
    scheduler.ReclaimAll();
    context.space_context.router.SetBeforeChangeHook([] {});
    for (auto& [group, space] : spaces) space.calls().DropAll();  // A pending call may own a watch or a download.
    context.replicas.RemoveObserver(this);
    if (timer_ != 0) context.space_context.node.executor.Cancel(timer_);
  }

  forwarding::SpaceBackend* Find(GroupId group) {
    const auto found = spaces.find(group);
    return found == spaces.end() ? nullptr : &found->second;
  }

  forwarding::SpaceBackend* FindOnMain(GroupId group) {
    forwarding::SpaceBackend* space = Find(group);
    return space == nullptr || space->strand().offloaded() ? nullptr : space;
  }

  forwarding::SpaceBackend& Open(GroupId group) {
    const auto [space, inserted] = spaces.try_emplace(group, context, group);
    if (inserted) space->second.route().Refresh();
    ScheduleTick();
    return space->second;
  }

  forwarding::ForwardingContext context;
  std::map<GroupId, forwarding::SpaceBackend> spaces;  // The spaces that are in use.
  const std::uint64_t started_ns = context.space_context.now_ns();
  forwarding::SpaceScheduler scheduler{context, std::bind_front(&Impl::Open, this)};

 private:
  void ScheduleTick() {
    if (timer_ != 0 || (spaces.empty() && scheduler.idle())) return;
    timer_ = context.space_context.node.executor.After(forwarding::kTickNs, [this] {
      for (auto it = spaces.begin(); it != spaces.end();) {
        const bool used = it->second.strand().offloaded() || TickOnMain(it->second);
        if (!used) it->second.route().Unsubscribe();
        it = used ? std::next(it) : spaces.erase(it);
      }
      scheduler.Tick();
      timer_ = 0;
      ScheduleTick();
    });
  }

  bool TickOnMain(forwarding::SpaceBackend& space) {
    if (space.TrySkipTick()) return true;
    if (Replica* replica = space.server().replica()) scheduler.Track(*replica);
    return space.Tick();
  }

  void OnMessage(NodeId node, GroupId group, const Bytes& message) override {
    using forwarding::MessageType;
    MessageType type = MessageType::kSubscribe;
    std::uint64_t id = forwarding::kNoId;
    if (!forwarding::WireCodec(message).Get(&type, &id)) return;
    if (type == MessageType::kEvents && QUORATE_BUG(spaces_events_of_another_space)) {
      for (auto& [other_group, space] : spaces) space.OnMessage(space.route().node(), message);
    } else if (spaces.contains(group) || context.replicas.Find(group) != nullptr) {
      Open(group).channel().Deliver(node, message);
    } else if (type == MessageType::kView) {
      context.mux.Send(node, group, forwarding::Encode(MessageType::kUnsubscribe, forwarding::kNoId));
    } else if (type == MessageType::kSubscribe || (type >= MessageType::kPropose && type < MessageType::kView)) {
      context.mux.Send(node, group, forwarding::Encode(MessageType::kNotHere, id));
    }
  }
  void OnNodeLost(NodeId node) override {
    for (auto& [group, space] : spaces) space.server().OnNodeLost(node);
    OnSilent(node);
  }
  void OnSilent(NodeId node) override {
    for (auto& [group, space] : spaces) space.OnSilent(node);
  }
  void OnDrained(GroupId group) override {
    if (forwarding::SpaceBackend* space = FindOnMain(group)) space->server().OnDrained();
  }

  void OnTableChanged() override {
    for (auto& [group, space] : spaces) {
      if (!space.strand().offloaded()) space.route().OnTableChanged();  // A change of its own row reclaims it.
    }
  }
  void OnReplicaStarted(Replica& replica) override {
    forwarding::SpaceBackend* space = Find(replica.spec().group);
    if (space == nullptr || space->server().replica() == &replica)
      return;  // Another observer has just opened the backend.
    space->server().SetReplica(&replica);
    space->route().Refresh();
  }
  void OnApplied(Replica& replica) override {
    if (forwarding::SpaceBackend* space = Find(replica.spec().group)) space->OnApplied();
    scheduler.Track(replica);
    ScheduleTick();
  }
  void OnWithdrawn(Replica& replica) override { OnReplicaStopping(replica); }
  void OnReplicaStopping(Replica& replica) override {
    if (forwarding::SpaceBackend* space = Find(replica.spec().group)) space->OnReplicaStopping();
  }

  env::TimerId timer_ = 0;
};

SpaceBackends::SpaceBackends(SpaceManager& manager) : impl_(std::make_unique<Impl>(manager)) {}

SpaceBackends::~SpaceBackends() = default;

void SpaceBackends::Resolve(const std::string& name, std::function<void(Result<GroupId>)> done) {
  if (name == coord::kDefaultSpace) return done(coord::kSystemGroup);
  SpaceContext& space_context = impl_->context.space_context;
  const auto lookup = [&space_context, name]() -> Result<GroupId> {
    const coord::Space* row = space_context.table().FindByName(name);
    if (row == nullptr) return coord::errors::NoSuchSpace(name);
    if (row->phase > coord::Space::Phase::kServing) return coord::errors::SpaceDeleted();
    return row->group;
  };
  // The name may have been given to a new space while this node was away.
  const auto usable = [&replicas = impl_->context.replicas](const Result<GroupId>& group) {
    const Replica* replica = group.ok() ? replicas.Find(*group) : nullptr;
    return group.ok() && (replica == nullptr || replica->withdrawal() != Replica::Withdrawal::kDeleted);
  };
  coord::RequestContext context;
  if (const Result<GroupId> cached = lookup(); usable(cached)) {
    context.deadline_ns = impl_->started_ns + kCurrentTableWaitNs;
    if (space_context.IsTableReplayed() || space_context.now_ns() >= context.deadline_ns) return done(cached);
  }
  space_context.system_group.backend().ReadBarrier(
      context,
      impl_->context.lifetime.Guard([&space_context, lookup, usable, done = std::move(done)](const Status& status) {
        const Result<GroupId> group = lookup();
        const bool sent_away = coord::HasSteppedAside(space_context.system_group.backend().serving_state());
        const Status refusal = sent_away ? coord::errors::SteppedAside() : coord::errors::NoLeader();
        done(status.ok() || usable(group) ? group : refusal);
      }));
}

std::shared_ptr<coord::Backend> SpaceBackends::Find(GroupId group) {
  if (group == coord::kSystemGroup)
    return {std::shared_ptr<void>(), &impl_->context.space_context.system_group.backend()};
  forwarding::SpaceBackend& space = impl_->Open(group);
  if (!space.strand().movable()) return space.NewReference();
  return std::make_shared<forwarding::PinningBackend>(space.strand(), space.NewReference());
}

SpaceBackends::Handle SpaceBackends::OpenHandle(GroupId group) {
  forwarding::SpaceBackend& space = impl_->Open(group);
  return {space.NewReference(), space, space.strand().movable() ? &space.hub() : nullptr};
}

void SpaceBackends::SetWorkers(std::vector<env::Executor*> reactors) {
  impl_->scheduler.SetWorkers(std::move(reactors));
}

OffloadCounts SpaceBackends::offload_counts() const {
  return impl_->scheduler.counts();
}

NodeId SpaceBackends::ServedBy(GroupId group) const {
  forwarding::SpaceBackend* space = impl_->Find(group);
  if (space == nullptr) return {};
  return space->strand().offloaded() ? impl_->context.space_context.self : space->route().node();
}

void SpaceBackends::SetViewListener(std::function<void(GroupId)> on_change) {
  impl_->context.on_view = std::move(on_change);
}

void SpaceBackends::SetAddressResolver(AddressResolver resolver) {
  impl_->context.address_resolver = std::move(resolver);
}

void SpaceBackends::Drain() {
  impl_->context.draining = true;
}

bool SpaceBackends::drained() const {
  return impl_->context.proposal_pool.used == 0;
}

Accounts SpaceBackends::accounts() const {
  const forwarding::ForwardingContext& context = impl_->context;
  std::uint64_t held_by_servers = 0;
  for (auto& [group, space] : impl_->spaces)
    held_by_servers += space.strand().offloaded() ? 0 : space.server().held_count();
  return {{"bytes asked of spaces", context.request_pool.used},
          {"bytes proposed to spaces", context.proposal_pool.used},
          {"watches and waits in spaces", context.watch_pool.used},
          {"held for other nodes", held_by_servers}};
}

}  // namespace quorate::spaces
