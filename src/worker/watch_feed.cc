#include "worker/watch_feed.h"

#include <algorithm>
#include <utility>

namespace quorate::edge {
namespace {

constexpr std::uint64_t kEventBytes = 64;  // besides keys and values
constexpr std::uint64_t kDeliveryBytes = 64;
constexpr std::size_t kUnreachedMax = 64;  // less than a millisecond's work, with a socket for each
// For so many watches the edge copies keys and values, or all cores would write to the same reference counts.
constexpr std::size_t kUnshareWatchesMin = 16;

std::uint64_t BytesOf(const std::vector<coord::WatchEvent>& events) {
  std::uint64_t bytes = kDeliveryBytes;
  for (const coord::WatchEvent& one : events) {
    bytes += kEventBytes + one.event.kv.key.size() + one.event.kv.value.size();
    if (one.prev_kv) bytes += kEventBytes + one.prev_kv->key.size() + one.prev_kv->value.size();
  }
  return bytes;
}

// The same record in memory, not an equal one: that takes no look at the bytes.
bool IsSame(const coord::WatchEvent& a, const coord::WatchEvent& b) {
  return a.event.kv.key.data() == b.event.kv.key.data() && a.event.kv.key.size() == b.event.kv.key.size() &&
         a.event.kv.mod_revision == b.event.kv.mod_revision && a.event.kv.version == b.event.kv.version &&
         a.prev_kv.has_value() == b.prev_kv.has_value();
}

void Unshare(store::KeyValue* kv) {
  for (Bytes* bytes : {&kv->key, &kv->value, &kv->own}) *bytes = bytes->empty() ? Bytes() : Bytes::Copy(bytes->view());
}

}  // namespace

struct WatchFeed::Delivery {
  Revision revision = 0;
  std::uint64_t bytes = 0;  // for each watch
  std::vector<coord::WatchEvent> events;
  std::vector<std::pair<coord::WatchHandle, Stream*>> to;
};

void WatchFeed::Stream::OnEvents(std::int64_t id, Revision revision, std::vector<coord::WatchEvent> events) {
  feed_.Send(*this, static_cast<coord::WatchHandle>(id), revision, std::move(events));
}

void WatchFeed::Stream::OnCompacted(std::int64_t id, Revision compact_revision) {
  feed_.bridge_.PostToWorker([&receiver = feed_.receiver_, id, compact_revision] {
    receiver.OnCompacted(static_cast<coord::WatchHandle>(id), compact_revision);
  });
}

bool WatchFeed::Stream::CanTake() const {
  if (in_flight_bytes_ <= kStreamBytesMax && feed_.in_flight_bytes_ <= kWorkerBytesMax) return !full;
  feed_.ResumeAfterDelivery();
  return false;
}

WatchFeed::~WatchFeed() {
  for (const auto& [watch, at_hub] : at_hub_) group_.CancelWatch(at_hub);
}

void WatchFeed::Add(coord::WatchHandle watch, const coord::RequestContext& context, coord::WatchRequest request,
                    Stream* stream, std::function<void(Result<Revision>)> created) {
  Cancel(watch);
  request.id = static_cast<std::int64_t>(watch);
  beginning_.emplace(watch, std::move(created));
  const auto begun = [this, watch](Result<Revision> began) { NotifyCreated(watch, std::move(began)); };
  at_hub_.emplace(watch, group_.Watch(context, std::move(request), stream, begun));
}

void WatchFeed::NotifyCreated(coord::WatchHandle watch, Result<Revision> began) {
  if (const auto created = beginning_.extract(watch)) created.mapped()(std::move(began));
}

void WatchFeed::Cancel(coord::WatchHandle watch) {
  const auto found = at_hub_.find(watch);
  if (found == at_hub_.end()) return;
  group_.CancelWatch(found->second);
  at_hub_.erase(found);
  NotifyCreated(watch, Status(StatusCode::kCancelled, {}));  // or its trip would never end
}

void WatchFeed::RequestProgress(std::vector<coord::WatchHandle> watches,
                            std::function<void(std::optional<Revision>)> done) {
  for (coord::WatchHandle& watch : watches) {
    const auto found = at_hub_.find(watch);
    watch = found == at_hub_.end() ? 0 : found->second;
  }
  group_.AskProgress(std::move(watches), std::move(done));
}

void WatchFeed::Send(Stream& stream, coord::WatchHandle watch, Revision revision,
                     std::vector<coord::WatchEvent> events) {
  Mailbox& mailbox = bridge_.to_worker();
  if (last_ == nullptr || last_mark_ != mailbox.mark() || !std::ranges::equal(events, last_->events, IsSame)) {
    const std::uint64_t bytes = BytesOf(events);
    auto delivery = std::make_shared<Delivery>(Delivery{revision, bytes, std::move(events), {}});
    last_ = delivery.get();
    mailbox.Add([this, delivery = std::move(delivery)] { Deliver(*delivery); });
    last_mark_ = mailbox.mark();
  }
  last_->to.emplace_back(watch, &stream);
  ++unreached_;
  stream.in_flight_bytes_ += last_->bytes;
  in_flight_bytes_ += last_->bytes;
}

void WatchFeed::Deliver(Delivery& delivery) {
  if (delivery.to.size() >= kUnshareWatchesMin) {
    for (coord::WatchEvent& one : delivery.events) {
      Unshare(&one.event.kv);
      if (one.prev_kv) Unshare(&*one.prev_kv);
    }
  }
  std::size_t left = delivery.to.size();
  for (const auto& [watch, stream] : delivery.to) {
    receiver_.OnEvents(watch, delivery.revision, --left == 0 ? std::exchange(delivery.events, {}) : delivery.events);
    stream->in_flight_bytes_ -= delivery.bytes;
  }
  in_flight_bytes_ -= delivery.bytes * delivery.to.size();
  unreached_ -= delivery.to.size();
}

bool WatchFeed::Lags() {
  if (unreached_ <= kUnreachedMax) return false;
  ResumeAfterDelivery();
  return true;
}

// There and back, behind all that is under way.
void WatchFeed::ResumeAfterDelivery() {
  if (std::exchange(resuming_, true)) return;
  bridge_.PostToWorker([this] {
    bridge_.PostToMain([this] {
      resuming_ = false;
      Resume();
    });
  });
}

}  // namespace quorate::edge
