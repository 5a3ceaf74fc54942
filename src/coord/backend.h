// Backend: what a frontend sees of a group. It asks by values and is told values, so the group may live in this thread,
// in another one or on another member. MachineBackend answers from the state in this thread; tests may fake the rest.
//
// Every call is answered exactly once, on the caller's executor thread. A proposal or a barrier is never answered from
// inside the call; a read may be, when all that it needs is in memory. Errors are Status values with etcd's texts;
// programs ask for their Reason (base/reason.h).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "coord/auth/credential.h"
#include "coord/command.h"
#include "coord/query.h"
#include "coord/serving_state.h"
#include "coord/watch.h"

namespace quorate::coord {

// What a request brings along besides its body.
struct RequestContext {
  std::uint64_t deadline_ns = 0;  // of the monotonic clock; 0 = the server's default (7 s)
  Credential who;                 // nobody, when nobody asks
  std::uint64_t trace_id = 0;
  std::uint64_t max_staleness_ns = 0;  // Relaxes Backend::ReadBarrier. Zero means no staleness.
};

// Returns the tighter of two bounds on staleness, where zero means that there is no bound.
constexpr std::uint64_t TighterBound(std::uint64_t a_ns, std::uint64_t b_ns) {
  return a_ns == 0 || (b_ns != 0 && b_ns < a_ns) ? b_ns : a_ns;
}

// The group as this member saw it a moment ago: for headers and for showing. Whoever has to be sure asks the group.
struct ClusterView {
  ClusterId cluster;
  std::uint64_t history = 0;  // See coord/cluster/history.h.
  ReplicaId self;
  ReplicaId leader;        // 0 = none known
  std::uint64_t term = 0;  // the ballot's number
  LogIndex commit;
  LogIndex applied;
  bool self_is_learner = false;  // False for a read replica, which is never promoted.
  // Of the local replica. While it has stepped aside, `leader` is 0. The clients of a space other than `default` always
  // see kServing, because their route moves to another replica.
  ServingState serving_state = ServingState::kServing;
  std::uint64_t state_age_ns = 0;  // While it has stepped aside, the age of its last applied write, if that is known.
  std::size_t read_replicas = 0;   // Also counts standbys, and names that have such a role but are no members yet.
  Revision revision = 0;
  bool auth_enabled = false;
  std::uint64_t answer_bytes_max = 0;  // of the values in one answer; 0 = no bound
};

enum class SnapshotFormat : std::uint8_t {
  kOurs = 1,  // docs/dev/disk-format.md
  kEtcd = 2,  // etcd's database, which its tools read
};

// The whole state of this member as the bytes of a snapshot file, as of when it was opened.
class SnapshotDownload {
 public:
  struct Piece {
    Bytes bytes;
    bool last = false;
  };
  virtual ~SnapshotDownload() = default;
  virtual std::uint64_t size_estimate_bytes() const = 0;
  // The bytes that follow, a few hundred KiB. One call at a time, none after the last; `done` is never called from
  // inside, and not at all once this is destroyed.
  virtual void Next(std::function<void(Result<Piece>)> done) = 0;
};

struct AuthResult {
  Status status;
  std::string user = {};  // Also set if the user was refused. Empty if the credential names nobody.
};

class Backend {
 public:
  virtual ~Backend() = default;

  // ---- writes. The outcome is what the command gave, or a Status when it was refused before, timed out, or its leader
  // was lost; MayHaveHappened says whether it can still be executed.
  virtual void Propose(const RequestContext& context, Command&& command,
                       std::function<void(Result<CommandOutcome>)> done) = 0;

  // ---- reads. Ok once Read covers every write that was acknowledged before this call. With
  // RequestContext::max_staleness_ns, the writes of that last period may be missing (host/freshness.h).
  virtual void ReadBarrier(const RequestContext& context, std::function<void(Status)> done) = 0;
  virtual void Read(const RequestContext& context, Query&& query, std::function<void(Result<Answer>)> done) = 0;
  // Whether who asks may make a call that needs `right`. A refusal that may come from this member being behind is given
  // only behind a barrier.
  virtual void Admit(const RequestContext& context, Privilege right, std::function<void(AuthResult)> done) = 0;

  // ---- watches. `created` is told the revision at which the watch began, or why it did not; what `sink` is told comes
  // after that. Neither is called any more once the watch was cancelled, and `sink` lives until then.
  virtual WatchHandle Watch(const RequestContext& context, WatchRequest request, WatchSink* sink,
                            std::function<void(Result<Revision>)> created) = 0;
  virtual void CancelWatch(WatchHandle watch) = 0;
  // The revision up to which the sinks of all of these were given everything; nothing while one is behind.
  virtual void AskProgress(std::vector<WatchHandle> watches, std::function<void(std::optional<Revision>)> done) = 0;
  // A sink that could take nothing can again.
  virtual void ResumeWatches() = 0;

  virtual ClusterView cluster() const = 0;
  // Ok once `to` leads. Only on the leader ("not leader" elsewhere), and only to a voter.
  virtual void MoveLeader(const RequestContext& context, ReplicaId to, std::function<void(Status)> done) = 0;
  // What is pinned is let go when the download is destroyed.
  virtual Result<std::unique_ptr<SnapshotDownload>> OpenSnapshot(SnapshotFormat format) = 0;
};

}  // namespace quorate::coord
