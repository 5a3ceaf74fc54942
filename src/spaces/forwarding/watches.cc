#include "spaces/forwarding/watches.h"

#include <algorithm>
#include <utility>

#include "base/bug.h"
#include "coord/space/texts.h"

namespace quorate::fleet::remote {

void Watches::Watch::Reach(Revision revision) {
  if (revision >= request.start_revision && revision < INT64_MAX) request.start_revision = revision + 1;
}

void Watches::Watch::OnEvents(std::int64_t id, Revision revision, std::vector<coord::WatchEvent> events) {
  Reach(revision);
  sink->OnEvents(id, revision, std::move(events));
}

void Watches::Watch::OnCompacted(std::int64_t id, Revision compact_revision) {
  coord::WatchSink* const client_sink = sink;
  all->Cancel(handle);
  client_sink->OnCompacted(id, compact_revision);
}

Watches::~Watches() {
  if (here_ == nullptr) return;
  for (auto& [handle, watch] : watches_) Withdraw(watch);
}

coord::WatchHandle Watches::Add(const coord::RequestContext& context, coord::WatchRequest request,
                                coord::WatchSink* sink, std::function<void(Result<Revision>)> created) {
  // In the server's name an edge begins anew what it had.
  const auto* known = std::get_if<coord::Identity>(&context.who);
  if (!share_.Has(1) && (known == nullptr || *known != coord::ServerIdentity())) {
    created(coord::errors::TooManyRequests());
    return 0;
  }
  share_.Acquire(1);
  const coord::WatchHandle handle = ++context_.last_id;
  Watch& watch = watches_[handle];
  watch.all = this;
  watch.handle = handle;
  watch.request = std::move(request);
  watch.sink = sink;
  watch.creation = std::make_unique<Creation>(Creation{context, std::move(created)});
  Begin(watch);
  return handle;
}

void Watches::Begin(Watch& watch) {
  if (route_.deleted()) return OnBegun(watch, coord::errors::SpaceDeleted(), 0);
  if (!route_.node()) return;
  coord::RequestContext context;
  context.who = watch.creation ? watch.creation->context.who : coord::ServerIdentity();  // rights are judged once
  if (here_ != nullptr) {
    const BegunWatch begun = BeginWatch(*here_, context, watch.request, route_.seen_revision(), &watch);
    watch.at = begun.handle;
    return OnBegun(watch, begun.status, begun.revision);
  }
  watch.at = ++context_.last_id;
  watch.unacked_bytes = 0;
  away_[watch.at] = &watch;
  route_.Send(route_.node(), Encode(MessageType::kWatch, watch.at, context, watch.request, route_.seen_revision()));
}

void Watches::OnBegun(Watch& watch, const Status& status, Revision revision) {
  watch.begun = status.ok();
  const std::unique_ptr<Creation> creation = std::move(watch.creation);
  if (creation == nullptr) return;
  if (!status.ok()) {
    Cancel(watch.handle);
    return creation->created(status);
  }
  if (watch.request.start_revision == 0) watch.Reach(revision);
  creation->created(revision);
}

void Watches::Withdraw(Watch& watch) {
  watch.begun = false;
  const std::uint64_t at = std::exchange(watch.at, 0);
  if (here_ != nullptr) return here_->host().machine().watches().Cancel(at);
  if (away_.erase(at) != 0) route_.Send(route_.node(), Encode(MessageType::kDrop, at));
}

void Watches::Cancel(coord::WatchHandle handle) {
  const auto ended = watches_.extract(handle);
  if (!ended) return;
  Withdraw(ended.mapped());
  resting_.erase(handle);
  share_.Give(1);
}

void Watches::OnRoute() {
  Mark();
  away_.clear();  // their node has let go of them all
  resting_.clear();
  std::vector<coord::WatchHandle> handles;  // who is told that one has begun may add and cancel others
  for (auto& [handle, watch] : watches_) {
    Withdraw(watch);
    if (!watch.creation && QUORATE_BUG(fleet_watch_skips_when_moved)) watch.request.start_revision = 0;
    handles.push_back(handle);
  }
  here_ = route_.here();
  for (const coord::WatchHandle handle : handles) {
    if (const auto found = watches_.find(handle); found != watches_.end()) Begin(found->second);
  }
}

void Watches::Mark() {
  if (here_ == nullptr) return;
  coord::Machine& machine = here_->host().machine();
  for (auto& [handle, watch] : watches_) {
    if (machine.watches().Synced(watch.at)) watch.Reach(machine.revision());
  }
}

void Watches::OnMessage(MessageType type, std::uint64_t id, Wire& in, std::size_t bytes) {
  Revision revision = 0;
  if (std::vector<std::uint64_t> behind; type == MessageType::kReached && in.Get(&revision, &behind)) {
    for (const auto& [at, watch] : away_) {
      if (watch->begun && !std::ranges::binary_search(behind, at)) watch->Reach(revision);
    }
  }
  const auto found = QUORATE_BUG(fleet_events_of_another_space) ? away_.lower_bound(id) : away_.find(id);
  if (found == away_.end()) return;
  Watch& watch = *found->second;
  if (Status status; type == MessageType::kBegun && in.Get(&status, &revision)) return OnBegun(watch, status, revision);
  if (!watch.begun) return;
  if (type == MessageType::kEvents) return OnEvents(watch, in, bytes);
  if (type == MessageType::kCompacted && in.Get(&revision)) watch.OnCompacted(watch.request.id, revision);
}

void Watches::OnEvents(Watch& watch, Wire& in, std::size_t bytes) {
  Revision revision = 0;
  std::vector<coord::WatchEvent> events;
  const bool whole = in.Get(&revision, &events) && !events.empty();
  if (!whole || !watch.CanTake()) {
    if (whole) watch.request.start_revision = events.front().event.kv.mod_revision;
    Withdraw(watch);
    resting_.insert(watch.handle);
    return;
  }
  watch.unacked_bytes += bytes;
  if (watch.unacked_bytes >= kWatchWindowBytes / 4) {
    route_.Send(route_.node(), Encode(MessageType::kWatchAck, watch.at, std::exchange(watch.unacked_bytes, 0)));
  }
  watch.OnEvents(watch.request.id, revision, std::move(events));
}

void Watches::Wake() {
  std::erase_if(resting_, [this](coord::WatchHandle handle) {
    Watch& watch = watches_.at(handle);
    if (!watch.CanTake()) return false;
    Begin(watch);
    return true;
  });
}

void Watches::RequestProgress(const std::vector<coord::WatchHandle>& handles,
                          std::function<void(std::optional<Revision>)> done) {
  std::vector<std::uint64_t> places;
  for (const coord::WatchHandle handle : handles) {
    const auto found = watches_.find(handle);
    if (found == watches_.end() || found->second.at == 0) return done(std::nullopt);
    places.push_back(found->second.at);
  }
  auto on_progress = [this, handles, done = std::move(done)](std::optional<Revision> reached) {
    if (!reached) return done(reached);
    for (const coord::WatchHandle handle : handles) watches_.at(handle).Reach(*reached);
    done(reached);
  };
  if (here_ != nullptr) return here_->host().backend().AskProgress(std::move(places), std::move(on_progress));
  calls_.Add({MessageType::kProgress, {}, Encode(places), [this, places, on_progress](const Status& status, Wire& in, ReplicaId) {
                std::optional<Revision> reached;
                const auto stayed = [this](std::uint64_t id) { return away_.contains(id); };
                on_progress(status.ok() && in.Get(&reached) && std::ranges::all_of(places, stayed) ? reached : std::nullopt);
              }});
}

}  // namespace quorate::fleet::remote
