#include "net/server/h2_exchange.h"

#include "net/server/request_accounting.h"
#include "net/server/server_call.h"

namespace quorate::net {

void H2Exchange::OnHalfClose() {
  DescribeHttpRequest(request_, call_.request());
  if (filtered_.refusal) return Respond(*filtered_.refusal);
  handler_ = service_.OpenHttp(request_, *this);
  if (handler_ != nullptr || ended_) return;
  service_.Handle(request_, [this, alive = std::weak_ptr<const bool>(alive_)](HttpResponse response) {
    if (!alive.expired()) Respond(std::move(response));
  });
}

void H2Exchange::Respond(HttpResponse response) {
  if (ended_ || begun_) return;
  response.headers.emplace_back("content-length", std::to_string(response.body.size()));
  Begin(response);
  Write(std::move(response.body));
  End();
}

void H2Exchange::Begin(const HttpResponse& head) {
  if (ended_ || begun_) return;
  begun_ = true;
  HttpResponse edited = head;
  if (filtered_.edit_headers) filtered_.edit_headers(&edited.headers);
  call_.BeginPlain(edited);
}

void H2Exchange::Write(std::string piece) {
  if (ended_ || !begun_ || piece.empty() || request_.method == "HEAD") return;
  call_.SendPlain(std::move(piece));
}

void H2Exchange::End() {
  if (ended_ || !begun_) return;
  ended_ = true;
  call_.Finish(Status::Ok());
}

void H2Exchange::Abort() {
  if (!std::exchange(ended_, true)) call_.Abort(StatusCode::kInternal);
}

void H2Exchange::ReadBody(BodyCallback&& then) {
  call_.ReadBody(std::move(then));
}

std::size_t H2Exchange::queued_bytes() const {
  return call_.queued_bytes();
}

bool H2Exchange::HasRoom(AnswerSize size) const {
  return call_.HasRoom(size);
}

void H2Exchange::WhenRoom(AnswerSize size, std::function<void()> start) {
  call_.WhenRoom(size, std::move(start));
}

void H2Exchange::Reserve(std::size_t bytes) {
  call_.Reserve(bytes);
}

const ConnectionOrigin* H2Exchange::entrance() const {
  return call_.entrance();
}

bool H2Exchange::WhenDraining(std::function<void()>&& end) {
  return call_.WhenDraining(std::move(end));
}

std::string H2Exchange::peer() const {
  return call_.peer();
}

requests::Request* H2Exchange::request() {
  return call_.request();
}

void H2Exchange::OnWritable() {
  if (handler_ != nullptr) handler_->OnWritable();
}

void H2Exchange::OnDone() {
  ended_ = true;
  const std::unique_ptr<HttpHandler> handler = std::move(handler_);
  if (handler != nullptr) handler->OnDone();
}

}  // namespace quorate::net
