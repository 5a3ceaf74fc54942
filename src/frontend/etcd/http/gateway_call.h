// GatewayCall: one request of the JSON gateway, seen by its handler as a call like any other.
//
// Made by Gateway; the exchange's handler and the call in one. Thread rule: the reactor's thread. Invariants:
//  1. ServerCall's methods only write to the exchange; the handler is entered from Start, OnWritable, the deadline's
//  timer and OnDone.
//  2. Of a stream of requests no more is read than the client has taken answers to: while more than kCallQueueCapBytes
//  wait for it, the rest of the body waits as it came.
//  3. The handler is opened with the first request; of a body that goes on (a websocket's) with the line that has it.
//  No request is longer than a line.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "env/executor.h"
#include "frontend/etcd/calls/local_call.h"
#include "frontend/etcd/http/unknown_fields.h"
#include "net/http/grpc_server.h"
#include "net/http/http_server.h"

namespace google::protobuf {
class Message;
}

namespace quorate::frontend::etcd {

struct GatewayMethod {
  std::string grpc_path;                                // "/etcdserverpb.KV/Range"
  const google::protobuf::Message* request = nullptr;   // prototypes
  const google::protobuf::Message* response = nullptr;  // likewise
  bool takes_stream = false;
  bool gives_stream = false;
};

class GatewayCall final : public net::HttpHandler, public net::ServerCall {
 public:
  GatewayCall(const GatewayMethod& method, net::HttpRequest& request, net::HttpExchange& exchange,
              env::Executor& executor, const OpenCall& open)
      : method_(method),
        open_(open),
        goes_on_(request.goes_on),
        body_(std::move(request.body)),
        headers_(std::move(request.headers)),
        certificate_name_(std::move(request.certificate_name)),
        exchange_(exchange),
        executor_(executor) {}
  ~GatewayCall() override { CancelTimers(); }

  void Start();

  void OnBody(std::string_view line) override;
  void OnWritable() override;
  void OnDone() override;

  void Send(std::string message) override;
  void SendPart(std::string&& part, std::size_t bytes_after) override;
  bool CanSendParts() const override { return !goes_on_; }  // A websocket needs one message.
  void Finish(const Status& status) override;
  std::size_t queued_bytes() const override { return exchange_.queued_bytes(); }
  bool HasRoom(net::AnswerSize size) const override { return exchange_.HasRoom(size); }
  void WhenRoom(net::AnswerSize size, std::function<void()> start) override;
  void Reserve(std::size_t bytes) override;
  bool WhenDraining(std::function<void()>&& end) override { return exchange_.WhenDraining(std::move(end)); }
  std::optional<std::string> metadata(std::string_view lower_case_name) const override;
  std::uint64_t deadline_ns() const override { return deadline_ns_; }
  std::string peer() const override { return exchange_.peer(); }
  std::string certificate_name() const override { return certificate_name_; }
  const net::ConnectionOrigin* entrance() const override { return exchange_.entrance(); }
  requests::Request* request() override { return exchange_.request(); }

 private:
  Status SetDeadline();
  void ArmHeartbeat();
  void BeginResponse();
  void Open();
  // The next message of the body, encoded. Nothing: there is none, or (with `error`) it is malformed.
  std::optional<std::string> NextRequest(std::string* error);
  net::HttpResponse WithOwnHeaders(net::HttpResponse response) const;
  bool AppendAsJson(std::string message, std::string* json);  // Fails the call if it returns false.
  void Feed();
  void HalfClose();
  void Fail(const Status& status);
  void HandlerDone();
  void CancelTimers();

  const GatewayMethod& method_;
  const OpenCall& open_;
  const bool goes_on_;
  std::string body_;
  const net::HttpHeaders headers_;
  const std::string certificate_name_;
  net::HttpExchange& exchange_;
  env::Executor& executor_;
  std::unique_ptr<net::CallHandler> handler_;
  std::size_t read_ = 0;  // of the body
  std::optional<std::string> answer_;
  std::string open_list_;  // If the last part was a list that the next may continue, the text before its first element.
  UnknownFields unknown_fields_;
  std::uint64_t deadline_ns_ = 0;
  env::TimerId timer_ = 0;
  std::uint64_t heartbeat_ns_ = 0;  // Zero if the client wants no heartbeats.
  env::TimerId heartbeat_timer_ = 0;
  struct {
    bool begun = false;
    bool has_parts = false;  // A part of the answer was sent, so nothing else may be written.
    bool finished = false;
    bool half_closed = false;
  } state_;
};

inline constexpr std::string_view kSpaceMetadata = "quorate-space";
// Quorate's own, with or without the gateway's prefix; several are a list.
std::optional<std::string> OwnMetadata(const net::HttpHeaders& headers, std::string_view wanted);
net::HttpResponse ErrorResponse(const Status& status);

// What every answer on the client port has: etcd lets pages of any origin ask.
void AddCrossOriginHeaders(net::HttpResponse* response);
net::HttpResponse PlainText(int status, std::string text);

}  // namespace quorate::frontend::etcd
