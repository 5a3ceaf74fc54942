#include "worker/watch_feed.h"

#include <algorithm>
#include <utility>

namespace quorate::worker {
namespace {

constexpr std::uint64_t kEventBytes = 64;  // The overhead per event, in addition to its key and value.
constexpr std::uint64_t kDeliveryBytes = 64;
constexpr std::size_t kSharedEventsMax = 16'384;  // Comparing and copying more would take too long for one step.
constexpr std::size_t kUndeliveredMax = 64;       // Less than a millisecond of work, even with one socket per watch.
// With this many watches or more, the worker copies keys and values, so that threads do not share reference counts.
constexpr std::size_t kDeepCopyWatchesMin = 16;

std::uint64_t BytesOf(const std::vector<coord::WatchEvent>& events) {
  std::uint64_t bytes = kDeliveryBytes;
  for (const coord::WatchEvent& watch_event : events) {
    if (bytes > WatchFeed::kWorkerBytesMax) break;  // That already stops all further events.
    bytes += kEventBytes + watch_event.event.kv.key.size() + watch_event.event.kv.value.size();
    if (watch_event.prev_kv) bytes += kEventBytes + watch_event.prev_kv->key.size() + watch_event.prev_kv->value.size();
  }
  return bytes;
}

// Compares by address, so it need not read the bytes.
bool IsSameRecord(const coord::WatchEvent& a, const coord::WatchEvent& b) {
  return a.event.kv.key.data() == b.event.kv.key.data() && a.event.kv.key.size() == b.event.kv.key.size() &&
         a.event.kv.mod_revision == b.event.kv.mod_revision && a.event.kv.version == b.event.kv.version &&
         a.prev_kv.has_value() == b.prev_kv.has_value();
}

void DeepCopy(store::KeyValue* kv) {
  for (Bytes* bytes : {&kv->key, &kv->value, &kv->own}) *bytes = bytes->empty() ? Bytes() : Bytes::Copy(bytes->view());
}

}  // namespace

struct WatchFeed::Delivery {
  Revision revision = 0;
  std::uint64_t bytes = 0;  // Charged to each target.
  std::vector<coord::WatchEvent> events;
  std::vector<std::pair<coord::WatchHandle, Stream*>> targets;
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
  for (const auto& [watch, hub_handle] : hub_handles_) group_.CancelWatch(hub_handle);
}

void WatchFeed::Add(coord::WatchHandle watch, const coord::RequestContext& context, coord::WatchRequest request,
                    Stream* stream, std::function<void(Result<Revision>)> created) {
  Cancel(watch);
  request.id = static_cast<std::int64_t>(watch);
  creation_callbacks_.emplace(watch, std::move(created));
  const auto on_created = [this, watch](Result<Revision> result) { NotifyCreated(watch, std::move(result)); };
  hub_handles_.emplace(watch, group_.Watch(context, std::move(request), stream, on_created));
}

void WatchFeed::NotifyCreated(coord::WatchHandle watch, Result<Revision> result) {
  if (const auto created = creation_callbacks_.extract(watch)) created.mapped()(std::move(result));
}

void WatchFeed::Cancel(coord::WatchHandle watch) {
  const auto found = hub_handles_.find(watch);
  if (found == hub_handles_.end()) return;
  group_.CancelWatch(found->second);
  hub_handles_.erase(found);
  NotifyCreated(watch, Status(StatusCode::kCancelled, {}));  // Otherwise the worker's call would never complete.
}

void WatchFeed::RequestProgress(std::vector<coord::WatchHandle> watches,
                                std::function<void(std::optional<Revision>)> done) {
  for (coord::WatchHandle& watch : watches) {
    const auto found = hub_handles_.find(watch);
    watch = found == hub_handles_.end() ? 0 : found->second;
  }
  group_.AskProgress(std::move(watches), std::move(done));
}

void WatchFeed::Send(Stream& stream, coord::WatchHandle watch, Revision revision,
                     std::vector<coord::WatchEvent> events) {
  Mailbox& mailbox = bridge_.to_worker();
  if (last_delivery_ == nullptr || last_mailbox_version_ != mailbox.version() || events.size() > kSharedEventsMax ||
      !std::ranges::equal(events, last_delivery_->events, IsSameRecord)) {
    const std::uint64_t bytes = BytesOf(events);
    auto delivery = std::make_shared<Delivery>(Delivery{revision, bytes, std::move(events), {}});
    last_delivery_ = delivery.get();
    mailbox.Add([this, delivery = std::move(delivery)] { Deliver(*delivery); });
    last_mailbox_version_ = mailbox.version();
  }
  last_delivery_->targets.emplace_back(watch, &stream);
  ++undelivered_;
  stream.in_flight_bytes_ += last_delivery_->bytes;
  in_flight_bytes_ += last_delivery_->bytes;
}

void WatchFeed::Deliver(Delivery& delivery) {
  if (delivery.targets.size() >= kDeepCopyWatchesMin) {
    for (coord::WatchEvent& watch_event : delivery.events) {
      DeepCopy(&watch_event.event.kv);
      if (watch_event.prev_kv) DeepCopy(&*watch_event.prev_kv);
    }
  }
  std::size_t remaining = delivery.targets.size();
  for (const auto& [watch, stream] : delivery.targets) {
    receiver_.OnEvents(watch, delivery.revision,
                       --remaining == 0 ? std::exchange(delivery.events, {}) : delivery.events);
    stream->in_flight_bytes_ -= delivery.bytes;
  }
  in_flight_bytes_ -= delivery.bytes * delivery.targets.size();
  undelivered_ -= delivery.targets.size();
}

bool WatchFeed::HasBacklog() {
  if (undelivered_ <= kUndeliveredMax) return false;
  ResumeAfterDelivery();
  return true;
}

// Makes a round trip to the worker, so that Resume runs after everything in flight has been delivered.
void WatchFeed::ResumeAfterDelivery() {
  if (std::exchange(resume_scheduled_, true)) return;
  bridge_.PostToWorker([this] {
    bridge_.PostToMain([this] {
      resume_scheduled_ = false;
      Resume();
    });
  });
}

}  // namespace quorate::worker
