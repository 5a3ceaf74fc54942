// Machine: the replicated state machine of one group. Executes decided commands against the store, and answers this
// member's reads.
//
// Called by replica::Group (StateMachine), by frontends for reads and watches, and by server/ and sim/ for the leader's
// timers. Thread rule: the group's executor thread only.
//
// Invariants:
//  1. Deterministic: the same entries give the same tables, hash and outcomes on every member and in every life.
//  2. Every operation passes Admission (coord/admission.h) first.
//  3. A command is executed whole or refused whole; a refused one changes no table but time, its session's turn, its
//  claim on keys that a transaction holds, and, of an import into an empty tree, the built-in znodes.
//  4. A revision is taken exactly when a command makes at least one record, one when it changes znodes, and one for
//  each ticket and token of a lock.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/accounts.h"
#include "base/ids.h"
#include "base/result.h"
#include "coord/auth/access.h"
#include "coord/checks.h"
#include "coord/command.h"
#include "coord/kv/key_reader.h"
#include "coord/lock/reader.h"
#include "coord/query.h"
#include "coord/time/clock_pause.h"
#include "coord/watch.h"
#include "coord/znode/feed.h"
#include "replica/state_machine.h"
#include "store/engine.h"
#include "store/timeline.h"

namespace quorate::store {
class Sweeper;
}

namespace quorate::coord {

class History;
namespace cross_space {
class Participant;
}
namespace consul {
class ChangeFeed;
}

class ChangeObserver;
class SpaceTable;
class TreeReads;

struct MachineOptions {
  GroupId group{1};                                // commands for another one are refused
  std::int64_t min_lease_ttl = 2;                  // seconds; etcd: ceil(1.5 election timeouts of 1 s)
  std::uint64_t time_interval_ns = 1'000'000'000;  // with leases alive, cluster time is logged at least this often
  bool sparing_clock = false;  // or after a tenth of the time until the next one ends, a minute at most
  std::uint32_t feature_level_max = kFeatureLevelMax;  // what this build knows; less only in tests
  // What the keyspace may take in memory: index, cache, what is not yet durable, the recent past. 0 = no bound. The
  // index has no bound of its own: the cache gives way to it, down to an eighth.
  std::uint64_t memory_bytes = 0;
  ReadLimits reads;                                                                   // Outside the log.
  std::uint64_t command_slice_work = kSliceWork;                                      // See base/limits/sliced_task.h.
  std::shared_ptr<WorkingMemory> working_memory = std::make_shared<WorkingMemory>();  // All spaces of a node share it.
  bool limits_command_reads = true;  // Applies kReadBytesMax. Only the replay of an etcd log may turn it off.
  WatchLimits watches;
  LockLimits locks;
  std::uint64_t reap_znodes_every_ns = 60'000'000'000;  // containers and TTL nodes
  store::RowLimits rows;
  std::uint64_t balance_entries = 1'024;  // between two looks at how large the index has become
  store::WriteBufferOptions buffer;       // its own bounds are taken out of memory_bytes when that is given
  // Called now and then while opening: records read, of how many (0 = not known).
  std::function<void(std::uint64_t records, std::uint64_t of)> open_progress;
  // Called when a snapshot is on the disk, with the memory of the present state and an estimate for the new one. If it
  // returns false, the load never ends, and the owner must open a new machine, which starts with the new state.
  std::function<bool(std::uint64_t old_bytes, std::uint64_t new_bytes)> may_hold_both_states;
};

// Counts since the machine was opened. They are not replicated.
struct OperationCounts {
  std::uint64_t ranges = 0;  // Without those that pin their revision.
  std::uint64_t txns = 0;
  std::uint64_t leases_granted = 0;
  std::uint64_t leases_renewed = 0;
  std::uint64_t leases_revoked = 0;
  std::uint64_t leases_expired = 0;
};

// What a space holds in the memory of this node, apart from the caches, which give way.
struct MemoryBreakdown {
  std::uint64_t key_index_bytes = 0;
  std::uint64_t znode_bytes = 0;
  std::uint64_t consul_bytes = 0;
  std::uint64_t session_bytes = 0;  // Leases and sessions, with the lists of their keys.
  std::uint64_t watch_bytes = 0;
  std::uint64_t request_bytes = 0;  // The reservations of large requests.

  // The part that is the same on all replicas, and must be in memory.
  std::uint64_t state_bytes() const { return key_index_bytes + znode_bytes + consul_bytes + session_bytes; }
  std::uint64_t total_bytes() const { return state_bytes() + watch_bytes + request_bytes; }
};

// In bytes and counts, for metrics.
struct MachineStats {
  store::KeyspaceStats keyspace;
  store::EngineStats engine;
  std::uint64_t backlog = 0;         // applied and not yet durable
  std::uint64_t buffered = 0;        // with the recent past
  std::uint64_t cache_capacity = 0;  // what the index leaves of memory_bytes
  OperationCounts operations;
  WatchStats watches;
};

class Machine : public replica::StateMachine {
 public:
  // Over what the engine holds: applied() is then its flushed index, and the log is replayed from there. Blocks while
  // it reads the records (not the values). DataLoss: the keyspace is damaged.
  static Result<std::unique_ptr<Machine>> Open(MachineOptions options, store::Engine& engine);
  // The same in the engine's pool; `done` on its executor.
  static void OpenApart(MachineOptions options, store::Engine& engine,
                        std::function<void(Result<std::unique_ptr<Machine>>)> done);
  // REQUIRES a good engine.
  static std::unique_ptr<Machine> Make(MachineOptions options, store::Engine& engine);

  // A command that concerns many keys is applied in slices (replica/apply_queue.h). Between two slices, the state is
  // half changed. Whoever shows the state to a client must then wait; statistics need not. StateHash, OpenSnapshot and
  // FlushAll cover the entries before the command, and ReadRange and ReadTxn wait by themselves.
  virtual bool is_applying_long_command() const = 0;
  // Posts `task` when that command has ended. Another one may have begun by the time that the task runs.
  virtual void AfterLongCommand(std::function<void()> task) = 0;

  // ---- reads of this member's state (linearizable after a ReadBarrier, serializable without) ----
  // The first four answer from inside the call when everything they read is in memory, and otherwise later, on the
  // executor. `who` must be allowed to read when the revision of the answer is chosen. See KeyReader.
  virtual void ReadRange(const Identity& who, RangeRequest request, KeyReader::Done done, ListPage page = {}) = 0;
  // Returns nullopt where ReadRange would not answer at once.
  virtual std::optional<Result<RangeResponse>> ReadRangeIfInMemory(const Identity& who,
                                                                   const RangeRequest& request) = 0;
  virtual void ReadTxn(const Identity& who, TxnRequest request, KeyReader::Done done) = 0;  // REQUIRES IsReadOnly
  virtual void ReadPart(const Identity& who, const PartQuery& query, std::function<void(Result<PartReply>)> done) = 0;
  virtual void ReadHash(Revision at, std::function<void(Result<HashKv>)> done) = 0;  // 0 = latest
  // Whether a command, proposed now, would read more than one command may (coord/kv/kv_executor.h). Apply checks again.
  virtual Status CheckReadBytes(const CommandBody& body) const = 0;
  // What it would read, and mostly answers with; of a range without its keys.
  virtual std::uint64_t ReadBytes(const CommandBody& body) const = 0;
  virtual std::uint64_t ReadBytes(const RangeRequest& request) const = 0;
  // Where a read of the range may stop, see Keyspace::StopOf: for who reads a long one part by part.
  virtual std::string StopOf(const RangeRequest& request, std::size_t max_keys, std::uint64_t max_bytes) const = 0;
  // See Keyspace::CountIndexEntries and Keyspace::FindCountChunkEnd. Apply must not use them.
  virtual std::size_t CountIndexEntries(const RangeRequest& request) const = 0;
  virtual std::string FindCountChunkEnd(const RangeRequest& request, std::size_t max_keys) const = 0;
  virtual std::uint64_t answer_bytes_max() const = 0;  // of MachineOptions, whatever the number of parts; 0 = no bound
  virtual Revision revision() const = 0;
  virtual Revision compact_revision() const = 0;
  // These block on the disk when they must, and ask for no permission: for tests, tools and the simulator.
  virtual Result<RangeResponse> Range(const RangeRequest& request) const = 0;
  virtual Result<TxnResponse> ReadTxn(const TxnRequest& request) const = 0;  // REQUIRES IsReadOnly(request)
  virtual std::optional<LeaseInfo> Lease(std::int64_t id, bool with_keys) const = 0;
  virtual std::vector<std::int64_t> Leases() const = 0;
  virtual std::size_t lease_count() const = 0;
  virtual std::vector<SessionId> NativeSessions() const = 0;  // Includes the sessions of ZooKeeper clients.
  // The last command of a native session that had its turn; empty: no such session.
  virtual std::optional<std::uint64_t> LastSequence(SessionId session) const = 0;
  virtual Result<HashKv> Hash(Revision at) const = 0;  // 0 = latest
  // The desired members (coord/cluster/members.h); up to feature level 1 those that have published themselves.
  virtual std::vector<MemberInfo> members() const = 0;
  virtual std::vector<ReplicaId> removed_members() const = 0;
  virtual std::uint64_t member_changes() const = 0;  // rises when one of the two may have changed
  virtual std::vector<Alarm> alarms() const = 0;
  virtual std::uint32_t feature_level() const = 0;
  // Of the present state: not to be kept.
  virtual const History& history() const = 0;
  virtual const Auth& auth() const = 0;
  virtual const Access& access() const = 0;
  virtual const SpaceTable& spaces() const = 0;
  virtual const cross_space::Participant& participant() const = 0;
  // The user of a token that is good now, by this member's idea of cluster time; null: it is not.
  virtual const Tokens::Token* FindToken(LogIndex index, std::string_view secret_digest) const = 0;
  virtual std::uint64_t TokenLifeLeftMs(const Tokens::Token& token) const = 0;
  virtual MemoryBreakdown memory() const = 0;           // Takes constant time.
  virtual std::uint64_t size_bytes() const = 0;         // What counts against the quota, history included.
  virtual std::uint64_t size_in_use_bytes() const = 0;  // of the live keys
  virtual Contents contents() const = 0;                // Takes constant time.
  // Visits etcd's keys, the znodes or Consul's keys. To resume a scan, pass the key at which it stopped as `first`.
  virtual void VisitSizes(store::Model model, std::string_view first, const store::SizeVisitor& visit) const = 0;
  virtual std::vector<store::KeyVersion> VersionsOf(std::string_view key, std::size_t limit) const = 0;
  virtual void SetChangeObserver(std::shared_ptr<ChangeObserver> observer) = 0;
  virtual TreeReads& tree_reads() = 0;
  virtual WatchHub& watches() = 0;
  virtual LockReader& locks() = 0;  // pumped when the watches are
  virtual ZnodeFeed& znodes() = 0;
  virtual consul::ChangeFeed& consul() = 0;
  // Above the bound of what may wait for the disk, proposals are to be slowed.
  virtual bool backlogged() const = 0;
  virtual std::uint64_t backlog_bytes() const = 0;
  // Makes everything that was applied durable: for a clean shutdown.
  virtual void FlushAll(std::function<void(Status)> done) = 0;
  virtual void LimitCache(std::uint64_t bytes) = 0;   // MachineOptions::memory_bytes may limit it further.
  virtual bool is_preparing_bulk_change() const = 0;  // See coord/consul/bulk_change.h. Nothing is applied meanwhile.
  virtual void DropCompactedPins() = 0;               // See store::Keyspace.
  virtual bool IsRemoving(Revision at) const = 0;     // See store::Keyspace.
  virtual store::Sweeper& sweeper() = 0;              // Valid until a snapshot replaces the state.
  virtual MachineStats stats() const = 0;
  virtual Accounts accounts() const = 0;

  // On the leader, about every 100 ms: what its clocks now ask for (expiries in bounded batches, AdvanceTime). Empty
  // elsewhere.
  virtual std::vector<Command> Due(std::uint64_t monotonic_ns) = 0;
  // See ClusterTime::SchedulePause and ClusterTime::Project.
  virtual void ScheduleClockPause(std::uint64_t monotonic_ns, const ClockPause& pause) = 0;
  virtual std::uint64_t ClusterTimeAt(std::uint64_t monotonic_ns) const = 0;
  virtual bool HasChores() const = 0;  // false: Due gives nothing until another entry was applied
};

// Whether the command is of the member table or the alarms, which exist from feature level 2 on.
bool NeedsMembers(const CommandBody& body);

// What the command may add to the keyspace, as etcd estimates; an exceeded quota refuses what adds anything.
std::uint64_t RoomCost(const CommandBody& body);

}  // namespace quorate::coord
