#include "net/server/server_call.h"

#include <algorithm>
#include <array>

#include "base/limits/refusals.h"
#include "net/http/header_fields.h"
#include "net/http/nghttp2_fields.h"
#include "net/server/h2_exchange.h"
#include "net/server/h2_server_session.h"
#include "net/server/request_accounting.h"

namespace quorate::net {
namespace {

constexpr std::size_t kHeaderOverheadBytes = 32;  // RFC 9113 section 6.5.2

// grpc-status, grpc-message and what the service knows besides, for trailers of either kind.
class StatusFields {
 public:
  StatusFields(const Status& status, const GrpcService* service)
      : message_(PercentEncode(status.message())),
        fields_{CopiedField("grpc-status", StatusCodeText(status.code())), CopiedField("grpc-message", message_)},
        count_(message_.empty() ? 1 : 2) {
    const std::optional<bool> may_have_run = service == nullptr ? std::nullopt : service->MayHaveRun(status);
    if (may_have_run) fields_[count_++] = CopiedField(kMayHaveRunTrailer, *may_have_run ? "true" : "false");
  }
  const nghttp2_nv* data() const { return fields_.data(); }
  std::size_t size() const { return count_; }

 private:
  std::string message_;
  std::array<nghttp2_nv, 3> fields_;
  std::size_t count_;
};

constexpr std::string_view kGrpc = "application/grpc";

[[gnu::flatten]] bool IsGrpc(std::string_view content_type) {
  if (!content_type.starts_with(kGrpc)) return false;
  return content_type.size() == kGrpc.size() || content_type[kGrpc.size()] == '+' || content_type[kGrpc.size()] == ';';
}

}  // namespace

void RequestHead::Clear() {
  method.clear();
  path.clear();
  authority.clear();
  content_type.clear();
  encoding.clear();
  timeout.clear();
  metadata.clear();
  bytes = 0;
}

// Inlined comparisons with constants save a few hundred instructions per request.
[[gnu::flatten]] bool RequestHead::Add(std::string_view name, std::string_view value, std::size_t max_bytes) {
  bytes += name.size() + value.size() + kHeaderOverheadBytes;
  if (bytes > max_bytes) return true;  // CheckHead refuses the call
  switch (name.size()) {
    case 2:
      if (name == "te") return true;
      break;
    case 5:
      if (name == ":path") {
        path.assign(value);
        return true;
      }
      break;
    case 7:
      if (name == ":method") {
        method.assign(value);
        return true;
      }
      if (name == ":scheme") return true;
      break;
    case 10:
      if (name == ":authority") {
        authority.assign(value);
        return true;
      }
      if (name == "user-agent") {
        if (user_agent.empty()) user_agent = value.substr(0, requests::kKeyBytesMax);
        return true;
      }
      break;
    case 12:
      if (name == "content-type") {
        content_type.assign(value);
        return true;
      }
      if (name == "grpc-timeout") {
        timeout.assign(value);
        return true;
      }
      break;
    case 13:
      if (name == "grpc-encoding") {
        encoding.assign(value);
        return true;
      }
      break;
    case 20:
      if (name == "grpc-accept-encoding") return true;
      break;
    default:
      break;
  }
  if (nghttp2_check_header_name(reinterpret_cast<const std::uint8_t*>(name.data()), name.size()) == 0 ||
      nghttp2_check_header_value(reinterpret_cast<const std::uint8_t*>(value.data()), value.size()) == 0) {
    return false;
  }
  metadata.emplace_back(name, value);
  return true;
}

std::optional<std::string> ServerCallImpl::metadata(std::string_view lower_case_name) const {
  std::optional<std::string> all;
  for (const auto& [name, value] : metadata_) {
    if (name != lower_case_name) continue;
    (all ? all->append(",") : all.emplace()).append(value);
    if (!name.starts_with("quorate-")) break;  // ours are lists; of etcd's the first counts
  }
  return all;
}

const ConnectionOrigin* ServerCallImpl::entrance() const {
  return session_.entrance();
}

std::string ServerCallImpl::peer() const {
  return session_.peer();
}

std::string ServerCallImpl::certificate_name() const {
  return session_.certificate_name();
}

Status ServerCallImpl::CheckHead(const RequestHead& head, int* http_status) {
  *http_status = 200;
  if (head.bytes > session_.context_.limits.max_header_list_bytes) {
    *http_status = 431;
    CountRefusal(Limit::kRequestSize, peer());
    return Status::ResourceExhausted("request header fields larger than " +
                                     std::to_string(session_.context_.limits.max_header_list_bytes) + " bytes");
  }
  if (head.method != "POST") {
    *http_status = 405;
    return Status::Internal("received a request with method \"" + head.method + "\", which should be POST");
  }
  if (!IsGrpc(head.content_type)) {
    *http_status = 415;
    return Status::InvalidArgument("invalid gRPC request content-type \"" + head.content_type + "\"");
  }
  if (!head.timeout.empty()) {
    const std::optional<std::uint64_t> timeout = ParseTimeout(head.timeout);
    if (!timeout) return Status::Internal("malformed grpc-timeout: \"" + head.timeout + "\"");
    deadline_ns_ = Reactor::NowNs() + *timeout;
  }
  if (!head.encoding.empty() && head.encoding != "identity") {
    return {StatusCode::kUnimplemented,
            "grpc: Decompressor is not installed for grpc-encoding \"" + head.encoding + "\""};
  }
  return Status::Ok();
}

void ServerCallImpl::OnHeadersEnd(RequestHead& head) {
  requests::Client& client = session_.client();
  if (client.user_agent != head.user_agent) client.user_agent = head.user_agent;
  request_.Begin(client);
  if (const std::string* trace = FindHeader(head.metadata, "traceparent")) request_.SetTraceParent(*trace);
  const bool fits = head.bytes <= session_.context_.limits.max_header_list_bytes;
  if (fits && session_.context_.http != nullptr && !head.content_type.starts_with(kGrpc)) return OpenPlain(head);
  int http_status = 200;
  const Status good = CheckHead(head, &http_status);
  if (!good.ok()) return End(http_status, good);
  if (!head.metadata.empty()) metadata_ = std::move(head.metadata);
  if (deadline_ns_ != 0) session_.reactor().Arm(*this, deadline_ns_);
  if (session_.holds_back_requests()) {
    Wait();
    waiting_->path = head.path;
    return;
  }
  OpenHandler(head.path);
}

void ServerCallImpl::OpenPlain(RequestHead& head) {
  state_.plain = true;
  HttpRequest request{.method = head.method, .target = head.path, .body = {}, .headers = std::move(head.metadata)};
  if (!head.content_type.empty()) request.headers.emplace_back("content-type", head.content_type);
  if (!head.timeout.empty()) request.headers.emplace_back("grpc-timeout", head.timeout);
  if (!IsCrossOrigin(request.headers, head.authority)) request.certificate_name = certificate_name();
  if (!head.authority.empty()) request.headers.emplace(request.headers.begin(), "host", head.authority);
  const ServerLimits& limits = session_.context_.limits;
  HttpFilterResult filtered = limits.browsers.Filter(limits.http_filter, request, session_.encrypted());
  request.goes_on = session_.context_.http->StreamsBody(request);
  state_.streamed = request.goes_on;
  handler_ = std::make_unique<H2Exchange>(*this, *session_.context_.http, std::move(request), std::move(filtered));
  if (session_.holds_back_requests()) Wait();
  if (state_.streamed) handler_->OnHalfClose();  // The head is all that the service needs to start.
}

void ServerCallImpl::ReadBody(BodyCallback then) {
  on_body_ = std::move(then);
  DeliverBody();
}

void ServerCallImpl::DeliverBody() {
  const bool has_ended = state_.remote_ended && waiting_ == nullptr;
  if (!on_body_ || state_.finished || session_.closed() || (reader_.buffered() == 0 && !has_ended)) return;
  session_.AddUnfinished(reader_.buffered(), 0);
  std::string piece = reader_.Take();
  request_.AddInput(piece.size());
  if (!has_ended) UpdateWindow();
  session_.Touch();
  std::exchange(on_body_, nullptr)(std::move(piece));
}

void ServerCallImpl::OpenHandler(std::string_view path) {
  ++session_.context_.metrics.calls_opened;
  if (session_.context_.grpc != nullptr) handler_ = session_.context_.grpc->Open(path, *this);
  session_.whereabouts_.Note(preferred_);
  if (handler_ != nullptr) {
    method_ = &session_.MetricsOf(path);
    ++method_->started;
    began_ns_ = Reactor::CoarseNowNs();
    if (state_.finished) CountEnd(status_.code());
  }
  if (handler_ != nullptr || state_.finished) return;
  const std::size_t slash = path.rfind('/');
  if (path.empty() || path[0] != '/' || slash == 0) {
    return Finish({StatusCode::kUnimplemented, "malformed method name: \"" + std::string(path) + "\""});
  }
  const std::string service(path.substr(1, slash - 1));
  const bool known = session_.context_.grpc != nullptr && session_.context_.grpc->HasService(service);
  Finish({StatusCode::kUnimplemented,
          known ? "unknown method " + std::string(path.substr(slash + 1)) + " for service " + service
                : "unknown service " + service});
}

void ServerCallImpl::Wait() {
  waiting_ = std::make_unique<Waiting>();
  ++session_.held_calls_;
  Queue();
}

bool ServerCallImpl::HasRoom(AnswerSize size) const {
  return !session_.over_output_cap() && (size == AnswerSize::kSmall || !session_.over_total_cap());
}

void ServerCallImpl::WhenRoom(AnswerSize size, std::function<void()> start) {
  if (state_.finished || session_.closed()) return;
  if (reserved_ > 0) session_.Touch();  // Other calls may be waiting for what is released.
  Release();  // Otherwise the call could wait forever for capacity that it has reserved itself.
  if (HasRoom(size)) return start();
  start_ = std::move(start);
  start_size_ = size;
  request_.OnWaitingForClient();
  Queue();
}

bool ServerCallImpl::WhenDraining(std::function<void()>&& end) {
  end_wait_ = std::move(end);
  return !session_.ends_waits_;
}

void ServerCallImpl::EndWait() {
  if (end_wait_ && !state_.finished) std::exchange(end_wait_, nullptr)();
}

void ServerCallImpl::Queue() {
  session_.waiting_.push_back(id_);
  session_.AwaitRoom();
  ++session_.context_.metrics.output_over_cap;
}

void ServerCallImpl::Reserve(std::size_t bytes) {
  if (state_.finished || session_.closed()) return;
  reserved_ += bytes;
  session_.AddOutput(bytes);
}

void ServerCallImpl::Release() {
  session_.TakeOutput(std::exchange(reserved_, 0));
}

void ServerCallImpl::CountEnd(StatusCode code) {
  request_.Respond(code);
  if (method_ == nullptr) return;
  ++method_->ended.at(static_cast<std::size_t>(code));
  method_->times.Add(Reactor::CoarseNowNs() - began_ns_);
  method_ = nullptr;
}

void ServerCallImpl::Consume(std::size_t bytes) {
  nghttp2_session_consume_connection(session_.session(), bytes);
}

void ServerCallImpl::UpdateWindow() {
  if (state_.in_last_frame && !session_.pacer_.throttled()) return;      // The client needs no more window.
  const bool has_partial_body = state_.plain && reader_.buffered() > 0;  // Its size is not announced.
  if (has_partial_body && state_.streamed) return;  // The client must wait until the handler has read it.
  session_.pacer_.Update(session_.session(), id_,
                         has_partial_body ? session_.context_.limits.http1_body_bytes : reader_.announced());
}

void ServerCallImpl::OnData(std::string_view data, bool is_in_last_frame) {
  state_.in_last_frame = is_in_last_frame;
  if (state_.finished) {
    Consume(data.size());
    UpdateWindow();
    return;
  }
  if (waiting_ == nullptr && session_.holds_back_requests()) Wait();
  if (waiting_ != nullptr) {
    waiting_->input.append(data);
    return;
  }
  Consume(data.size());
  Dispatch(data);
}

void ServerCallImpl::Dispatch(std::string_view data) {
  const std::size_t before = reader_.buffered();
  const ServerLimits& limits = session_.context_.limits;
  const Status fed = state_.plain ? reader_.Keep(data, limits.http1_body_bytes)
                                  : reader_.Feed(data, limits.max_message_bytes, [this](std::string_view message) {
                                      if (method_ != nullptr) ++method_->messages_received;
                                      request_.AddInput(message.size());
                                      handler_->OnMessage(message);
                                      return !state_.finished;
                                    });
  session_.AddUnfinished(before, reader_.buffered());
  UpdateWindow();
  if (state_.finished) return;
  if (fed.code() == StatusCode::kResourceExhausted) CountRefusal(Limit::kRequestSize, peer());
  const int http_status = state_.plain ? 413 : 200;
  if (!fed.ok()) return End(http_status, fed);
  session_.ThrottleIfNeeded();
  if (reader_.buffered() > 0 && session_.over_unfinished_cap()) {
    CountRefusal(Limit::kPendingRequests, peer());
    End(http_status, Status::ResourceExhausted("too many bytes in unfinished messages of this connection"));
  }
  if (state_.streamed) DeliverBody();
}

void ServerCallImpl::OnRemoteEnd() {
  state_.remote_ended = true;
  if (state_.finished) return;
  if (waiting_ != nullptr) {
    // Held requests resume in the order in which they have arrived in full.
    std::vector<std::int32_t>& queue = session_.waiting_;
    const auto is_other_call = [this](std::int32_t id) { return id != id_; };
    if (!queue.empty() && is_other_call(queue.back())) std::ranges::stable_partition(queue, is_other_call);
    return;
  }
  if (state_.streamed) return DeliverBody();
  if (state_.plain) {
    session_.AddUnfinished(reader_.buffered(), 0);
    session_.pacer_.Forget(session_.session(), id_);
    handler_->OnMessage(reader_.Take());
  }
  if (reader_.buffered() > 0) return Finish(Status::Internal("unexpected EOF"));
  handler_->OnHalfClose();
}

bool ServerCallImpl::Resume() {
  if (start_) {
    if (!HasRoom(start_size_)) return false;
    const std::function<void()> start = std::exchange(start_, nullptr);
    if (!state_.finished) start();
    return true;
  }
  if (waiting_ == nullptr) return true;
  const std::unique_ptr<Waiting> waited = std::move(waiting_);
  --session_.held_calls_;
  Consume(waited->input.size());
  if (state_.finished) return true;
  if (handler_ == nullptr) OpenHandler(waited->path);
  if (!state_.finished) Dispatch(waited->input);
  if (state_.remote_ended) OnRemoteEnd();
  return true;
}

void ServerCallImpl::OnTimer() {
  if (session_.closed()) return;
  ++session_.context_.metrics.deadlines_exceeded;
  // An answer that is already partly on its way cannot get other trailers; the client knows its deadline as well.
  const bool unfinished_output = output_.size() > 0 || state_.in_message;
  DropOutput();
  Release();
  start_ = nullptr;
  if (state_.finished || unfinished_output) {
    Reset(NGHTTP2_CANCEL, StatusCode::kDeadlineExceeded);
  } else {
    Finish({StatusCode::kDeadlineExceeded, "context deadline exceeded"});
  }
  HandlerDone();
}

void ServerCallImpl::Reset(std::uint32_t http2_error, StatusCode counted_as) {
  nghttp2_submit_rst_stream(session_.session(), NGHTTP2_FLAG_NONE, id_, http2_error);
  state_.finished = state_.reset = true;
  CountEnd(counted_as);
  session_.Touch();
}

void ServerCallImpl::Send(std::string message) {
  if (state_.finished || session_.closed()) return;
  const std::size_t before = output_.size();
  BeginMessage(message.size());
  output_.Push(std::move(message));
  Submit(output_.size() - before);
}

void ServerCallImpl::SendPieces(std::vector<std::string> pieces) {
  if (state_.finished || session_.closed()) return;
  std::size_t size = 0;
  for (const std::string& piece : pieces) size += piece.size();
  const std::size_t before = output_.size();
  BeginMessage(size);
  for (std::string& piece : pieces) output_.Push(std::move(piece));
  Submit(output_.size() - before);
}

void ServerCallImpl::SendPart(std::string&& part, std::size_t bytes_after) {
  if (state_.finished || session_.closed()) return;
  const std::size_t before = output_.size();
  if (!state_.in_message) BeginMessage(part.size() + bytes_after);
  state_.in_message = bytes_after > 0;
  output_.Push(std::move(part));
  Submit(output_.size() - before);
}

[[gnu::flatten]] void ServerCallImpl::BeginMessage(std::size_t bytes) {
  if (method_ != nullptr) ++method_->messages_sent;
  output_.Push(MessagePrefix(bytes));
}

void ServerCallImpl::Abort(StatusCode counted_as) {
  if (state_.finished || session_.closed()) return;
  DropOutput();
  Release();
  Reset(NGHTTP2_INTERNAL_ERROR, counted_as);
}

void ServerCallImpl::Submit(std::size_t bytes) {
  request_.AddOutput(bytes);
  const std::size_t unreserved_bytes = bytes - std::min(bytes, reserved_);
  Release();
  const bool admitted = session_.AdmitUnreserved(unreserved_bytes);
  session_.AddOutput(bytes);
  if (!admitted) {
    // The request may have taken effect, and an error status could make the client repeat it.
    CountRefusal(Limit::kUnreadResponses, peer());
    return Abort(StatusCode::kResourceExhausted);
  }
  if (output_.size() > kCallQueueCapBytes && !state_.over_cap) {
    state_.over_cap = true;
    session_.want_writable_.push_back(id_);
    // By default nghttp2 sends all of a stream's data before that of later streams (RFC 9218), so a large response
    // would delay every later call of the connection. An incremental stream takes turns with the others.
    const nghttp2_extpri priority{NGHTTP2_EXTPRI_DEFAULT_URGENCY, /*inc=*/1};
    nghttp2_session_change_extpri_stream_priority(session_.session(), id_, &priority, /*ignore_client_signal=*/1);
  }
  if (!state_.responded) {
    const nghttp2_nv fields[] = {ConstantField(":status", "200"), ConstantField("content-type", "application/grpc")};
    Respond(fields, std::size(fields));
  } else if (state_.deferred) {
    state_.deferred = false;
    nghttp2_session_resume_data(session_.session(), id_);
  }
  session_.Touch();
}

void ServerCallImpl::Respond(const nghttp2_nv* fields, std::size_t count) {
  state_.responded = true;
  nghttp2_data_provider provider{};
  provider.source.ptr = this;
  provider.read_callback = [](nghttp2_session*, std::int32_t, std::uint8_t*, std::size_t length, std::uint32_t* flags,
                              nghttp2_data_source* source, void*) -> ssize_t {
    return static_cast<ServerCallImpl*>(source->ptr)->FillData(length, flags);
  };
  nghttp2_submit_response(session_.session(), id_, fields, count, &provider);
}

void ServerCallImpl::BeginPlain(const HttpResponse& head) {
  if (state_.finished || session_.closed()) return;
  if (!request_.outcome && head.status != 200) request_.outcome = OutcomeOfHttpStatus(head.status);
  const std::string status = std::to_string(head.status);
  std::vector<nghttp2_nv> fields = {CopiedField(":status", status)};
  if (!head.content_type.empty()) fields.push_back(CopiedField("content-type", head.content_type));
  for (const auto& [name, value] : head.headers) fields.push_back(AnyField(name, value));  // in lower case from here on
  Respond(fields.data(), fields.size());
  session_.Touch();
}

void ServerCallImpl::SendPlain(std::string bytes) {
  if (state_.finished || session_.closed()) return;
  const std::size_t size = bytes.size();
  output_.Push(std::move(bytes));
  Submit(size);
}

void ServerCallImpl::Finish(const Status& status) {
  End(200, status);
}

void ServerCallImpl::End(int http_status, const Status& status) {
  if (state_.finished || session_.closed()) return;
  if (state_.in_message) {
    Abort(status.code());
    return;
  }
  state_.finished = true;
  status_ = status;
  CountEnd(status.code());
  Release();
  session_.AddUnfinished(reader_.buffered(), 0);
  reader_.Clear();
  if (session_.pacer_.throttled() || state_.streamed) UpdateWindow();
  if (!state_.responded) {
    SubmitTrailersOnly(http_status);
  } else if (state_.deferred) {
    state_.deferred = false;
    nghttp2_session_resume_data(session_.session(), id_);
  }
  session_.Touch();
}

void ServerCallImpl::SubmitTrailersOnly(int http_status) {
  session_.StartStuckTimerIfIdle();  // Headers can fill the socket too, and AddOutput does not see them.
  state_.responded = true;
  const std::string http = std::to_string(http_status);
  const StatusFields status(status_, session_.context_.grpc);
  std::vector<nghttp2_nv> fields = {CopiedField(":status", http), ConstantField("content-type", "application/grpc")};
  if (status_.code() == StatusCode::kUnimplemented) fields.push_back(ConstantField("grpc-accept-encoding", "identity"));
  fields.insert(fields.end(), status.data(), status.data() + status.size());
  nghttp2_submit_response(session_.session(), id_, fields.data(), fields.size(), nullptr);
}

void ServerCallImpl::SubmitTrailers() {
  if (status_.ok()) {
    const nghttp2_nv ok = ConstantField("grpc-status", "0");
    nghttp2_submit_trailer(session_.session(), id_, &ok, 1);
    return;
  }
  const StatusFields status(status_, session_.context_.grpc);
  nghttp2_submit_trailer(session_.session(), id_, status.data(), status.size());
}

ssize_t ServerCallImpl::FillData(std::size_t max_bytes, std::uint32_t* flags) {
  if (output_.size() == 0 && !state_.finished) {
    state_.deferred = true;
    return NGHTTP2_ERR_DEFERRED;
  }
  const std::size_t length = std::min(max_bytes, output_.size());
  *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
  if (length == output_.size() && state_.finished) {
    *flags |= NGHTTP2_DATA_FLAG_EOF;
    if (state_.plain) return static_cast<ssize_t>(length);
    *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
    SubmitTrailers();
  }
  return static_cast<ssize_t>(length);
}

[[gnu::flatten]] void ServerCallImpl::WriteData(std::string& out, std::size_t length) {
  output_.PopInto(out, length);
  session_.TakeOutput(length);
  session_.excess_bytes_ -= std::min(length, session_.excess_bytes_);
}

void ServerCallImpl::DropOutput() {
  session_.TakeOutput(output_.size());
  output_.Clear();
}

void ServerCallImpl::OfferWritable() {
  state_.over_cap = false;
  if (!state_.finished && handler_ != nullptr) handler_->OnWritable();
}

// curl would show the reset and not the answer: the rest of a plain request is let pass.
void ServerCallImpl::OnTrailersSent() {
  if (state_.remote_ended || state_.plain) return;
  nghttp2_submit_rst_stream(session_.session(), NGHTTP2_FLAG_NONE, id_, NGHTTP2_NO_ERROR);
}

void ServerCallImpl::HandlerDone() {
  if (handler_ == nullptr) return;
  const std::unique_ptr<CallHandler> handler = std::move(handler_);
  handler->OnDone();
}

void ServerCallImpl::OnStreamClosed() {
  Disarm();
  state_.finished = true;
  CountEnd(StatusCode::kCancelled);  // unless it has ended before
  session_.AddUnfinished(reader_.buffered(), 0);
  reader_.Clear();
  DropOutput();
  Release();
  start_ = nullptr;
  if (waiting_ != nullptr && !session_.closed()) {
    nghttp2_session_consume_connection(session_.session(), waiting_->input.size());
  }
  if (std::exchange(waiting_, nullptr) != nullptr) --session_.held_calls_;
  HandlerDone();
  request_.End();
}

}  // namespace quorate::net
