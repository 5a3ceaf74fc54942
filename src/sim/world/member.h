// Member is the world of one simulated node: a disk and a keyspace that outlive crashes, and at most one process at a
// time. The process runs the server's own Lifecycle, log, state machine, groups and membership, on virtual time,
// network and disk.
//
// Owned by Cluster. Thread rule: one thread. Start, Crash and what damages must not be called from one of the member's
// own tasks.
//
// A crash leaves of the log's disk what MemoryDisk says, and of the keyspace its last durable image.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "base/ids.h"
#include "base/time_units.h"
#include "consensus/core.h"
#include "coord/machine.h"
#include "env/memory_disk.h"
#include "host/group_host.h"
#include "host/membership/peer_dialer.h"
#include "lifecycle/inquiry.h"
#include "lifecycle/lifecycle.h"
#include "replica/group.h"
#include "replica/snapshot_receiver.h"
#include "replica/snapshot_sender.h"
#include "sim/checkers/monitor.h"
#include "sim/checkers/watch_probe.h"
#include "sim/core/random.h"
#include "sim/core/scheduler.h"
#include "sim/world/network.h"
#include "sim/world/simulated_journal.h"
#include "store/engine_memory/memory_store.h"

namespace quorate::sim {

class Member;
class SpaceRuntime;

env::HostPort FirstAddressOf(ReplicaId member);

// How much is kept, and how fast things reach the disk.
struct StorageOptions {
  std::uint64_t segment_bytes = 1 << 20;
  std::uint64_t log_keep_bytes = 256 << 20;
  std::uint64_t log_keep_always_bytes = 16 << 20;
  std::uint64_t log_release_step_bytes = 8 << 20;
  std::uint64_t liveness_ns = 60 * kSecond;
  std::uint64_t sync_min_ns = 100 * kMicrosecond;
  std::uint64_t sync_max_ns = 3 * kMillisecond;
  std::uint64_t flush_max_ns = 20 * kMillisecond;  // of the keyspace
  std::uint64_t watch_appetite = 0;                // WatchProbe::set_appetite
  std::int64_t quota_bytes = 0;                    // 0: none
  replica::SnapshotSenderOptions sender;
  replica::SnapshotReceiverOptions receiver;
  coord::MachineOptions machine;
};

struct MemberOptions {
  consensus::Protocol protocol = consensus::Protocol::kRaft;
  consensus::Options core;  // self, membership and limits; each life gets another seed
  ClockSkew skew;
  std::uint64_t seed = 0;
  StorageOptions storage;
  bool by_table = false;  // it follows the member table
  bool spaces = false;
  std::uint64_t reactors = 0;                      // to which they are lent
  members::MemberList founders;                    // As in the flags of a founder. Empty for a node that joins.
  std::function<Member&(ReplicaId)> successor_of;  // See Cluster::SuccessorOf.
  // What a member's build understands, and what this one's first build does; a later life may have a newer one.
  std::function<std::uint32_t(ReplicaId)> knows_level;
  std::uint32_t first_level = coord::kFeatureLevelMax;
};

enum class Standing : std::uint8_t {
  kNew,      // started, or about to be, and not yet in a decided membership
  kMember,   // voter or learner
  kRemoved,  // it may run on for a while, without knowing
  kGone,     // never comes back
};

// Why a process has to end.
enum class Ending : std::uint8_t {
  kNone,
  kRestart,
  kPowerLost,
  kNoRoom,     // It cannot start until its disk has space.
  kGone,       // It was removed, or only the operator can replace it.
  kSucceeded,  // It has got a new id, and continues as its successor.
};

class Member {
 public:
  Member(MemberOptions options, Scheduler& scheduler, Network& network, Monitor& monitor);
  ~Member();
  Member(const Member&) = delete;
  Member& operator=(const Member&) = delete;

  ReplicaId id() const { return options_.core.self; }
  Standing standing() const { return standing_; }
  void set_standing(Standing standing) { standing_ = standing; }
  const std::string& zone() const { return zone_; }  // Empty unless the scenario has sites.
  void set_zone(std::string zone) { zone_ = std::move(zone); }
  bool has_process() const { return life_ != nullptr; }
  bool running() const;  // Its process has started the groups.
  ProcessId process() const;

  // Starts a process. If ending() is set afterwards, or after any of its tasks, the caller must crash it.
  void Start();
  Ending ending() const;
  void Crash(Exit how, env::Survival survival);
  void Pause(std::uint64_t until);
  void JumpWallClock(std::int64_t by_ns);
  // Added to every sync's time from now on; 0 = as drawn.
  void set_slow_disk(std::uint64_t extra_max_ns) { faults_.slow_disk_max_ns = extra_max_ns; }
  // The same for the keyspace's writes and reads, and how many of those fail.
  void set_slow_flush(std::uint64_t extra_max_ns) { faults_.slow_flush_max_ns = extra_max_ns; }
  void set_failing_flush(std::uint64_t permille) { faults_.failing_flush_permille = permille; }
  // Replaces the longest flush time that the seed drew.
  void set_flush_max_ns(std::uint64_t ns) { options_.storage.flush_max_ns = ns; }
  // The power goes during the n-th disk operation from now: between two durable batches or inside one.
  void LosePowerAfter(std::uint64_t operations) { disk_->StopAfter(operations); }
  // So many bytes more fit on the disk.
  void LimitDisk(std::uint64_t more_bytes);
  void UnlimitDisk();
  // A sync of the log, or a flush of the keyspace, that begins before `until_ns` returns only then.
  void HangDiskUntil(std::uint64_t until_ns) { faults_.disk_hangs_until_ns = until_ns; }
  void HangFlushesUntil(std::uint64_t until_ns) { faults_.flushes_hang_until_ns = until_ns; }
  void FillDiskPermanently();

  // The medium changes by itself. REQUIRES !running(). False: there was nothing to damage.
  bool DamageLog();
  void TruncateLog();   // Cuts the newest segment that has writes, at a random byte of them.
  void ZeroEndOfLog();  // Overwrites some of the writes that the log has recorded as durable.
  void LoseDisk();      // Leaves it with an empty data directory.
  void DamageKeyspace();
  bool DamageSnapshots();
  bool HasSnapshots() const;  // files of others' states, whole or on their way
  // The small files of the data directory (node/directory/data_directory.h). Each change is durable at once.
  struct Directory {
    std::uint64_t id = 0;  // Zero while the node has no identity.
    members::MemberList members = {};
    std::map<ReplicaId, std::uint64_t> peers = {};
    env::KnownPeers lives = {};
    bool is_rolled_back = false;
    bool has_archive = false;
  };
  const Directory& directory() const { return directory_; }
  env::PeerHello HelloOfCopy();  // What a process would say that started on a copy of the directory, taken now.
  // What its disks hold durably, to which it may be set back later: it has then forgotten all since.
  struct Image {
    std::shared_ptr<const env::MemoryDisk::Saved> disk;
    std::shared_ptr<const store::MemoryStorage::Image> keyspace;
    std::uint64_t position = 0;  // of its log, at most
    Directory directory;
  };
  Image TakeImage() const;                                       // REQUIRES running()
  void SetBack(const Image& image);                              // REQUIRES !running()
  const store::MemoryStorage* DurableRows(GroupId group) const;  // Null if it has no replica of the group.
  bool set_back() const { return damage_.set_back; }
  // As a SIGTERM does. REQUIRES running().
  void CloseLog();
  // Part of what it had durably is lost and not yet made up for. While one is, no other is damaged.
  bool damaged();
  bool log_damaged() const { return damage_.log; }

  // The member that takes this one's place and address if it is replaced automatically. May be null.
  Member* successor() const { return successor_; }
  void SetSuccessor(Member& successor);
  // It has lost data, and the cluster is going to replace it without the operator.
  bool awaits_replacement() const;
  members::MemberList Tell() const;  // who they are now, to a newcomer; empty: it cannot say
  std::string name() const;
  std::string address() const { return UrlOf(address_); }
  void Move();  // to another one. REQUIRES !running()

  // REQUIRES running().
  replica::Group& group();
  coord::Machine& machine();
  journal::Journal& journal() { return journal_->running(); }
  SpaceRuntime& spaces();                                        // REQUIRES MemberOptions::spaces
  coord::Backend& backend(GroupId space = GroupId(1));           // what its clients ask
  coord::RequestContext Within(std::uint64_t timeout_ns) const;  // of a request, by its clock
  const env::Clock& clock() const;
  env::Executor& executor();
  void Keep(std::shared_ptr<void> port);          // until this life ends, and destroys it first
  std::uint32_t level() const { return level_; }  // the feature level that its build knows
  bool leads() const;
  WatchProbe& probe() { return probe_; }
  // After each of the member's tasks.
  void CheckInvariants();

 private:
  class DiskExecutor;
  struct Life;
  struct Faults {
    std::uint64_t slow_disk_max_ns = 0;
    std::uint64_t slow_flush_max_ns = 0;
    std::uint64_t failing_flush_permille = 0;
    bool disk_limited = false;
    std::uint64_t disk_hangs_until_ns = 0;
    std::uint64_t flushes_hang_until_ns = 0;
  };
  struct Damage {
    bool log = false;
    bool keyspace = false;
    bool snapshots = false;
    bool log_end = false;   // The node notices that, and waits to be replaced.
    bool set_back = false;  // for good: it has to be replaced
  };

  // These are in member_lifecycle.cc.
  void Perform(server::NodeAction action);
  Ending EndingOf(const server::Lifecycle& lifecycle);
  void ReportLoss();
  void BeginInquiry(server::Inquiry::Goal goal);
  void Follow(const server::Inquiry::Step& step);
  void Join(const server::JoinAnswer& welcome);
  void CreateDirectory(members::MemberList members, bool is_founder);
  Status OpenGate();
  void StartMembership();
  void OnRefused(env::PeerRejection reason);
  void OpenPorts();

  Status OpenLog();
  std::unique_ptr<coord::Machine> OpenMachine();
  Status StartGroups();
  void CheckNothingReleasedTooEarly();
  void CheckNothingDropped();
  void CheckClientsAreNotMisled();
  replica::GroupOptions GroupOptions();
  store::MemoryEngineHooks Hooks();
  host::HostHooks Surroundings();
  void DoChores();

  MemberOptions options_;
  Scheduler& scheduler_;
  Network& network_;
  Monitor& monitor_;
  SeededRandom random_;
  WatchProbe probe_;
  Standing standing_ = Standing::kMember;
  std::string zone_;
  Faults faults_;
  Damage damage_;
  std::uint32_t level_;
  Directory directory_;
  env::HostPort address_ = FirstAddressOf(id());
  Member* successor_ = nullptr;
  SeededRandom leaps_;  // of the incarnation
  LogIndex promised_;   // what the last life said was flushed when it ended
  std::unique_ptr<DiskExecutor> disk_executor_;
  std::unique_ptr<env::MemoryDisk> disk_;
  const std::shared_ptr<const env::MemoryDisk::Saved> empty_disk_ = disk_->Save();
  std::unique_ptr<SimulatedJournal> journal_;
  store::MemoryStorage keyspace_;
  store::MemoryStorages spaces_rows_;
  std::unique_ptr<Life> life_;
};

}  // namespace quorate::sim
