#include "frontend/etcd/locks/ticket_call.h"

#include <google/protobuf/message_lite.h>

#include "frontend/etcd/common/errors.h"

namespace quorate::frontend::etcd {

class TicketCall::Handler final : public net::CallHandler {
 public:
  explicit Handler(std::shared_ptr<TicketCall> call) : call_(std::move(call)) {}
  ~Handler() override { call_->Close(); }

  void OnMessage(std::string_view message) override {
    if (!std::exchange(request_received_, true)) call_->OnRequest(message);
  }
  void OnHalfClose() override {
    if (!std::exchange(request_received_, true)) call_->Finish(MissingRequest());
  }
  void OnDone() override { call_->Close(); }

 private:
  const std::shared_ptr<TicketCall> call_;
  bool request_received_ = false;
};

std::unique_ptr<net::CallHandler> TicketCall::MakeHandler(std::shared_ptr<TicketCall> call) {
  return std::make_unique<Handler>(std::move(call));
}

coord::RequestContext TicketCall::ClientContext() const {
  // The RPC's deadline is left out, because it limits the wait for the lock. A proposal should time out sooner than a
  // long deadline, and its outcome is still needed after a short one.
  coord::RequestContext context;
  if (auth_ != nullptr) context.who = auth_->GetCredential();
  return context;
}

bool TicketCall::Parse(std::string_view message, google::protobuf::MessageLite* request) {
  if (request->ParseFromArray(message.data(), static_cast<int>(message.size()))) return true;
  Finish(MalformedRequest(request->GetTypeName()));
  return false;
}

void TicketCall::AwaitUpdate(const coord::RequestContext& context, const coord::TicketRef& name, bool or_grant,
                             std::optional<coord::AssignmentCursor> cursor) {
  const auto stop = Bind([this] {
    OnServerStopping();
    if (open()) Finish(ServerStopped());
  });
  if (!call_->WhenDraining(stop)) return stop();
  const std::uint64_t listener = wiring().random.Next();
  awaiting_[listener] = name.ticket;
  wiring().backend.Read(context, coord::AwaitTicket{name.lock, name.ticket, or_grant, listener, cursor},
                        Bind([this, listener, ticket = name.ticket](const Result<coord::Answer>& update) {
                          awaiting_.erase(listener);
                          if (!open()) return;
                          if (!update.ok()) return OnAwaitFailed(update.status());
                          auto state = std::get<coord::TicketState>(update->body);
                          state.ticket.id = ticket;  // The state of an ended ticket does not name it.
                          OnTicketUpdate(state, update->revision);
                        }));
}

void TicketCall::SetRequireLeader(bool required) {
  LeaderMonitor& monitor = service_context_.lock()->leader_monitor;
  if (required) {
    monitor.Add(this, /*requires_leader=*/true);
  } else {
    monitor.Remove(this);
  }
}

void TicketCall::OnNoLeader(const Status& status) {
  if (open()) Finish(status);
}

void TicketCall::Finish(const Status& status) {
  FinishCall(*call_, status);
  Close();
}

void TicketCall::Close() {
  if (std::exchange(call_, nullptr) == nullptr || service_context_.expired()) return;
  SetRequireLeader(false);
  // The cancellation is posted, because calls also end while the backend is being destroyed.
  for (const auto& [listener, ticket] : awaiting_) {
    const coord::CancelAwaitTicket stop{ticket, listener};
    wiring().executor.Post(Bind([this, stop] { wiring().backend.Read({}, stop, [](const auto&) {}); }));
  }
  OnClosed();
}

}  // namespace quorate::frontend::etcd
