// WatchStream: one call of etcdserverpb.Watch.Watch. Creates, cancels and reports on watches, and writes what the hub
// delivers.
//
// Made by WatchService per call. Thread rule: the reactor's thread.
//
// Invariants:
//  1. A watch's `created` reply is sent before anything else about it: the backend tells it first.
//  2. A progress reply at revision r is sent only when every event <= r of the watches it speaks for was sent.
//  3. While more than net::kCallQueueCapBytes wait for the client, the stream takes nothing: its watches wait at a
//  position in the history, not with a backlog.
//  4. Requests are answered in their order, also by a backend that answers later: one that depends on what the
//  backend has yet to say is held until then, and those behind it with it.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "coord/watch.h"
#include "env/executor.h"
#include "etcd/rpc.pb.h"
#include "frontend/etcd/calls/leader_monitor.h"
#include "frontend/etcd/common/call_auth.h"
#include "frontend/etcd/common/wiring.h"
#include "frontend/etcd/kv/wire_encoder.h"
#include "frontend/etcd/watch/watch_service.h"
#include "net/http/grpc_server.h"

namespace quorate::frontend::etcd {

class WatchStream final : public net::CallHandler, public coord::WatchSink, public LeaderDependent {
 public:
  WatchStream(const Wiring& wiring, LeaderMonitor& leader_monitor, net::ServerCall& call,
              std::shared_ptr<CallAuth> who);
  ~WatchStream() override { Close(); }

  void OnMessage(std::string_view message) override;
  // The client has no more requests; its watches go on until it ends the call.
  void OnHalfClose() override {}
  void OnWritable() override { wiring_.backend.ResumeWatches(); }
  void OnDone() override { Close(); }

  void OnEvents(std::int64_t id, Revision revision, std::vector<coord::WatchEvent> events) override;
  void OnCompacted(std::int64_t id, Revision compact_revision) override;
  bool CanTake() const override;

  void OnNoLeader(const Status& status) override;

 private:
  struct Watch {
    coord::WatchHandle handle = 0;
    Revision start_revision = 0;  // as the client gave it
    bool progress_notify = false;
    bool idle = true;  // nothing was sent for it since the last look
    bool fragment = false;
    bool report_history = false;
  };

  bool Serve(std::string_view message);  // false: not yet
  void OnAnswered();                     // one of asked_
  void Create(etcdserverpb::WatchCreateRequest* request);
  void RefuseCreate(const std::string& reason);
  void OnCreated(std::int64_t id, const Result<Revision>& began);
  // What is wrong with a request whose keys may be watched; empty: nothing.
  std::string WrongWith(const coord::WatchRequest& request, std::int64_t wanted_id) const;
  void Cancel(std::int64_t id);
  // Calls `answer` with the revision up to which nothing is owed to these; not at all while something is.
  void WhenSynced(const std::vector<std::int64_t>& ids, std::function<void(Revision)> answer);
  void ReportProgress();  // on request: for all watches at once, or not at all
  void ReportIdleWatches();
  void ArmProgressTimer();
  void ScheduleCapacityPoll() const;
  void Send(const etcdserverpb::WatchResponse& response);
  void SendEvents(WatchMessages messages, bool is_fragmented);
  void FillResponse(std::int64_t id, Revision revision, etcdserverpb::WatchResponse* response) const;
  void End(const Status& status);
  void CountWatches(net::ServerCall* call);
  void Close();
  Revision revision() const { return wiring_.backend.cluster().revision; }
  coord::RequestContext context() const;

  const Wiring& wiring_;
  LeaderMonitor& leader_monitor_;
  const std::shared_ptr<CallAuth> who_;
  net::ServerCall* call_;                         // null once the call is over
  absl::btree_map<std::int64_t, Watch> watches_;  // by the id that the client knows
  std::int64_t counted_watches_ = 0;              // This stream's share of RequestCounters::watches.
  std::int64_t next_id_ = 0;
  std::size_t asked_ = 0;     // of the backend, and not yet answered
  bool is_encoding_ = false;  // A large batch of events is being encoded in slices, and the stream takes no other.
  std::vector<std::pair<std::int64_t, Revision>> compacted_while_encoding_;
  std::list<std::string> held_;
  std::size_t held_bytes_ = 0;
  env::TimerId progress_timer_ = 0;      // 0 = not running
  mutable env::TimerId poll_timer_ = 0;  // 0 = not running
  std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

}  // namespace quorate::frontend::etcd
