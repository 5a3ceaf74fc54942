#include "spaces/forwarding/desk.h"

#include <algorithm>
#include <variant>

#include "coord/errors.h"
#include "worker/shortcuts.h"

namespace quorate::fleet::remote {
namespace {

constexpr std::uint64_t kLongestCallNs = 3'600'000'000'000;
constexpr std::uint64_t kFits = 0;  // in the place of the size of an answer that was not made

}  // namespace

Status Unreadable() {
  return Status::Internal("quorate: two nodes do not understand each other");
}

Status SnapshotBrokeOff() {
  return Status::Unavailable("quorate: the copy that this snapshot was read from is gone: begin again");
}

void ForwardingServer::Call::Send(std::string message) const {
  ForwardingServer* const at = *server;
  if (at != nullptr && at->channel_.LinkOf(node) == link) at->channel_.SendFromServer(node, std::move(message));
}

void ForwardingServer::Call::Reply(const Status& status, const std::string& body) const {
  if (*server != nullptr) Send(Encode(MessageType::kReply, id, (*server)->view(), status) + body);
}

void ForwardingServer::Call::Reply(const Result<coord::Answer>& read) const {
  read.ok() ? Reply(Status(), Encode(kFits, *read)) : Reply(read.status());
}

// ---- guests

void ForwardingServer::OnMessage(ReplicaId node, MessageType type, std::uint64_t id, Wire& in) {
  if (type >= MessageType::kPropose) {
    Call call{self_, node, channel_.LinkOf(node), id};
    std::uint64_t left_ns = 0;
    if (in.Get(&call.seen, &left_ns, &call.context)) {
      call.context.deadline_ns = context_.space_context.now_ns() + std::min(left_ns, kLongestCallNs);
      OnCall(call, type, in);
    }
    if (!in.ok()) call.Reply(Unreadable());
    return;
  }
  if (type == MessageType::kEnter) {
    if (!serves()) return channel_.SendFromServer(node, Encode(MessageType::kNotHere, kNoId));
    subscribers_.try_emplace(node, channel_, *replica_, node);
    return BroadcastView(view());
  }
  if (type == MessageType::kDrop) downloads_.erase({node, id});
  const auto subscriber = subscribers_.find(node);
  if (subscriber == subscribers_.end()) return;  // and was told so
  if (type == MessageType::kWatch) subscriber->second.Watch(id, in);
  if (type == MessageType::kWatchAck) subscriber->second.OnWatchAck(id, in);
  if (type == MessageType::kDrop) subscriber->second.Drop(id);
  if (type == MessageType::kLeave) subscribers_.erase(subscriber);
}

void ForwardingServer::OnLost(ReplicaId node) {
  subscribers_.erase(node);
  std::erase_if(downloads_, [node](const auto& download) { return download.first.first == node; });
}

void ForwardingServer::OnDrained() {
  for (auto& [node, subscriber] : subscribers_) subscriber.OnDrained();
}

void ForwardingServer::Mark() {
  for (auto& [node, subscriber] : subscribers_) subscriber.Mark();
}

void ForwardingServer::Dismiss() {
  Mark();
  for (const auto& [node, subscriber] : subscribers_) channel_.SendFromServer(node, Encode(MessageType::kNotHere, kNoId));
  subscribers_.clear();
  for (const Proposal& proposal : std::exchange(waiting_, {})) proposal.call.NotHere();
}

void ForwardingServer::SetReplica(Replica* replica) {
  Dismiss();
  for (const auto& [name, download] : downloads_) {
    if (download.reading) download.reading->Reply(SnapshotBrokeOff());
  }
  downloads_.clear();
  broadcast_view_ = view();
  replica_ = replica;
}

coord::ClusterView ForwardingServer::view() const {
  if (replica_ == nullptr) return broadcast_view_;
  coord::ClusterView now = replica_->view();
  now.applied = std::max(now.applied, replica_->host().machine().applied());
  return now;
}

void ForwardingServer::BroadcastView(const coord::ClusterView& now) {
  broadcast_view_ = now;
  for (const auto& [node, subscriber] : subscribers_) {
    if (node != context_.space_context.self) channel_.SendFromServer(node, Encode(MessageType::kView, kNoId, now));
  }
}

void ForwardingServer::OnApplied() {
  if (!HasOthers()) return;
  const coord::ClusterView now = view();
  if (now.auth_enabled != broadcast_view_.auth_enabled || now.leader != broadcast_view_.leader) BroadcastView(now);
}

void ForwardingServer::Tick() {
  if (!serves()) return Dismiss();
  const std::uint64_t now_ns = context_.space_context.now_ns();
  std::erase_if(waiting_, [now_ns](const Proposal& proposal) {
    const bool late = now_ns >= proposal.call.context.deadline_ns;
    if (late) proposal.call.Reply(coord::errors::TooManyRequests());
    return late;
  });
  if (hungry_ && !channel_.strand().offloaded()) FeedSoon();  // spaces that are lent do not say when they have made room
  if (!HasOthers()) return;
  OnDrained();  // a busy lane may have room without ever being empty
  const coord::ClusterView now = view();
  if (now.leader != broadcast_view_.leader || now.applied != broadcast_view_.applied) BroadcastView(now);
}

bool ForwardingServer::idle() const {
  return self_.use_count() == 1 && !HasOthers() && downloads_.empty();
}

std::size_t ForwardingServer::held_count() const {
  std::size_t all = downloads_.size() + waiting_.size();
  for (const auto& [node, subscriber] : subscribers_) all += subscriber.held_count();
  return all;
}

// ---- calls

void ForwardingServer::OnCall(const Call& call, MessageType type, Wire& in) {
  if (type == MessageType::kPiece) return NextPiece(call, in);
  if (!serves() || !subscribers_.contains(call.node)) return call.NotHere();
  if (!channel_.HasCapacity(call.node)) return call.Reply(coord::errors::TooManyRequests());
  const auto reply = [call](const Status& status) { call.Reply(status); };
  switch (type) {
    case MessageType::kPropose:
      return Propose(call, in);
    case MessageType::kRead:
      return Read(call, in);
    case MessageType::kBarrier:
      return CatchUp(call, true, Then(call, [reply] { reply({}); }));
    case MessageType::kAdmit:
      if (auto right = coord::Right::kAdmin; in.Get(&right)) {
        CatchUp(call, false, Then(call, [=, this] { backend().Admit(call.context, right, reply); }));
      }
      return;
    case MessageType::kMoveLeader:
      if (!replica_->leads()) return reply(coord::errors::NotLeader());
      if (ReplicaId to; in.Get(&to)) {
        to == context_.space_context.self ? reply({}) : replica_->MoveLeader(to, call.context.deadline_ns, reply);
      }
      return;
    case MessageType::kProgress:
      if (std::vector<std::uint64_t> ids; in.Get(&ids)) call.Reply({}, Encode(subscribers_.at(call.node).Progress(ids)));
      return;
    default:
      in.Require(false);
  }
}

Done ForwardingServer::Then(const Call& call, std::function<void()> then) {
  return [this, call, then = std::move(then)](const Status& status) {
    if (*call.server == nullptr) return;
    if (!serves()) return call.NotHere();
    status.ok() ? then() : call.Reply(status);
  };
}

// What the asker has seen was decided, so a barrier brings the copy at least so far.
void ForwardingServer::CatchUp(const Call& call, bool barrier, Done done) {
  if (!barrier && view().applied >= call.seen) return done({});
  backend().ReadBarrier(call.context, std::move(done));
}

void ForwardingServer::Read(const Call& call, Wire& in) {
  bool barrier = false, if_small = false;
  coord::Query query;
  in(barrier, if_small, query);
  in.Require(!if_small || std::holds_alternative<coord::RangeQuery>(query) ||
             std::holds_alternative<coord::TxnQuery>(query));
  if (!in.ok()) return;
  if (auto* wait = std::get_if<coord::AwaitTicket>(&query)) return Await(call, std::move(*wait));
  CatchUp(call, barrier, Then(call, [this, call, if_small, query = std::move(query)]() mutable {
            const std::uint64_t bytes = if_small ? edge::Scale(query).Weigh(backend(), call.context) : 0;
            if (bytes > edge::kSmallResponseBytes) return call.Reply({}, Encode(bytes));
            if (!std::holds_alternative<coord::LeaseQuery>(query)) return ReadNow(call, std::move(query));
            replica_->WithFreshClock(Then(call, [this, call, query] { ReadNow(call, query); }));
          }));
}

void ForwardingServer::ReadNow(const Call& call, coord::Query query) {
  const std::int64_t quota_bytes = replica_->quota_bytes();
  replica_->NoteRead();
  backend().Read(call.context, std::move(query), [call, quota_bytes](Result<coord::Answer> read) {
    if (auto* status = read.ok() ? std::get_if<coord::StatusInfo>(&read->body) : nullptr) {
      status->quota_bytes = quota_bytes;
    }
    call.Reply(read);
  });
}

// A copy that is behind would take a ticket of which it has not heard for one that has ended.
void ForwardingServer::Await(const Call& call, coord::AwaitTicket query) {
  if (!subscribers_.at(call.node).Expect(call.id, query.ticket)) return;
  CatchUp(call, false, [this, call, query = std::move(query)](const Status& passed) {
    if (*call.server == nullptr || channel_.LinkOf(call.node) != call.link || !subscribers_.contains(call.node)) return;
    if (!passed.ok()) return call.NotHere();
    subscribers_.at(call.node).Await(call.id, call.context, query, [call](const auto& news) { call.Reply(news); });
  });
}

void ForwardingServer::NextPiece(const Call& call, Wire& in) {
  std::pair<ReplicaId, std::uint64_t> name(call.node, 0);
  std::optional<coord::SnapshotFormat> format;
  in(name.second, format);
  in.Require(!format || format == coord::SnapshotFormat::kOurs || format == coord::SnapshotFormat::kEtcd);
  if (!in.ok()) return;
  if (format && !downloads_.contains(name)) {
    if (!serves() || view().applied < call.seen) return call.NotHere();
    Result<std::unique_ptr<coord::SnapshotDownload>> opened = backend().OpenSnapshot(*format);
    if (!opened.ok()) return call.Reply(opened.status());
    downloads_[name].file = *std::move(opened);
  }
  const auto found = downloads_.find(name);
  if (found == downloads_.end() || found->second.reading) return call.Reply(SnapshotBrokeOff());
  Download& download = found->second;
  download.reading = call;
  download.file->Next([&download](const Result<coord::SnapshotDownload::Piece>& piece) {
    if (!piece.ok()) return download.reading->Reply(piece.status());
    download.reading->Reply({}, Encode(download.file->size_estimate_bytes(), piece->bytes, piece->last));
    if (!piece->last) download.reading.reset();  // behind the last there is none to ask for
  });
}

// ---- proposals

void ForwardingServer::Propose(const Call& call, Wire& in) {
  Proposal proposal{call, {}, kRequestBytes + in.in()->rest().size()};
  bool if_small = false;
  if (!in.Get(&if_small, &proposal.command)) return;
  if (if_small) {
    const Result<std::uint64_t> bytes = edge::Weigh(backend(), call.context, proposal.command.body);
    if (!bytes.ok()) return call.Reply(bytes.status());
    if (*bytes > edge::kSmallResponseBytes) return call.Reply({}, Encode(*bytes));
  }
  waiting_.push_back(std::move(proposal));
  if (!hungry_) ProposeNext();
  Hunger();
}

bool ForwardingServer::ProposeNext() {
  if (waiting_.empty() || !proposed_.Has(waiting_.front().bytes)) return false;
  Proposal next = std::move(waiting_.front());
  waiting_.pop_front();
  proposed_.Acquire(next.bytes);
  backend().Propose(next.call.context, std::move(next.command),
                    [this, call = next.call, bytes = next.bytes](const Result<coord::CommandOutcome>& outcome) {
                      if (*call.server == nullptr) return;
                      EndTurn(bytes);
                      if (outcome.ok()) return call.Reply({}, Encode(kFits, *outcome));
                      if (!serves() && !coord::MayHaveHappened(outcome.status())) return call.NotHere();
                      call.Reply(outcome.status());
                    });
  return true;
}

void ForwardingServer::Hunger() {
  if (waiting_.empty() || std::exchange(hungry_, true)) return;
  if (!channel_.strand().offloaded()) return context_.hungry.push_back(self_);
  channel_.strand().ReturnToMain([self = self_] {
    (*self)->context_.hungry.push_back(self);
    (*self)->FeedSoon();
  });
}

// One proposal each, round and round, until nobody has room.
void ForwardingServer::Feed(ForwardingContext& context) {
  context.feeds = false;
  for (std::size_t in_vain = 0; in_vain < context.hungry.size();) {
    ForwardingServer& server = **context.hungry.front();
    context.hungry.pop_front();
    server.hungry_ = false;
    in_vain = server.ProposeNext() || server.waiting_.empty() ? 0 : in_vain + 1;
    server.Hunger();
  }
}

bool ForwardingServer::TryAcquireQuota(std::uint64_t bytes) {
  if (hungry_ || !proposed_.Has(bytes)) return false;
  proposed_.Acquire(bytes);
  return true;
}

void ForwardingServer::EndTurn(std::uint64_t bytes) {
  proposed_.Give(bytes);
  if (!channel_.strand().offloaded()) FeedSoon();
}

void ForwardingServer::FeedSoon() {
  if (context_.hungry.empty() || std::exchange(context_.feeds, true)) return;
  context_.space_context.node.executor.Post([&context = context_, alive = std::weak_ptr(context_.alive)] {
    if (!alive.expired()) Feed(context);
  });
}

}  // namespace quorate::fleet::remote
