// TicketCall: a call with one request that then waits for news of a ticket, for hours if need be.
//
// Made by LocksService. Thread rule: the reactor's thread. It lives as long as its handler or any of its callbacks, so
// that it can clear up behind a client that has gone.
#pragma once

#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "frontend/etcd/locks/locks_service.h"

namespace quorate::frontend::etcd {

class TicketCall : public std::enable_shared_from_this<TicketCall>, private LeaderDependent {
 public:
  TicketCall(std::weak_ptr<const LocksService::Context> service_context, net::ServerCall& call,
             std::shared_ptr<CallAuth> auth)
      : service_context_(std::move(service_context)), call_(&call), auth_(std::move(auth)) {}
  static std::unique_ptr<net::CallHandler> MakeHandler(std::shared_ptr<TicketCall> call);

 protected:
  virtual void OnRequest(std::string_view message) = 0;
  virtual void OnTicketUpdate(const coord::TicketState& state,
                              Revision revision) = 0;  // of Await, while the call is open
  virtual void OnClosed() {}                           // once, however the call has ended

  // `task` as a callback that keeps this alive, and does nothing once the service is gone.
  template <class Task>
  auto Bind(Task task) {
    return [self = shared_from_this(), task = std::move(task)](const auto&... arguments) {
      if (!self->service_context_.expired()) task(arguments...);
    };
  }
  const Wiring& wiring() const { return service_context_.lock()->wiring; }
  bool open() const { return call_ != nullptr; }

  // These REQUIRE open().
  net::ServerCall& call() const { return *call_; }
  coord::RequestContext ClientContext() const;
  bool Parse(std::string_view message, google::protobuf::MessageLite* request);  // false: the call has failed
  void AwaitUpdate(const coord::RequestContext& context, const coord::TicketRef& name, bool or_grant);
  // A member that is cut off hears no news: its client is to ask another.
  void SetRequireLeader(bool required);
  void Finish(const Status& status);

 private:
  class Handler;

  void OnNoLeader() override;
  void Close();

  const std::weak_ptr<const LocksService::Context> service_context_;
  net::ServerCall* call_;                 // null once it is over
  const std::shared_ptr<CallAuth> auth_;  // null: nobody
  std::optional<coord::CancelAwaitTicket> awaiting_;
};

}  // namespace quorate::frontend::etcd
