#include "spaces/forwarding/forwarding_server.h"

#include <algorithm>
#include <variant>

#include "base/check.h"
#include "base/time_units.h"
#include "coord/errors.h"
#include "worker/fast_path.h"

namespace quorate::spaces::forwarding {
namespace {

constexpr std::uint64_t kCallTimeoutMaxNs = kHour;
constexpr std::uint64_t kResponseIncluded = 0;  // Sent instead of the size of an oversized response.

}  // namespace

Status MalformedMessageError() {
  return Status::Internal("quorate: two nodes do not understand each other");
}

Status SnapshotInterruptedError() {
  return Status::Unavailable("quorate: the copy that this snapshot was read from is gone: begin again");
}

void ForwardingServer::Call::Send(std::string message) const {
  ForwardingServer* const target = *server;
  if (target != nullptr && target->channel_.LinkOf(node) == link)
    target->channel_.SendFromServer(node, std::move(message));
}

void ForwardingServer::Call::Reply(const Status& status, const std::string& body) const {
  if (*server != nullptr) Send(Encode(MessageType::kReply, id, (*server)->view(), status) + body);
}

void ForwardingServer::Call::Reply(const Result<coord::Answer>& result) const {
  result.ok() ? Reply(Status(), Encode(kResponseIncluded, *result)) : Reply(result.status());
}

// ---- subscribers

bool ForwardingServer::AcceptsFrom(NodeId node) const {
  return is_serving() && (!context_.draining || node == context_.space_context.self);
}

void ForwardingServer::OnMessage(NodeId node, MessageType type, std::uint64_t id, WireCodec& in) {
  CHECK(channel_.strand().IsOnCallingThread());
  if (type >= MessageType::kPropose) {
    Call call{self_, node, channel_.LinkOf(node), id};
    std::uint64_t remaining_ns = 0;
    if (in.Get(&call.min_index, &remaining_ns, &call.context)) {
      call.context.deadline_ns = context_.space_context.now_ns() + std::min(remaining_ns, kCallTimeoutMaxNs);
      OnCall(call, type, in);
    }
    if (!in.ok()) call.Reply(MalformedMessageError());
    return;
  }
  if (type == MessageType::kSubscribe) {
    if (!AcceptsFrom(node)) return channel_.SendFromServer(node, Encode(MessageType::kNotHere, kNoId));
    subscribers_.try_emplace(node, channel_, *replica_, node);
    return BroadcastView(view());
  }
  if (type == MessageType::kCancel) downloads_.erase({node, id});
  const auto subscriber = subscribers_.find(node);
  if (subscriber == subscribers_.end()) return;  // The node has already been sent kNotHere.
  if (type == MessageType::kWatch) subscriber->second.AddWatch(id, in);
  if (type == MessageType::kWatchAck) subscriber->second.OnWatchAck(id, in);
  if (type == MessageType::kCancel) subscriber->second.Cancel(id);
  if (type == MessageType::kUnsubscribe) subscribers_.erase(subscriber);
}

void ForwardingServer::OnNodeLost(NodeId node) {
  subscribers_.erase(node);
  std::erase_if(downloads_, [node](const auto& download) { return download.first.first == node; });
}

void ForwardingServer::OnDrained() {
  for (auto& [node, subscriber] : subscribers_) subscriber.OnDrained();
}

void ForwardingServer::UpdateWatchProgress() {
  for (auto& [node, subscriber] : subscribers_) subscriber.UpdateWatchProgress();
}

void ForwardingServer::DisconnectSubscribers() {
  UpdateWatchProgress();
  for (const auto& [node, subscriber] : subscribers_)
    channel_.SendFromServer(node, Encode(MessageType::kNotHere, kNoId));
  subscribers_.clear();
  for (const Proposal& proposal : std::exchange(queued_proposals_, {})) proposal.call.ReplyNotHere();
}

void ForwardingServer::SetReplica(Replica* replica) {
  DisconnectSubscribers();
  for (const auto& [key, download] : downloads_) {
    if (download.pending_call) download.pending_call->Reply(SnapshotInterruptedError());
  }
  downloads_.clear();
  broadcast_view_ = view();
  replica_ = replica;
}

coord::ClusterView ForwardingServer::view() const {
  if (replica_ == nullptr) return broadcast_view_;
  coord::ClusterView current = replica_->view();
  current.applied = std::max(current.applied, replica_->host().machine().applied());
  return current;
}

void ForwardingServer::BroadcastView(const coord::ClusterView& current) {
  broadcast_view_ = current;
  for (const auto& [node, subscriber] : subscribers_) {
    if (node != context_.space_context.self) channel_.SendFromServer(node, Encode(MessageType::kView, kNoId, current));
  }
}

void ForwardingServer::OnApplied() {
  if (!HasRemoteSubscribers()) return;
  const coord::ClusterView current = view();
  if (current.auth_enabled != broadcast_view_.auth_enabled || current.leader != broadcast_view_.leader)
    BroadcastView(current);
}

void ForwardingServer::Tick() {
  if (!is_serving()) return DisconnectSubscribers();
  const std::uint64_t now_ns = context_.space_context.now_ns();
  std::erase_if(queued_proposals_, [now_ns](const Proposal& proposal) {
    const bool expired = now_ns >= proposal.call.context.deadline_ns;
    if (expired) proposal.call.Reply(coord::errors::TooManyRequests());
    return expired;
  });
  if (waiting_for_quota_ && !channel_.strand().offloaded())
    ScheduleQuotaGrant();  // Offloaded spaces release quota without scheduling a grant.
  if (!HasRemoteSubscribers()) return;
  OnDrained();  // A busy queue can regain capacity without ever becoming empty.
  const coord::ClusterView current = view();
  if (current.leader != broadcast_view_.leader || current.applied != broadcast_view_.applied) BroadcastView(current);
}

bool ForwardingServer::idle() const {
  return self_.use_count() == 1 && !HasRemoteSubscribers() && downloads_.empty();
}

std::size_t ForwardingServer::held_count() const {
  std::size_t count = downloads_.size() + queued_proposals_.size();
  for (const auto& [node, subscriber] : subscribers_) count += subscriber.held_count();
  return count;
}

// ---- calls

void ForwardingServer::OnCall(const Call& call, MessageType type, WireCodec& in) {
  if (type == MessageType::kSnapshotChunk) return SendNextChunk(call, in);
  if (!AcceptsFrom(call.node) || !subscribers_.contains(call.node)) return call.ReplyNotHere();
  if (!channel_.HasCapacity(call.node)) return call.Reply(coord::errors::TooManyRequests());
  const auto reply = [call](const Status& status) { call.Reply(status); };
  switch (type) {
    case MessageType::kPropose:
      return Propose(call, in);
    case MessageType::kRead:
      return Read(call, in);
    case MessageType::kBarrier:
      return CatchUp(call, true, IfServing(call, [reply] { reply({}); }));
    case MessageType::kAdmit:
      if (auto right = coord::Privilege::kAdmin; in.Get(&right)) {
        const auto reply_with_user = [call](const coord::AuthResult& result) {
          call.Reply(result.status, result.user.empty() ? "" : Encode(result.user));
        };
        CatchUp(call, false, IfServing(call, [=, this] { backend().Admit(call.context, right, reply_with_user); }));
      }
      return;
    case MessageType::kMoveLeader:
      if (!replica_->is_leader()) return reply(coord::errors::NotLeader());
      if (NodeId to; in.Get(&to)) {
        to == context_.space_context.self ? reply({}) : replica_->MoveLeader(to, call.context.deadline_ns, reply);
      }
      return;
    case MessageType::kProgress:
      if (std::vector<std::uint64_t> ids; in.Get(&ids))
        call.Reply({}, Encode(subscribers_.at(call.node).Progress(ids)));
      return;
    default:
      in.Require(false);
  }
}

Done ForwardingServer::IfServing(const Call& call, std::function<void()> on_success) {
  return [this, call, on_success = std::move(on_success)](const Status& status) {
    if (*call.server == nullptr) return;
    if (!is_serving()) return call.ReplyNotHere();
    status.ok() ? on_success() : call.Reply(status);
  };
}

// The index that the sender has seen is committed, so a read barrier brings this replica at least that far.
void ForwardingServer::CatchUp(const Call& call, bool barrier, Done done) {
  if (!barrier && view().applied >= call.min_index) return done({});
  backend().ReadBarrier(call.context, std::move(done));
}

void ForwardingServer::Read(const Call& call, WireCodec& in) {
  bool barrier = false, if_small = false;
  coord::Query query;
  in(barrier, if_small, query);
  in.Require(!if_small || std::holds_alternative<coord::RangeQuery>(query) ||
             std::holds_alternative<coord::TxnQuery>(query));
  if (!in.ok()) return;
  if (auto* wait = std::get_if<coord::AwaitTicket>(&query)) return AwaitLockTicket(call, std::move(*wait));

  if (auto* range = std::get_if<coord::RangeQuery>(&query); range != nullptr && !in.in()->AtEnd()) {
    std::uint64_t pin_id = kNoId;
    if (!in.Get(&pin_id)) return;
    range->cursor = subscribers_.at(call.node).PinOwner(pin_id);
  }

  CatchUp(call, barrier, IfServing(call, [this, call, if_small, query = std::move(query)]() mutable {
            const std::uint64_t bytes =
                if_small ? worker::ResponseSizeEstimator(query).Estimate(backend(), call.context) : 0;
            if (bytes > worker::kSmallResponseBytes) return call.Reply({}, Encode(bytes));
            if (!std::holds_alternative<coord::LeaseQuery>(query)) return ReadNow(call, std::move(query));
            replica_->WithFreshClock(IfServing(call, [this, call, query] { ReadNow(call, query); }));
          }));
}

void ForwardingServer::ReadNow(const Call& call, coord::Query query) {
  const std::int64_t quota_bytes = replica_->quota_bytes();
  replica_->CountRead();
  backend().Read(call.context, std::move(query), [call, quota_bytes](Result<coord::Answer> result) {
    if (auto* status = result.ok() ? std::get_if<coord::StatusInfo>(&result->body) : nullptr) {
      status->quota_bytes = quota_bytes;
    }
    call.Reply(result);
  });
}

// The replica catches up first. Otherwise it could mistake a ticket that it has not applied yet for an ended ticket.
void ForwardingServer::AwaitLockTicket(const Call& call, coord::AwaitTicket query) {
  if (!subscribers_.at(call.node).RegisterWait(call.id, query.ticket)) return;
  CatchUp(call, false, [this, call, query = std::move(query)](const Status& status) {
    if (*call.server == nullptr || channel_.LinkOf(call.node) != call.link || !subscribers_.contains(call.node)) return;
    if (!status.ok()) return call.ReplyNotHere();
    subscribers_.at(call.node).AwaitLockTicket(call.id, call.context, query,
                                               [call](const auto& result) { call.Reply(result); });
  });
}

void ForwardingServer::SendNextChunk(const Call& call, WireCodec& in) {
  std::pair<NodeId, std::uint64_t> key(call.node, 0);
  std::optional<coord::SnapshotFormat> format;
  in(key.second, format);
  in.Require(!format || format == coord::SnapshotFormat::kOurs || format == coord::SnapshotFormat::kEtcd);
  if (!in.ok()) return;
  if (format && !downloads_.contains(key)) {
    if (!is_serving() || view().applied < call.min_index) return call.ReplyNotHere();
    Result<std::unique_ptr<coord::SnapshotDownload>> opened = backend().OpenSnapshot(*format);
    if (!opened.ok()) return call.Reply(opened.status());
    downloads_[key].file = *std::move(opened);
  }
  const auto found = downloads_.find(key);
  if (found == downloads_.end() || found->second.pending_call) return call.Reply(SnapshotInterruptedError());
  Download& download = found->second;
  download.pending_call = call;
  download.file->Next([&download](const Result<coord::SnapshotDownload::Piece>& chunk) {
    if (!chunk.ok()) return download.pending_call->Reply(chunk.status());
    download.pending_call->Reply({}, Encode(download.file->size_estimate_bytes(), chunk->bytes, chunk->last));
    if (!chunk->last) download.pending_call.reset();  // Requests after the last chunk are rejected.
  });
}

// ---- proposals

void ForwardingServer::Propose(const Call& call, WireCodec& in) {
  Proposal proposal{call, {}, kRequestOverheadBytes + in.in()->rest().size()};
  bool if_small = false;
  if (!in.Get(&if_small, &proposal.command)) return;
  if (if_small) {
    const Result<std::uint64_t> bytes = worker::EstimateResponseBytes(backend(), call.context, proposal.command.body);
    if (!bytes.ok()) return call.Reply(bytes.status());
    if (*bytes > worker::kSmallResponseBytes) return call.Reply({}, Encode(*bytes));
  }
  queued_proposals_.push_back(std::move(proposal));
  if (!waiting_for_quota_) ProposeNext();
  WaitForProposalQuota();
}

bool ForwardingServer::ProposeNext() {
  if (queued_proposals_.empty() || !proposal_quota_.CanAcquire(queued_proposals_.front().bytes)) return false;
  Proposal next = std::move(queued_proposals_.front());
  queued_proposals_.pop_front();
  proposal_quota_.Acquire(next.bytes);
  backend().Propose(next.call.context, std::move(next.command),
                    [this, call = next.call, bytes = next.bytes](const Result<coord::CommandOutcome>& outcome) {
                      if (*call.server == nullptr) return;
                      ReleaseQuota(bytes);
                      if (outcome.ok()) return call.Reply({}, Encode(kResponseIncluded, *outcome));
                      if (!is_serving() && !coord::MayHaveHappened(outcome.status())) return call.ReplyNotHere();
                      call.Reply(outcome.status());
                    });
  return true;
}

void ForwardingServer::WaitForProposalQuota() {
  if (queued_proposals_.empty() || std::exchange(waiting_for_quota_, true)) return;
  if (!channel_.strand().offloaded()) return context_.quota_waiters.push_back(self_);
  channel_.strand().ReturnToMain([self = self_] {
    (*self)->context_.quota_waiters.push_back(self);
    (*self)->ScheduleQuotaGrant();
  });
}

// Lets the waiting servers submit one proposal each, round-robin, until none of them can acquire quota.
void ForwardingServer::GrantQuota(ForwardingContext& context) {
  context.grant_scheduled = false;
  for (std::size_t consecutive_blocked = 0; consecutive_blocked < context.quota_waiters.size();) {
    ForwardingServer& server = **context.quota_waiters.front();
    context.quota_waiters.pop_front();
    server.waiting_for_quota_ = false;
    consecutive_blocked = server.ProposeNext() || server.queued_proposals_.empty() ? 0 : consecutive_blocked + 1;
    server.WaitForProposalQuota();
  }
}

bool ForwardingServer::TryAcquireQuota(std::uint64_t bytes) {
  if (waiting_for_quota_ || !proposal_quota_.CanAcquire(bytes)) return false;
  proposal_quota_.Acquire(bytes);
  return true;
}

void ForwardingServer::ReleaseQuota(std::uint64_t bytes) {
  proposal_quota_.Release(bytes);
  if (!channel_.strand().offloaded()) ScheduleQuotaGrant();
}

void ForwardingServer::ScheduleQuotaGrant() {
  if (context_.quota_waiters.empty() || std::exchange(context_.grant_scheduled, true)) return;
  context_.space_context.node.executor.Post(context_.lifetime.Guard([&context = context_] { GrantQuota(context); }));
}

}  // namespace quorate::spaces::forwarding
