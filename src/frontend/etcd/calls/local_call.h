// LocalCall: a call of one of this server's own methods from within it, in the name of the client whose call needs it.
// It passes the same checks as one from outside.
//
// Used by the lock and election services. Thread rule: the reactor's thread. Invariants:
//  1. Nothing is delivered from inside a method of this class: answers come from the executor, in order.
//  2. Destroying it ends the call; nothing is delivered after that. It may be destroyed from inside a delivery.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/result.h"
#include "env/executor.h"
#include "net/http/grpc_server.h"

namespace google::protobuf {
class MessageLite;
}

namespace quorate::frontend::etcd {

using OpenCall = std::function<std::unique_ptr<net::CallHandler>(std::string_view path, net::ServerCall& call)>;

// Who a call is made for; outlives that client's own call.
class Caller {
 public:
  explicit Caller(const net::ServerCall& call);
  std::optional<std::string> metadata(std::string_view lower_case_name) const;
  const std::string& certificate_name() const { return certificate_name_; }
  const std::string& peer() const { return peer_; }

 private:
  net::HttpHeaders metadata_;
  std::string certificate_name_;
  std::string peer_;
};

class LocalCall final : public net::ServerCall {
 public:
  struct Events {
    std::function<void(const std::string& message)> on_message;
    std::function<void(const Status& status)> on_end;
  };
  LocalCall(env::Executor& executor, const OpenCall& open, std::shared_ptr<const Caller> caller, std::string_view path,
            Events events);
  ~LocalCall() override;
  LocalCall(const LocalCall&) = delete;
  LocalCall& operator=(const LocalCall&) = delete;

  // Not from inside a delivery of the call's own handler.
  void Ask(const google::protobuf::MessageLite& request);
  void HalfClose();

  void Send(std::string message) override;
  void Finish(const Status& status) override;
  std::size_t queued_bytes() const override { return inbox_bytes_; }
  bool HasRoom(net::AnswerSize) const override { return true; }
  void WhenRoom(net::AnswerSize, std::function<void()> start) override { start(); }
  void Reserve(std::size_t) override {}
  std::optional<std::string> metadata(std::string_view lower_case_name) const override {
    return caller_->metadata(lower_case_name);
  }
  std::uint64_t deadline_ns() const override { return 0; }
  std::string peer() const override { return caller_->peer(); }
  std::string certificate_name() const override { return caller_->certificate_name(); }

 private:
  void Schedule();
  void Deliver();
  void HandlerDone();

  env::Executor& executor_;
  const std::shared_ptr<const Caller> caller_;
  const std::shared_ptr<const Events> events_;
  std::unique_ptr<net::CallHandler> handler_;
  std::deque<std::string> inbox_;
  std::size_t inbox_bytes_ = 0;
  std::optional<Status> end_;
  bool scheduled_ = false;
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::frontend::etcd
