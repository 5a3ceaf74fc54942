#include "frontend/etcd/locks/locks_service.h"

#include <utility>

#include "frontend/etcd/kv/convert.h"
#include "frontend/etcd/locks/acquire_call.h"
#include "frontend/etcd/locks/follow_partitions_call.h"
#include "frontend/etcd/locks/messages.h"

namespace quorate::frontend::etcd {
namespace {

template <class Wire, class Body>
void SendAs(coord::Backend& backend, const Body& body, Revision revision, const Reply& reply) {
  Wire wire;
  etcd::ToWire(body, &wire);
  FillHeader(backend, revision, wire.mutable_header());
  reply.Send(wire);
}

template <class Wire, class Response = coord::LocksChanged, class Body>
void ChangeLocks(coord::Backend& backend, Body body, const Reply& reply) {
  if (const Status validation = coord::ValidateCommand(body); !validation.ok()) return reply.Fail(validation);
  ProposeThen(backend, std::move(body), reply, [&backend, reply](const coord::CommandOutcome& outcome) {
    SendAs<Wire>(backend, std::get<Response>(outcome.body), outcome.revision, reply);
  });
}

template <class Wire, class Body>
void ReadLocks(coord::Backend& backend, coord::Query query, net::AnswerSize size, const Reply& reply) {
  WhenReadable(backend, /*serializable=*/false, size, reply, [&backend, reply, query = std::move(query)]() mutable {
    ReadThen<Body>(backend, std::move(query), reply, [&backend, reply](const Body& body, Revision revision) {
      SendAs<Wire>(backend, body, revision, reply);
    });
  });
}

class AwaitEndCall final : public TicketCall {
 public:
  using TicketCall::TicketCall;

 private:
  static constexpr int kOtherTicketsMax = 999;

  // Waits for a read barrier first, because on a lagging member a new ticket looks like one that has ended.
  void OnRequest(std::string_view message) override {
    v1::TicketRequest wire;
    if (!Parse(message, &wire)) return;
    if (wire.others_size() > kOtherTicketsMax) {
      Finish(Status::InvalidArgument("quorate: one call can await at most 1,000 tickets"));
      return;
    }
    std::vector<coord::TicketRef> tickets{FromWire(wire)};
    for (const v1::TicketName& other : wire.others())
      tickets.push_back({.lock = other.name(), .ticket = other.ticket()});
    wiring().backend.ReadBarrier(ClientContext(), Bind([this, tickets = std::move(tickets)](const Status& status) {
                                   if (!open()) return;
                                   if (!status.ok()) return Finish(status);
                                   SetRequireLeader(true);
                                   for (const coord::TicketRef& ticket : tickets) {
                                     if (open()) AwaitUpdate(ClientContext(), ticket, /*or_grant=*/false);
                                   }
                                 }));
  }
  void OnTicketUpdate(const coord::TicketState& state, Revision revision) override {
    v1::AwaitEndResponse wire;
    wire.set_why(state.end_status.message());
    wire.set_ticket(state.ticket.id);
    FillHeader(wiring().backend, revision, wire.mutable_header());
    call().Send(wire.SerializeAsString());
    Finish({});
  }
};

}  // namespace

std::unique_ptr<net::CallHandler> LocksService::OpenAcquire(net::ServerCall& call,
                                                            const std::shared_ptr<CallAuth>& auth) {
  return TicketCall::MakeHandler(
      std::make_shared<AcquireCall>(context_, call, auth, AcquireCall::Lifetime::kUntilGranted));
}
std::unique_ptr<net::CallHandler> LocksService::OpenHold(net::ServerCall& call, const std::shared_ptr<CallAuth>& auth) {
  return TicketCall::MakeHandler(
      std::make_shared<AcquireCall>(context_, call, auth, AcquireCall::Lifetime::kWhileHeld));
}
std::unique_ptr<net::CallHandler> LocksService::OpenAwaitEnd(net::ServerCall& call,
                                                             const std::shared_ptr<CallAuth>& auth) {
  return TicketCall::MakeHandler(std::make_shared<AwaitEndCall>(context_, call, auth));
}
std::unique_ptr<net::CallHandler> LocksService::OpenFollowPartitions(net::ServerCall& call,
                                                                     const std::shared_ptr<CallAuth>& auth) {
  return TicketCall::MakeHandler(std::make_shared<FollowPartitionsCall>(context_, call, auth));
}

void LocksService::Renew(std::string_view message, const Reply& reply) {
  v1::TicketRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  ChangeLocks<v1::TicketResponse, coord::TicketState>(backend(), coord::RenewLock{FromWire(wire)}, reply);
}

void LocksService::Release(std::string_view message, const Reply& reply) {
  v1::TicketRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  ChangeLocks<v1::ReleaseResponse>(backend(), coord::ReleaseLock{FromWire(wire)}, reply);
}

void LocksService::ReleasePartitions(std::string_view message, const Reply& reply) {
  v1::ReleasePartitionsRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  ChangeLocks<v1::ReleaseResponse>(backend(), FromWire(wire), reply);
}

void LocksService::Guard(std::string_view message, const Reply& reply) {
  v1::GuardRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  ChangeLocks<v1::GuardResponse>(backend(), coord::AddGuard{wire.name(), wire.prefix()}, reply);
}

void LocksService::Unguard(std::string_view message, const Reply& reply) {
  v1::GuardRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  ChangeLocks<v1::GuardResponse>(backend(), coord::RemoveGuard{wire.name(), wire.prefix(), wire.who(), wire.why()},
                                 reply);
}

void LocksService::Break(std::string_view message, const Reply& reply) {
  v1::BreakRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  ChangeLocks<v1::BreakResponse>(backend(), coord::BreakLock{wire.name(), wire.ticket(), wire.who(), wire.why()},
                                 reply);
}

void LocksService::Check(std::string_view message, const Reply& reply) {
  v1::CheckRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  ReadLocks<v1::CheckResponse, coord::TokenInfo>(backend(), coord::TokenQuery{wire.name(), wire.token()},
                                                 net::AnswerSize::kSmall, reply);
}

void LocksService::List(std::string_view message, const Reply& reply) {
  v1::ListLocksRequest wire;
  if (!ParseRequest(message, &wire, reply)) return;
  ReadLocks<v1::ListLocksResponse, coord::LockList>(backend(), FromWire(wire), net::AnswerSize::kLarge, reply);
}

}  // namespace quorate::frontend::etcd
