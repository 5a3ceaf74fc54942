#include "net/server/h1_server_session.h"

#include <algorithm>
#include <boost/beast/http/status.hpp>
#include <iterator>
#include <optional>
#include <utility>

#include "base/limits/refusals.h"
#include "net/http/header_fields.h"
#include "net/server/request_accounting.h"

namespace quorate::net {

namespace {

constexpr std::size_t kWriteBytes = 64 * 1024;

}  // namespace

H1ServerSession::H1ServerSession(ServerContext& context, std::unique_ptr<Stream> stream)
    : ServerConnection(context.reactor, *stream), context_(context), stream_(std::move(stream)) {}
H1ServerSession::~H1ServerSession() = default;

void H1ServerSession::Start(std::string_view first_bytes) {
  Expect(context_.limits.http1_idle_timeout_ns);
  input_.assign(first_bytes);
  Parse();
  ArmRead();
}

void H1ServerSession::ArmRead() {
  if (flags_.closed || flags_.read_armed || flags_.heard_all) return;
  const bool enough = exchange_ != nullptr && input_.size() >= context_.limits.http1_header_bytes;
  if (websocket_ == nullptr ? enough : !websocket_->MayRead()) return;
  flags_.read_armed = true;
  stream_->WaitReadable(shared_from_this());
}

void H1ServerSession::OnReadable() {
  const auto self = shared_from_this();
  flags_.read_armed = false;
  if (flags_.closed) return;
  const std::span<char> buffer = context_.reactor.read_buffer();
  const IoResult got = stream_->Read(buffer);
  if (got.state == IoResult::State::kClosed) {
    // Who has said all that he wants to say still gets an answer that is on its way, unless it can be cancelled.
    const bool owes_answer = exchange_ != nullptr && (exchange_->ended() || !exchange_->cancellable());
    if (!owes_answer || websocket_ != nullptr || flags_.lingering) return Close();
    flags_.heard_all = true;
    return;
  }
  context_.metrics.bytes.received += got.bytes;
  if (!flags_.unread) {
    input_.append(buffer.data(), got.bytes);
    Parse();
  }
  ArmRead();
}

void H1ServerSession::Parse() {
  if (websocket_ != nullptr) return ReadWebSocket();
  if (on_body_) return DeliverBody();
  if (flags_.closed || exchange_ != nullptr || input_.empty()) return;
  const bool begins = parser_ == nullptr;
  if (begins) {
    parser_ =
        std::make_unique<H1Parser>(context_.limits.http1_header_bytes, context_.limits.http1_body_bytes, context_.http);
    flags_.continued = false;
  }
  input_.erase(0, parser_->Parse(input_));
  const bool goes_on = !parser_->complete() && !parser_->refusal().has_value();
  if (!HoldBody(goes_on ? parser_->request().body.size() : 0))
    return Refuse({503, "too many large bodies are arriving"}, parser_->request().method == "HEAD");
  if (parser_->refusal().has_value()) return Refuse(*parser_->refusal(), parser_->request().method == "HEAD");
  if (parser_->request().goes_on) return Dispatch(*parser_);
  if (parser_->complete()) return Dispatch(*std::exchange(parser_, nullptr));
  if (parser_->has_head()) {
    Continue();
    // A slow body gets the idle timeout: it is bounded, and each piece is progress.
    Expect(context_.limits.http1_idle_timeout_ns);
  } else if (!parser_->started() && input_.empty()) {
    parser_ = nullptr;  // old clients send an empty line after a body
    ExpectIdle(context_.limits.http1_idle_timeout_ns);
  } else if (begins) {
    Expect(context_.limits.header_timeout_ns);
  }
}

bool H1ServerSession::HoldBody(std::size_t bytes) {
  if (bytes == body_bytes_) return true;
  context_.metrics.unfinished_bytes += bytes - std::exchange(body_bytes_, bytes);  // modulo 2^64: it may be less
  return !context_.OverTotalUnfinished() || bytes <= context_.limits.max_unfinished_message_bytes;
}

// Clients that send a large body may ask first whether it is wanted.
void H1ServerSession::Continue() {
  if (flags_.continued || !parser_->expects_continue()) return;
  flags_.continued = true;
  constexpr std::string_view kContinue = "HTTP/1.1 100 Continue\r\n\r\n";
  const IoResult put = stream_->Write(kContinue);  // the socket is empty: nothing was said since the last request
  if (put.state == IoResult::State::kClosed) return Close();
  context_.metrics.bytes.sent += put.bytes;

  // An offloaded stream sends the line now, but confirms it only to the next Write.
  output_.assign(kContinue.substr(put.bytes));
}

void H1ServerSession::ReadBody(BodyCallback then) {
  on_body_ = std::move(then);
  Touch();
}

void H1ServerSession::DeliverBody() {
  if (exchange_->ended()) return;
  Continue();
  if (flags_.closed) return;
  input_.erase(0, parser_->Parse(input_));
  std::string piece = std::exchange(parser_->request().body, {});
  if (const auto& refusal = parser_->refusal()) {
    CountFault();
    exchange_->Respond({.status = refusal->status, .body = std::string(refusal->reason)});
  } else if (piece.empty() && !parser_->complete()) {
    Expect(context_.limits.http1_idle_timeout_ns);
  } else {
    Disarm();
    exchange_->request()->AddInput(piece.size());
    std::exchange(on_body_, nullptr)(std::move(piece));
  }
  ArmRead();
}

void H1ServerSession::Dispatch(H1Parser& parser) {
  Disarm();
  if (input_.empty()) std::string().swap(input_);  // The response may be due only in minutes.
  ++context_.metrics.http1_requests;
  HttpRequest request = std::move(parser.request());
  if (request.goes_on) parser.request() = {"", "", std::exchange(request.body, {}), {}, /*goes_on=*/true};
  flags_.keep_alive = flags_.keep_alive && parser.keep_alive() && !flags_.draining && !request.goes_on;
  exchange_ = std::make_unique<H1Exchange>(*this, parser.http10(), request.method == "HEAD");
  DescribeHttpRequest(request, exchange_->request());
  if (request.target == "*") return exchange_->Respond({.content_type = ""});  // OPTIONS: of the server as such
  if (context_.http == nullptr) return exchange_->Respond({.status = 404, .body = "404 page not found\n"});
  const std::string* host = FindHeader(request.headers, "host");
  if (host != nullptr && !IsCrossOrigin(request.headers, *host)) request.certificate_name = stream_->certificate_name();
  const ServerLimits& limits = context_.limits;
  HttpFilterResult filtered = limits.browsers.Filter(limits.http_filter, request, stream_->encrypted());
  exchange_->EditHeadersWith(std::move(filtered.edit_headers));
  if (filtered.refusal) return exchange_->Respond(*std::move(filtered.refusal));
  const bool websocket = !parser.http10() && AsksForWebSocket(request);
  if (!websocket || !OpenWebSocket(request)) exchange_->Run(*context_.http, std::move(request));
}

bool H1ServerSession::OpenWebSocket(HttpRequest& request) {
  std::optional<HttpHeaders> headers = context_.http->AcceptWebSocket(request);
  if (!headers.has_value()) return false;
  HttpResponse answer = ShakeHands(request);
  if (answer.status != 101) {
    exchange_->Respond(std::move(answer));
    return true;
  }
  std::move(headers->begin(), headers->end(), std::back_inserter(answer.headers));
  auto websocket = std::make_unique<WebSocketExchange>(*this, context_.limits.http1_body_bytes);
  websocket_ = websocket.get();
  exchange_->request()->Discard();
  DescribeHttpRequest(request, websocket_->request());
  exchange_ = std::move(websocket);
  flags_.keep_alive = false;
  websocket_->Greet(answer);
  request.method = "POST";
  request.goes_on = true;
  exchange_->Run(*context_.http, std::move(request));
  ReadWebSocket();
  return true;
}

void H1ServerSession::ReadWebSocket() {
  websocket_->Read(&input_);
  if (input_.empty()) std::string().swap(input_);
  if (websocket_->client_closed()) return Touch();
  if (flags_.write_armed || websocket_->ended()) return;  // the timer is for what has to leave
  if (input_.empty() && !websocket_->in_message()) return Disarm();
  Expect(context_.limits.http1_idle_timeout_ns);  // as a slow body
}

void H1ServerSession::Refuse(const H1Parser::Refusal& refusal, bool head_only) {
  CountFault();
  if (refusal.status == 413 || refusal.status == 414 || refusal.status == 431)
    CountRefusal(Limit::kRequestSize, peer());
  if (refusal.status == 503) CountRefusal(Limit::kPendingRequests, peer());
  Disarm();
  HoldBody(0);
  flags_.keep_alive = false;
  flags_.unread = true;
  std::string().swap(input_);
  exchange_ = std::make_unique<H1Exchange>(*this, false, head_only);
  const std::string status =
      std::to_string(refusal.status) + " " +
      std::string(boost::beast::http::obsolete_reason(static_cast<boost::beast::http::status>(refusal.status)));
  exchange_->Respond({.status = refusal.status, .body = status + ": " + std::string(refusal.reason) + "\n"});
  parser_ = nullptr;
}

void H1ServerSession::Respond(HttpResponse response) {
  if (!flags_.closed && exchange_ != nullptr) exchange_->Respond(std::move(response));
}

void H1ServerSession::AddOutput(std::size_t bytes) {
  if (exchange_ == nullptr || exchange_->held_bytes() == 0) taken_at_ns_ = Reactor::NowNs();
  context_.metrics.output_bytes += bytes;
  context_.OverTotalOutput();
}

void H1ServerSession::TakeOutput(std::size_t bytes) {
  if (bytes == 0) return;
  const bool was_over = context_.OverTotalOutput();
  context_.metrics.output_bytes -= bytes;
  if (!context_.OverTotalOutput() && was_over) context_.feed();
}

void H1ServerSession::CountUnsent(std::size_t bytes) {
  if (bytes == unsent_) return;
  const bool was_over = context_.OverTotalOutput();
  context_.metrics.bytes.unsent += bytes - std::exchange(unsent_, bytes);
  if (!context_.OverTotalOutput() && was_over) context_.feed();
}

bool H1ServerSession::HasRoom(AnswerSize size) const {
  const bool over_total = context_.OverTotalOutput();
  const std::size_t cap = over_total ? kLargeAnswerBytes : context_.limits.connection_output_bytes;
  const std::size_t held = output_.size() - output_sent_ + (exchange_ == nullptr ? 0 : exchange_->held_bytes());
  return held <= cap && (size == AnswerSize::kSmall || !over_total);
}

// An answer that is whole, as most are, may leave in one system call with those of other connections.
void H1ServerSession::FlushNow() {
  const bool whole = exchange_ != nullptr && websocket_ == nullptr && exchange_->ended() && output_.empty();
  if (!whole || exchange_->queued_bytes() == 0 || exchange_->queued_bytes() > kWriteBytes) return WriteOn();
  std::string& bytes = context_.reactor.write_buffer();
  bytes.clear();
  exchange_->PopInto(bytes, exchange_->queued_bytes());
  context_.reactor.Send(shared_from_this(), *stream_, bytes);
}

void H1ServerSession::OnSent(const IoResult& put, std::string_view bytes) {
  if (flags_.closed) return;
  context_.metrics.bytes.sent += put.bytes;
  if (put.state == IoResult::State::kClosed) return Close();
  output_.assign(bytes.substr(put.bytes));
  WriteOn();
}

void H1ServerSession::WriteOn() {
  const auto self = shared_from_this();
  if (flags_.closed || exchange_ == nullptr || flags_.lingering) return;
  while (!flags_.write_armed && !flags_.next) {
    if (!WriteSome()) return;
    exchange_->AfterWrite();
    if (flags_.closed) return;
    if (exchange_->queued_bytes() > 0) continue;
    if (exchange_->ended()) return Answered();
    if (on_body_) return DeliverBody();
    if (websocket_ == nullptr) return;
    ReadWebSocket();  // it may have waited for this
    return ArmRead();
  }
}

bool H1ServerSession::WriteSome() {
  for (;;) {
    if (output_sent_ == output_.size()) {
      output_.clear();
      output_sent_ = 0;
      const std::size_t more = std::min(kWriteBytes, exchange_->queued_bytes());
      if (more == 0) {
        std::string().swap(output_);
        CountUnsent(0);
        Disarm();
        return true;
      }
      exchange_->PopInto(output_, more);
    }
    const IoResult put = stream_->Write(std::string_view(output_).substr(output_sent_));
    context_.metrics.bytes.sent += put.bytes;
    output_sent_ += put.bytes;
    if (put.bytes > 0) taken_at_ns_ = Reactor::NowNs();
    if (put.state == IoResult::State::kClosed) {
      Close();
      return false;
    }
    if (output_sent_ < output_.size()) {
      CountUnsent(output_.size());
      Expect(context_.limits.http1_idle_timeout_ns);
      flags_.write_armed = true;
      stream_->WaitWritable(shared_from_this());
      return false;
    }
  }
}

void H1ServerSession::Answered() {
  exchange_->Done();
  if (websocket_ != nullptr && !websocket_->client_closed()) {
    // Closed at once, what the client is still saying would cost it what it has not read yet.
    ExpectIdle(context_.limits.header_timeout_ns);
    ReadWebSocket();
    return ArmRead();
  }
  if (!flags_.keep_alive || (flags_.heard_all && input_.empty())) return Leave();
  ExpectIdle(context_.limits.http1_idle_timeout_ns);
  if (input_.empty()) {
    exchange_ = nullptr;
    std::string().swap(input_);
    return ArmRead();
  }
  // The next request is looked at from the loop: an answer given at once must not recurse through a pipeline.
  flags_.next = true;
  stream_->WaitWritable(shared_from_this());
}

// Closed at once, what the client is still saying would cost it the answer.
void H1ServerSession::Leave() {
  const bool may_say_more = flags_.unread || !input_.empty() || (parser_ != nullptr && !parser_->complete());
  if (!may_say_more || !stream_->EndWrites()) return Close();
  flags_.unread = flags_.lingering = true;
  input_.clear();
  ExpectIdle(context_.limits.header_timeout_ns);
  ArmRead();
}

void H1ServerSession::OnWritable() {
  const auto self = shared_from_this();
  if (flags_.closed) return;
  if (!flags_.next) {
    flags_.write_armed = false;
    return WriteOn();
  }
  flags_.next = false;
  exchange_ = nullptr;
  Parse();
  if (flags_.heard_all && exchange_ == nullptr) return Close();  // half a request
  ArmRead();
}

void H1ServerSession::OnTimer() {
  Close();
}

// The connection closes after the next answer that can still say so. If it closed after an answer that has promised to
// keep it, the client's next request would be reset.
void H1ServerSession::Drain() {
  if (flags_.closed || flags_.draining) return;
  flags_.draining = true;
  if (exchange_ != nullptr && !exchange_->head_written()) flags_.keep_alive = false;
  if ((exchange_ == nullptr && parser_ == nullptr) || flags_.lingering) Expect(kDrainGraceNs);
}

void H1ServerSession::EndWaits() {
  flags_.ends_waits = true;
  if (exchange_ != nullptr) exchange_->EndWait();
}

void H1ServerSession::Abort() {
  Close();
}

void H1ServerSession::AbortIfStuck(std::uint64_t since_ns) {
  const bool holds = flags_.write_armed && output_sent_ < output_.size();
  if (holds && taken_at_ns_ < since_ns) {
    ++context_.metrics.stuck_closed;
    CountRefusal(Limit::kUnreadResponses, peer());
    Close();
  }
}

void H1ServerSession::Close() {
  if (flags_.closed) return;
  const auto self = shared_from_this();
  flags_.closed = true;
  Disarm();
  HoldBody(0);
  CountUnsent(0);
  stream_->Close();
  if (exchange_ != nullptr) exchange_->Done();
  exchange_ = nullptr;
  websocket_ = nullptr;
  on_body_ = nullptr;
  context_.forget(this);
}

}  // namespace quorate::net
