#include "net/server/h1_exchange.h"

#include <algorithm>
#include <boost/beast/http/status.hpp>
#include <string_view>
#include <utility>

#include "base/hex.h"
#include "net/http/grpc_server.h"
#include "net/server/h1_server_session.h"
#include "net/server/request_accounting.h"

namespace quorate::net {
namespace {

namespace http = boost::beast::http;

std::string ChunkHead(std::size_t length) {
  return Hex(length) + "\r\n";
}

}  // namespace

[[gnu::flatten]] std::string FormatHead(const HttpResponse& response, H1Head how) {
  std::string head;
  head.reserve(255);
  head.append("HTTP/1.1 ").append(std::to_string(response.status)).append(" ");
  head += std::string_view(http::obsolete_reason(static_cast<http::status>(response.status)));
  const auto add = [&head](std::string_view name, std::string_view value) {
    head.append("\r\n").append(name).append(": ").append(value);
  };
  if (!response.content_type.empty()) add("Content-Type", response.content_type);
  for (const auto& [name, value] : response.headers) add(name, value);
  if (how.chunked) add("Transfer-Encoding", "chunked");
  if (how.length.has_value()) add("Content-Length", std::to_string(*how.length));
  if (!how.keep_alive) add("Connection", "close");
  if (how.keep_alive && how.http10) add("Connection", "keep-alive");
  head += "\r\n\r\n";
  return head;
}

H1Exchange::H1Exchange(H1ServerSession& session, bool http10, bool head_only)
    : session_(session), http10_(http10), head_only_(head_only) {
  request_.Begin(session.client());
}

H1Exchange::~H1Exchange() {
  ReleaseSharedBody();
  session_.TakeOutput(held_bytes());
}

void H1Exchange::Run(HttpService& service, HttpRequest request) {
  handler_ = service.OpenHttp(request, *this);
  if (handler_ == nullptr && !ended_) {
    service.Handle(request, [weak = session_.weak_from_this()](HttpResponse response) {
      const auto session = weak.lock();
      if (session != nullptr) session->Respond(std::move(response));
    });
  }
}

void H1Exchange::Push(std::string bytes) {
  Release();
  session_.AddOutput(bytes.size());
  request_.AddOutput(bytes.size());
  output_.Push(std::move(bytes));
  if (output_.size() > kCallQueueCapBytes) over_cap_ = true;
  session_.Touch();
}

std::string H1Exchange::EndWithHead(HttpResponse& response, std::size_t body_bytes) {
  ended_ = true;
  if (edit_headers_) edit_headers_(&response.headers);
  return FormatHead(response, {.keep_alive = session_.keep_alive(), .http10 = http10_, .length = body_bytes});
}

void H1Exchange::RespondWithShared(HttpResponse head, const std::shared_ptr<const SharedBody>& body) {
  if (ended_ || begun_) return;
  Push(EndWithHead(head, body->bytes.size()));
  if (!head_only_) {
    shared_body_ = body;
    shared_rest_ = body->bytes;
    if (body->senders++ == 0) session_.AddOutput(body->bytes.size());
    request_.AddOutput(body->bytes.size());
  }
  request_.Respond(OutcomeOfHttpStatus(head.status));
}

void H1Exchange::ReleaseSharedBody() {
  shared_rest_ = {};
  const std::shared_ptr<const SharedBody> body = std::move(shared_body_);
  if (body != nullptr && --body->senders == 0) session_.TakeOutput(body->bytes.size());
}

void H1Exchange::Respond(HttpResponse response) {
  if (ended_ || begun_) return;
  std::string head = EndWithHead(response, response.body.size());
  if (head_only_) response.body.clear();

  if (response.body.size() <= head.capacity() - head.size()) {
    Push(std::move(head.append(response.body)));
  } else {
    Push(std::move(head));
    Push(std::move(response.body));
  }
  request_.Respond(OutcomeOfHttpStatus(response.status));
}

void H1Exchange::Begin(const HttpResponse& head) {
  if (ended_ || begun_) return;
  begun_ = true;
  chunked_ = !http10_;
  if (http10_) session_.CloseAfterAnswer();
  HttpResponse edited = head;
  if (edit_headers_) edit_headers_(&edited.headers);
  Push(FormatHead(edited, {.keep_alive = session_.keep_alive(), .chunked = chunked_}));
}

void H1Exchange::Write(std::string piece) {
  if (ended_ || !begun_ || piece.empty() || head_only_) return;
  if (!chunked_) return Push(std::move(piece));
  Push(ChunkHead(piece.size()));
  piece += "\r\n";
  Push(std::move(piece));
}

void H1Exchange::End() {
  if (ended_ || !begun_) return;
  ended_ = true;
  if (chunked_ && !head_only_) Push("0\r\n\r\n");
  request_.Respond(StatusCode::kOk);
  session_.Touch();
}

void H1Exchange::Abort() {
  chunked_ = false;  // The connection closes without the last chunk.
  session_.CloseAfterAnswer();
  End();
}

void H1Exchange::ReadBody(BodyCallback&& then) {
  session_.ReadBody(std::move(then));
}

bool H1Exchange::HasRoom(AnswerSize size) const {
  return session_.HasRoom(size);
}

void H1Exchange::WhenRoom(AnswerSize size, std::function<void()> start) {
  if (ended_) return;
  Release();  // Otherwise the request could wait forever for capacity that it has reserved itself.
  if (HasRoom(size)) return start();
  start_ = std::move(start);
  start_size_ = size;
  request_.OnWaitingForClient();
  session_.Starve();
}

void H1Exchange::Reserve(std::size_t bytes) {
  if (ended_) return;
  reserved_ += bytes;
  session_.AddOutput(bytes);
}

void H1Exchange::Release() {
  session_.TakeOutput(std::exchange(reserved_, 0));
}

const ConnectionOrigin* H1Exchange::entrance() const {
  return session_.entrance();
}

bool H1Exchange::WhenDraining(std::function<void()>&& end) {
  end_wait_ = std::move(end);
  return !session_.ends_waits();
}

void H1Exchange::EndWait() {
  if (end_wait_ && !ended_) std::exchange(end_wait_, nullptr)();
}

std::string H1Exchange::peer() const {
  return session_.peer();
}

void H1Exchange::PopInto(std::string& out, std::size_t count) {
  const std::size_t own = std::min(count, output_.size());
  output_.PopInto(out, own);
  session_.TakeOutput(own);

  out.append(shared_rest_.substr(0, count - own));
  shared_rest_.remove_prefix(count - own);
  if (shared_rest_.empty()) ReleaseSharedBody();
}

void H1Exchange::AfterWrite() {
  if (ended_) start_ = nullptr;  // The request was answered while it waited, for example at its deadline.
  if (start_ && HasRoom(start_size_)) {
    std::exchange(start_, nullptr)();
  } else if (start_) {
    session_.Starve();
  }
  if (over_cap_ && output_.size() < kCallQueueCapBytes / 2) {
    over_cap_ = false;
    if (handler_ != nullptr && !ended_) handler_->OnWritable();
  }
}

void H1Exchange::Done() {
  start_ = nullptr;
  ended_ = true;
  Release();
  const std::unique_ptr<HttpHandler> handler = std::move(handler_);
  if (handler != nullptr) handler->OnDone();
  request_.End();
}

}  // namespace quorate::net
