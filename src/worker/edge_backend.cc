#include "worker/edge_backend.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace quorate::edge {

WorkerBackend::WorkerBackend(MainThreadHub& main_thread, env::Executor& executor, Intake intake)
    : own_window_(std::make_unique<Window>(executor, std::move(intake))),
      bridge_(main_thread, executor, own_window_.get()),
      main_thread_(main_thread),
      group_(main_thread.backend()),
      watches_(group_, bridge_, executor) {}

WorkerBackend::WorkerBackend(MainThreadHub& main_thread, FastPath& onward, env::Executor& executor, Window* window)
    : bridge_(main_thread, executor, window),
      main_thread_(main_thread),
      group_(main_thread.backend()),
      onward_(&onward),
      watches_(group_, bridge_, executor) {}

WorkerBackend::~WorkerBackend() = default;

// There, back and there again; and not from a task that one of its own mailboxes runs.
void WorkerBackend::Retire(std::shared_ptr<WorkerBackend> backend, std::shared_ptr<const void> group) {
  ThreadBridge& bridge = backend->bridge_;
  env::Executor& there = backend->main_thread_.executor();
  bridge.PostToMain([&bridge, &there, parts = std::pair(std::move(group), std::move(backend))]() mutable {
    bridge.PostToWorker([&bridge, &there, parts = std::move(parts)]() mutable {
      bridge.PostToMain([&there, parts = std::move(parts)]() mutable { there.Post([parts = std::move(parts)] {}); });
    });
  });
}

void WorkerBackend::Propose(const coord::RequestContext& context, coord::Command command,
                          std::function<void(Result<coord::CommandOutcome>)> done) {
  proposals_.Begin({context, std::move(command)}, std::move(done), [this](auto& call) {
    // A put is cheaper to copy than to free here, where the allocator would have to hand its memory back to the edge.
    auto& [as, proposal] = call.question;
    const bool put = std::holds_alternative<coord::PutRequest>(proposal.body);
    group_.Propose(as, put ? proposal : std::move(proposal), call.Answerer());
  });
}

void WorkerBackend::ReadBarrier(const coord::RequestContext& context, std::function<void(Status)> done) {
  checks_.Begin(coord::RequestContext(context), std::move(done),
                [this](auto& call) { group_.ReadBarrier(call.question, call.Answerer()); });
}

void WorkerBackend::Read(const coord::RequestContext& context, coord::Query query,
                       std::function<void(Result<coord::Answer>)> done) {
  reads_.Begin({context, std::move(query)}, std::move(done), [this](auto& call) {
    group_.Read(call.question.context, std::move(call.question.body), call.Answerer());
  });
}

void WorkerBackend::Admit(const coord::RequestContext& context, coord::Right right, std::function<void(Status)> done) {
  checks_.Begin(coord::RequestContext(context), std::move(done),
                [this, right](auto& call) { group_.Admit(call.question, right, call.Answerer()); });
}

void WorkerBackend::MoveLeader(const coord::RequestContext& context, ReplicaId to, std::function<void(Status)> done) {
  checks_.Begin(coord::RequestContext(context), std::move(done),
                [this, to](auto& call) { group_.MoveLeader(call.question, to, call.Answerer()); });
}

coord::WatchHandle WorkerBackend::Watch(const coord::RequestContext& context, coord::WatchRequest request,
                                      coord::WatchSink* sink, std::function<void(Result<Revision>)> created) {
  return watches_.Add(context, std::move(request), sink, std::move(created));
}

void WorkerBackend::AskProgress(std::vector<coord::WatchHandle> watches,
                              std::function<void(std::optional<Revision>)> done) {
  watches_.RequestProgress(std::move(watches), std::move(done));
}

coord::ClusterView WorkerBackend::cluster() const {
  main_thread_.Refresh(&view_);
  return view_.cluster;
}

Result<std::unique_ptr<coord::SnapshotDownload>> WorkerBackend::OpenSnapshot(coord::SnapshotFormat format) {
  return downloads_.Open(format);
}

void WorkerBackend::ReadIfSmall(coord::RequestContext context, bool serializable, coord::Query query,
                              std::function<void(ReadOrNot)> done) {
  Scale scale(query);
  const auto handler = [this](SmallReads::Call& call) {
    if (SmallRead& read = call.question; onward_ != nullptr) {
      return onward_->ReadIfSmall(read.context, read.serializable, std::move(read.query), call.Answerer());
    }
    if (call.question.serializable) return WeighAndRead(call);
    group_.ReadBarrier(call.question.context, [this, &call](const Status& passed) {
      passed.ok() ? WeighAndRead(call) : call.Reply(Result<coord::Answer>(passed));
    });
  };
  small_reads_.Begin({std::move(context), serializable, std::move(query), std::move(scale)}, std::move(done), handler);
}

void WorkerBackend::WeighAndRead(SmallReads::Call& call) {
  SmallRead& read = call.question;
  const std::uint64_t bytes = read.scale.Weigh(group_, read.context);
  if (bytes <= kSmallResponseBytes) return group_.Read(read.context, std::move(read.query), call.Answerer());
  call.Reply(NotSmall<coord::Query>{std::move(read.query), bytes});
}

void WorkerBackend::ProposeIfSmall(coord::RequestContext context, coord::Command command,
                                 std::function<void(ProposedOrNot)> done) {
  const auto handler = [this](auto& call) {
    auto& [as, proposal] = call.question;
    if (onward_ != nullptr) return onward_->ProposeIfSmall(as, std::move(proposal), call.Answerer());
    const Result<std::uint64_t> bytes = Weigh(group_, as, proposal.body);
    if (!bytes.ok()) return call.Reply(Result<coord::CommandOutcome>(bytes.status()));
    if (*bytes > kSmallResponseBytes) return call.Reply(NotSmall<coord::CommandBody>{std::move(proposal.body), *bytes});
    group_.Propose(as, std::move(proposal), call.Answerer());
  };
  small_proposals_.Begin({std::move(context), std::move(command)}, std::move(done), handler);
}

bool WorkerBackend::idle() const {
  return watches_.idle() && proposals_.empty() && reads_.empty() && checks_.empty() && small_reads_.empty() &&
         small_proposals_.empty();
}

}  // namespace quorate::edge
