#include "net/server/h2_server_session.h"

#include <algorithm>
#include <utility>

#include "base/limits/refusals.h"
#include "base/log.h"
#include "net/server/server_call.h"

namespace quorate::net {
namespace {

constexpr int kMaxPingStrikes = 2;                                // grpc-go's
constexpr std::uint64_t kIdlePingIntervalNs = 7'200'000'000'000;  // grpc-go's, with no call open
// Cancelled streams: a burst as large as the calls one connection may have open, then so many a second (the HTTP/2
// rapid reset attack, CVE-2023-44487). Watch and lease clients cancel streams in earnest, so it is not too low.
constexpr std::uint64_t kResetBurst = 4'096;
constexpr std::uint64_t kResetsPerSecond = 200;
// While all connections together hold too much, one that takes less in stuck_after_ns is closed: a byte now and then
// would hold everybody's place for ever.
constexpr std::size_t kTakenBytesLeast = 1024 * 1024;
constexpr std::uint64_t kQueuedRequestBytesMax = 8 << 20;  // Beyond this, a connection receives only small requests.
constexpr std::uint64_t kLingerSilenceNs = 1'000'000'000;
constexpr std::uint64_t kLingerMaxNs = 60'000'000'000;
constexpr std::uint8_t kDrainPing[8] = {'q', 'u', 'o', 'd', 'r', 'a', 'i', 'n'};

const nghttp2_option* SessionOptions() {
  static const nghttp2_option* const options = [] {
    nghttp2_option* made = nullptr;
    CHECK(nghttp2_option_new(&made) == 0);
    nghttp2_option_set_no_closed_streams(made, 1);
    nghttp2_option_set_no_auto_window_update(made, 1);
    // nghttp2's own checks of the messages refuse an :authority of "http://host:port", which etcd's Go client sends for
    // an endpoint that was given as a URL. OnHeader and CheckHead check what matters here.
    nghttp2_option_set_no_http_messaging(made, 1);
    // nghttp2 does not report the GOAWAY that it queues at this limit, so OnReset must reach its own limit first.
    // This one is higher because nghttp2 forgets resets only once a second.
    nghttp2_option_set_stream_reset_rate_limit(made, 4 * kResetBurst, kResetsPerSecond);
    return made;
  }();
  return options;
}

}  // namespace

struct H2ServerSession::Callbacks {
  static H2ServerSession& Self(void* user) { return *static_cast<H2ServerSession*>(user); }

  static int OnBeginHeaders(nghttp2_session* session, const nghttp2_frame* frame, void* user) {
    if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST) return 0;
    H2ServerSession& self = Self(user);
    self.head_->Clear();
    // The GOAWAY tells the client that this request was not started, but nghttp2 accepts streams until it is sent.
    if (self.last_goaway_submitted_) return 0;
    auto call = std::make_unique<ServerCallImpl>(self, frame->hd.stream_id);
    nghttp2_session_set_stream_user_data(session, frame->hd.stream_id, call.get());
    self.Attach(std::move(call));
    return 0;
  }

  static int OnHeader(nghttp2_session* session, const nghttp2_frame* frame, const std::uint8_t* name,
                      std::size_t name_length, const std::uint8_t* value, std::size_t value_length, std::uint8_t,
                      void* user) {
    if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST) return 0;
    H2ServerSession& self = Self(user);
    if (self.head_->Add({reinterpret_cast<const char*>(name), name_length},
                        {reinterpret_cast<const char*>(value), value_length},
                        self.context_.limits.max_header_list_bytes)) {
      return 0;
    }
    ++self.context_.metrics.protocol_errors;
    nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id, NGHTTP2_PROTOCOL_ERROR);
    return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
  }

  static int OnFrame(nghttp2_session*, const nghttp2_frame* frame, void* user) {
    H2ServerSession& self = Self(user);
    if (frame->hd.type == NGHTTP2_PING) {
      (frame->hd.flags & NGHTTP2_FLAG_ACK) != 0 ? self.OnPingAck() : self.OnPing();
      return 0;
    }
    if (frame->hd.type == NGHTTP2_RST_STREAM) self.OnReset();
    if (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA) return 0;
    ServerCallImpl* call = self.CallOf(frame->hd.stream_id);
    if (call == nullptr) return 0;
    if (frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST) {
      call->OnHeadersEnd(*self.head_);
    }
    if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0) call->OnRemoteEnd();
    return 0;
  }

  static int OnData(nghttp2_session* session, std::uint8_t flags, std::int32_t id, const std::uint8_t* data,
                    std::size_t length, void* user) {
    if (ServerCallImpl* call = Self(user).CallOf(id)) {
      call->OnData({reinterpret_cast<const char*>(data), length}, (flags & NGHTTP2_FLAG_END_STREAM) != 0);
    } else {
      nghttp2_session_consume(session, id, length);
    }
    return 0;
  }

  static int OnStreamClose(nghttp2_session*, std::int32_t id, std::uint32_t, void* user) {
    if (ServerCallImpl* call = Self(user).CallOf(id)) Self(user).Detach(*call);
    return 0;
  }

  static int SendData(nghttp2_session*, nghttp2_frame* frame, const std::uint8_t* frame_header, std::size_t length,
                      nghttp2_data_source*, void* user) {
    std::string& out = Self(user).reactor().write_buffer();
    out.append(reinterpret_cast<const char*>(frame_header), 9);
    ServerCallImpl* call = Self(user).CallOf(frame->hd.stream_id);
    CHECK(call != nullptr);
    call->WriteData(out, length);
    // Pause after a frame, never before one. nghttp2 would retry a refused frame even after its call was reset.
    return Self(user).write_buffer_full() ? NGHTTP2_ERR_PAUSE : 0;
  }

  static int OnFrameSent(nghttp2_session*, const nghttp2_frame* frame, void* user) {
    if (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA) return 0;
    Self(user).pings_.reset = true;
    if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) == 0) return 0;
    if (ServerCallImpl* call = Self(user).CallOf(frame->hd.stream_id)) call->OnTrailersSent();
    return 0;
  }

  static int OnInvalidFrame(nghttp2_session*, const nghttp2_frame*, int, void* user) {
    ++Self(user).context_.metrics.protocol_errors;
    return 0;
  }

  static const nghttp2_session_callbacks* Get() {
    static const nghttp2_session_callbacks* const callbacks = [] {
      nghttp2_session_callbacks* made = nullptr;
      CHECK(nghttp2_session_callbacks_new(&made) == 0);
      nghttp2_session_callbacks_set_on_begin_headers_callback(made, OnBeginHeaders);
      nghttp2_session_callbacks_set_on_header_callback(made, OnHeader);
      nghttp2_session_callbacks_set_on_frame_recv_callback(made, OnFrame);
      nghttp2_session_callbacks_set_on_data_chunk_recv_callback(made, OnData);
      nghttp2_session_callbacks_set_on_stream_close_callback(made, OnStreamClose);
      nghttp2_session_callbacks_set_send_data_callback(made, SendData);
      nghttp2_session_callbacks_set_on_frame_send_callback(made, OnFrameSent);
      nghttp2_session_callbacks_set_on_invalid_frame_recv_callback(made, OnInvalidFrame);
      return made;
    }();
    return callbacks;
  }
};

H2ServerSession::H2ServerSession(ServerContext& context, std::unique_ptr<Stream> stream)
    : H2Transport(context.reactor, std::move(stream)),
      ServerConnection(context.reactor, H2Transport::stream()),
      context_(context),
      head_(std::make_unique<RequestHead>()) {}

H2ServerSession::~H2ServerSession() = default;

void H2ServerSession::Start(std::string_view first_bytes) {
  Run(first_bytes, &context_.metrics.bytes);
}

void H2ServerSession::Continue(nghttp2_session* moved, Whereabouts whereabouts) {
  whereabouts_ = whereabouts;
  nghttp2_session_set_user_data(moved, this);
  RunOn(moved, &context_.metrics.bytes);
}

nghttp2_session* H2ServerSession::MakeSession() {
  nghttp2_session* session = nullptr;
  CHECK(nghttp2_session_server_new2(&session, Callbacks::Get(), this, SessionOptions()) == 0);
  const nghttp2_settings_entry settings[] = {
      {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, context_.limits.max_streams_per_connection},
      {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, RequestPacer::kWindowBytes},
      {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, static_cast<std::uint32_t>(context_.limits.max_header_list_bytes)},
      {NGHTTP2_SETTINGS_NO_RFC7540_PRIORITIES, 1},  // nobody uses them, and keeping their tree costs time for each call
  };
  nghttp2_submit_settings(session, NGHTTP2_FLAG_NONE, settings, std::size(settings));
  nghttp2_session_set_local_window_size(session, NGHTTP2_FLAG_NONE, 0, RequestPacer::kWindowBytes);
  return session;
}

// Where there are few connections their memory does not matter, and waking up costs some microseconds.
bool H2ServerSession::MaySleep() const {
  return context_.metrics.connections_open >= context_.limits.connections_awake && !draining_ && !refusing_ &&
         pings_.last_ns == 0 && nghttp2_session_get_last_proc_stream_id(session()) == 0;
}

ServerCallImpl* H2ServerSession::CallOf(std::int32_t id) {
  if (latest_call_ == nullptr || latest_call_->id() != id) {
    latest_call_ = static_cast<ServerCallImpl*>(nghttp2_session_get_stream_user_data(session(), id));
  }
  return latest_call_;
}

MethodMetrics& H2ServerSession::MetricsOf(std::string_view path) {
  if (latest_method_ == nullptr || latest_method_->first != path) {
    auto& methods = context_.metrics.methods;
    const auto found = methods.find(path);
    latest_method_ = &*(found != methods.end() ? found : methods.try_emplace(std::string(path)).first);
  }
  return latest_method_->second;
}

void H2ServerSession::Attach(std::unique_ptr<ServerCallImpl> call) {
  latest_call_ = call.get();
  ++context_.metrics.calls_open;
  call->slot = calls_.size();
  calls_.push_back(std::move(call));
}

void H2ServerSession::Detach(ServerCallImpl& call) {
  nghttp2_session_set_stream_user_data(session(), call.id(), nullptr);
  latest_call_ = nullptr;
  call.OnStreamClosed();
  pacer_.Forget(session(), call.id());
  --context_.metrics.calls_open;
  const std::size_t slot = call.slot;
  const std::unique_ptr<ServerCallImpl> gone = std::exchange(calls_[slot], nullptr);
  if (slot + 1 != calls_.size()) {
    calls_[slot] = std::move(calls_.back());
    calls_[slot]->slot = slot;
  }
  calls_.pop_back();
  if (calls_.empty() && calls_.capacity() > 1) calls_.shrink_to_fit();
}

bool H2ServerSession::MayRead() const {
  return unsent_bytes() == 0 || !over_output_cap();
}

bool H2ServerSession::OnlyAwaitsResponses() const {
  const bool is_ending = draining_ || refusing_ || last_goaway_submitted_;
  const bool holds_back = !waiting_.empty() || !want_writable_.empty() || pacer_.throttled() || unsent_bytes() > 0;
  return !calls_.empty() && !is_ending && !holds_back;
}

void H2ServerSession::AfterFlush() {
  if (!want_writable_.empty()) {
    const std::vector<std::int32_t> candidates = std::exchange(want_writable_, {});
    for (const std::int32_t id : candidates) {
      ServerCallImpl* call = CallOf(id);
      if (call == nullptr) continue;
      if (call->queued_bytes() < kCallQueueCapBytes / 2) {
        call->OfferWritable();
      } else {
        want_writable_.push_back(id);
      }
    }
  }
  if (!over_total_cap()) context_.feed();  // what this socket took may be what others waited for
  if (!waiting_.empty() && output_bytes_ + unsent_bytes() <= output_cap() / 2) ResumeWaiting();
  if (!waiting_.empty()) AwaitRoom();
  const bool queue_is_full = client().queued_bytes() > kQueuedRequestBytesMax;
  if (pacer_.throttled() && pacer_.SetPaused(session(), queue_is_full)) Touch();
  if (pacer_.throttled() && unfinished_bytes_ == 0 && !queue_is_full) {
    throttled_at_bytes_ = 0;
    pacer_.SetThrottled(session(), false);
    Touch();
    return;
  }
  if (!context_.better_elsewhere || !calls_.empty() || draining_ || last_goaway_submitted_) return;
  // A move would lose OnReset's count.
  if (resets_forgotten_at_ns_ != 0 && resets_forgotten_at_ns_ > Reactor::NowNs()) return;
  Whereabouts after = whereabouts_;
  const std::optional<std::size_t> to = context_.better_elsewhere(after);
  if (!to) {
    whereabouts_ = after;
  } else if (std::unique_ptr<MovingConnection> moving = Leave()) {
    context_.move(this, std::move(moving), *to, after);
  }
}

void H2ServerSession::AwaitRoom() {
  if (over_total_cap()) return Starve();
  // Another reactor has made room since they looked. With more than this, the connection's own flushes come.
  if (output_bytes_ + unsent_bytes() <= context_.limits.connection_output_bytes / 2) Touch();
}

void H2ServerSession::ResumeWaiting() {
  bool resumed = false;
  std::vector<std::int32_t> waiting = std::exchange(waiting_, {});
  std::erase_if(waiting, [&](std::int32_t id) {
    if (over_output_cap()) return false;
    ServerCallImpl* call = CallOf(id);
    const bool done = call == nullptr || call->Resume();
    resumed = resumed || done;
    return done;
  });
  waiting.insert(waiting.end(), waiting_.begin(), waiting_.end());  // what was resumed may wait again
  waiting_ = std::move(waiting);
  if (resumed) Touch();
}

void H2ServerSession::AddUnfinished(std::size_t before, std::size_t now) {
  unfinished_bytes_ += now - before;  // modulo 2^64: it may be less
  context_.metrics.unfinished_bytes += now - before;
  if (now != before) context_.OverTotalUnfinished();
}

void H2ServerSession::ThrottleIfNeeded() {
  const ServerLimits& limits = context_.limits;
  if (pacer_.throttled()) return;
  const bool has_much_unfinished =
      unfinished_bytes_ > limits.max_unfinished_message_bytes / 2 &&
      context_.unfinished.Update(context_.metrics.unfinished_bytes) > limits.total_unfinished_message_bytes / 2;
  if (!has_much_unfinished && client().queued_bytes() <= kQueuedRequestBytesMax) return;
  throttled_at_bytes_ = unfinished_bytes_;
  pacer_.SetThrottled(session(), true);
  LogDebug("receiving the large requests of " + peer() + " a few at a time");
  std::vector<ServerCallImpl*> oldest_first;
  oldest_first.reserve(calls_.size());
  for (const auto& call : calls_) oldest_first.push_back(call.get());
  std::ranges::sort(oldest_first, {}, &ServerCallImpl::id);
  for (ServerCallImpl* call : oldest_first) call->UpdateWindow();
}

bool H2ServerSession::AdmitUnreserved(std::size_t bytes) {
  constexpr std::size_t kAlwaysAdmittedBytes = 4096;  // So that the responses to ordinary writes are never lost.
  if (bytes <= kAlwaysAdmittedBytes || !over_output_cap()) return true;
  if (excess_bytes_ > context_.limits.connection_output_bytes && over_total_cap()) return false;
  excess_bytes_ += bytes;
  return true;
}

void H2ServerSession::StartStuckTimerIfIdle() {
  if (output_bytes_ + unsent_bytes() > 0) return;
  taken_at_ns_ = Reactor::NowNs();
  taken_bytes_ = 0;
}

void H2ServerSession::AddOutput(std::size_t bytes) {
  StartStuckTimerIfIdle();
  output_bytes_ += bytes;
  context_.metrics.output_bytes += bytes;
  context_.OverTotalOutput();
}

void H2ServerSession::TakeOutput(std::size_t bytes) {
  if (bytes == 0) return;
  taken_bytes_ += bytes;
  if (taken_bytes_ >= kTakenBytesLeast) {
    taken_at_ns_ = Reactor::NowNs();
    taken_bytes_ = 0;
  }
  const bool over = over_total_cap();
  output_bytes_ -= bytes;
  excess_bytes_ = std::min(excess_bytes_, output_bytes_);
  context_.metrics.output_bytes -= bytes;
  if (!over_total_cap() && over) context_.feed();
}

void H2ServerSession::Starve() {
  context_.starve(shared_from_this());
}

void H2ServerSession::AbortIfStuck(std::uint64_t since_ns) {
  if (output_bytes_ + unsent_bytes() <= kLargeAnswerBytes || taken_at_ns_ > since_ns) return;
  ++context_.metrics.stuck_closed;
  CountRefusal(Limit::kUnreadResponses, peer());
  Close("takes nothing of what it asked for");
}

void H2ServerSession::OnPing() {
  // Who pings too often without anything to say in between is told to calm down (grpc-go's enforcement policy with
  // etcd's settings): a ping after our own headers or data is free, the third too early one ends the connection.
  if (refusing_) return;
  const std::uint64_t now = Reactor::NowNs();
  const std::uint64_t last = std::exchange(pings_.last_ns, now);
  if (std::exchange(pings_.reset, false)) {
    pings_.strikes = 0;
    return;
  }
  const std::uint64_t least = calls_.empty() ? kIdlePingIntervalNs : context_.limits.ping_min_interval_ns;
  if (last != 0 && last + least > now) ++pings_.strikes;
  if (pings_.strikes <= kMaxPingStrikes) return;
  ++context_.metrics.pings_refused;
  CountRefusal(Limit::kControlFrames, peer());
  SubmitLastGoaway(NGHTTP2_ENHANCE_YOUR_CALM, "too_many_pings");
  refusing_ = true;
}

// Each reset takes a fixed time to be forgotten, and at most kResetBurst of them may be remembered.
void H2ServerSession::OnReset() {
  constexpr std::uint64_t kNsPerReset = 1'000'000'000 / kResetsPerSecond;
  const std::uint64_t now = Reactor::NowNs();
  resets_forgotten_at_ns_ = std::max(resets_forgotten_at_ns_, now) + kNsPerReset;
  if (resets_forgotten_at_ns_ - now <= kResetBurst * kNsPerReset || last_goaway_submitted_) return;
  CountRefusal(Limit::kControlFrames, peer());
  SubmitLastGoaway(NGHTTP2_INTERNAL_ERROR, "too_many_resets");
}

void H2ServerSession::SubmitLastGoaway(std::uint32_t error_code, std::string_view reason) {
  if (std::exchange(last_goaway_submitted_, true)) return;
  nghttp2_submit_goaway(session(), NGHTTP2_FLAG_NONE, nghttp2_session_get_last_proc_stream_id(session()), error_code,
                        reinterpret_cast<const std::uint8_t*>(reason.data()), reason.size());
}

// Two steps, so that calls on their way when the first GOAWAY is sent are still served: the ping's answer shows that
// the client has read it. An idle client may not read at all, so the second step does not wait long for that answer.
void H2ServerSession::Drain() {
  if (closed() || draining_) return;
  Wake();
  draining_ = true;
  nghttp2_submit_shutdown_notice(session());
  nghttp2_submit_ping(session(), NGHTTP2_FLAG_NONE, kDrainPing);
  reactor().Arm(*this, Reactor::NowNs() + kDrainGraceNs);
  Touch();
}

void H2ServerSession::OnPingAck() {
  if (!armed()) return;
  Disarm();
  OnTimer();
}

// The kernel may still hold megabytes of responses. If input reaches a closed socket, the kernel discards them, and a
// client sends WINDOW_UPDATE frames as it reads. So the socket stays open until the client closes it, or has received
// everything and falls silent.
void H2ServerSession::OnFinished() {
  const std::uint64_t now = Reactor::NowNs();
  if (linger_until_ns_ == 0 && draining_ && !refusing_ && stream().EndWrites()) linger_until_ns_ = now + kLingerMaxNs;
  if (now >= linger_until_ns_) return H2Transport::OnFinished();
  reactor().Arm(*this, now + kLingerSilenceNs);
}

void H2ServerSession::OnTimer() {
  if (linger_until_ns_ != 0) return stream().HasUndeliveredBytes() ? OnFinished() : H2Transport::OnFinished();
  SubmitLastGoaway(NGHTTP2_NO_ERROR, "");
  Touch();
}

void H2ServerSession::EndWaits() {
  ends_waits_ = true;
  for (const auto& call : calls_) call->EndWait();
}

void H2ServerSession::Abort() {
  Close("server stopped");
}

void H2ServerSession::OnClosed(const std::string&) {
  Disarm();
  latest_call_ = nullptr;
  // A handler's OnDone may talk to other calls of this connection: they stay until all have heard it.
  const std::vector<std::unique_ptr<ServerCallImpl>> calls = std::exchange(calls_, {});
  for (const auto& call : calls) call->OnStreamClosed();
  context_.metrics.calls_open -= calls.size();
  context_.forget(this);
}

}  // namespace quorate::net
