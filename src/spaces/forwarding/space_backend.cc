#include "spaces/forwarding/space_backend.h"

#include <variant>

#include "base/bug.h"
#include "coord/space/errors.h"
#include "spaces/forwarding/forwarded_download.h"

namespace quorate::spaces::forwarding {
namespace {

constexpr std::uint64_t kUnusedTicks = 30;
constexpr std::uint64_t kProgressTicks = 30;
constexpr std::uint64_t kQuiescedTickInterval = 10;
static_assert(kProgressTicks % kQuiescedTickInterval == 0);

template <class... Each, class Variant>
bool IsOneOf(const Variant& value) {
  return (std::holds_alternative<Each>(value) || ...);
}

// Returns the error text for a command that applies only to the whole cluster, and null for any other command.
const char* UnsupportedCommandError(const coord::CommandBody& body) {
  if (IsOneOf<coord::AddMember, coord::RemoveMember, coord::UpdateMember, coord::PromoteMember, coord::ReplaceMember>(
          body)) {
    return "quorate: members are not changed through a space: the fleet places its copies (quorate space update)";
  }
  if (!IsOneOf<coord::RaiseFeatureLevel, coord::BeginHistory>(body)) return nullptr;
  return "quorate: a space's feature level follows the cluster's: finish the upgrade through the space default";
}

std::uint64_t CostOf(const coord::Command& command) {
  // EncodeCommand would use this encoding up.
  if (const auto& ahead = command.encoded_body; ahead != nullptr && !ahead->bytes.empty())
    return kRequestOverheadBytes + ahead->bytes.size();

  const auto* put = std::get_if<coord::PutRequest>(&command.body);
  return kRequestOverheadBytes +
         (put != nullptr ? put->key.size() + put->value.size() : coord::EncodeCommand(command).size());
}

// A reply to a proposal or read starts with 0 if the response follows. Otherwise it starts with the estimated size of
// the response, and the request was not executed because that size is too large.
std::uint64_t DecodeOversizeBytes(const Status& status, WireCodec& in) {
  std::uint64_t bytes = 0;
  if (status.ok()) in(bytes);
  return bytes;
}

Result<coord::CommandOutcome> DecodeOutcomeReply(const Status& status, WireCodec& in, std::size_t kind) {
  RETURN_IF_ERROR(status);
  coord::CommandOutcome outcome;
  outcome.kind = kind;
  if (!in.Get(&outcome)) return coord::errors::AnotherExecuted();
  return outcome;
}

Result<coord::Answer> DecodeAnswerReply(const Status& status, WireCodec& in, std::size_t query) {
  RETURN_IF_ERROR(status);
  coord::Answer answer = EmptyAnswerFor(query);
  if (!in.Get(&answer)) return MalformedMessageError();
  return answer;
}

ForwardedCalls::Call MakeReadCall(const coord::RequestContext& context, const coord::Query& query,
                                  std::function<void(Result<coord::Answer>)> done) {
  return {MessageType::kRead, context, Encode(false, false, query),
          [index = query.index(), done = std::move(done)](const Status& status, WireCodec& in, NodeId) {
            in.Require(DecodeOversizeBytes(status, in) == 0);
            done(DecodeAnswerReply(status, in, index));
          }};
}

}  // namespace

// ---- writes

void SpaceBackend::Propose(const coord::RequestContext& context, coord::Command&& command,
                           std::function<void(Result<coord::CommandOutcome>)> done) {
  if (const char* error = UnsupportedCommandError(command.body)) {
    return channel_.Post([done = std::move(done), error] { done(Status::FailedPrecondition(error)); });
  }
  if (Replica* replica = route_.local_replica()) {
    if (const std::uint64_t bytes = CostOf(command); server_.TryAcquireQuota(bytes)) {
      return replica->host().backend().Propose(
          context, std::move(command),
          [this, self = self_, bytes, done = std::move(done)](Result<coord::CommandOutcome>&& outcome) {
            if (*self == nullptr) return;
            server_.ReleaseQuota(bytes);
            RecordFormerReplicaView();
            done(std::move(outcome));
          });
    }
  }
  if (!PeersUnderstand(coord::LevelOf(command.body))) {
    channel_.Post([done = std::move(done)] { done(coord::errors::NotCapable()); });
    return;
  }
  calls_.Add({MessageType::kPropose, context, Encode(false, command),
              [kind = command.body.index(), done = std::move(done)](const Status& status, WireCodec& in, NodeId) {
                in.Require(DecodeOversizeBytes(status, in) == 0);
                done(DecodeOutcomeReply(status, in, kind));
              }});
}

void SpaceBackend::ProposeIfSmall(coord::RequestContext context, coord::Command command,
                                  std::function<void(SmallProposeResult)> done) {
  if (Replica* replica = route_.local_replica()) {
    const Result<std::uint64_t> bytes = worker::EstimateResponseBytes(replica->host().backend(), context, command.body);
    if (bytes.ok() && *bytes <= worker::kSmallResponseBytes)
      return Propose(context, std::move(command), std::move(done));
  }
  std::string encoded = Encode(true, command);
  calls_.Add({MessageType::kPropose, std::move(context), std::move(encoded),
              [body = std::move(command.body), done = std::move(done)](const Status& status, WireCodec& in, NodeId) {
                const std::uint64_t bytes = DecodeOversizeBytes(status, in);
                if (bytes != 0) return done(worker::TooLarge<coord::CommandBody>{body, bytes});
                done(DecodeOutcomeReply(status, in, body.index()));
              }});
}

// An offloaded space must not read the system group. It forwards to its own replica, which checks the level.
bool SpaceBackend::PeersUnderstand(std::uint32_t level) const {
  return level <= coord::kFeatureLevelFloor || worker::Strand::CallerIsOffloaded() ||
         context_.space_context.system_group.machine().feature_level() >= level;
}

// The local replica can answer a request after the route has moved away from it. Recording its view keeps later reads
// from seeing an older state.
void SpaceBackend::RecordFormerReplicaView() {
  if (route_.local_replica() == nullptr) route_.RecordView(context_.space_context.self, server_.view());
}

// ---- reads

coord::Backend* SpaceBackend::UpToDateLocalBackend() const {
  Replica* replica =
      QUORATE_BUG(spaces_read_uses_another_replicas_barrier) ? server_.replica() : route_.local_replica();
  return replica != nullptr && replica->host().machine().applied() >= route_.seen_index() ? &replica->host().backend()
                                                                                          : nullptr;
}

void SpaceBackend::Forward(MessageType type, const coord::RequestContext& context, std::string body, Done done) {
  calls_.Add({type, context, std::move(body),
              [done = std::move(done)](const Status& status, WireCodec&, NodeId) { done(status); }});
}

void SpaceBackend::ReadBarrier(const coord::RequestContext& context, Done done) {
  Replica* replica = route_.local_replica();
  if (replica == nullptr || !request_quota_.CanAcquire(kRequestOverheadBytes))
    return Forward(MessageType::kBarrier, context, {}, std::move(done));
  request_quota_.Acquire(kRequestOverheadBytes);
  replica->host().backend().ReadBarrier(context,
                                        [this, self = self_, context, done = std::move(done)](Status barrier_status) {
                                          if (*self == nullptr) return;
                                          request_quota_.Release(kRequestOverheadBytes);
                                          if (!barrier_status.ok() && !server_.is_serving())
                                            return Forward(MessageType::kBarrier, context, {}, done);
                                          RecordFormerReplicaView();
                                          done(std::move(barrier_status));
                                        });
}

void SpaceBackend::Read(const coord::RequestContext& context, coord::Query&& query,
                        std::function<void(Result<coord::Answer>)> done) {
  if (IsOneOf<coord::MembersQuery>(query)) return ListMembers(std::move(done));
  if (IsOneOf<coord::AwaitTicket>(query)) return AwaitLockTicket(context, query, std::move(done));
  if (const auto* stop = std::get_if<coord::CancelAwaitTicket>(&query)) {
    CancelLockWait(*stop);
    return done(coord::Answer{cluster().revision, {}});
  }
  if (IsOneOf<coord::DefragmentQuery>(query) && server_.replica() != nullptr) {
    ReadLocally(server_.replica()->host().backend(), context, std::move(query), std::move(done));
    return;
  }
  coord::Backend* local = IsOneOf<coord::LeaseQuery, coord::StatusQuery>(query) ? nullptr : UpToDateLocalBackend();
  if (local != nullptr) return ReadLocally(*local, context, std::move(query), std::move(done));

  if (const std::optional<bool> is_pending = PendingWithoutForwarding(query)) {
    done(coord::Answer{cluster().revision, std::uint64_t{*is_pending}});
    return;
  }

  ForwardedCalls::Call call = MakeReadCall(context, query, std::move(done));
  if (const auto* range = std::get_if<coord::RangeQuery>(&query); range != nullptr && range->cursor != nullptr)
    call.body += Encode(PinIdOf(range->cursor));
  calls_.Add(std::move(call));
}

// Returns the answer to a query about background work that no local replica can answer, unless it is to be forwarded.
std::optional<bool> SpaceBackend::PendingWithoutForwarding(const coord::Query& query) const {
  if (IsOneOf<coord::DefragmentQuery>(query)) return false;  // This node has no files of the space.
  if (!IsOneOf<coord::RemovalQuery>(query)) return std::nullopt;

  // An offloaded space must not read the system group. Its own replica serves, and is about to catch up.
  if (worker::Strand::CallerIsOffloaded()) return true;
  return PeersUnderstand(coord::kDeadRowsLevel) ? std::nullopt : std::optional(false);
}

std::uint64_t SpaceBackend::PinIdOf(const std::shared_ptr<const void>& owner) {
  const auto [entry, is_new] = pin_ids_.try_emplace(owner);
  if (is_new) entry->second = ++context_.last_id;
  return entry->second;
}

// A replica that the route has left has dropped this node's pins already.
void SpaceBackend::CancelEndedPins() {
  std::erase_if(pin_ids_, [this](const auto& entry) {
    const auto& [owner, id] = entry;
    if (!owner.expired()) return false;
    if (route_.node()) route_.Send(route_.node(), Encode(MessageType::kCancel, id));
    return true;
  });
}

void SpaceBackend::ReadLocally(coord::Backend& local, const coord::RequestContext& context, coord::Query&& query,
                               std::function<void(Result<coord::Answer>)>&& done) {
  server_.replica()->CountRead();
  local.Read(context, std::move(query), std::move(done));
}

void SpaceBackend::ReadIfSmall(coord::RequestContext context, bool serializable, coord::Query query,
                               std::function<void(SmallReadResult)> done) {
  coord::Backend* local = UpToDateLocalBackend();
  if (local == nullptr) {
    std::string encoded = Encode(!serializable, true, query);
    calls_.Add({MessageType::kRead, std::move(context), std::move(encoded),
                [query = std::move(query), done = std::move(done)](const Status& status, WireCodec& in, NodeId) {
                  const std::uint64_t bytes = DecodeOversizeBytes(status, in);
                  if (bytes != 0) return done(worker::TooLarge<coord::Query>{query, bytes});
                  done(DecodeAnswerReply(status, in, query.index()));
                }});
  } else if (!serializable) {
    ReadBarrier(context, [this, context, query = std::move(query),
                          done = std::move(done)](const Status& barrier_status) mutable {
      if (!barrier_status.ok()) return done(Result<coord::Answer>(barrier_status));
      ReadIfSmall(std::move(context), true, std::move(query), std::move(done));
    });
  } else if (const std::uint64_t bytes = worker::ResponseSizeEstimator(query).Estimate(*local, context);
             bytes > worker::kSmallResponseBytes) {
    done(worker::TooLarge<coord::Query>{std::move(query), bytes});
  } else {
    ReadLocally(*local, context, std::move(query), std::move(done));
  }
}

void SpaceBackend::Admit(const coord::RequestContext& context, coord::Privilege right,
                         std::function<void(coord::AuthResult)> done) {
  if (coord::Backend* local = UpToDateLocalBackend()) return local->Admit(context, right, std::move(done));
  calls_.Add({MessageType::kAdmit, context, Encode(right),
              [done = std::move(done)](const Status& status, WireCodec& in, NodeId) {
                coord::AuthResult result{status};
                if (in.decoding() && !in.in()->AtEnd()) in(result.user);  // An older node sends no name.
                done(std::move(result));
              }});
}

void SpaceBackend::AwaitLockTicket(const coord::RequestContext& context, const coord::Query& query,
                                   std::function<void(Result<coord::Answer>)> done) {
  const auto& wait = std::get<coord::AwaitTicket>(query);
  if (wait.cursor && !PeersUnderstand(coord::kPartitionsLevel)) {
    done(coord::errors::NotCapable());
    return;
  }

  const std::pair key(wait.ticket, wait.listener);
  ForwardedCalls::Call call =
      MakeReadCall(context, query, [this, self = self_, key, done = std::move(done)](auto result) {
        waits_.erase(key);
        done(std::move(result));
      });
  call.is_lock_wait = true;
  waits_[key] = calls_.Add(std::move(call));
}

void SpaceBackend::CancelLockWait(const coord::CancelAwaitTicket& stop) {
  const auto wait = waits_.extract({stop.ticket, stop.listener});
  if (!wait) return;
  const NodeId target =
      calls_.Fail(wait.mapped(), {StatusCode::kCancelled, "quorate: nobody awaits the ticket any more"});
  if (target) route_.Send(target, Encode(MessageType::kCancel, wait.mapped()));
}

// Lists every node, because every node serves the space. Clients skip learners when they take their endpoints from this
// list. So only read replicas are marked as learners, because they may be far from most clients.
std::vector<coord::MemberInfo> SpaceBackend::Members() const {
  std::vector<coord::MemberInfo> nodes = context_.space_context.system_group.backend().members();
  const coord::Space* row = context_.space_context.table().Find(group_);
  for (coord::MemberInfo& node : nodes) {
    node.client_urls =
        row != nullptr && context_.address_resolver ? context_.address_resolver(*row, node) : coord::Names();
    node.learner = coord::NeverVotes(context_.space_context.table().policy().RoleOf(node.name, node.learner));
  }
  return nodes;
}

void SpaceBackend::ListMembers(std::function<void(Result<coord::Answer>)> done) {
  strand().RunOnMain([this, self = self_, done = std::move(done)]() mutable {
    strand().RunOnStrand([this, self, members = Members(), done = std::move(done)] {
      done(coord::Answer{cluster().revision, members});
    });
  });
}

void SpaceBackend::ResumeWatches() {
  if (Replica* replica = route_.local_replica()) replica->host().backend().ResumeWatches();
  watches_.ResumePaused();
}

void SpaceBackend::MoveLeader(const coord::RequestContext& context, ReplicaId to, Done done) {
  Forward(MessageType::kMoveLeader, context, Encode(NodeIdOf(to)), std::move(done));
}

Result<std::unique_ptr<coord::SnapshotDownload>> SpaceBackend::OpenSnapshot(coord::SnapshotFormat format) {
  return {std::make_unique<ForwardedDownload>(NewReference(), route_, calls_, ++context_.last_id, format)};
}

// ---- lifetime and events

std::shared_ptr<coord::Backend> SpaceBackend::NewReference() {
  if (strand().IsOnCallingThread()) last_used_tick_ = ticks_;
  return {self_, this};
}

worker::MainThreadHub& SpaceBackend::hub() {
  if (!hub_) hub_.emplace(*this, strand().executor());
  return *hub_;
}

void SpaceBackend::OnMessage(NodeId node, const Bytes& message) {
  WireCodec in(message);
  MessageType type = MessageType::kSubscribe;
  std::uint64_t id = kNoId;
  if (!in.Get(&type, &id)) return;
  if (type < MessageType::kView) return server_.OnMessage(node, type, id, in);
  if (type >= MessageType::kWatchStarted) {
    if (node == route_.node()) watches_.OnMessage(type, id, in, message.size());
    return;
  }
  if (type == MessageType::kNotHere) route_.OnRefused(node);
  if (coord::ClusterView view; (type == MessageType::kView || type == MessageType::kReply) && in.Get(&view)) {
    type == MessageType::kView ? route_.OnView(node, view) : route_.RecordView(node, view);
    PublishView();
  }
  calls_.OnMessage(node, type, id, in);
}

void SpaceBackend::OnSilent(NodeId node) {
  route_.Avoid(node);
  calls_.OnNodeLost(node);
}

// Queued calls are sent first. Otherwise a request issued from a watch callback could overtake them. If the space is
// deleted, the calls are failed last, because their callbacks may cancel watches.
void SpaceBackend::OnRouteChanged() {
  if (!route_.deleted()) calls_.OnRouteChanged();
  watches_.OnRouteChanged();
  PublishView();
  if (route_.deleted()) calls_.OnRouteChanged();
}

void SpaceBackend::PublishView() {
  if (hub_) hub_->Publish();
  if (!strand().offloaded() && context_.on_view) context_.on_view(group_);
}

void SpaceBackend::OnReplicaStopping() {
  server_.SetReplica(nullptr);
  route_.Avoid(context_.space_context.self);
}

void SpaceBackend::OnApplied() {
  if (server_.replica() == nullptr) return;
  server_.OnApplied();
  if (server_.replica()->host().machine().compact_revision() != progress_compact_revision_) UpdateWatchProgress();
  PublishView();
}

void SpaceBackend::UpdateWatchProgress() {
  progress_compact_revision_ = server_.replica()->host().machine().compact_revision();
  server_.UpdateWatchProgress();
  watches_.UpdateWatchProgress();
}

bool SpaceBackend::TrySkipTick() {
  const Replica* replica = route_.local_replica();
  if ((ticks_ + 1) % kQuiescedTickInterval == 0 || replica == nullptr || replica->active() || !calls_.empty() ||
      !server_.idle() || coord::HasSteppedAside(replica->host().backend().serving_state()))
    return false;
  ++ticks_;
  return true;
}

bool SpaceBackend::Tick() {
  route_.Tick();
  server_.Tick();
  calls_.Tick();
  CancelEndedPins();
  // A sink is not notified when other streams on its connection release their buffers, so poll.
  watches_.ResumePaused();
  if (++ticks_ % kProgressTicks == 0 && server_.replica() != nullptr) {
    const Revision revision = server_.replica()->host().machine().revision();
    if (std::exchange(progress_revision_, revision) != revision) UpdateWatchProgress();
  }
  PublishView();
  if (self_.use_count() > 1 || !calls_.empty() || !watches_.empty() || !server_.idle()) last_used_tick_ = ticks_;
  return ticks_ < last_used_tick_ + kUnusedTicks;
}

}  // namespace quorate::spaces::forwarding
