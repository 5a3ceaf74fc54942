// Member: one simulated member of the cluster. A disk and a keyspace that outlive crashes, and at most one life at a
// time: a real wal::Log, coord::Machine with its keyspace, and host::GroupHost, which is all that the server runs
// between them and its ports, on virtual time, network and disk.
//
// Owned by Cluster. Thread rule: one thread. Start, Crash and what damages must not be called from one of the member's
// own tasks.
//
// A crash leaves of the log's disk what MemoryDisk says, and of the keyspace its last durable image.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/ids.h"
#include "base/time_units.h"
#include "consensus/core.h"
#include "coord/machine.h"
#include "env/memory_disk.h"
#include "host/group_host.h"
#include "replica/group.h"
#include "replica/snapshot_receiver.h"
#include "replica/snapshot_sender.h"
#include "sim/checkers/monitor.h"
#include "sim/checkers/watch_probe.h"
#include "sim/core/random.h"
#include "sim/core/rollback_detector.h"
#include "sim/core/scheduler.h"
#include "sim/world/address_book.h"
#include "sim/world/network.h"
#include "sim/world/simulated_journal.h"
#include "store/engine_memory/memory_store.h"

namespace quorate::sim {

class SpaceRuntime;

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
  std::uint64_t reactors = 0;         // to which they are lent
  RollbackDetector* lives = nullptr;  // null: nobody remembers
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

enum class StartOutcome : std::uint8_t { kRunning, kPowerLost, kNoRoom, kDamaged };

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
  bool running() const { return life_ != nullptr; }
  ProcessId process() const;

  // Opens the disk, recovers and begins. Unless it runs then, the caller crashes it and may try again.
  StartOutcome Start();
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
  bool lost_power() const { return disk_->stopped(); }
  // So many bytes more fit on the disk.
  void LimitDisk(std::uint64_t more_bytes);
  void UnlimitDisk();
  // A sync of the log, or a flush of the keyspace, that begins before `until_ns` returns only then.
  void HangDiskUntil(std::uint64_t until_ns) { faults_.disk_hangs_until_ns = until_ns; }
  void HangFlushesUntil(std::uint64_t until_ns) { faults_.flushes_hang_until_ns = until_ns; }
  void FillDiskPermanently();
  // It met something that it must not go on with: the process ends.
  bool failed() const { return failed_; }

  // The medium changes by itself. REQUIRES !running(). False: there was nothing to damage.
  bool DamageLog();
  void TruncateLog();  // Cuts the newest segment that has writes, at a random byte of them.
  void DamageKeyspace();
  bool DamageSnapshots();
  bool HasSnapshots() const;  // files of others' states, whole or on their way
  // What its disks hold durably, to which it may be set back later: it has then forgotten all since.
  struct Image {
    std::shared_ptr<const env::MemoryDisk::Saved> disk;
    std::shared_ptr<const store::MemoryStorage::Image> keyspace;
    std::uint64_t position = 0;  // of its log, at most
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

  // With MemberOptions::by_table: what its data directory says of the members, this one too. A newcomer's says nothing
  // before it was told, and it does not start.
  void Learn(members::MemberList members, bool joins);
  bool knows_members() const { return !options_.by_table || !told_.empty(); }
  members::MemberList Tell() const;  // who they are now, to a newcomer; empty: it cannot say
  std::string address() const { return SimAddress(id(), moves_); }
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
    bool set_back = false;  // for good: it has to be replaced
  };

  StartOutcome Open();
  StartOutcome OpenLog();
  std::unique_ptr<coord::Machine> OpenMachine();
  StartOutcome StartGroup(std::unique_ptr<coord::Machine> machine);
  StartOutcome Refused(const Status& status);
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
  bool failed_ = false;
  std::uint32_t level_;
  members::MemberList told_;
  std::uint64_t moves_ = 0;
  SeededRandom leaps_;  // of the incarnation
  LogIndex promised_;   // what the last life said was flushed when it ended
  std::unique_ptr<DiskExecutor> disk_executor_;
  std::unique_ptr<env::MemoryDisk> disk_;
  std::unique_ptr<SimulatedJournal> journal_;
  store::MemoryStorage keyspace_;
  store::MemoryStorages spaces_rows_;
  std::unique_ptr<Life> life_;
};

}  // namespace quorate::sim
