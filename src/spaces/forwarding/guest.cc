#include "spaces/forwarding/guest.h"

#include <algorithm>
#include <utility>

#include "coord/lock/reader.h"

namespace quorate::fleet::remote {

BegunWatch BeginWatch(Replica& replica, const coord::RequestContext& context, coord::WatchRequest request, Revision seen,
                      coord::WatchSink* sink) {
  BegunWatch begun{{}, std::max(seen, replica.host().machine().revision())};
  if (request.start_revision == 0) request.start_revision = begun.revision + 1;
  begun.handle = replica.host().backend().Watch(context, std::move(request), sink,  // which tells from inside
                                             [&begun](const Result<Revision>& at) { begun.status = at.status(); });
  return begun;
}

RemoteSubscriber::~RemoteSubscriber() {
  while (!feeds_.empty()) Drop(feeds_.begin()->first);
  while (!waits_.empty()) Drop(waits_.begin()->first);
}

void RemoteSubscriber::Drop(std::uint64_t id) {
  if (const auto feed = feeds_.extract(id)) machine().watches().Cancel(feed.mapped().handle);
  if (const auto wait = waits_.extract(id)) machine().locks().Stop(wait.mapped());
}

// ---- watches

void RemoteSubscriber::Watch(std::uint64_t id, Wire& in) {
  coord::RequestContext context;
  coord::WatchRequest request;
  Revision seen = 0;
  if (!in.Get(&context, &request, &seen) || request.start_revision < 0 || seen == INT64_MAX) return;
  const auto [feed, fresh] = feeds_.try_emplace(id, *this);
  if (!fresh) return;
  request.id = static_cast<std::int64_t>(id);
  const BegunWatch begun = BeginWatch(replica_, context, std::move(request), seen, &feed->second);
  feed->second.handle = begun.handle;
  if (!begun.status.ok()) feeds_.erase(feed);
  Send(Encode(MessageType::kBegun, id, begun.status, begun.revision));
}

void RemoteSubscriber::Feed::OnEvents(std::int64_t id, Revision revision, std::vector<coord::WatchEvent> events) {
  std::string message = Encode(MessageType::kEvents, static_cast<std::uint64_t>(id), revision, events);
  in_flight_bytes += message.size();
  subscriber.Send(std::move(message));
}

void RemoteSubscriber::Feed::OnCompacted(std::int64_t id, Revision compact_revision) {
  subscriber.Send(Encode(MessageType::kCompacted, static_cast<std::uint64_t>(id), compact_revision));
  subscriber.feeds_.erase(static_cast<std::uint64_t>(id));
}

bool RemoteSubscriber::Feed::CanTake() const {
  if (in_flight_bytes >= kWatchWindowBytes) return false;
  if (!subscriber.channel_.IsCrowded(subscriber.node_)) return true;
  subscriber.was_congested_ = true;
  return false;
}

void RemoteSubscriber::OnWatchAck(std::uint64_t id, Wire& in) {
  std::uint64_t bytes = 0;
  const auto feed = feeds_.find(id);
  if (!in.Get(&bytes) || feed == feeds_.end()) return;
  feed->second.in_flight_bytes -= std::min(bytes, feed->second.in_flight_bytes);
  replica_.host().backend().ResumeWatches();
}

void RemoteSubscriber::OnDrained() {
  if (std::exchange(was_congested_, false)) replica_.host().backend().ResumeWatches();
}

std::optional<Revision> RemoteSubscriber::Progress(const std::vector<std::uint64_t>& ids) const {
  for (const std::uint64_t id : ids) {
    const auto feed = feeds_.find(id);
    if (feed == feeds_.end() || !machine().watches().Synced(feed->second.handle)) return std::nullopt;
  }
  return machine().revision();
}

void RemoteSubscriber::Mark() {
  std::vector<std::uint64_t> behind;
  for (const auto& [id, feed] : feeds_) {
    if (!machine().watches().Synced(feed.handle)) behind.push_back(id);
  }
  if (behind.size() < feeds_.size()) Send(Encode(MessageType::kReached, kNoId, machine().revision(), behind));
}

// ---- tickets

bool RemoteSubscriber::Expect(std::uint64_t id, coord::TicketId ticket) {
  return waits_.try_emplace(id, coord::StopAwaiting{ticket, 0}).second;
}

void RemoteSubscriber::Await(std::uint64_t id, const coord::RequestContext& context, coord::AwaitTicket query,
                  std::function<void(Result<coord::Answer>)> done) {
  const auto wait = waits_.find(id);
  if (wait == waits_.end() || wait->second.listener != 0) return;
  query.listener = wait->second.listener = ++channel_.context().last_id;
  replica_.host().backend().Read(
      context, std::move(query),
      [this, id, done = std::move(done), alive = std::weak_ptr(alive_)](Result<coord::Answer> news) {
        if (!alive.expired() && waits_.erase(id) != 0) done(std::move(news));
      });
  if (waits_.contains(id)) Send(Encode(MessageType::kWaits, id));
}

}  // namespace quorate::fleet::remote
