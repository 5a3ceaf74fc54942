#include "spaces/forwarding/space_backend.h"

#include <variant>

#include "base/bug.h"
#include "coord/space/texts.h"
#include "spaces/forwarding/download.h"

namespace quorate::fleet::remote {
namespace {

constexpr std::uint64_t kUnusedTicks = 30;
constexpr std::uint64_t kMarkTicks = 30;
constexpr std::uint64_t kDozeTicks = 10;
static_assert(kMarkTicks % kDozeTicks == 0);

template <class... Each, class Variant>
bool IsOneOf(const Variant& one) {
  return (std::holds_alternative<Each>(one) || ...);
}

// Null: it is a space's own matter.
const char* WhyNotThroughASpace(const coord::CommandBody& body) {
  if (IsOneOf<coord::AddMember, coord::RemoveMember, coord::UpdateMember, coord::PromoteMember, coord::ReplaceMember>(
          body)) {
    return "quorate: members are not changed through a space: the fleet places its copies (quorate space update)";
  }
  if (!IsOneOf<coord::RaiseFeatureLevel>(body)) return nullptr;
  return "quorate: a space's feature level follows the cluster's: finish the upgrade through the space default";
}

std::uint64_t WeightOf(const coord::Command& command) {
  const auto* put = std::get_if<coord::PutRequest>(&command.body);
  return kRequestBytes + (put != nullptr ? put->key.size() + put->value.size() : coord::EncodeCommand(command).size());
}

// Answers to proposals and reads begin with the size of one that was too large to be made, or with 0.
std::uint64_t SizeIn(const Status& status, Wire& in) {
  std::uint64_t bytes = 0;
  if (status.ok()) in(bytes);
  return bytes;
}

Result<coord::CommandOutcome> OutcomeIn(const Status& status, Wire& in, std::size_t kind) {
  RETURN_IF_ERROR(status);
  coord::CommandOutcome outcome;
  outcome.kind = kind;
  if (!in.Get(&outcome)) return coord::errors::AnotherExecuted();
  return outcome;
}

Result<coord::Answer> DecodeAnswerReply(const Status& status, Wire& in, std::size_t query) {
  RETURN_IF_ERROR(status);
  coord::Answer answer = EmptyAnswerFor(query);
  if (!in.Get(&answer)) return Unreadable();
  return answer;
}

Calls::Call ReadingOf(const coord::RequestContext& context, const coord::Query& query,
                      std::function<void(Result<coord::Answer>)> done) {
  return {MessageType::kRead, context, Encode(false, false, query),
          [index = query.index(), done = std::move(done)](const Status& status, Wire& in, ReplicaId) {
            in.Require(SizeIn(status, in) == 0);
            done(DecodeAnswerReply(status, in, index));
          }};
}

}  // namespace

// ---- writes

void SpaceBackend::Propose(const coord::RequestContext& context, coord::Command command,
                           std::function<void(Result<coord::CommandOutcome>)> done) {
  if (const char* why = WhyNotThroughASpace(command.body)) {
    return channel_.Post([done = std::move(done), why] { done(Status::FailedPrecondition(why)); });
  }
  if (Replica* replica = route_.here()) {
    if (const std::uint64_t bytes = WeightOf(command); server_.TryAcquireQuota(bytes)) {
      return replica->host().backend().Propose(
          context, std::move(command),
          [this, self = self_, bytes, done = std::move(done)](Result<coord::CommandOutcome>&& outcome) {
            if (*self == nullptr) return;
            server_.EndTurn(bytes);
            RecordFormerReplicaView();
            done(std::move(outcome));
          });
    }
  }
  calls_.Add({MessageType::kPropose, context, Encode(false, command),
              [kind = command.body.index(), done = std::move(done)](const Status& status, Wire& in, ReplicaId) {
                in.Require(SizeIn(status, in) == 0);
                done(OutcomeIn(status, in, kind));
              }});
}

void SpaceBackend::ProposeIfSmall(coord::RequestContext context, coord::Command command,
                                  std::function<void(ProposedOrNot)> done) {
  if (Replica* replica = route_.here()) {
    const Result<std::uint64_t> bytes = edge::Weigh(replica->host().backend(), context, command.body);
    if (bytes.ok() && *bytes <= edge::kSmallResponseBytes) return Propose(context, std::move(command), std::move(done));
  }
  std::string encoded = Encode(true, command);
  calls_.Add({MessageType::kPropose, std::move(context), std::move(encoded),
              [body = std::move(command.body), done = std::move(done)](const Status& status, Wire& in, ReplicaId) {
                const std::uint64_t bytes = SizeIn(status, in);
                if (bytes != 0) return done(edge::NotSmall<coord::CommandBody>{body, bytes});
                done(OutcomeIn(status, in, body.index()));
              }});
}

// It has answered what it was asked before the route left it.
void SpaceBackend::RecordFormerReplicaView() {
  if (route_.here() == nullptr) route_.See(context_.space_context.self, server_.view());
}

// ---- reads

coord::Backend* SpaceBackend::Readable() const {
  Replica* replica = QUORATE_BUG(fleet_read_behind_another_copys_barrier) ? server_.replica() : route_.here();
  return replica != nullptr && replica->host().machine().applied() >= route_.seen() ? &replica->host().backend() : nullptr;
}

void SpaceBackend::Forward(MessageType type, const coord::RequestContext& context, std::string body, Done done) {
  calls_.Add({type, context, std::move(body),
              [done = std::move(done)](const Status& status, Wire&, ReplicaId) { done(status); }});
}

void SpaceBackend::ReadBarrier(const coord::RequestContext& context, Done done) {
  Replica* replica = route_.here();
  if (replica == nullptr || !request_quota_.Has(kRequestBytes)) return Forward(MessageType::kBarrier, context, {}, std::move(done));
  request_quota_.Acquire(kRequestBytes);
  replica->host().backend().ReadBarrier(context, [this, self = self_, context, done = std::move(done)](Status passed) {
    if (*self == nullptr) return;
    request_quota_.Give(kRequestBytes);
    if (!passed.ok() && !server_.serves()) return Forward(MessageType::kBarrier, context, {}, done);
    RecordFormerReplicaView();
    done(std::move(passed));
  });
}

void SpaceBackend::Read(const coord::RequestContext& context, coord::Query query,
                        std::function<void(Result<coord::Answer>)> done) {
  if (IsOneOf<coord::NodeCall>(query)) {
    return done(Status::FailedPrecondition("quorate: this concerns the whole fleet: ask through the space default"));
  }
  if (IsOneOf<coord::MembersQuery>(query)) return ListMembers(std::move(done));
  if (IsOneOf<coord::AwaitTicket>(query)) return Await(context, query, std::move(done));
  if (const auto* stop = std::get_if<coord::StopAwaiting>(&query)) {
    Stop(*stop);
    return done(coord::Answer{cluster().revision, {}});
  }
  coord::Backend* here = IsOneOf<coord::LeaseQuery, coord::StatusQuery>(query) ? nullptr : Readable();
  if (here != nullptr) return ReadHere(*here, context, std::move(query), std::move(done));
  calls_.Add(ReadingOf(context, query, std::move(done)));
}

void SpaceBackend::ReadHere(coord::Backend& here, const coord::RequestContext& context, coord::Query&& query,
                            std::function<void(Result<coord::Answer>)>&& done) {
  server_.replica()->NoteRead();
  here.Read(context, std::move(query), std::move(done));
}

void SpaceBackend::ReadIfSmall(coord::RequestContext context, bool serializable, coord::Query query,
                               std::function<void(ReadOrNot)> done) {
  coord::Backend* here = Readable();
  if (here == nullptr) {
    std::string encoded = Encode(!serializable, true, query);
    calls_.Add({MessageType::kRead, std::move(context), std::move(encoded),
                [query = std::move(query), done = std::move(done)](const Status& status, Wire& in, ReplicaId) {
                  const std::uint64_t bytes = SizeIn(status, in);
                  if (bytes != 0) return done(edge::NotSmall<coord::Query>{query, bytes});
                  done(DecodeAnswerReply(status, in, query.index()));
                }});
  } else if (!serializable) {
    ReadBarrier(context,
                [this, context, query = std::move(query), done = std::move(done)](const Status& passed) mutable {
                  if (!passed.ok()) return done(Result<coord::Answer>(passed));
                  ReadIfSmall(std::move(context), true, std::move(query), std::move(done));
                });
  } else if (const std::uint64_t bytes = edge::Scale(query).Weigh(*here, context); bytes > edge::kSmallResponseBytes) {
    done(edge::NotSmall<coord::Query>{std::move(query), bytes});
  } else {
    ReadHere(*here, context, std::move(query), std::move(done));
  }
}

void SpaceBackend::Admit(const coord::RequestContext& context, coord::Right right, Done done) {
  if (coord::Backend* here = Readable()) return here->Admit(context, right, std::move(done));
  Forward(MessageType::kAdmit, context, Encode(right), std::move(done));
}

void SpaceBackend::Await(const coord::RequestContext& context, const coord::Query& query,
                         std::function<void(Result<coord::Answer>)> done) {
  const auto& wait = std::get<coord::AwaitTicket>(query);
  const std::pair name(wait.ticket, wait.listener);
  Calls::Call call = ReadingOf(context, query, [this, self = self_, name, done = std::move(done)](auto news) {
    waits_.erase(name);
    done(std::move(news));
  });
  call.waits = true;
  waits_[name] = calls_.Add(std::move(call));
}

void SpaceBackend::Stop(const coord::StopAwaiting& stop) {
  const auto wait = waits_.extract({stop.ticket, stop.listener});
  if (!wait) return;
  const ReplicaId at =
      calls_.End(wait.mapped(), {StatusCode::kCancelled, "quorate: nobody awaits the ticket any more"});
  if (at) route_.Send(at, Encode(MessageType::kDrop, wait.mapped()));
}

// All nodes, since each serves the space; clients pass over learners.
std::vector<coord::MemberInfo> SpaceBackend::Members() const {
  std::vector<coord::MemberInfo> nodes = context_.space_context.first_group.backend().members();
  const coord::Space* row = context_.space_context.table().Find(group_);
  for (coord::MemberInfo& node : nodes) {
    node.client_urls = row != nullptr && context_.addresses ? context_.addresses(*row, node) : coord::Names();
    node.learner = false;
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
  if (Replica* replica = route_.here()) replica->host().backend().ResumeWatches();
  watches_.Wake();
}

void SpaceBackend::MoveLeader(const coord::RequestContext& context, ReplicaId to, Done done) {
  Forward(MessageType::kMoveLeader, context, Encode(to), std::move(done));
}

Result<std::unique_ptr<coord::SnapshotDownload>> SpaceBackend::OpenSnapshot(coord::SnapshotFormat format) {
  return {std::make_unique<Download>(NewReference(), route_, calls_, ++context_.last_id, format)};
}

// ---- what happens

std::shared_ptr<coord::Backend> SpaceBackend::NewReference() {
  if (strand().IsWithCaller()) used_at_ = ticks_;
  return {self_, this};
}

edge::MainThreadHub& SpaceBackend::hub() {
  if (!hub_) hub_.emplace(*this, strand().executor());
  return *hub_;
}

void SpaceBackend::OnMessage(ReplicaId node, const Bytes& message) {
  Wire in(message);
  MessageType type = MessageType::kEnter;
  std::uint64_t id = kNoId;
  if (!in.Get(&type, &id)) return;
  if (type < MessageType::kView) return server_.OnMessage(node, type, id, in);
  if (type >= MessageType::kBegun) {
    if (node == route_.node()) watches_.OnMessage(type, id, in, message.size());
    return;
  }
  if (type == MessageType::kNotHere) route_.OnRefused(node);
  if (coord::ClusterView view; (type == MessageType::kView || type == MessageType::kReply) && in.Get(&view)) {
    type == MessageType::kView ? route_.OnView(node, view) : route_.See(node, view);
    Publish();
  }
  calls_.OnMessage(node, type, id, in);
}

void SpaceBackend::OnSilent(ReplicaId node) {
  route_.Shun(node);
  calls_.OnLost(node);
}

// Calls that waited go first, or what is asked by who hears of its watch would overtake them. Those of a deleted space
// are told last: who is told may cancel watches.
void SpaceBackend::OnRoute() {
  if (!route_.deleted()) calls_.OnRoute();
  watches_.OnRoute();
  Publish();
  if (route_.deleted()) calls_.OnRoute();
}

void SpaceBackend::Publish() {
  if (hub_) hub_->Publish();
  if (!strand().offloaded() && context_.on_view) context_.on_view(group_);
}

void SpaceBackend::OnReplicaStopping() {
  server_.SetReplica(nullptr);
  route_.Shun(context_.space_context.self);
}

void SpaceBackend::OnApplied() {
  if (server_.replica() == nullptr) return;
  server_.OnApplied();
  if (server_.replica()->host().machine().compact_revision() != marked_compaction_) Mark();
  Publish();
}

void SpaceBackend::Mark() {
  marked_compaction_ = server_.replica()->host().machine().compact_revision();
  server_.Mark();
  watches_.Mark();
}

bool SpaceBackend::Dozes() {
  const Replica* replica = route_.here();
  if ((ticks_ + 1) % kDozeTicks == 0 || replica == nullptr || replica->stirred() || !calls_.empty() || !server_.idle())
    return false;
  ++ticks_;
  return true;
}

bool SpaceBackend::Tick() {
  route_.Tick();
  server_.Tick();
  calls_.Tick();
  watches_.Wake();  // a sink that was full by what others on its connection hold is not told when they have let go
  if (++ticks_ % kMarkTicks == 0 && server_.replica() != nullptr) {
    const Revision revision = server_.replica()->host().machine().revision();
    if (std::exchange(marked_, revision) != revision) Mark();
  }
  Publish();
  if (self_.use_count() > 1 || !calls_.empty() || !watches_.empty() || !server_.idle()) used_at_ = ticks_;
  return ticks_ < used_at_ + kUnusedTicks;
}

}  // namespace quorate::fleet::remote
