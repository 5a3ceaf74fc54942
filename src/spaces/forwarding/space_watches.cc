#include "spaces/forwarding/space_watches.h"

#include <algorithm>
#include <utility>

#include "base/bug.h"
#include "base/check.h"
#include "coord/space/errors.h"

namespace quorate::spaces::forwarding {

void SpaceWatches::Watch::AdvancePast(Revision revision) {
  if (revision >= request.start_revision && revision < INT64_MAX) request.start_revision = revision + 1;
}

void SpaceWatches::Watch::OnEvents(std::int64_t id, Revision revision, std::vector<coord::WatchEvent> events) {
  AdvancePast(revision);
  sink->OnEvents(id, revision, std::move(events));
}

void SpaceWatches::Watch::OnCompacted(std::int64_t id, Revision compact_revision) {
  coord::WatchSink* const client_sink = sink;
  owner->Cancel(handle);
  client_sink->OnCompacted(id, compact_revision);
}

SpaceWatches::~SpaceWatches() {
  if (local_replica_ == nullptr) return;
  for (auto& [handle, watch] : watches_) StopUpstream(watch);
}

coord::WatchHandle SpaceWatches::Add(const coord::RequestContext& context, coord::WatchRequest request,
                                     coord::WatchSink* sink, std::function<void(Result<Revision>)> created) {
  // A worker thread restarts its existing watches under the server's identity. The quota must not reject those.
  const auto* identity = std::get_if<coord::Identity>(&context.who);
  if (!quota_.CanAcquire(1) && (identity == nullptr || *identity != coord::ServerIdentity())) {
    created(coord::errors::TooManyRequests());
    return 0;
  }
  quota_.Acquire(1);
  const coord::WatchHandle handle = ++context_.last_id;
  Watch& watch = watches_[handle];
  watch.owner = this;
  watch.handle = handle;
  watch.request = std::move(request);
  watch.sink = sink;
  watch.creation = std::make_unique<Creation>(Creation{context, std::move(created)});
  StartUpstream(watch);
  return handle;
}

void SpaceWatches::StartUpstream(Watch& watch) {
  CHECK(watch.upstream_id == 0) << "watch " << watch.handle << " would get each event twice";
  if (route_.deleted()) return OnStarted(watch, coord::errors::SpaceDeleted(), 0);
  if (!route_.node()) return;
  coord::RequestContext context;
  context.who = watch.creation ? watch.creation->context.who : coord::ServerIdentity();  // Authorized only once.
  if (local_replica_ != nullptr) {
    const StartedWatch started = StartWatch(*local_replica_, context, watch.request, route_.seen_revision(), &watch);
    watch.upstream_id = started.handle;
    return OnStarted(watch, started.status, started.revision);
  }
  watch.upstream_id = ++context_.last_id;
  watch.unacked_bytes = 0;
  remote_watches_[watch.upstream_id] = &watch;
  route_.Send(route_.node(),
              Encode(MessageType::kWatch, watch.upstream_id, context, watch.request, route_.seen_revision()));
}

void SpaceWatches::OnStarted(Watch& watch, const Status& status, Revision revision) {
  watch.started = status.ok();
  const std::unique_ptr<Creation> creation = std::move(watch.creation);
  if (creation == nullptr) return;
  if (!status.ok()) {
    Cancel(watch.handle);
    return creation->created(status);
  }
  if (watch.request.start_revision == 0) watch.AdvancePast(revision);
  creation->created(revision);
}

void SpaceWatches::StopUpstream(Watch& watch) {
  watch.started = false;
  const std::uint64_t upstream_id = std::exchange(watch.upstream_id, 0);
  if (local_replica_ != nullptr) return local_replica_->host().machine().watches().Cancel(upstream_id);
  if (remote_watches_.erase(upstream_id) != 0) route_.Send(route_.node(), Encode(MessageType::kCancel, upstream_id));
}

void SpaceWatches::Cancel(coord::WatchHandle handle) {
  const auto entry = watches_.extract(handle);
  if (!entry) return;
  StopUpstream(entry.mapped());
  paused_.erase(handle);
  quota_.Release(1);
}

void SpaceWatches::OnRouteChanged() {
  UpdateWatchProgress();
  remote_watches_.clear();  // The previous node has dropped them all.
  paused_.clear();
  std::vector<coord::WatchHandle> handles;  // A `created` callback may add or cancel watches.
  for (auto& [handle, watch] : watches_) {
    StopUpstream(watch);
    if (!watch.creation && QUORATE_BUG(spaces_watch_skips_when_moved)) watch.request.start_revision = 0;
    handles.push_back(handle);
  }
  local_replica_ = route_.local_replica();
  for (const coord::WatchHandle handle : handles) {
    if (const auto found = watches_.find(handle); found != watches_.end()) StartUpstream(found->second);
  }
}

void SpaceWatches::UpdateWatchProgress() {
  if (local_replica_ == nullptr) return;
  coord::Machine& machine = local_replica_->host().machine();
  for (auto& [handle, watch] : watches_) {
    if (machine.watches().Synced(watch.upstream_id)) watch.AdvancePast(machine.revision());
  }
}

void SpaceWatches::OnMessage(MessageType type, std::uint64_t id, WireCodec& in, std::size_t bytes) {
  Revision revision = 0;
  if (std::vector<std::uint64_t> unsynced; type == MessageType::kWatchProgress && in.Get(&revision, &unsynced)) {
    for (const auto& [upstream_id, watch] : remote_watches_) {
      if (watch->started && !std::ranges::binary_search(unsynced, upstream_id)) watch->AdvancePast(revision);
    }
  }
  const auto found =
      QUORATE_BUG(spaces_events_of_another_space) ? remote_watches_.lower_bound(id) : remote_watches_.find(id);
  if (found == remote_watches_.end()) return;
  Watch& watch = *found->second;
  if (Status status; type == MessageType::kWatchStarted && in.Get(&status, &revision))
    return OnStarted(watch, status, revision);
  if (!watch.started) return;
  if (type == MessageType::kEvents) return OnEvents(watch, in, bytes);
  if (type == MessageType::kCompacted && in.Get(&revision)) watch.OnCompacted(watch.request.id, revision);
}

void SpaceWatches::OnEvents(Watch& watch, WireCodec& in, std::size_t bytes) {
  Revision revision = 0;
  std::vector<coord::WatchEvent> events;
  const bool valid = in.Get(&revision, &events) && !events.empty();
  if (!valid || !watch.CanTake()) {
    if (valid) watch.request.start_revision = events.front().event.kv.mod_revision;
    StopUpstream(watch);
    paused_.insert(watch.handle);
    return;
  }
  watch.unacked_bytes += bytes;
  if (watch.unacked_bytes >= kWatchWindowBytes / 4) {
    route_.Send(route_.node(),
                Encode(MessageType::kWatchAck, watch.upstream_id, std::exchange(watch.unacked_bytes, 0)));
  }
  watch.OnEvents(watch.request.id, revision, std::move(events));
}

void SpaceWatches::ResumePaused() {
  std::erase_if(paused_, [this](coord::WatchHandle handle) {
    Watch& watch = watches_.at(handle);
    if (!watch.CanTake()) return false;
    StartUpstream(watch);
    return true;
  });
}

void SpaceWatches::RequestProgress(const std::vector<coord::WatchHandle>& handles,
                                   std::function<void(std::optional<Revision>)> done) {
  std::vector<std::uint64_t> upstream_ids;
  for (const coord::WatchHandle handle : handles) {
    const auto found = watches_.find(handle);
    if (found == watches_.end() || found->second.upstream_id == 0) return done(std::nullopt);
    upstream_ids.push_back(found->second.upstream_id);
  }
  auto on_progress = [this, handles, done = std::move(done)](std::optional<Revision> progress) {
    if (!progress) return done(progress);
    for (const coord::WatchHandle handle : handles) watches_.at(handle).AdvancePast(*progress);
    done(progress);
  };
  if (local_replica_ != nullptr)
    return local_replica_->host().backend().AskProgress(std::move(upstream_ids), std::move(on_progress));
  calls_.Add({MessageType::kProgress,
              {},
              Encode(upstream_ids),
              [this, upstream_ids, on_progress](const Status& status, WireCodec& in, NodeId) {
                std::optional<Revision> progress;
                const auto still_active = [this](std::uint64_t id) { return remote_watches_.contains(id); };
                on_progress(status.ok() && in.Get(&progress) && std::ranges::all_of(upstream_ids, still_active)
                                ? progress
                                : std::nullopt);
              }});
}

}  // namespace quorate::spaces::forwarding
