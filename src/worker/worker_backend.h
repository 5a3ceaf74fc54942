// WorkerBackend is the coord::Backend through which a frontend on a worker thread uses a group on another thread. It
// passes requests to the group's executor and replies back, by value.
//
// Runs on the worker thread. Destroy it either through Retire, or on the main thread while the group still exists and
// neither executor will run another task.
//
// Invariants:
//  1. The group receives requests in call order. Events and replies arrive in the order in which the group produced
//     them.
//  2. No callback runs before its call has returned.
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
  // Creates a worker's backend for the system group, with its own SendWindow. Call this before the worker runs.
  WorkerBackend(MainThreadHub& main_thread, env::Executor& executor, SocketHooks socket_hooks = {});
  // Creates a backend for a space, on the worker thread. It shares the worker's `window`, which may be null.
  WorkerBackend(MainThreadHub& main_thread, FastPath& fast_path, env::Executor& executor, SendWindow* window);
  ~WorkerBackend() override;
  // Destroys `backend` and then releases `group`, after all tasks in flight have run. REQUIRES that `backend` is
  // idle().
  static void Retire(std::shared_ptr<WorkerBackend> backend, std::shared_ptr<const void> group);

  void Propose(const coord::RequestContext& context, coord::Command&& command,
               std::function<void(Result<coord::CommandOutcome>)> done) override;
  void ReadBarrier(const coord::RequestContext& context, std::function<void(Status)> done) override;
  void Read(const coord::RequestContext& context, coord::Query&& query,
            std::function<void(Result<coord::Answer>)> done) override;
  void Admit(const coord::RequestContext& context, coord::Privilege right,
             std::function<void(coord::AuthResult)> done) override;
  coord::WatchHandle Watch(const coord::RequestContext& context, coord::WatchRequest request, coord::WatchSink* sink,
                           std::function<void(Result<Revision>)> created) override;
  void CancelWatch(coord::WatchHandle watch) override { watches_.Cancel(watch); }
  void AskProgress(std::vector<coord::WatchHandle> watches, std::function<void(std::optional<Revision>)> done) override;
  void ResumeWatches() override { watches_.Resume(); }
  coord::ClusterView cluster() const override;
  void MoveLeader(const coord::RequestContext& context, ReplicaId to, std::function<void(Status)> done) override;
  // Always succeeds. If the snapshot cannot be opened, the download's first Next call reports the error.
  Result<std::unique_ptr<coord::SnapshotDownload>> OpenSnapshot(coord::SnapshotFormat format) override;

  void ReadIfSmall(coord::RequestContext context, bool serializable, coord::Query query,
                   std::function<void(SmallReadResult)> done) override;
  void ProposeIfSmall(coord::RequestContext context, coord::Command command,
                      std::function<void(SmallProposeResult)> done) override;

  bool HasEventBacklog() { return watches_.feed().HasBacklog(); }  // Call this on the group's executor.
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
    std::optional<ResponseSizeEstimator> estimator;  // The read of one key needs none.
  };
  using SmallReads = PendingCalls<SmallRead, SmallReadResult>;

  template <class Outcome>
  void EncodeAhead(coord::Command* command, std::function<void(Outcome)>* done);
  // These two run on the group's executor.
  void EstimateAndRead(SmallReads::Call& call);
  void ReadKeyIfSmall(SmallReads::Call& call);

  const std::unique_ptr<SendWindow> own_window_;
  ThreadBridge bridge_;
  MainThreadHub& main_thread_;
  coord::Backend& group_;                // Used on the group's executor only.
  FastPath* const fast_path_ = nullptr;  // Likewise. Set for a space, whose replica may be on another node.
  mutable MainThreadHub::View view_;
  std::size_t envelope_bytes_ = 0;  // Of the last command that was encoded ahead.
  WorkerWatches watches_;
  SnapshotDownloads downloads_{group_, bridge_};
  // Declared last, so that they are destroyed first: a pending callback may own a watch or a download.
  PendingCalls<Request<coord::Command>, Result<coord::CommandOutcome>> proposals_{bridge_};
  PendingCalls<Request<coord::Query>, Result<coord::Answer>> reads_{bridge_};
  PendingCalls<coord::RequestContext, Status> checks_{bridge_};
  PendingCalls<coord::RequestContext, coord::AuthResult> authorizations_{bridge_};
  SmallReads small_reads_{bridge_};
  PendingCalls<Request<coord::Command>, SmallProposeResult> small_proposals_{bridge_};
};

}  // namespace quorate::worker
