#include "worker/worker_backend.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace quorate::worker {

WorkerBackend::WorkerBackend(MainThreadHub& main_thread, env::Executor& executor, SocketHooks socket_hooks)
    : own_window_(std::make_unique<SendWindow>(executor, std::move(socket_hooks))),
      bridge_(main_thread, executor, own_window_.get()),
      main_thread_(main_thread),
      group_(main_thread.backend()),
      watches_(group_, bridge_, executor) {}

WorkerBackend::WorkerBackend(MainThreadHub& main_thread, FastPath& fast_path, env::Executor& executor,
                             SendWindow* window)
    : bridge_(main_thread, executor, window),
      main_thread_(main_thread),
      group_(main_thread.backend()),
      fast_path_(&fast_path),
      watches_(group_, bridge_, executor) {}

WorkerBackend::~WorkerBackend() = default;

// The three hops flush both mailboxes. The final Post keeps the backend from being destroyed by a task of its own
// mailbox.
void WorkerBackend::Retire(std::shared_ptr<WorkerBackend> backend, std::shared_ptr<const void> group) {
  ThreadBridge& bridge = backend->bridge_;
  env::Executor& main_executor = backend->main_thread_.executor();
  bridge.PostToMain([&bridge, &main_executor, owned = std::pair(std::move(group), std::move(backend))]() mutable {
    bridge.PostToWorker([&bridge, &main_executor, owned = std::move(owned)]() mutable {
      bridge.PostToMain(
          [&main_executor, owned = std::move(owned)]() mutable { main_executor.Post([owned = std::move(owned)] {}); });
    });
  });
}

// The next envelope is likely to be as long as the last one.
template <class Outcome>
void WorkerBackend::EncodeAhead(coord::Command* command, std::function<void(Outcome)>* done) {
  command->encoded_body = coord::EncodeBodyAhead(command->body, envelope_bytes_);
  if (command->encoded_body == nullptr) return;
  *done = [this, encoded = command->encoded_body, then = std::move(*done)](Outcome outcome) {
    envelope_bytes_ = encoded->envelope_bytes;
    then(std::move(outcome));
  };
}

void WorkerBackend::Propose(const coord::RequestContext& context, coord::Command&& command,
                            std::function<void(Result<coord::CommandOutcome>)> done) {
  EncodeAhead(&command, &done);
  proposals_.Start({context, std::move(command)}, std::move(done), [this](auto& call) {
    // Copying a put is cheaper than freeing it here, because the allocator would have to return its memory to the
    // worker.
    auto& [request_context, proposal] = call.request;
    const bool is_put = std::holds_alternative<coord::PutRequest>(proposal.body);
    if (is_put) {
      group_.Propose(request_context, coord::Command(proposal), call.ReplyCallback());
    } else {
      group_.Propose(request_context, std::move(proposal), call.ReplyCallback());
    }
  });
}

void WorkerBackend::ReadBarrier(const coord::RequestContext& context, std::function<void(Status)> done) {
  checks_.Start(coord::RequestContext(context), std::move(done),
                [this](auto& call) { group_.ReadBarrier(call.request, call.ReplyCallback()); });
}

void WorkerBackend::Read(const coord::RequestContext& context, coord::Query&& query,
                         std::function<void(Result<coord::Answer>)> done) {
  reads_.Start({context, std::move(query)}, std::move(done), [this](auto& call) {
    group_.Read(call.request.context, std::move(call.request.body), call.ReplyCallback());
  });
}

void WorkerBackend::Admit(const coord::RequestContext& context, coord::Privilege right,
                          std::function<void(coord::AuthResult)> done) {
  authorizations_.Start(coord::RequestContext(context), std::move(done),
                        [this, right](auto& call) { group_.Admit(call.request, right, call.ReplyCallback()); });
}

void WorkerBackend::MoveLeader(const coord::RequestContext& context, ReplicaId to, std::function<void(Status)> done) {
  checks_.Start(coord::RequestContext(context), std::move(done),
                [this, to](auto& call) { group_.MoveLeader(call.request, to, call.ReplyCallback()); });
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
                                std::function<void(SmallReadResult)> done) {
  std::optional<ResponseSizeEstimator> estimator;
  const auto* range = std::get_if<coord::RangeQuery>(&query);
  const bool reads_one_key = range != nullptr && range->range.end.empty();
  if (!reads_one_key && fast_path_ == nullptr) estimator.emplace(query);

  const auto handler = [this](SmallReads::Call& call) {
    if (SmallRead& read = call.request; fast_path_ != nullptr) {
      return fast_path_->ReadIfSmall(read.context, read.serializable, std::move(read.query), call.ReplyCallback());
    }
    if (call.request.serializable) return EstimateAndRead(call);
    group_.ReadBarrier(call.request.context, [this, &call](const Status& status) {
      status.ok() ? EstimateAndRead(call) : call.Reply(Result<coord::Answer>(status));
    });
  };
  small_reads_.Start({std::move(context), serializable, std::move(query), std::move(estimator)}, std::move(done),
                     handler);
}

void WorkerBackend::EstimateAndRead(SmallReads::Call& call) {
  SmallRead& read = call.request;
  if (!read.estimator) {
    ReadKeyIfSmall(call);
    return;
  }

  const std::uint64_t bytes = read.estimator->Estimate(group_, read.context);
  if (bytes <= kSmallResponseBytes) return group_.Read(read.context, std::move(read.query), call.ReplyCallback());
  call.Reply(TooLarge<coord::Query>{std::move(read.query), bytes});
}

void WorkerBackend::ReadKeyIfSmall(SmallReads::Call& call) {
  coord::Query limited = call.request.query;
  std::get<coord::RangeQuery>(limited).response_bytes_max = kSmallResponseBytes;
  group_.Read(call.request.context, std::move(limited), [&call](Result<coord::Answer>&& answer) {
    const auto* bytes = answer.ok() ? std::get_if<std::uint64_t>(&answer->body) : nullptr;
    if (bytes == nullptr) {
      call.Reply(std::move(answer));
    } else {
      call.Reply(TooLarge<coord::Query>{std::move(call.request.query), *bytes});
    }
  });
}

void WorkerBackend::ProposeIfSmall(coord::RequestContext context, coord::Command command,
                                   std::function<void(SmallProposeResult)> done) {
  const auto handler = [this](auto& call) {
    auto& [request_context, proposal] = call.request;
    if (fast_path_ != nullptr)
      return fast_path_->ProposeIfSmall(request_context, std::move(proposal), call.ReplyCallback());
    const Result<std::uint64_t> bytes = EstimateResponseBytes(group_, request_context, proposal.body);
    if (!bytes.ok()) return call.Reply(Result<coord::CommandOutcome>(bytes.status()));
    if (*bytes > kSmallResponseBytes) return call.Reply(TooLarge<coord::CommandBody>{std::move(proposal.body), *bytes});
    group_.Propose(request_context, std::move(proposal), call.ReplyCallback());
  };
  EncodeAhead(&command, &done);
  small_proposals_.Start({std::move(context), std::move(command)}, std::move(done), handler);
}

bool WorkerBackend::idle() const {
  return watches_.idle() && proposals_.empty() && reads_.empty() && checks_.empty() && authorizations_.empty() &&
         small_reads_.empty() && small_proposals_.empty();
}

}  // namespace quorate::worker
