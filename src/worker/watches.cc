#include "worker/watches.h"

#include <algorithm>
#include <utility>

namespace quorate::edge {
namespace {

constexpr std::uint64_t kPollIntervalNs = 50'000'000;

}  // namespace

coord::WatchHandle Watches::Add(const coord::RequestContext& context, coord::WatchRequest request,
                                coord::WatchSink* sink, std::function<void(Result<Revision>)> created) {
  Sink& known = sinks_[sink];
  if (known.watches == 0) known = {sink, std::make_shared<WatchFeed::Stream>(feed_)};
  ++known.watches;
  const coord::WatchHandle handle = ++last_handle_;
  watches_.emplace(handle, Watch{std::move(request), &known});
  Begin(handle, context, std::move(created));
  return handle;
}

void Watches::Begin(coord::WatchHandle handle, coord::RequestContext context,
                    std::function<void(Result<Revision>)> created) {
  Watch& watch = watches_.at(handle);
  watch.begun = false;
  beginnings_.Begin(
      coord::WatchRequest(watch.request),
      [this, handle, created = std::move(created)](Result<Revision> began) {
        const auto found = watches_.find(handle);
        if (found == watches_.end()) return;
        found->second.begun = true;
        if (!began.ok()) Cancel(handle);
        created(std::move(began));
      },
      [this, handle, context = std::move(context), stream = watch.sink->stream.get()](auto& call) {
        feed_.Add(handle, context, std::move(call.question), stream, call.Answerer());
      });
}

void Watches::Cancel(coord::WatchHandle handle) {
  const auto found = watches_.find(handle);
  if (found == watches_.end()) return;
  Sink& sink = *found->second.sink;
  watches_.erase(found);
  bridge_.PostToMain([this, handle] { feed_.Cancel(handle); });
  if (--sink.watches > 0) return;
  // The stream goes home and back, behind all that names it.
  bridge_.PostToMain([this, stream = std::move(sink.stream)] { bridge_.PostToWorker([stream] {}); });
  full_.erase(&sink);
  sinks_.erase(sinks_.find(sink.real));
}

void Watches::RequestProgress(std::vector<coord::WatchHandle> handles, std::function<void(std::optional<Revision>)> done) {
  auto on_progress = [this, handles, done = std::move(done)](std::optional<Revision> reached) {
    const bool given = std::ranges::all_of(handles, [this](auto handle) { return FindBegun(handle) != nullptr; });
    done(given ? reached : std::nullopt);
  };
  progress_.Begin(std::move(handles), std::move(on_progress),
                  [this](auto& call) { feed_.RequestProgress(std::move(call.question), call.Answerer()); });
}

Watches::Watch* Watches::FindBegun(coord::WatchHandle handle) {
  const auto found = watches_.find(handle);
  return found != watches_.end() && found->second.begun ? &found->second : nullptr;
}

void Watches::OnEvents(coord::WatchHandle handle, Revision revision, std::vector<coord::WatchEvent> events) {
  Watch* watch = FindBegun(handle);
  if (watch == nullptr) return;
  if (!CheckCapacity(*watch->sink)) {
    watch->request.start_revision = events.front().event.kv.mod_revision;
    coord::RequestContext context;
    context.who = coord::ServerIdentity();  // rights are judged once, when a watch is created
    return Begin(handle, std::move(context), [](const Result<Revision>&) {});  // only a deleted space refuses
  }
  watch->sink->real->OnEvents(watch->request.id, revision, std::move(events));
  watch = FindBegun(handle);  // the sink may have cancelled it
  if (watch != nullptr) CheckCapacity(*watch->sink);
}

void Watches::OnCompacted(coord::WatchHandle handle, Revision compact_revision) {
  const Watch* watch = FindBegun(handle);
  if (watch == nullptr) return;
  coord::WatchSink* const sink = watch->sink->real;
  const std::int64_t id = watch->request.id;
  Cancel(handle);
  sink->OnCompacted(id, compact_revision);
}

bool Watches::CheckCapacity(Sink& sink) {
  if (sink.real->CanTake()) return true;
  sink.stream->full = true;
  full_.insert(&sink);
  SchedulePoll();
  return false;
}

void Watches::Resume() {
  if (full_.empty() || std::exchange(poll_posted_, true)) return;
  executor_.Post([this] {
    poll_posted_ = false;
    const std::size_t freed = std::erase_if(full_, [](Sink* sink) {
      sink->stream->full = !sink->real->CanTake();
      return !sink->stream->full;
    });
    if (freed > 0) bridge_.PostToMain([this] { feed_.Resume(); });
    if (!full_.empty()) SchedulePoll();
  });
}

// A sink that was full by what others on its connection hold is not told when they have let go.
void Watches::SchedulePoll() {
  if (std::exchange(poll_timer_armed_, true)) return;
  executor_.After(kPollIntervalNs, [this] {
    poll_timer_armed_ = false;
    Resume();
  });
}

}  // namespace quorate::edge
