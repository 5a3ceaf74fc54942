// ServerCallImpl: one call of a server session, between nghttp2's stream and the frontend's handler: of gRPC, or a
// plain request, which an H2Exchange handles. Private to net/.
//
// The session's callbacks feed it; the handler answers through ServerCall. Thread rule: the reactor's thread.
// Invariants:
//  1. ServerCall's methods only queue and submit; they never call the handler and never delete the call.
//  2. Between FillData (which promises n bytes to nghttp2) and WriteData (which delivers them) the queue only grows.
#pragma once

#include <nghttp2/nghttp2.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "net/byte_queue.h"
#include "net/http/grpc.h"
#include "net/http/grpc_server.h"
#include "net/http/http_server.h"
#include "net/timer_wheel.h"
#include "requests/request.h"

namespace quorate::net {

class H2ServerSession;
struct MethodMetrics;

// The request headers being received. One per session, used again for every call: header blocks do not interleave.
struct RequestHead {
  std::string method;
  std::string path;
  std::string authority;
  std::string content_type;
  std::string encoding;
  std::string timeout;
  std::string user_agent;                                     // That of the first request that has one.
  std::vector<std::pair<std::string, std::string>> metadata;  // only names that net/ itself does not know
  std::size_t bytes = 0;                                      // as RFC 9113 section 6.5.2 counts them
  void Clear();
  // False: HTTP/2 forbids such a field (RFC 9113 section 8.2.1). Known ones are compared whole, so they need no look.
  bool Add(std::string_view name, std::string_view value, std::size_t max_bytes);
};

class ServerCallImpl final : public ServerCall, private Timer {
 public:
  ServerCallImpl(H2ServerSession& session, std::int32_t id) : session_(session), id_(id) {}

  void Send(std::string message) override;
  void SendPieces(std::vector<std::string> pieces) override;
  void SendPart(std::string&& part, std::size_t bytes_after) override;
  bool CanSendParts() const override { return true; }
  void Finish(const Status& status) override;
  // After a reset the queue counts as full, so that a streaming handler stops producing.
  std::size_t queued_bytes() const override { return state_.reset ? kCallQueueCapBytes + 1 : output_.size(); }
  bool HasRoom(AnswerSize size) const override;
  void WhenRoom(AnswerSize size, std::function<void()> start) override;
  void Reserve(std::size_t bytes) override;
  std::optional<std::string> metadata(std::string_view lower_case_name) const override;
  std::uint64_t deadline_ns() const override { return deadline_ns_; }
  std::string peer() const override;
  const ConnectionOrigin* entrance() const override;
  std::string certificate_name() const override;
  void Prefer(std::size_t listener) override { preferred_ = static_cast<std::uint16_t>(listener); }
  requests::Request* request() override { return &request_; }
  bool WhenDraining(std::function<void()>&& end) override;
  // For H2Exchange, before Finish: the answer's head, and bytes of its body.
  void BeginPlain(const HttpResponse& head);
  void SendPlain(std::string bytes);
  void ReadBody(BodyCallback then);
  void Abort(StatusCode counted_as);  // Discards the output, and resets the stream.

  void OnHeadersEnd(RequestHead& head);
  void OnData(std::string_view data, bool is_in_last_frame);
  void OnRemoteEnd();
  void OnStreamClosed();  // the handler's OnDone; the call is deleted by the session afterwards
  bool Resume();          // the connection's output has drained: go on with what waited; false: it goes on waiting
  void OfferWritable();
  void UpdateWindow();
  void EndWait();         // Runs the callback of WhenDraining.
  void OnTrailersSent();  // RST_STREAM(NO_ERROR) if the client is still sending
  ssize_t FillData(std::size_t max_bytes, std::uint32_t* flags);
  void WriteData(std::string& out, std::size_t length);
  std::int32_t id() const { return id_; }
  std::size_t slot = 0;  // in the session's list

 private:
  void OnTimer() override;
  Status CheckHead(const RequestHead& head, int* http_status);
  void OpenHandler(std::string_view path);
  void OpenPlain(RequestHead& head);
  void Dispatch(std::string_view data);
  void DeliverBody();
  void End(int http_status, const Status& status);  // the first only counts while nothing was answered
  void Reset(std::uint32_t http2_error, StatusCode counted_as);
  void SubmitTrailersOnly(int http_status);
  void SubmitTrailers();
  void Wait();
  void Queue();
  void BeginMessage(std::size_t bytes);
  void Submit(std::size_t bytes);  // so many were added to the output
  void Respond(const nghttp2_nv* fields, std::size_t count);
  void DropOutput();
  void Release();
  void CountEnd(StatusCode code);
  void Consume(std::size_t bytes);
  void HandlerDone();

  struct Waiting {
    std::string path;  // of a call that is not open yet
    std::string input;
  };

  H2ServerSession& session_;
  const std::int32_t id_;
  requests::Request request_;  // Outlives the handler.
  std::unique_ptr<CallHandler> handler_;
  MethodMetrics* method_ = nullptr;  // of a call that is begun, until it is counted as ended
  std::uint64_t began_ns_ = 0;       // of the same
  MessageReader reader_;
  ByteQueue output_;
  Status status_;
  std::uint64_t deadline_ns_ = 0;
  std::vector<std::pair<std::string, std::string>> metadata_;
  std::unique_ptr<Waiting> waiting_;  // set while the connection's output is over its cap
  std::function<void()> start_;       // of WhenRoom, while it waits
  std::function<void()> end_wait_;
  BodyCallback on_body_;
  AnswerSize start_size_ = AnswerSize::kSmall;
  std::uint16_t preferred_ = 0;
  std::size_t reserved_ = 0;
  struct {
    bool plain : 1 = false;       // no gRPC: an H2Exchange handles it
    bool streamed : 1 = false;    // The handler gets the body through ReadBody.
    bool responded : 1 = false;   // response headers are submitted
    bool deferred : 1 = false;    // nghttp2 waits for nghttp2_session_resume_data
    bool in_message : 1 = false;  // SendPart has yet to get the last part.
    bool finished : 1 = false;
    bool reset : 1 = false;
    bool in_last_frame : 1 = false;  // The client has begun the frame that ends its request.
    bool remote_ended : 1 = false;
    bool over_cap : 1 = false;  // OnWritable is owed
  } state_;
};

}  // namespace quorate::net
