// H2Exchange: one request of an HTTP/2 connection that is no gRPC call, between the call and the HttpService. curl,
// Prometheus and browsers choose HTTP/2 where TLS offers it. Private to net/.
//
// Made by ServerCallImpl, whose handler it is, and which queues, counts and sends. Thread rule: the reactor's thread.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "net/http/grpc_server.h"
#include "net/http/http_filter.h"
#include "net/http/http_server.h"

namespace quorate::net {

class ServerCallImpl;

class H2Exchange final : public HttpExchange, public CallHandler {
 public:
  H2Exchange(ServerCallImpl& call, HttpService& service, HttpRequest request, HttpFilterResult filtered)
      : call_(call), service_(service), request_(std::move(request)), filtered_(std::move(filtered)) {}

  void Respond(HttpResponse response) override;
  void Begin(const HttpResponse& head) override;
  void Write(std::string piece) override;
  void End() override;
  void Abort() override;
  void ReadBody(BodyCallback&& then) override;
  std::size_t queued_bytes() const override;
  bool HasRoom(AnswerSize size) const override;
  void WhenRoom(AnswerSize size, std::function<void()> start) override;
  void Reserve(std::size_t bytes) override;
  std::string peer() const override;
  requests::Request* request() override;
  const ConnectionOrigin* entrance() const override;
  bool WhenDraining(std::function<void()>&& end) override;

  void OnMessage(std::string_view body) override { request_.body.assign(body); }  // the whole of it
  void OnHalfClose() override;
  void OnWritable() override;
  void OnDone() override;

 private:
  ServerCallImpl& call_;
  HttpService& service_;
  HttpRequest request_;
  const HttpFilterResult filtered_;
  std::unique_ptr<HttpHandler> handler_;
  bool begun_ = false;
  bool ended_ = false;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);  // HttpService::Handle may answer too late
};

}  // namespace quorate::net
