// EdgeBackend: a group as a frontend sees it from another thread. Questions cross to home and answers back, as values;
// commands, queries and contexts are carried whole, whatever is in them.
//
// Made by server/reactors, one for each edge. Thread rule: the edge's thread. It is made and destroyed on home's, while
// the edge does not run and the group is there; afterwards neither executor runs again.
// Invariants:
//  1. The group is asked in the order of the calls. Events and answers come in the order in which the group gave them.
//  2. Nothing is answered from inside a call.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "coord/backend.h"
#include "worker/fast_path.h"
#include "worker/pending_calls.h"
#include "worker/snapshot_downloads.h"
#include "worker/thread_bridge.h"
#include "worker/worker_watches.h"

namespace quorate::worker {

class WorkerBackend final : public coord::Backend, public FastPath {
 public:
  WorkerBackend(MainThreadHub& main_thread, env::Executor& executor, SocketHooks socket_hooks = {});
  // Of a space, within the edge's one window, if it has any. It is made on the edge's thread.
  WorkerBackend(MainThreadHub& main_thread, FastPath& fast_path, env::Executor& executor, SendWindow* window);
  ~WorkerBackend() override;
  // Destroys one that is idle(), and then `group`, behind all that is under way for it.
  static void Retire(std::shared_ptr<WorkerBackend> backend, std::shared_ptr<const void> group);

  void Propose(const coord::RequestContext& context, coord::Command command,
               std::function<void(Result<coord::CommandOutcome>)> done) override;
  void ReadBarrier(const coord::RequestContext& context, std::function<void(Status)> done) override;
  void Read(const coord::RequestContext& context, coord::Query query,
            std::function<void(Result<coord::Answer>)> done) override;
  void Admit(const coord::RequestContext& context, coord::Privilege right, std::function<void(Status)> done) override;
  coord::WatchHandle Watch(const coord::RequestContext& context, coord::WatchRequest request, coord::WatchSink* sink,
                           std::function<void(Result<Revision>)> created) override;
  void CancelWatch(coord::WatchHandle watch) override { watches_.Cancel(watch); }
  void AskProgress(std::vector<coord::WatchHandle> watches, std::function<void(std::optional<Revision>)> done) override;
  void ResumeWatches() override { watches_.Resume(); }
  coord::ClusterView cluster() const override;
  void MoveLeader(const coord::RequestContext& context, ReplicaId to, std::function<void(Status)> done) override;
  // Why it could not be opened is told by the download's first piece.
  Result<std::unique_ptr<coord::SnapshotDownload>> OpenSnapshot(coord::SnapshotFormat format) override;

  void ReadIfSmall(coord::RequestContext context, bool serializable, coord::Query query,
                   std::function<void(SmallReadResult)> done) override;
  void ProposeIfSmall(coord::RequestContext context, coord::Command command,
                      std::function<void(SmallProposeResult)> done) override;

  bool HasEventBacklog() { return watches_.feed().HasBacklog(); }  // asked on home's thread
  ThreadBridge& bridge() { return bridge_; }
  bool idle() const;

 private:
  template <class Body>
  struct Request {
    coord::RequestContext context;
    Body body;
  };
  struct SmallRead {
    coord::RequestContext context;
    bool serializable = false;
    coord::Query query;
    ResponseSizeEstimator estimator;
  };
  using SmallReads = PendingCalls<SmallRead, SmallReadResult>;

  void EstimateAndRead(SmallReads::Call& call);  // at home

  const std::unique_ptr<SendWindow> own_window_;
  ThreadBridge bridge_;
  MainThreadHub& main_thread_;
  coord::Backend& group_;                // touched at home only
  FastPath* const fast_path_ = nullptr;  // the same; of a group that may be on another node
  mutable MainThreadHub::View view_;
  WorkerWatches watches_;
  SnapshotDownloads downloads_{group_, bridge_};
  // Last, for what waits for an answer may hold a watch or a download.
  PendingCalls<Request<coord::Command>, Result<coord::CommandOutcome>> proposals_{bridge_};
  PendingCalls<Request<coord::Query>, Result<coord::Answer>> reads_{bridge_};
  PendingCalls<coord::RequestContext, Status> checks_{bridge_};
  SmallReads small_reads_{bridge_};
  PendingCalls<Request<coord::Command>, SmallProposeResult> small_proposals_{bridge_};
};

}  // namespace quorate::worker
