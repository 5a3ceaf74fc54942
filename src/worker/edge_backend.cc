#include "worker/edge_backend.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace quorate::edge {

EdgeBackend::EdgeBackend(Home& home, env::Executor& executor, Intake intake)
    : own_window_(std::make_unique<Window>(executor, std::move(intake))),
      crossing_(home, executor, own_window_.get()),
      home_(home),
      group_(home.backend()),
      watches_(group_, crossing_, executor) {}

EdgeBackend::EdgeBackend(Home& home, Shortcuts& onward, env::Executor& executor, Window* window)
    : crossing_(home, executor, window),
      home_(home),
      group_(home.backend()),
      onward_(&onward),
      watches_(group_, crossing_, executor) {}

EdgeBackend::~EdgeBackend() = default;

// There, back and there again; and not from a task that one of its own mailboxes runs.
void EdgeBackend::Retire(std::shared_ptr<EdgeBackend> backend, std::shared_ptr<const void> group) {
  Crossing& way = backend->crossing_;
  env::Executor& there = backend->home_.executor();
  way.ToHome([&way, &there, parts = std::pair(std::move(group), std::move(backend))]() mutable {
    way.ToEdge([&way, &there, parts = std::move(parts)]() mutable {
      way.ToHome([&there, parts = std::move(parts)]() mutable { there.Post([parts = std::move(parts)] {}); });
    });
  });
}

void EdgeBackend::Propose(const coord::RequestContext& context, coord::Command command,
                          std::function<void(Result<coord::CommandOutcome>)> done) {
  proposals_.Begin({context, std::move(command)}, std::move(done), [this](auto& trip) {
    // A put is cheaper to copy than to free here, where the allocator would have to hand its memory back to the edge.
    auto& [as, asked] = trip.question;
    const bool put = std::holds_alternative<coord::PutRequest>(asked.body);
    group_.Propose(as, put ? asked : std::move(asked), trip.Answerer());
  });
}

void EdgeBackend::ReadBarrier(const coord::RequestContext& context, std::function<void(Status)> done) {
  checks_.Begin(coord::RequestContext(context), std::move(done),
                [this](auto& trip) { group_.ReadBarrier(trip.question, trip.Answerer()); });
}

void EdgeBackend::Read(const coord::RequestContext& context, coord::Query query,
                       std::function<void(Result<coord::Answer>)> done) {
  reads_.Begin({context, std::move(query)}, std::move(done), [this](auto& trip) {
    group_.Read(trip.question.context, std::move(trip.question.body), trip.Answerer());
  });
}

void EdgeBackend::Admit(const coord::RequestContext& context, coord::Right right, std::function<void(Status)> done) {
  checks_.Begin(coord::RequestContext(context), std::move(done),
                [this, right](auto& trip) { group_.Admit(trip.question, right, trip.Answerer()); });
}

void EdgeBackend::MoveLeader(const coord::RequestContext& context, ReplicaId to, std::function<void(Status)> done) {
  checks_.Begin(coord::RequestContext(context), std::move(done),
                [this, to](auto& trip) { group_.MoveLeader(trip.question, to, trip.Answerer()); });
}

coord::WatchHandle EdgeBackend::Watch(const coord::RequestContext& context, coord::WatchRequest request,
                                      coord::WatchSink* sink, std::function<void(Result<Revision>)> created) {
  return watches_.Add(context, std::move(request), sink, std::move(created));
}

void EdgeBackend::AskProgress(std::vector<coord::WatchHandle> watches,
                              std::function<void(std::optional<Revision>)> done) {
  watches_.AskProgress(std::move(watches), std::move(done));
}

coord::ClusterView EdgeBackend::cluster() const {
  home_.Refresh(&view_);
  return view_.cluster;
}

Result<std::unique_ptr<coord::SnapshotDownload>> EdgeBackend::OpenSnapshot(coord::SnapshotFormat format) {
  return downloads_.Open(format);
}

void EdgeBackend::ReadIfSmall(coord::RequestContext context, bool serializable, coord::Query query,
                              std::function<void(ReadOrNot)> done) {
  Scale scale(query);
  const auto ask = [this](SmallReads::Trip& trip) {
    if (SmallRead& read = trip.question; onward_ != nullptr) {
      return onward_->ReadIfSmall(read.context, read.serializable, std::move(read.query), trip.Answerer());
    }
    if (trip.question.serializable) return WeighAndRead(trip);
    group_.ReadBarrier(trip.question.context, [this, &trip](const Status& passed) {
      passed.ok() ? WeighAndRead(trip) : trip.Answer(Result<coord::Answer>(passed));
    });
  };
  small_reads_.Begin({std::move(context), serializable, std::move(query), std::move(scale)}, std::move(done), ask);
}

void EdgeBackend::WeighAndRead(SmallReads::Trip& trip) {
  SmallRead& read = trip.question;
  const std::uint64_t bytes = read.scale.Weigh(group_, read.context);
  if (bytes <= kSmallAnswerBytes) return group_.Read(read.context, std::move(read.query), trip.Answerer());
  trip.Answer(NotSmall<coord::Query>{std::move(read.query), bytes});
}

void EdgeBackend::ProposeIfSmall(coord::RequestContext context, coord::Command command,
                                 std::function<void(ProposedOrNot)> done) {
  const auto ask = [this](auto& trip) {
    auto& [as, asked] = trip.question;
    if (onward_ != nullptr) return onward_->ProposeIfSmall(as, std::move(asked), trip.Answerer());
    const Result<std::uint64_t> bytes = Weigh(group_, as, asked.body);
    if (!bytes.ok()) return trip.Answer(Result<coord::CommandOutcome>(bytes.status()));
    if (*bytes > kSmallAnswerBytes) return trip.Answer(NotSmall<coord::CommandBody>{std::move(asked.body), *bytes});
    group_.Propose(as, std::move(asked), trip.Answerer());
  };
  small_proposals_.Begin({std::move(context), std::move(command)}, std::move(done), ask);
}

bool EdgeBackend::idle() const {
  return watches_.idle() && proposals_.empty() && reads_.empty() && checks_.empty() && small_reads_.empty() &&
         small_proposals_.empty();
}

}  // namespace quorate::edge
