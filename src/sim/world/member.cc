#include "sim/world/member.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/time_units.h"
#include "replica/snapshot_directory.h"
#include "sim/checkers/space_monitors.h"
#include "sim/trace/recorder.h"
#include "sim/world/member_process.h"
#include "sim/world/observed_machine.h"
#include "sim/world/space_runtime.h"
#include "wal/durable_file.h"
#include "wal/format.h"
#include "wal/log.h"

namespace quorate::sim {
namespace {

constexpr std::uint64_t kUpgradePermille = 400;  // of the starts of a member whose build is an older one

constexpr char kLogDirectory[] = "wal";
constexpr char kSegmentSuffix[] = ".segment";

}  // namespace

// The disk outlives its member's processes; what it completes is a task of the present one.
class Member::DiskExecutor final : public env::Executor {
 public:
  void set_target(env::Executor* target) { target_ = target; }
  void Post(std::function<void()> task) override {
    if (target_ != nullptr) target_->Post(std::move(task));
  }
  env::TimerId After(std::uint64_t delay_ns, std::function<void()> task) override {
    return target_ == nullptr ? 1 : target_->After(delay_ns, std::move(task));
  }
  void Cancel(env::TimerId timer) override {
    if (target_ != nullptr) target_->Cancel(timer);
  }

 private:
  env::Executor* target_ = nullptr;
};

env::HostPort FirstAddressOf(ReplicaId member) {
  return {Numbered("host", member.value), 1};
}

Member::Member(MemberOptions options, Scheduler& scheduler, Network& network, Monitor& monitor)
    : options_(std::move(options)),
      scheduler_(scheduler),
      network_(network),
      monitor_(monitor),
      random_(SeededRandom::ForPurpose(options_.seed, "member", options_.core.self.value)),
      probe_(id(), SeededRandom::ForPurpose(options_.seed, "watch", options_.core.self.value), monitor_),
      level_(options_.first_level),
      leaps_(SeededRandom::ForPurpose(options_.seed, "leap", options_.core.self.value)),
      disk_executor_(std::make_unique<DiskExecutor>()),
      disk_(std::make_unique<env::MemoryDisk>(*disk_executor_, random_.Next())),
      journal_(std::make_unique<SimulatedJournal>(*disk_executor_,
                                                  SeededRandom::ForPurpose(options_.seed, "journal", id().value))) {
  network_.Move(id(), address_);
  probe_.set_appetite(options_.storage.watch_appetite);
  disk_->SetLatency([this](const std::string&, std::uint64_t) {
    if (faults_.disk_hangs_until_ns > scheduler_.now()) return faults_.disk_hangs_until_ns - scheduler_.now();
    std::uint64_t latency = random_.Between(options_.storage.sync_min_ns, options_.storage.sync_max_ns);
    if (faults_.slow_disk_max_ns != 0) latency += random_.Below(faults_.slow_disk_max_ns);
    return latency;
  });
}

Member::~Member() = default;

bool Member::running() const {
  return life_ != nullptr && life_->has_served;
}
Ending Member::ending() const {
  if (life_ == nullptr) return Ending::kNone;
  return disk_->stopped() && life_->ending != Ending::kSucceeded ? Ending::kPowerLost : life_->ending;
}
std::string Member::name() const {
  return Numbered("n", id().value);
}
ProcessId Member::process() const {
  return life_ == nullptr ? kSimulator : life_->process;
}
replica::Group& Member::group() {
  CHECK(running());
  return life_->host->group();
}
coord::Machine& Member::machine() {
  CHECK(running());
  return life_->host->machine();
}
SpaceRuntime& Member::spaces() {
  CHECK(running() && life_->spaces != nullptr);
  return *life_->spaces;
}

coord::Backend& Member::backend(GroupId space) {
  CHECK(running());
  if (space != coord::kSystemGroup) return spaces().backend(space);
  return life_->host->backend();
}
coord::RequestContext Member::Within(std::uint64_t timeout_ns) const {
  coord::RequestContext context;
  context.deadline_ns = clock().MonotonicNs() + timeout_ns;
  return context;
}
const env::Clock& Member::clock() const {
  CHECK(running());
  return life_->clock;
}
env::Executor& Member::executor() {
  CHECK(running());
  return life_->executor;
}
void Member::Keep(std::shared_ptr<void> port) {
  CHECK(running());
  life_->ports.push_back(std::move(port));
}
bool Member::leads() const {
  return running() && life_->host->group().status().leadership.role == consensus::Role::kLeader;
}

// ---- What is wrong with it

// Its processes to come have the clock that was set, too.
void Member::JumpWallClock(std::int64_t by_ns) {
  options_.skew.wall_offset_ns += by_ns;
  if (has_process()) life_->clock.JumpWall(by_ns);
}

void Member::Pause(std::uint64_t until) {
  if (Recorder* recorder = scheduler_.recorder()) recorder->OnPaused(scheduler_.now(), id(), until);
  scheduler_.Pause(process(), until);
}

void Member::LimitDisk(std::uint64_t more_bytes) {
  disk_->SetCapacity(disk_->used() + more_bytes);
  faults_.disk_limited = true;
}

// The capacity is below what is used, so removing files makes no space either.
void Member::FillDiskPermanently() {
  disk_->SetCapacity(1);
  faults_.disk_limited = true;
}

void Member::UnlimitDisk() {
  disk_->SetCapacity(0);
  faults_.disk_limited = false;
}

void Member::CloseLog() {
  CHECK(running());
  const Status closed = life_->log->Close();
  if (!closed.ok() && !disk_->stopped() && closed.code() != StatusCode::kResourceExhausted) {
    monitor_.Report("recovery", "the log did not close: " + closed.message());
  }
}

bool Member::DamageLog() {
  CHECK(!running());
  const Result<std::vector<std::string>> names = disk_->List(kLogDirectory);
  if (!names.ok()) return false;
  std::vector<std::pair<std::string, std::uint64_t>> files;  // up to the last byte that is not zero
  for (const std::string& name : *names) {
    const std::string path = std::string(kLogDirectory) + "/" + name;
    const std::size_t last = disk_->Content(path).find_last_not_of('\0');
    if (last != std::string::npos) files.emplace_back(path, last + 1);
  }
  if (files.empty()) return false;
  const auto& [path, length] = random_.Pick(files);
  const std::uint64_t offset = random_.Below(length);
  // A stretch that takes the last write and the mark that follows it leaves what a torn write leaves: the one damage
  // that no log can tell. So the newest segments (one may be prepared) lose single bits only.
  const auto newer = std::count_if(files.begin(), files.end(), [&path = path](const auto& file) {
    return file.first > path && file.first.find(kSegmentSuffix) != std::string::npos;
  });
  const bool newest = path.find(kSegmentSuffix) != std::string::npos && newer < 2;
  if (newest || random_.Chance(300)) {
    disk_->FlipBit(path, offset, static_cast<unsigned>(random_.Below(8)));
  } else {
    disk_->Corrupt(path, offset, random_.Between(1, std::min<std::uint64_t>(length - offset, 8'192)));
  }
  return damage_.log = true;
}

void Member::TruncateLog() {
  CHECK(!running());
  Result<std::vector<std::string>> names = disk_->List(kLogDirectory);
  if (!names.ok()) return;
  std::ranges::sort(*names, std::greater<>());
  for (const std::string& name : *names) {
    const std::string path = std::string(kLogDirectory) + "/" + name;
    const std::string content = disk_->Content(path);
    const std::size_t written = content.find_last_not_of('\0') + 1;
    if (!name.ends_with(kSegmentSuffix) || written <= wal::kSegmentHeaderBytes) continue;
    disk_->Install(path, content.substr(0, random_.Below(written)));
    damage_.log = damage_.log_end = true;
    return;
  }
}

void Member::ZeroEndOfLog() {
  CHECK(!running());
  const Result<std::uint64_t> durable =
      wal::ReadDurableNumber(*disk_, kLogDirectory, {kCluster, id(), options_.protocol});
  const Result<std::vector<std::string>> names = disk_->List(kLogDirectory);
  if (!durable.ok() || *durable == 0 || !names.ok()) return;

  constexpr std::uint64_t kLostWritesMax = 40;
  const std::uint64_t first_lost = *durable - random_.Below(std::min(*durable, kLostWritesMax));
  for (const std::string& name : *names) {
    const std::optional<wal::SegmentNumber> segment = wal::ParseSegmentName(name);
    if (!segment) continue;
    const std::string path = std::string(kLogDirectory) + "/" + name;
    std::string content = disk_->Content(path);
    std::uint32_t offset = wal::kSegmentHeaderBytes;
    while (offset < content.size()) {
      const auto write =
          wal::DecodeWriteHeader(std::string_view(content).substr(offset), {kCluster, id(), *segment, offset});
      if (!write || write->number >= first_lost) break;
      offset += wal::kWriteHeaderBytes + write->body_bytes;
    }
    if (offset < content.size()) std::fill(content.begin() + offset, content.end(), '\0');
    disk_->Install(path, content);
  }
  damage_.log = damage_.log_end = true;
}

void Member::LoseDisk() {
  CHECK(!running());
  disk_->Restore(*empty_disk_);
  keyspace_.Replace({});
  directory_ = {};
  promised_ = LogIndex();
  damage_.set_back = true;
}

// A keyspace that does not open any more is moved aside, and an empty one takes its place.
void Member::DamageKeyspace() {
  CHECK(!running());
  keyspace_.Replace({});
  // Of a space with fewer copies this one may be all that is left: that takes a backup.
  std::erase_if(spaces_rows_,
                [this](const auto& rows) { return monitor_.spaces().all().at(rows.first).min_replicas >= 3; });
  promised_ = LogIndex();
  damage_.keyspace = true;
}

bool Member::DamageSnapshots() {
  CHECK(!running());
  for (const std::uint64_t file : replica::ListSnapshots(*disk_)) {
    const std::string path = replica::SnapshotPath(file);
    const std::size_t length = disk_->Content(path).size();
    if (length == 0) continue;
    disk_->FlipBit(path, random_.Below(length), static_cast<unsigned>(random_.Below(8)));
    damage_.snapshots = true;
  }
  return damage_.snapshots;
}

Member::Image Member::TakeImage() const {
  CHECK(running());
  return {disk_->Save(), keyspace_.image(), life_->log->position() + 1, directory_};  // one write may be under way
}

const store::MemoryStorage* Member::DurableRows(GroupId group) const {
  if (group == coord::kSystemGroup) return &keyspace_;
  const auto found = spaces_rows_.find(group);
  return found == spaces_rows_.end() ? nullptr : &found->second;
}

void Member::SetBack(const Image& image) {
  CHECK(!running());
  disk_->Restore(*image.disk);
  keyspace_.Replace(*image.keyspace);
  directory_ = image.directory;
  promised_ = LogIndex();
  damage_.set_back = true;
}

bool Member::HasSnapshots() const {
  const Result<std::vector<std::string>> names = disk_->List(replica::kSnapshotDirectory);
  return names.ok() && !names->empty();
}

bool Member::damaged() {
  const bool whole = running() && !group().status().installing && !(options_.spaces && spaces().installing());
  if (whole) damage_.keyspace = damage_.snapshots = false;
  return damage_.log || damage_.keyspace || damage_.snapshots || damage_.set_back;
}

// ---- Who the others are

void Member::SetSuccessor(Member& successor) {
  successor_ = &successor;
  successor.address_ = address_;
  network_.Move(successor.id(), address_);
}

bool Member::awaits_replacement() const {
  const bool is_held_back = life_ != nullptr && life_->lifecycle.state() == server::NodeState::kAwaitsReplacement;
  const bool has_lost_data = damage_.set_back || damage_.log_end || is_held_back || directory_.has_archive;
  return options_.by_table && standing_ != Standing::kGone && has_lost_data;
}

members::MemberList Member::Tell() const {
  const bool is_current = running() && options_.by_table && life_->host->catch_up_state().caught_up();
  return is_current ? life_->host->machine().members() : members::MemberList();
}

void Member::Move() {
  CHECK(!has_process());
  ++address_.port;
  network_.Move(id(), address_);
}

// ---- Its lives

void Member::Start() {
  CHECK(!has_process());
  if (level_ != coord::kFeatureLevelMax && random_.Chance(kUpgradePermille)) level_ = coord::kFeatureLevelMax;
  ClockSkew skew = options_.skew;
  skew.monotonic_start_ns = random_.Below(1'000'000 * kSecond);
  life_ = std::make_unique<Life>(scheduler_, scheduler_.NewProcess(), skew, name());
  disk_executor_->set_target(&life_->executor);
  Perform(life_->lifecycle.Start());
}

Status Member::OpenLog() {
  wal::LogOptions log_options;
  log_options.identity = {kCluster, id(), options_.protocol};
  log_options.directory = kLogDirectory;
  log_options.segment_bytes = options_.storage.segment_bytes;
  log_options.on_failure = [this](const Status& status) {
    Perform(life_->lifecycle.OnFailed(status));
    if (disk_->stopped() || damage_.log) return;
    monitor_.Report("recovery", "the log failed on a good disk: " + status.message());
  };
  if (options_.by_table) log_options.incarnation_leap = leaps_.Below(kLeapBelow);
  log_options.on_room = [this](bool low) { life_->low_on_room = low; };
  Result<std::unique_ptr<wal::Log>> log = wal::Log::Open(*disk_, life_->executor, std::move(log_options));
  if (!log.ok()) return log.status();
  // What a member has forgotten was on its disk when it was decided.
  life_->log = damage_.set_back ? *std::move(log) : ObserveLog(id(), *std::move(log), monitor_);
  return Status::Ok();
}

std::unique_ptr<coord::Machine> Member::OpenMachine() {
  life_->engine = std::make_unique<store::MemoryEngine>(keyspace_, life_->executor, Hooks());
  coord::MachineOptions options = options_.storage.machine;
  options.feature_level_max = level_;
  Result<std::unique_ptr<coord::Machine>> opened = coord::Machine::Open(options, *life_->engine);
  if (!opened.ok()) {
    monitor_.Report("recovery", "member " + std::to_string(id().value) + "'s keyspace: " + opened.status().message());
    opened = coord::Machine::Make({}, *life_->engine);
  }
  std::unique_ptr<coord::Machine> machine = *std::move(opened);
  if (machine->applied() < promised_) {
    monitor_.Report("recovery", "member " + std::to_string(id().value) + " had flushed entry " +
                                    std::to_string(promised_.value) + " and came back with " +
                                    std::to_string(machine->applied().value));
  }
  monitor_.OnState(id(), *machine, *keyspace_.image());
  return machine;
}

store::MemoryEngineHooks Member::Hooks() {
  store::MemoryEngineHooks hooks;
  hooks.write_delay_ns = [this](const store::EngineBatch&) {
    if (faults_.flushes_hang_until_ns > scheduler_.now()) return faults_.flushes_hang_until_ns - scheduler_.now();
    return random_.Below(options_.storage.flush_max_ns + faults_.slow_flush_max_ns + 1);
  };
  hooks.read_delay_ns = [this] { return random_.Below(kMillisecond + faults_.slow_flush_max_ns / 8); };
  hooks.write_fate = [this](const store::EngineBatch&) {
    const bool fails = faults_.failing_flush_permille != 0 && random_.Chance(faults_.failing_flush_permille);
    return fails ? Status::Unavailable("the write failed") : Status();
  };
  hooks.read_fate = [this] {
    const bool fails = faults_.failing_flush_permille != 0 && random_.Chance(faults_.failing_flush_permille / 4);
    return fails ? Status::Unavailable("the read failed") : Status();
  };
  return hooks;
}

replica::GroupOptions Member::GroupOptions() {
  const StorageOptions& storage = options_.storage;
  replica::GroupOptions options;
  options.protocol = options_.protocol;
  options.core = options_.core;
  options.core.seed = random_.Next();
  options.log_keep_bytes = storage.log_keep_bytes;
  options.log_keep_always_bytes = storage.log_keep_always_bytes;
  options.log_release_step_bytes = storage.log_release_step_bytes;
  options.liveness_ns = storage.liveness_ns;
  options.on_failure = [this](const Status& why) { Perform(life_->lifecycle.OnFailed(why)); };
  options.on_forgetful = [this](ReplicaId peer) {
    if (!options_.by_table) return;
    life_->incarnations->MarkRolledBack(peer);
    network_.ResetLink(id(), peer);
  };
  options.on_removed = [this] {
    if (life_->membership && life_->membership->IsRemoved()) Perform(life_->lifecycle.OnRemoved());
  };
  options.refuse = [this] { return life_->low_on_room ? std::optional(replica::Fate::kNoRoom) : std::nullopt; };
  return options;
}

Status Member::StartGroups() {
  if (options_.by_table) RETURN_IF_ERROR(OpenGate());
  RETURN_IF_ERROR(replica::PrepareSnapshotDirectory(*disk_));
  std::unique_ptr<coord::Machine> machine = OpenMachine();
  life_->transport = network_.Attach(id(), life_->log->incarnation(), life_->process);
  host::HostOptions options;
  options.cluster = kCluster;
  options.group = GroupOptions();
  options.self = {id(), name(), {address()}, {}};
  options.startup_members = directory_.members;
  options.follows_member_table = options_.by_table;
  options.quota_bytes = options_.storage.quota_bytes;
  options.feature_level_max = level_;
  options.sender = options_.storage.sender;
  options.receiver = options_.storage.receiver;
  options.observe_changes = std::bind_front(&journal::Journal::Observe, &journal_->Start(life_->clock));
  const host::NodeServices node{*life_->log, *life_->transport, *disk_, life_->executor, life_->clock};
  life_->peers.emplace(id(), options.group);
  ASSIGN_OR_RETURN(life_->host,
                   host::GroupHost::Start(options, node.ForSystemGroup(), Surroundings(), std::move(machine)));
  if (options_.by_table) StartMembership();
  if (!options_.spaces) {
    life_->own_router.emplace(*life_->transport, *life_->peers);
    return Status::Ok();
  }
  life_->spaces = std::make_unique<SpaceRuntime>(
      SpaceRuntime::Context{node, *life_->host, spaces_rows_, random_, monitor_, scheduler_, options_.reactors},
      options, options_.storage, Hooks());
  return life_->spaces->Open(!damage_.keyspace && !damage_.snapshots && !damage_.log);
}

host::HostHooks Member::Surroundings() {
  host::HostHooks around;
  around.peers = &*life_->peers;
  around.max_feature_level = options_.knows_level;
  around.on_applied = around.on_caught_up = [this] {
    if (life_->membership) life_->membership->OnApplied();
    if (options_.spaces) life_->spaces->manager().OnApplied();
  };
  around.periodic_tasks = [this] { DoChores(); };
  around.wrap_machine = [this](coord::Machine& machine) {
    return ObserveMachine(id(), machine, monitor_, scheduler_, keyspace_, &life_->executor);
  };
  return around;
}

// A member whose disk is good has by itself what its log has released: in its keyspace, or as a snapshot that it was
// given.
void Member::CheckNothingReleasedTooEarly() {
  if (damage_.keyspace || damage_.snapshots || damage_.log) return;
  const LogIndex released = group().status().log_first.Prev();
  if (released <= machine().applied()) return;
  for (const std::uint64_t file : replica::ListSnapshots(*disk_)) {
    const auto header = replica::ReadSnapshotHeader(*disk_, replica::SnapshotPath(file));
    if (header.ok() && header->meta.last >= released) return;
  }
  if (disk_->stopped()) return;
  monitor_.Report("recovery", "member " + std::to_string(id().value) + " has released its log up to entry " +
                                  std::to_string(released.value) + " and holds what was written up to entry " +
                                  std::to_string(machine().applied().value) + " only");
}

void Member::Crash(Exit how, env::Survival survival) {
  if (!has_process()) return;
  CheckNothingDropped();
  if (Recorder* recorder = scheduler_.recorder()) {
    recorder->OnEnded(scheduler_.now(), id(), how == Exit::kProcess ? "the process is killed" : "the power is gone");
  }
  scheduler_.Kill(life_->process);
  if (life_->transport != nullptr) network_.Detach(id(), how);
  disk_executor_->set_target(nullptr);
  disk_->Crash(survival);
  journal_->Crash(survival);
  probe_.Detach();
  if (life_->host != nullptr) promised_ = life_->host->machine().flushed();
  life_.reset();
}

void Member::CheckInvariants() {
  if (!running()) return;
  group().core().CheckInvariants();
  monitor_.OnLeadership(id(), group().status().leadership, group().membership());
  if (Recorder* recorder = scheduler_.recorder()) {
    recorder->OnLeadership(scheduler_.now(), id(), group().status().leadership);
  }
}

// A core drops what no member sends. Here all are members, so who was sent it has found a mistake in another. The count
// is dear to ask for, and stays until the process ends.
void Member::CheckNothingDropped() {
  if (damage_.set_back || !running() || group().messages_dropped() == 0) return;
  monitor_.Report("invariant", "member " + std::to_string(id().value) + " was sent what no member sends");
}

void Member::CheckClientsAreNotMisled() {
  const replica::GroupStatus status = group().status();
  const std::string member = "member " + std::to_string(id().value);
  if (status.contradicted_at) monitor_.Report("invariant", member + " has applied entries that its leader lacks");
  const ReplicaId leader = backend(coord::kSystemGroup).cluster().leader;
  if (status.installing && leader && leader != id())
    monitor_.Report("watch", member + " keeps its clients although it needs a snapshot");
}

void Member::DoChores() {
  journal_->Tick();
  if (life_->membership) life_->membership->Tick(life_->clock.MonotonicNs());
  if (life_->own_router) life_->own_router->Tick();
  if (options_.spaces) {
    spaces().manager().Tick();
    spaces().CheckInvariants();
  }
  if (damage_.set_back) return;
  CheckNothingDropped();
  CheckClientsAreNotMisled();
  probe_.Turn();
}

}  // namespace quorate::sim
