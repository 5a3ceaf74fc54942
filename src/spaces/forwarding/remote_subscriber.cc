#include "spaces/forwarding/remote_subscriber.h"

#include <algorithm>
#include <utility>

#include "coord/lock/reader.h"
#include "store/revision_pins.h"

namespace quorate::spaces::forwarding {

StartedWatch StartWatch(Replica& replica, const coord::RequestContext& context, coord::WatchRequest request,
                        Revision seen_revision, coord::WatchSink* sink) {
  StartedWatch started{{}, std::max(seen_revision, replica.host().machine().revision())};
  if (request.start_revision == 0) request.start_revision = started.revision + 1;
  started.handle =
      replica.host().backend().Watch(context, std::move(request), sink,  // Runs the callback synchronously.
                                     [&started](const Result<Revision>& result) { started.status = result.status(); });
  return started;
}

RemoteSubscriber::~RemoteSubscriber() {
  while (!streams_.empty()) Cancel(streams_.begin()->first);
  while (!waits_.empty()) Cancel(waits_.begin()->first);
}

void RemoteSubscriber::Cancel(std::uint64_t id) {
  if (const auto stream = streams_.extract(id)) machine().watches().Cancel(stream.mapped().handle);
  if (const auto wait = waits_.extract(id)) machine().locks().CancelAwait(wait.mapped());
  pin_owners_.erase(id);
}

std::shared_ptr<coord::RangeCursor> RemoteSubscriber::PinOwner(std::uint64_t id) {
  if (const auto found = pin_owners_.find(id); found != pin_owners_.end()) return found->second;

  if (pin_owners_.size() == store::RevisionPins::kPinsMax) pin_owners_.erase(pin_owners_.begin());
  return pin_owners_.emplace(id, std::make_shared<coord::RangeCursor>()).first->second;
}

// ---- watches

void RemoteSubscriber::AddWatch(std::uint64_t id, WireCodec& in) {
  coord::RequestContext context;
  coord::WatchRequest request;
  Revision seen_revision = 0;
  if (!in.Get(&context, &request, &seen_revision) || request.start_revision < 0 || seen_revision == INT64_MAX) return;
  const auto [stream, inserted] = streams_.try_emplace(id, *this);
  if (!inserted) return;
  request.id = static_cast<std::int64_t>(id);
  const StartedWatch started = StartWatch(replica_, context, std::move(request), seen_revision, &stream->second);
  stream->second.handle = started.handle;
  if (!started.status.ok()) streams_.erase(stream);
  Send(Encode(MessageType::kWatchStarted, id, started.status, started.revision));
}

void RemoteSubscriber::WatchStream::OnEvents(std::int64_t id, Revision revision,
                                             std::vector<coord::WatchEvent> events) {
  std::string message = Encode(MessageType::kEvents, static_cast<std::uint64_t>(id), revision, events);
  in_flight_bytes += message.size();
  subscriber.Send(std::move(message));
}

void RemoteSubscriber::WatchStream::OnCompacted(std::int64_t id, Revision compact_revision) {
  subscriber.Send(Encode(MessageType::kCompacted, static_cast<std::uint64_t>(id), compact_revision));
  subscriber.streams_.erase(static_cast<std::uint64_t>(id));
}

bool RemoteSubscriber::WatchStream::CanTake() const {
  if (in_flight_bytes >= kWatchWindowBytes) return false;
  if (!subscriber.channel_.IsCongested(subscriber.node_)) return true;
  subscriber.was_congested_ = true;
  return false;
}

void RemoteSubscriber::OnWatchAck(std::uint64_t id, WireCodec& in) {
  std::uint64_t bytes = 0;
  const auto stream = streams_.find(id);
  if (!in.Get(&bytes) || stream == streams_.end()) return;
  stream->second.in_flight_bytes -= std::min(bytes, stream->second.in_flight_bytes);
  replica_.host().backend().ResumeWatches();
}

void RemoteSubscriber::OnDrained() {
  if (std::exchange(was_congested_, false)) replica_.host().backend().ResumeWatches();
}

std::optional<Revision> RemoteSubscriber::Progress(const std::vector<std::uint64_t>& ids) const {
  for (const std::uint64_t id : ids) {
    const auto stream = streams_.find(id);
    if (stream == streams_.end() || !machine().watches().Synced(stream->second.handle)) return std::nullopt;
  }
  return machine().revision();
}

void RemoteSubscriber::UpdateWatchProgress() {
  std::vector<std::uint64_t> unsynced;
  for (const auto& [id, stream] : streams_) {
    if (!machine().watches().Synced(stream.handle)) unsynced.push_back(id);
  }
  if (unsynced.size() < streams_.size())
    Send(Encode(MessageType::kWatchProgress, kNoId, machine().revision(), unsynced));
}

// ---- lock waits

bool RemoteSubscriber::RegisterWait(std::uint64_t id, coord::TicketId ticket) {
  return waits_.try_emplace(id, coord::CancelAwaitTicket{ticket, 0}).second;
}

void RemoteSubscriber::AwaitLockTicket(std::uint64_t id, const coord::RequestContext& context, coord::AwaitTicket query,
                                       std::function<void(Result<coord::Answer>)> done) {
  const auto wait = waits_.find(id);
  if (wait == waits_.end() || wait->second.listener != 0) return;
  query.listener = wait->second.listener = ++channel_.context().last_id;
  replica_.host().backend().Read(context, std::move(query),
                                 lifetime_.Guard([this, id, done = std::move(done)](Result<coord::Answer> result) {
                                   if (waits_.erase(id) != 0) done(std::move(result));
                                 }));
  if (waits_.contains(id)) Send(Encode(MessageType::kLockWaitAccepted, id));
}

}  // namespace quorate::spaces::forwarding
