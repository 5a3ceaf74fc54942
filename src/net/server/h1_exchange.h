// H1Exchange: one request of an HTTP/1.1 connection that a handler answers, between the session and the handler.
// Private to net/.
//
// Made by H1ServerSession, which writes what is queued here to its socket. WebSocketExchange is the other kind. Thread
// rule: the reactor's thread. Invariant: what is queued and reserved is counted in ServerMetrics::output_bytes until it
// is taken or dropped.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "net/byte_queue.h"
#include "net/http/http_filter.h"
#include "net/http/http_server.h"
#include "requests/request.h"

namespace quorate::net {

class H1ServerSession;

// Status line and headers. A body whose length is not known comes in chunks, or (HTTP/1.0) ends with the connection.
struct H1Head {
  bool keep_alive = true;
  bool http10 = false;  // whose clients take a connection for closed unless they are told otherwise
  bool chunked = false;
  std::optional<std::size_t> length = std::nullopt;
};
std::string FormatHead(const HttpResponse& response, H1Head how);

class H1Exchange : public HttpExchange {
 public:
  H1Exchange(H1ServerSession& session, bool http10, bool head_only);
  ~H1Exchange() override;

  void Respond(HttpResponse response) override;
  void RespondWithShared(HttpResponse head, const std::shared_ptr<const SharedBody>& body) override;
  void Begin(const HttpResponse& head) override;
  void Write(std::string piece) override;
  void End() override;
  void Abort() override;
  void ReadBody(BodyCallback&& then) override;
  std::size_t queued_bytes() const override { return output_.size() + shared_rest_.size(); }
  bool HasRoom(AnswerSize size) const override;
  void WhenRoom(AnswerSize size, std::function<void()> start) override;
  void Reserve(std::size_t bytes) override;
  std::string peer() const override;
  requests::Request* request() override { return &request_; }
  const ConnectionOrigin* entrance() const override;
  bool WhenDraining(std::function<void()>&& end) override;

  void EditHeadersWith(HttpHeaderEdit edit) { edit_headers_ = std::move(edit); }
  void Run(HttpService& service, HttpRequest request);
  bool ended() const { return ended_; }
  bool head_written() const { return begun_ || ended_; }
  void EndWait();  // Runs the callback of WhenDraining.
  bool cancellable() const { return handler_ != nullptr; }
  std::size_t held_bytes() const { return queued_bytes() + reserved_; }
  void PopInto(std::string& out, std::size_t count);
  void AfterWrite();  // from the loop: start what waited, offer room
  void Done();        // the handler's OnDone, unless it never had a handler or was told already

 protected:
  void Push(std::string bytes);
  void Receive(std::string_view body) {
    request_.AddInput(body.size());
    if (handler_ != nullptr) handler_->OnBody(body);
  }
  void MarkEnded() {
    ended_ = true;
    request_.Respond(StatusCode::kOk);
  }
  H1ServerSession& session() const { return session_; }

 private:
  std::string EndWithHead(HttpResponse& response, std::size_t body_bytes);
  void Release();
  void ReleaseSharedBody();

  H1ServerSession& session_;
  const bool http10_;
  const bool head_only_;
  requests::Request request_;  // Outlives the handler.
  std::unique_ptr<HttpHandler> handler_;
  HttpHeaderEdit edit_headers_;
  ByteQueue output_;
  std::shared_ptr<const SharedBody> shared_body_;  // Follows output_.
  std::string_view shared_rest_;                   // The part of shared_body_ that has not been taken.
  std::size_t reserved_ = 0;
  std::function<void()> start_;  // of WhenRoom, while it waits
  std::function<void()> end_wait_;
  AnswerSize start_size_ = AnswerSize::kSmall;
  bool begun_ = false;
  bool chunked_ = false;
  bool ended_ = false;
  bool over_cap_ = false;  // OnWritable is owed
};

}  // namespace quorate::net
