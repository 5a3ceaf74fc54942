#include "worker/worker_watches.h"

#include <algorithm>
#include <utility>

#include "base/time_units.h"

namespace quorate::worker {
namespace {

constexpr std::uint64_t kPollIntervalNs = 50 * kMillisecond;

}  // namespace

coord::WatchHandle WorkerWatches::Add(const coord::RequestContext& context, coord::WatchRequest request,
                                      coord::WatchSink* sink, std::function<void(Result<Revision>)> created) {
  Sink& entry = sinks_[sink];
  if (entry.watches == 0) entry = {sink, std::make_shared<WatchFeed::Stream>(feed_)};
  ++entry.watches;
  const coord::WatchHandle handle = ++last_handle_;
  watches_.emplace(handle, Watch{std::move(request), &entry});
  StartWatch(handle, context, std::move(created));
  return handle;
}

void WorkerWatches::StartWatch(coord::WatchHandle handle, coord::RequestContext context,
                               std::function<void(Result<Revision>)> created) {
  Watch& watch = watches_.at(handle);
  watch.confirmed = false;
  start_calls_.Start(
      coord::WatchRequest(watch.request),
      [this, handle, created = std::move(created)](Result<Revision> result) {
        const auto found = watches_.find(handle);
        if (found == watches_.end()) return;
        found->second.confirmed = true;
        if (!result.ok()) Cancel(handle);
        created(std::move(result));
      },
      [this, handle, context = std::move(context), stream = watch.sink->stream.get()](auto& call) {
        feed_.Add(handle, context, std::move(call.request), stream, call.ReplyCallback());
      });
}

void WorkerWatches::Cancel(coord::WatchHandle handle) {
  const auto found = watches_.find(handle);
  if (found == watches_.end()) return;
  Sink& sink = *found->second.sink;
  watches_.erase(found);
  bridge_.PostToMain([this, handle] { feed_.Cancel(handle); });
  if (--sink.watches > 0) return;
  // The stream makes a round trip, so that it outlives every task in flight that refers to it.
  bridge_.PostToMain([this, stream = std::move(sink.stream)] { bridge_.PostToWorker([stream] {}); });
  full_sinks_.erase(&sink);
  sinks_.erase(sinks_.find(sink.client_sink));
}

void WorkerWatches::RequestProgress(std::vector<coord::WatchHandle> handles,
                                    std::function<void(std::optional<Revision>)> done) {
  auto on_progress = [this, handles, done = std::move(done)](std::optional<Revision> progress) {
    const bool all_confirmed =
        std::ranges::all_of(handles, [this](auto handle) { return FindConfirmed(handle) != nullptr; });
    done(all_confirmed ? progress : std::nullopt);
  };
  progress_calls_.Start(std::move(handles), std::move(on_progress),
                        [this](auto& call) { feed_.RequestProgress(std::move(call.request), call.ReplyCallback()); });
}

WorkerWatches::Watch* WorkerWatches::FindConfirmed(coord::WatchHandle handle) {
  const auto found = watches_.find(handle);
  return found != watches_.end() && found->second.confirmed ? &found->second : nullptr;
}

void WorkerWatches::OnEvents(coord::WatchHandle handle, Revision revision, std::vector<coord::WatchEvent> events) {
  Watch* watch = FindConfirmed(handle);
  if (watch == nullptr) return;
  if (!CheckCapacity(*watch->sink)) {
    watch->request.start_revision = events.front().event.kv.mod_revision;
    coord::RequestContext context;
    context.who = coord::ServerIdentity();  // The watch was authorized when it was created.
    // Fails only if the space is deleted.
    return StartWatch(handle, std::move(context), [](const Result<Revision>&) {});
  }
  watch->sink->client_sink->OnEvents(watch->request.id, revision, std::move(events));
  watch = FindConfirmed(handle);  // The sink may have cancelled the watch.
  if (watch != nullptr) CheckCapacity(*watch->sink);
}

void WorkerWatches::OnCompacted(coord::WatchHandle handle, Revision compact_revision) {
  const Watch* watch = FindConfirmed(handle);
  if (watch == nullptr) return;
  coord::WatchSink* const sink = watch->sink->client_sink;
  const std::int64_t id = watch->request.id;
  Cancel(handle);
  sink->OnCompacted(id, compact_revision);
}

bool WorkerWatches::CheckCapacity(Sink& sink) {
  if (sink.client_sink->CanTake()) return true;
  sink.stream->full = true;
  full_sinks_.insert(&sink);
  SchedulePoll();
  return false;
}

void WorkerWatches::Resume() {
  if (full_sinks_.empty() || std::exchange(poll_posted_, true)) return;
  executor_.Post([this] {
    poll_posted_ = false;
    const std::size_t freed = std::erase_if(full_sinks_, [](Sink* sink) {
      sink->stream->full = !sink->client_sink->CanTake();
      return !sink->stream->full;
    });
    if (freed > 0) bridge_.PostToMain([this] { feed_.Resume(); });
    if (!full_sinks_.empty()) SchedulePoll();
  });
}

// A sink is not notified when other streams on its connection release their buffers, so full sinks are polled.
void WorkerWatches::SchedulePoll() {
  if (std::exchange(poll_timer_armed_, true)) return;
  executor_.After(kPollIntervalNs, [this] {
    poll_timer_armed_ = false;
    Resume();
  });
}

}  // namespace quorate::worker
