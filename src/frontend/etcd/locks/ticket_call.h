// TicketCall is the base class of RPCs that receive one request and then wait, possibly for hours, for a lock ticket to
// change. The object lives as long as its handler or any of its callbacks, so that it can clean up after its client has
// disconnected.
//
// Not thread-safe: runs on the thread of its frontend.
#pragma once

#include <map>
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
  // Receives the result of AwaitUpdate, but only while the call is open.
  virtual void OnTicketUpdate(const coord::TicketState& state, Revision revision) = 0;
  // Called instead of OnTicketUpdate if the wait fails. Must end the call.
  virtual void OnAwaitFailed(const Status& status) { Finish(status); }
  virtual void OnClosed() {}          // Called once when the call ends, unless the service is gone.
  virtual void OnServerStopping() {}  // Called before a member that stops ends the call.

  // Wraps `task` in a callback that keeps this object alive, and that does nothing once the service is destroyed.
  template <class Task>
  auto Bind(Task task) {
    return [self = shared_from_this(), task = std::move(task)](const auto&... arguments) {
      if (!self->service_context_.expired()) task(arguments...);
    };
  }
  const Wiring& wiring() const { return service_context_.lock()->wiring; }
  bool open() const { return call_ != nullptr; }

  // The following methods require open().
  net::ServerCall& call() const { return *call_; }
  coord::RequestContext ClientContext() const;
  bool Parse(std::string_view message, google::protobuf::MessageLite* request);  // On failure, also ends the call.
  // Calls OnTicketUpdate when the ticket ends, or as coord::AwaitTicket describes for `or_grant` and `cursor`. A call
  // may await several tickets.
  void AwaitUpdate(const coord::RequestContext& context, const coord::TicketRef& name, bool or_grant,
                   std::optional<coord::AssignmentCursor> cursor = std::nullopt);
  // If `required` is set, a lasting loss of the leader fails the call. A partitioned member learns of no updates, so
  // the client should try another member.
  void SetRequireLeader(bool required);
  void Finish(const Status& status);

 private:
  class Handler;

  void OnNoLeader(const Status& status) override;
  void Close();

  const std::weak_ptr<const LocksService::Context> service_context_;
  net::ServerCall* call_;                              // Null once the call has ended.
  const std::shared_ptr<CallAuth> auth_;               // Null for an anonymous caller.
  std::map<std::uint64_t, coord::TicketId> awaiting_;  // By listener.
};

}  // namespace quorate::frontend::etcd
