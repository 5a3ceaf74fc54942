#include "frontend/etcd/watch/watch_stream.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/limits/log_topics.h"
#include "base/limits/refusals.h"
#include "coord/errors.h"
#include "env/run_in_slices.h"
#include "frontend/etcd/calls/heartbeat_metadata.h"
#include "frontend/etcd/common/errors.h"
#include "frontend/etcd/kv/convert.h"
#include "frontend/etcd/kv/wire_encoder.h"
#include "requests/request.h"

namespace quorate::frontend::etcd {
namespace {

constexpr std::int64_t kNoWatchId = -1;  // of a refused watch, and of a reply that speaks for all watches
constexpr std::uint64_t kProgressIntervalMinNs = 100'000'000;
constexpr std::uint64_t kCapacityPollIntervalNs = 100'000'000;
constexpr std::size_t kFragmentOverhead = 512 << 10;  // etcd fragments at its request limit plus this
constexpr std::size_t kManyWatches = 256;      // With more, a stream gets one progress reply per turn of the loop.
constexpr std::size_t kHeldRequestBytes = 64;  // besides its own
constexpr std::size_t kHeldRequestsBytesMax = 16 << 20;  // enough to create and cancel all that a stream may have

coord::WatchRequest RequestFromWire(etcdserverpb::WatchCreateRequest* wire) {
  coord::WatchRequest request;
  request.key = std::move(*wire->mutable_key());
  if (request.key.empty()) request.key = std::string(1, '\0');
  request.end = std::move(*wire->mutable_range_end());
  request.start_revision = wire->start_revision();
  request.prev_kv = wire->prev_kv();
  for (const int filter : wire->filters()) {
    if (filter == etcdserverpb::WatchCreateRequest::NOPUT) request.no_put = true;
    if (filter == etcdserverpb::WatchCreateRequest::NODELETE) request.no_delete = true;
  }
  return request;
}

// As Go prints the error: that is what etcd's clients look for here.
std::string InFull(const Status& status) {
  const char* code = status.code() == StatusCode::kUnauthenticated    ? "Unauthenticated"
                     : status.code() == StatusCode::kPermissionDenied ? "PermissionDenied"
                                                                      : "InvalidArgument";
  return std::string("rpc error: code = ") + code + " desc = " + status.message();
}

bool IsEncodedInOneStep(const std::vector<coord::WatchEvent>& events) {
  std::uint64_t work = 0;
  for (auto event = events.begin(); event != events.end() && work < 2 * kSliceWork; ++event) {
    const std::size_t bytes = event->event.kv.value.size() + (event->prev_kv ? event->prev_kv->value.size() : 0);
    work += kCopyWork + (event->event.kv.key.size() + bytes) / kBytesPerWork;
  }
  return work < 2 * kSliceWork;
}

bool IsEmptyRange(const coord::WatchRequest& request) {
  const bool from_key = request.end.size() == 1 && request.end[0] == '\0';
  return !request.end.empty() && !from_key && request.key >= request.end;
}

}  // namespace

WatchStream::WatchStream(const Wiring& wiring, LeaderMonitor& leader_monitor, net::ServerCall& call,
                         std::shared_ptr<CallAuth> who)
    : wiring_(wiring), leader_monitor_(leader_monitor), who_(std::move(who)), call_(&call) {
  leader_monitor_.Add(this, LeaderMonitor::Requires(call));
}

void WatchStream::OnMessage(std::string_view message) {
  if (call_ == nullptr || (held_.empty() && Serve(message))) return;
  held_bytes_ += message.size() + kHeldRequestBytes;
  if (held_bytes_ > kHeldRequestsBytesMax) return End(TooManyRequests());
  held_.emplace_back(message);
}

bool WatchStream::Serve(std::string_view message) {
  etcdserverpb::WatchRequest request;
  const bool whole = request.ParseFromArray(message.data(), static_cast<int>(message.size()));
  const std::int64_t wanted_id = request.create_request().watch_id();
  // A watch that is in a new one's way may yet be refused.
  const bool has_place = request.has_create_request() && !watches_.contains(wanted_id == 0 ? next_id_ : wanted_id) &&
                         watches_.size() < wiring_.options.watches_per_stream;
  const bool cheap_progress = request.has_progress_request() && !is_encoding_ && watches_.size() <= kManyWatches;
  if (asked_ > 0 && !(whole && (has_place || cheap_progress))) return false;
  if (!whole) {
    End(MalformedRequest(request.GetTypeName()));
  } else if (request.has_create_request()) {
    Create(request.mutable_create_request());
  } else if (request.has_cancel_request()) {
    Cancel(request.cancel_request().watch_id());
  } else if (request.has_progress_request()) {
    ReportProgress();
  }  // else a request of a newer API; etcd passes over it too
  return true;
}

void WatchStream::OnAnswered() {
  if (--asked_ > 0) return;
  std::list<std::string> held = std::exchange(held_, {});
  for (; call_ != nullptr && !held.empty() && Serve(held.front()); held.pop_front()) {
    held_bytes_ -= held.front().size() + kHeldRequestBytes;
  }
  held_ = std::move(held);
}

coord::RequestContext WatchStream::context() const {
  coord::RequestContext context;
  context.who = who_->GetCredential();
  return context;
}

void WatchStream::Create(etcdserverpb::WatchCreateRequest* request) {
  const std::int64_t wanted_id = request->watch_id();
  Watch watch;
  watch.progress_notify = request->progress_notify();
  watch.fragment = request->fragment();
  watch.report_history = request->report_history();
  coord::WatchRequest coord_request = RequestFromWire(request);
  if (call_->request() != nullptr) call_->request()->SetKey(coord_request.key);
  ++asked_;
  if (const std::string wrong = WrongWith(coord_request, wanted_id); !wrong.empty()) {
    // Who may not watch the keys is told that first.
    return wiring_.backend.Read(context(), coord::MayReadQuery{coord_request.key, coord_request.end},
                                [this, wrong, alive = std::weak_ptr<const bool>(alive_)](const auto& may) {
                                  if (alive.expired() || call_ == nullptr) return;
                                  RefuseCreate(may.ok() ? wrong : InFull(may.status()));
                                  OnAnswered();
                                });
  }
  std::int64_t id = wanted_id;
  if (id == 0) {
    while (watches_.contains(next_id_)) ++next_id_;
    id = next_id_++;
  }
  watch.start_revision = coord_request.start_revision;
  coord_request.id = id;
  watches_.emplace(id, watch);
  CountWatches(call_);
  const coord::WatchHandle handle =
      wiring_.backend.Watch(context(), std::move(coord_request), this, [this, id](const Result<Revision>& began) {
        OnCreated(id, began);
        OnAnswered();
      });
  if (const auto found = watches_.find(id); found != watches_.end()) found->second.handle = handle;
}

void WatchStream::OnCreated(std::int64_t id, const Result<Revision>& began) {
  if (!began.ok()) {
    watches_.erase(id);
    CountWatches(call_);
    if (began.status().code() == StatusCode::kResourceExhausted) CountRefusal(Limit::kObjects, {});
    const requests::Request* request = call_->request();
    const bool is_denied = began.status().code() == StatusCode::kPermissionDenied ||
                           began.status().code() == StatusCode::kUnauthenticated ||
                           began.status().reason() == Reason::kUserNameEmpty;
    if (is_denied && request != nullptr && request->active() && ReserveLogLine(LogTopic::kPermissionDenied))
      WriteLogLine(LogTopic::kPermissionDenied, request->ToString());
    return RefuseCreate(InFull(began.status()));
  }
  etcdserverpb::WatchResponse response;
  FillResponse(id, *began, &response);
  response.set_created(true);
  if (watches_.at(id).report_history) response.set_history_id(wiring_.backend.cluster().history);
  Send(response);
  if (watches_.at(id).progress_notify && progress_timer_ == 0) ArmProgressTimer();
}

std::string WatchStream::WrongWith(const coord::WatchRequest& request, std::int64_t wanted_id) const {
  if (request.start_revision < 0) return coord::errors::Compacted().message();
  if (IsEmptyRange(request)) return "mvcc: watcher range is empty";
  if (wanted_id != 0 && watches_.contains(wanted_id)) return "mvcc: duplicate watch ID provided on the WatchStream";
  if (watches_.size() < wiring_.options.watches_per_stream) return {};
  CountRefusal(Limit::kObjects, call_ == nullptr ? "" : call_->peer());
  return TooManyRequests().message();
}

void WatchStream::RefuseCreate(const std::string& reason) {
  etcdserverpb::WatchResponse response;
  FillResponse(kNoWatchId, revision(), &response);
  response.set_created(true);
  response.set_canceled(true);
  response.set_cancel_reason(reason);
  Send(response);
}

void WatchStream::Cancel(std::int64_t id) {
  const auto found = watches_.find(id);
  if (found == watches_.end()) return;
  wiring_.backend.CancelWatch(found->second.handle);
  watches_.erase(found);
  CountWatches(call_);
  etcdserverpb::WatchResponse response;
  FillResponse(id, revision(), &response);
  response.set_canceled(true);
  Send(response);
}

void WatchStream::WhenSynced(const std::vector<std::int64_t>& ids, std::function<void(Revision)> answer) {
  std::vector<coord::WatchHandle> handles;
  Revision start = 0;  // the store has to have reached the last of them
  for (const std::int64_t id : ids) {
    handles.push_back(watches_.at(id).handle);
    start = std::max(start, watches_.at(id).start_revision);
  }
  ++asked_;
  wiring_.backend.AskProgress(std::move(handles),
                              [this, start, answer = std::move(answer),
                               alive = std::weak_ptr<const bool>(alive_)](std::optional<Revision> reached) {
                                if (alive.expired() || call_ == nullptr) return;
                                if (reached && *reached >= start && !is_encoding_) answer(*reached);
                                OnAnswered();
                              });
}

// For all watches at once, or not at all.
void WatchStream::ReportProgress() {
  if (watches_.empty()) return;
  if (watches_.size() > kManyWatches) {
    ++asked_;
    wiring_.executor.Post([this, alive = std::weak_ptr<const bool>(alive_)] {
      if (!alive.expired() && call_ != nullptr) OnAnswered();
    });
  }
  std::vector<std::int64_t> ids;
  for (const auto& [id, watch] : watches_) ids.push_back(id);
  WhenSynced(ids, [this](Revision reached) {
    etcdserverpb::WatchResponse response;
    FillResponse(kNoWatchId, reached, &response);
    Send(response);
  });
}

void WatchStream::ReportIdleWatches() {
  bool wanted = false;
  std::vector<std::int64_t> idle;
  for (auto& [id, watch] : watches_) {
    if (!watch.progress_notify) continue;
    wanted = true;
    if (std::exchange(watch.idle, true)) idle.push_back(id);
  }
  for (const std::int64_t id : idle) {
    WhenSynced({id}, [this, id](Revision reached) {
      etcdserverpb::WatchResponse response;
      FillResponse(id, reached, &response);
      Send(response);
    });
  }
  if (wanted) ArmProgressTimer();
}

void WatchStream::ArmProgressTimer() {
  std::uint64_t interval = std::max(wiring_.options.progress_interval_ns, kProgressIntervalMinNs);
  if (call_ != nullptr && watches_.size() == 1) {  // With many watches, a short interval would be costly.
    const std::uint64_t heartbeat = HeartbeatIntervalNs(call_->metadata(kHeartbeatMetadata).value_or(""));
    if (heartbeat != 0) interval = std::min(interval, heartbeat);
  }
  // The jitter keeps streams that were opened together, as after a restart, from all reporting at once.
  const std::uint64_t delay = interval + wiring_.random.Below(interval / 10);
  progress_timer_ = wiring_.executor.After(delay, [this] {
    progress_timer_ = 0;
    ReportIdleWatches();
  });
}

void WatchStream::OnEvents(std::int64_t id, Revision revision, std::vector<coord::WatchEvent> events) {
  const auto found = watches_.find(id);
  if (call_ == nullptr || found == watches_.end()) return;
  Watch& watch = found->second;
  watch.idle = false;
  if (requests::Request* request = call_->request(); request != nullptr && !events.empty()) {
    request->SetKey(events.front().event.kv.key.view());
    request->CountEvents(events.size());
  }
  etcdserverpb::WatchResponse frame;  // what every fragment has before its events
  FillResponse(id, revision, &frame);
  const std::size_t fragment_bytes = watch.fragment ? wiring_.options.max_request_bytes + kFragmentOverhead : 0;
  if (IsEncodedInOneStep(events)) {
    SendEvents(EncodeWatchEvents(frame.SerializeAsString(), fragment_bytes, &events), watch.fragment);
    return;
  }

  is_encoding_ = true;
  const auto messages = std::make_shared<WatchMessages>();
  auto encode = [messages, fragment_bytes, encoded_frame = frame.SerializeAsString(),
                 large = std::make_shared<std::vector<coord::WatchEvent>>(std::move(events))] {
    *messages = EncodeWatchEvents(encoded_frame, fragment_bytes, large.get());
  };
  ++asked_;  // Later requests wait, so that no reply to them overtakes the events.
  env::RunInSlices(wiring_.executor, std::move(encode),
                   [this, messages, is_fragmented = watch.fragment, alive = std::weak_ptr<const bool>(alive_)] {
                     if (alive.expired() || call_ == nullptr) return;
                     is_encoding_ = false;
                     SendEvents(std::move(*messages), is_fragmented);
                     for (const auto& [compacted_id, at] : std::exchange(compacted_while_encoding_, {}))
                       OnCompacted(compacted_id, at);
                     OnAnswered();
                     wiring_.backend.ResumeWatches();
                   });
}

void WatchStream::SendEvents(WatchMessages messages, bool is_fragmented) {
  for (std::string& message : messages) {
    if (call_ == nullptr) return;
    if (is_fragmented) call_->Reserve(message.size());  // CanTake admitted the whole batch.
    call_->Send(std::move(message));
  }
}

void WatchStream::OnCompacted(std::int64_t id, Revision compact_revision) {
  if (is_encoding_) {
    compacted_while_encoding_.emplace_back(id, compact_revision);
    return;
  }
  if (call_ == nullptr || watches_.erase(id) == 0) return;
  CountWatches(call_);
  etcdserverpb::WatchResponse response;
  FillResponse(id, 0, &response);  // as etcd: this reply speaks of no revision of the store
  response.set_canceled(true);
  response.set_compact_revision(compact_revision);
  Send(response);
}

bool WatchStream::CanTake() const {
  if (call_ == nullptr || is_encoding_ || call_->queued_bytes() > net::kCallQueueCapBytes) return false;
  if (call_->HasRoom(net::AnswerSize::kSmall)) return true;
  ScheduleCapacityPoll();
  return false;
}

// OnWritable is not called when other calls on the connection release their buffers, and a quiesced space retries its
// blocked watches only once a minute. So the stream polls while its connection is full.
void WatchStream::ScheduleCapacityPoll() const {
  if (poll_timer_ != 0) return;
  poll_timer_ = wiring_.executor.After(kCapacityPollIntervalNs, [this] {
    poll_timer_ = 0;
    if (CanTake()) wiring_.backend.ResumeWatches();
  });
}

void WatchStream::OnNoLeader(const Status& status) {
  End(status);
}

void WatchStream::Send(const etcdserverpb::WatchResponse& response) {
  call_->Send(response.SerializeAsString());
}

void WatchStream::FillResponse(std::int64_t id, Revision revision, etcdserverpb::WatchResponse* response) const {
  FillHeader(wiring_.backend, revision, response->mutable_header());
  response->set_watch_id(id);
}

void WatchStream::End(const Status& status) {
  net::ServerCall* call = call_;
  Close();
  if (call != nullptr) FinishCall(*call, status);
}

void WatchStream::Close() {
  net::ServerCall* const call = std::exchange(call_, nullptr);
  leader_monitor_.Remove(this);
  if (progress_timer_ != 0) wiring_.executor.Cancel(std::exchange(progress_timer_, 0));
  if (poll_timer_ != 0) wiring_.executor.Cancel(std::exchange(poll_timer_, 0));
  for (const auto& [id, watch] : watches_) wiring_.backend.CancelWatch(watch.handle);
  watches_.clear();
  CountWatches(call);
}

// Call this after each change of `watches_`.
void WatchStream::CountWatches(net::ServerCall* call) {
  const std::int64_t change = std::ssize(watches_) - std::exchange(counted_watches_, std::ssize(watches_));
  if (change == 0) return;
  if (wiring_.options.requests != nullptr) wiring_.options.requests->watches += change;
  const requests::Request* request = call == nullptr ? nullptr : call->request();
  if (request != nullptr && request->active()) request->client().watches += change;
}

}  // namespace quorate::frontend::etcd
