#include "wal/log.h"

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <atomic>
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <variant>

#include "base/bug.h"
#include "base/log.h"
#include "wal/durable_file.h"
#include "wal/format.h"
#include "wal/recovery.h"
#include "wal/rewriter.h"
#include "wal/segment_pins.h"
#include "wal/segments.h"
#include "wal/write.h"

namespace quorate::wal {
namespace {

constexpr std::uint64_t kSegmentBytesMin = 4 << 10;
constexpr std::uint64_t kSegmentBytesMax = 1 << 30;  // offsets have 32 bits
constexpr std::uint64_t kWriteBytesMax = 1 << 30;
constexpr std::size_t kWriteReserveMax = 1 << 20;
constexpr std::uint64_t kPieceBytesMin = 4 << 10;
constexpr SegmentNumber kLagging = 2;              // segments behind; fewer than the rewriter waits for
constexpr std::uint64_t kRetryNs = 1'000'000'000;  // after the disk was full

Write EmptyWrite(std::size_t reserve) {
  Write write;
  write.buffer = RecordBuffer(std::min(reserve, kWriteReserveMax));
  return write;
}

// The bytes of a write that has its place. They do not change, so the write can be made again.
struct PlacedWrite {
  std::string front;  // The header, and all that goes before the members.
  RecordBuffer members;

  std::size_t size() const { return front.size() + members.size(); }
  std::string Join() const {
    std::string bytes;
    bytes.reserve(size());
    bytes += front;
    members.AppendTo(&bytes);
    return bytes;
  }
};

class LogImpl final : public Log {
 public:
  LogImpl(env::Disk& disk, env::Executor& executor, LogOptions options)
      : executor_(executor),
        options_(std::move(options)),
        segments_(disk, {options_.directory, options_.identity, options_.segment_bytes, options_.retention_ns,
                         options_.clock}),
        rewriter_(disk, options_.segment_bytes),
        durable_file_(disk, executor, options_.directory, options_.identity) {
    queue_.push_back(EmptyWrite(0));
  }
  ~LogImpl() override {
    CancelTimer();
    if (state_.retry != 0) executor_.Cancel(state_.retry);
  }

  Status Start(env::Disk& disk);

  Incarnation incarnation() const override { return incarnation_; }
  bool fresh() const override { return fresh_; }
  std::uint64_t found() const override { return found_; }
  std::uint64_t position() const override { return position_; }
  consensus::Recovered TakeRecovered(GroupId group) override;
  void Begin(GroupId group, Bytes spec, std::function<void()> done) override;
  void End(GroupId group, std::function<void()> done) override;
  std::map<GroupId, Bytes> groups() const override;
  std::vector<GroupId> Laggards() const override;
  std::uint64_t queued_bytes() const override { return state_.queued_bytes; }
  bool waits_for_disk() const override { return state_.writing || queue_.size() > 1 || queue_.front().wants_sync; }
  void Sync(std::function<void()> done) override;
  void Submit(GroupId group, consensus::WriteBatch batch, std::function<void()> done) override;
  void Load(GroupId group, consensus::LoadLog wanted, LoadDone done) override;
  void Release(GroupId group, const consensus::SnapshotMeta& meta, LogIndex keep_from) override;
  LogIndex first(GroupId group) const override;
  LogIndex last(GroupId group) const override { return groups_.contains(group) ? groups_.at(group).end() : LogIndex(); }
  std::uint64_t bytes() const override { return segments_.bytes(); }
  bool low_on_room() const override { return state_.low; }
  Status Close() override;
  LogStats stats() const override;

 private:
  struct Found {  // what a directory holds
    std::vector<SegmentNumber> segments;
    std::vector<std::string> unfinished;
  };
  struct Life {  // of a group as its callers see it, ahead of what is durable; End ends it
    std::uint64_t number = 0;
    PersistSeq last_seq;
  };

  Result<Found> Look(env::Disk& disk) const;
  Status StartFresh(env::Disk& disk, const Found& found);
  Status StartAgain(env::Disk& disk, const IdentityFile& identity, const Found& found);
  Status WriteIdentityNow(env::Disk& disk);
  Status WriteNow(Write write);  // blocking
  std::string Path(std::string_view name) const { return options_.directory + "/" + std::string(name); }

  enum class Room { kHere, kAfterMark, kNone };

  Life& LifeOf(GroupId group);
  bool Lives(GroupId group, std::uint64_t life) const;
  void Enqueue(Write::Member member, bool sync);  // whose record was just appended to the tail
  void MaybeStart();
  Write& Tail();                              // the write that takes new records
  Write TakeFirst();                          // of the queue
  Result<Room> MakeRoom(const Write& write);  // here, or by going over to the next segment
  std::uint64_t StatesBytesMax() const;
  SegmentNumber OldestNeeded() const;
  void AddRewritten(Write* write);
  std::shared_ptr<const PlacedWrite> Assemble(Write* write);
  void StartWrite(Write write);
  void PutDown(const std::shared_ptr<const PlacedWrite>& write, bool announces, SegmentNumber needed);
  void OnWritten(Status status);
  void Apply(const Write& write);
  void ApplyBatch(GroupLog& group, const consensus::WriteBatch& batch, std::uint32_t offset);
  void ApplyRelease(GroupLog& group, const consensus::SnapshotMeta& meta);
  void NoteHeld(GroupId group, const EntryIndex& index);

  void LookForRemoval();
  void PrepareSegment();
  void OnPrepared(const Status& status, bool from_reserve);
  void MakeReserve();
  void NoSpace(const Status& status);
  void TryLater();
  void SetLow(bool low);
  void NoteRoom();
  void Retry();
  void ArmTimer();
  void CancelTimer();
  void OnTimer();
  void Answer(const Write::Load& load);
  Result<std::vector<consensus::Entry>> Read(GroupId group, const consensus::LoadLog& wanted);
  Status OnUnreadable(GroupLog& group, EntryIndex::Slot slot);
  void Fail(Status status);
  // A task for the executor that does nothing once this log is gone.
  template <class Task>
  auto Guard(Task task) {
    return [alive = std::weak_ptr<bool>(alive_), task = std::move(task)](auto&&... args) mutable {
      if (!alive.expired()) task(std::forward<decltype(args)>(args)...);
    };
  }

  env::Executor& executor_;
  LogOptions options_;
  Segments segments_;
  Rewriter rewriter_;
  DurableFile durable_file_;
  Incarnation incarnation_;
  bool fresh_ = false;
  std::map<GroupId, GroupLog> groups_;
  absl::flat_hash_map<std::uint64_t, Life> lives_;
  std::uint64_t lives_begun_ = 0;
  SegmentPins held_;    // by entries that can be loaded
  SegmentPins needed_;  // by those of them that a start needs

  std::deque<Write> queue_;  // never empty; the last takes what comes, the ones before it are full
  Write in_flight_;
  std::function<void()> again_;  // makes the write under way once more: its room was not there
  struct {
    bool writing = false;
    bool failed = false;
    bool closed = false;
    bool unmarked = false;           // the last write holds batches and no later one says that it is durable
    bool mark_due = false;           // the timer ran out during a write
    bool next_is_announced = false;  // a durable write of this segment says that the next one exists
    bool released = false;           // in this life; until then older files than a start needs are left alone
    bool look = false;               // something may have become removable
    std::atomic<bool> low = false;
    bool prepare_failed = false;  // the next segment could not be made
    bool prepare_warned = false;
    env::TimerId retry = 0;
    SegmentNumber announced = 0;  // what the last durable write says is the oldest that a start needs
    std::atomic<std::uint64_t> queued_bytes = 0;
  } state_;
  std::uint64_t number_ = 0;  // of the last write begun; all before it are durable
  std::uint64_t found_ = 0;
  std::uint64_t position_ = 0;  // the last that is durable
  std::uint32_t write_offset_ = 0;
  env::TimerId timer_ = 0;
  LogStats stats_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

// ---- Opening

Result<LogImpl::Found> LogImpl::Look(env::Disk& disk) const {
  Result<std::vector<std::string>> names = disk.List(options_.directory);
  if (!names.ok()) return names.status();
  Found found;
  for (const std::string& name : *names) {
    if (const auto number = ParseSegmentName(name)) found.segments.push_back(*number);
    if (name.ends_with(kUnfinishedSuffix)) found.unfinished.push_back(name);
  }
  std::sort(found.segments.begin(), found.segments.end());
  return found;
}

Status LogImpl::Start(env::Disk& disk) {
  const std::string& directory = options_.directory;
  if (!disk.Exists(directory)) {
    RETURN_IF_ERROR(disk.CreateDirectory(directory));
    const auto slash = directory.rfind('/');
    RETURN_IF_ERROR(disk.SyncDirectory(slash == std::string::npos ? "." : directory.substr(0, slash)));
  }
  RETURN_IF_ERROR(disk.Lock(Path(kLockName)));
  Result<Found> found = Look(disk);
  if (!found.ok()) return found.status();
  const Result<IdentityFile> identity = ReadIdentity(disk, directory);
  if (identity.ok()) {
    RETURN_IF_ERROR(CheckIdentity(directory, identity->identity, options_.identity));
    RETURN_IF_ERROR(StartAgain(disk, *identity, *found));
  } else if (identity.status().code() == StatusCode::kNotFound) {
    RETURN_IF_ERROR(StartFresh(disk, *found));
  } else if (identity.status().code() == StatusCode::kDataLoss) {
    return Damage(identity.status().message(), directory, options_.alone);
  } else {
    return identity.status();
  }
  // This comes last, because on a full disk the identity needs the space more.
  durable_file_.WriteAndSyncNow(number_ - 1);
  stats_ = {};
  if (fresh_) {
    MakeReserve();
  } else if (!segments_.has_reserve()) {
    // The disk may be full, and even a failed attempt takes all free space for a moment. The rest of the start goes
    // first.
    executor_.Post(Guard([this] { MakeReserve(); }));
  }
  return Status::Ok();
}

Status LogImpl::StartFresh(env::Disk& disk, const Found& found) {
  if (!found.segments.empty()) {
    // The identity file is made last. So a directory without one is either a creation that was cut short, which holds
    // nothing that anybody was told, or it has lost the file.
    const Status missing = Damage(Path(kIdentityName) + ": the file is missing, and there are log segments",
                                  options_.directory, options_.alone);
    if (found.segments != std::vector<SegmentNumber>{1}) return missing;
    const RecoveryOptions recovery{options_.directory, options_.identity, Incarnation(), options_.alone};
    const Result<RecoveredLog> log = Recover(disk, recovery, found.segments);
    if (!log.ok() && log.status().code() != StatusCode::kDataLoss) return log.status();
    if (!log.ok() || log->has_batches || log->number > 1) return missing;
    LogInfo(options_.directory + ": its creation was cut short; starting over");
    RETURN_IF_ERROR(disk.Remove(Path(SegmentName(1))));
  }
  for (const std::string& name : found.unfinished) RETURN_IF_ERROR(disk.Remove(Path(name)));
  // The number of an earlier log would make the new log look truncated.
  if (disk.Exists(Path(kDurableName))) RETURN_IF_ERROR(disk.Remove(Path(kDurableName)));
  fresh_ = true;
  incarnation_ = Incarnation(1 + options_.incarnation_leap);
  RETURN_IF_ERROR(segments_.CreateFirst());
  RETURN_IF_ERROR(WriteNow(TakeFirst()));
  return WriteIdentityNow(disk);
}

Status LogImpl::StartAgain(env::Disk& disk, const IdentityFile& identity, const Found& found) {
  if (found.segments.empty()) {
    return Damage(Path(SegmentName(1)) + ": the segment is missing", options_.directory, options_.alone);
  }
  ASSIGN_OR_RETURN(const std::uint64_t durable, ReadDurableNumber(disk, options_.directory, options_.identity));
  const RecoveryOptions recovery{options_.directory, options_.identity,      identity.incarnation,
                                 options_.alone,     options_.segment_bytes, durable};
  Result<RecoveredLog> log = Recover(disk, recovery, found.segments);
  if (!log.ok()) return log.status();
  for (const std::string& name : found.unfinished) RETURN_IF_ERROR(disk.Remove(Path(name)));
  RETURN_IF_ERROR(segments_.Adopt(*log, found.segments));
  number_ = found_ = log->number;
  groups_ = std::move(log->groups);
  state_.announced = log->oldest;
  for (const auto& [id, group] : groups_) {
    LifeOf(id);
    NoteHeld(id, group.index);
  }
  incarnation_ = std::max(log->incarnation, identity.incarnation).Next();
  incarnation_.value += options_.incarnation_leap;
  RETURN_IF_ERROR(WriteNow(TakeFirst()));
  return WriteIdentityNow(disk);
}

// The file's few bytes may find no room on a full disk: the reserve is there for the like.
Status LogImpl::WriteIdentityNow(env::Disk& disk) {
  Status written = WriteIdentity(disk, options_.directory, {options_.identity, incarnation_});
  if (written.code() != StatusCode::kResourceExhausted || !segments_.has_reserve()) return written;
  RETURN_IF_ERROR(segments_.GiveUpReserve());
  return WriteIdentity(disk, options_.directory, {options_.identity, incarnation_});
}

// Every start begins with a write of its own: it is the mark for the last write of the life before, and the identity
// file's incarnation then proves that the log is not shorter than it was.
Status LogImpl::WriteNow(Write write) {
  for (;;) {
    const Result<Room> room = MakeRoom(write);
    if (!room.ok()) {
      // The current segment has to grow, so another segment would not help. The space of the reserve may.
      if (room.status().code() != StatusCode::kResourceExhausted || !segments_.has_reserve()) return room.status();
      RETURN_IF_ERROR(QUORATE_BUG(wal_full_disk_adds_segment) ? segments_.PrepareNextNow() : segments_.GiveUpReserve());
    } else if (*room == Room::kHere) {
      break;
    } else if (*room == Room::kAfterMark) {
      RETURN_IF_ERROR(WriteNow(EmptyWrite(0)));
    } else {
      const Status prepared = segments_.PrepareNextNow();
      // A disk that has no space for another segment may have enough for this write.
      const bool full = prepared.code() == StatusCode::kResourceExhausted;
      RETURN_IF_ERROR(full ? segments_.Extend(write.size() + kWriteHeaderBytes) : prepared);
    }
  }
  const std::string bytes = Assemble(&write)->Join();
  RETURN_IF_ERROR(segments_.file().Write(write_offset_, bytes));
  RETURN_IF_ERROR(segments_.file().Sync());
  position_ = number_;
  Apply(write);
  state_.next_is_announced = segments_.next_is_ready();
  state_.unmarked = false;
  ++stats_.syncs;
  return Status::Ok();
}

consensus::Recovered LogImpl::TakeRecovered(GroupId group) {
  consensus::Recovered recovered;
  const auto found = groups_.find(group);
  if (found == groups_.end()) return recovered;
  recovered.hard_state = found->second.hard_state;
  recovered.snapshot = found->second.snapshot;
  recovered.log = std::move(found->second.entries);
  recovered.applied = recovered.snapshot.last;
  found->second.entries = {};
  return recovered;
}

// ---- Writing

Write& LogImpl::Tail() {
  if (kWriteHeaderBytes + queue_.back().buffer.size() >= std::max(options_.segment_bytes / 16, kPieceBytesMin)) {
    queue_.push_back(EmptyWrite(queue_.back().buffer.copied_bytes()));
  }
  return queue_.back();
}

Write LogImpl::TakeFirst() {
  Write write = std::move(queue_.front());
  queue_.pop_front();
  state_.queued_bytes -= write.buffer.size();
  if (queue_.empty()) queue_.push_back(EmptyWrite(write.buffer.copied_bytes()));  // the next is likely to be as large
  return write;
}

void LogImpl::Submit(GroupId group, consensus::WriteBatch batch, std::function<void()> done) {
  CHECK(!state_.closed) << "a batch after Close";
  if (state_.failed) return;
  Write& write = Tail();
  const auto offset = static_cast<std::uint32_t>(write.buffer.size());
  if (QUORATE_BUG(wal_install_not_atomic) && batch.hard_state && !batch.ops.empty() &&
      std::holds_alternative<consensus::InstallSnapshot>(batch.ops.front())) {
    consensus::WriteBatch torn = batch;
    torn.hard_state.reset();
    write.buffer.AddBatch(group, incarnation_, torn);
  } else {
    write.buffer.AddBatch(group, incarnation_, batch);
  }
  Life& life = LifeOf(group);
  CHECK(batch.seq > life.last_seq) << "batch " << batch.seq.value << " after " << life.last_seq.value;
  life.last_seq = batch.seq;
  const bool sync = batch.sync;
  Enqueue({group, std::move(batch), offset, std::move(done), life.number}, sync);
}

void LogImpl::Sync(std::function<void()> done) {
  if (state_.failed || state_.closed) return;
  queue_.back().wants_sync = true;
  queue_.back().on_synced.push_back(std::move(done));
  MaybeStart();
}

void LogImpl::Enqueue(Write::Member member, bool sync) {
  Write& write = queue_.back();
  state_.queued_bytes += write.buffer.size() - member.offset;
  CHECK(state_.queued_bytes < kWriteBytesMax) << state_.queued_bytes << " bytes wait for the disk";
  write.wants_sync = write.wants_sync || sync;
  write.members.push_back(std::move(member));
  MaybeStart();
}

LogImpl::Life& LogImpl::LifeOf(GroupId group) {
  Life& life = lives_[group.value];
  if (life.number == 0) life.number = ++lives_begun_;
  return life;
}

bool LogImpl::Lives(GroupId group, std::uint64_t life) const {
  const auto found = lives_.find(group.value);
  return life == 0 || (found != lives_.end() && found->second.number == life);
}

void LogImpl::Begin(GroupId group, Bytes spec, std::function<void()> done) {
  CHECK(!state_.closed) << "a group begins after Close";
  if (state_.failed) return;
  RecordBuffer& buffer = Tail().buffer;
  const auto offset = static_cast<std::uint32_t>(buffer.size());
  LifeOf(group).last_seq = PersistSeq();  // a batch before this has given it a state to begin with
  Begins begins{group, std::move(spec)};
  AppendBegins(begins, buffer.writer());
  Enqueue({group, std::move(begins), offset, std::move(done)}, /*sync=*/true);
}

void LogImpl::End(GroupId group, std::function<void()> done) {
  CHECK(!state_.closed) << "a group ends after Close";
  if (state_.failed) return;
  lives_.erase(group.value);
  RecordBuffer& buffer = Tail().buffer;
  const auto offset = static_cast<std::uint32_t>(buffer.size());
  AppendGone(group, buffer.writer());
  Enqueue({group, Write::Gone{}, offset, std::move(done)}, /*sync=*/true);
}

std::map<GroupId, Bytes> LogImpl::groups() const {
  std::map<GroupId, Bytes> begun;
  for (const auto& [id, group] : groups_) {
    if (group.spec) begun.emplace(id, *group.spec);
  }
  return begun;
}

std::vector<GroupId> LogImpl::Laggards() const {
  const SegmentNumber old = std::max(segments_.current(), kLagging) - kLagging;
  std::vector<GroupId> laggards = held_.GroupsPinningUpTo(old);
  std::erase_if(laggards, [&](GroupId id) {
    const GroupLog& group = groups_.at(id);
    const SegmentNumber needed = group.index.oldest_needed();
    return !group.spec && (needed == 0 || needed > old);
  });
  return laggards;
}

void LogImpl::Release(GroupId group, const consensus::SnapshotMeta& meta, LogIndex keep_from) {
  CHECK(!state_.closed) << "a release after Close";
  if (state_.failed || !lives_.contains(group.value)) return;
  GroupLog& log = groups_[group];
  state_.released = state_.look = true;
  log.keep_from = std::max(log.keep_from, std::min(keep_from, meta.last.Next()));
  log.index.DropBefore(std::min(log.keep_from, log.snapshot.last.Next()));
  NoteHeld(group, log.index);
  if (meta.last <= log.snapshot.last) {
    if (!state_.writing) LookForRemoval();
    return;
  }
  consensus::SnapshotMeta released = meta;
  if (QUORATE_BUG(wal_released_above_flushed)) released.last = std::max(released.last, log.last);
  Write& write = Tail();
  const auto offset = static_cast<std::uint32_t>(write.buffer.size());
  wal::Release release{group, incarnation_, std::move(released)};
  AppendRelease(release, write.buffer.writer());
  Enqueue({group, std::move(release), offset, nullptr}, /*sync=*/false);
}

void LogImpl::MaybeStart() {
  if (state_.writing || state_.failed || state_.closed) return;
  Write& first = queue_.front();
  const bool full = queue_.size() > 1;
  if (rewriter_.staged()) AddRewritten(&first);
  if (!first.wants_sync && !full && !state_.mark_due && first.moved.empty()) {
    if (state_.unmarked || !first.members.empty()) ArmTimer();
    return;
  }
  const Result<Room> room = MakeRoom(first);
  if (!room.ok()) {
    if (room.status().code() == StatusCode::kResourceExhausted) {
      NoSpace(room.status());
    } else {
      Fail(room.status());
    }
  } else if (*room == Room::kHere) {
    StartWrite(TakeFirst());
  } else if (*room == Room::kAfterMark) {
    StartWrite(EmptyWrite(0));
  } else {
    PrepareSegment();
  }
}

// No write is begun that may not fit: what is allocated is there for sure. The last write of a segment says that the
// next one exists, so a missing one is noticed; the last bytes are left for that.
Result<LogImpl::Room> LogImpl::MakeRoom(const Write& write) {
  for (;;) {
    if (segments_.at_start()) {
      // However many groups there are, their states leave room for more than one write.
      const std::uint64_t bytes =
          StatesBytesMax() + std::max(write.size() + kWriteHeaderBytes, options_.segment_bytes / 2);
      if (!segments_.Fits(bytes)) RETURN_IF_ERROR(segments_.Extend(bytes));
      return Room::kHere;
    }
    if (segments_.Fits(write.size() + kWriteHeaderBytes)) return Room::kHere;
    if (!segments_.next_is_ready()) return Room::kNone;
    if (!state_.next_is_announced) {
      if (!segments_.Fits(kWriteHeaderBytes)) RETURN_IF_ERROR(segments_.Extend(kWriteHeaderBytes));
      if (write.size() == kWriteHeaderBytes) return Room::kHere;  // it is such a mark itself
      return Room::kAfterMark;
    }
    segments_.Rotate();
    state_.next_is_announced = false;
    state_.look = true;
  }
}

std::uint64_t LogImpl::StatesBytesMax() const {
  constexpr std::uint64_t kEach = 128;
  constexpr std::uint64_t kReplica = 10;
  std::uint64_t bytes = 0;
  for (const auto& [id, group] : groups_) {
    const consensus::Membership& members = group.snapshot.members;
    if (group.spec) bytes += kEach + group.spec->size();
    bytes += kEach + (group.hard_state ? group.hard_state->size() : 0) +
             kReplica * (members.voters.size() + members.outgoing.size() + members.learners.size());
  }
  return bytes;
}

// The states at a segment's start are of use only once they are durable: its first write still leans on the segment
// before.
SegmentNumber LogImpl::OldestNeeded() const {
  const SegmentNumber current = segments_.current();
  const SegmentNumber durable = segments_.at_start() && current > 1 ? current - 1 : current;
  return std::min(durable, needed_.oldest());
}

// Copies of entries that still stand where they were read. Whatever was written since is in the index.
void LogImpl::AddRewritten(Write* write) {
  std::map<GroupId, Rewritten> records;
  for (Rewriter::Copy& copy : rewriter_.Take()) {
    if (!groups_.contains(copy.group)) continue;
    const GroupLog& group = groups_.at(copy.group);
    const auto slot = group.index.From(copy.entry.index);
    if (slot == group.index.end() || slot->index != copy.entry.index || slot->place != copy.place) continue;
    Rewritten& record = records[copy.group];
    record.group = copy.group;
    record.incarnation = incarnation_;
    record.entries.push_back(std::move(copy.entry));
  }
  for (auto& [id, record] : records) {
    const auto offset = static_cast<std::uint32_t>(write->head.size());
    for (const consensus::Entry& entry : record.entries) {
      write->moved.push_back({id, entry.index, EntryBytes(entry), offset});
    }
    if (QUORATE_BUG(wal_rewrite_forward_drops_entry)) record.entries.pop_back();
    AppendRewritten(record, &write->head);
  }
}

std::shared_ptr<const PlacedWrite> LogImpl::Assemble(Write* write) {
  Writer front;
  front.PutRaw(std::string(kWriteHeaderBytes, '\0'));
  if (segments_.at_start()) {
    for (const auto& [id, group] : groups_) {
      GroupState state{id, incarnation_, group.hard_state, group.snapshot, group.index.first_needed(), group.last};
      if (QUORATE_BUG(wal_hard_state_lost_at_rotation)) state.hard_state.reset();
      if (QUORATE_BUG(wal_release_forgets_hard_state) && group.snapshot.last) state.hard_state.reset();
      AppendGroupState(state, &front);
      if (group.spec) AppendBegins({id, *group.spec}, &front);
    }
  }
  const auto head_at = static_cast<std::uint32_t>(front.size());
  front.PutRaw(write->head.view());
  const auto shift = static_cast<std::uint32_t>(front.size());
  const auto placed = std::make_shared<PlacedWrite>(PlacedWrite{std::move(front).Take(), std::move(write->buffer)});
  write_offset_ = segments_.offset();
  for (Write::Moved& moved : write->moved) moved.offset += write_offset_ + head_at;
  for (Write::Member& member : write->members) member.offset += write_offset_ + shift;
  WriteHeader header;
  header.body_bytes = static_cast<std::uint32_t>(placed->size() - kWriteHeaderBytes);
  header.number = number_ + 1;
  header.durable = number_;
  header.incarnation = incarnation_;
  header.oldest_segment = OldestNeeded();
  header.newest_segment = segments_.newest();
  EncodeWriteHeader(header, {options_.identity.cluster, options_.identity.self, segments_.current(), write_offset_},
                    placed->front.data());
  ++number_;
  segments_.Advance(static_cast<std::uint32_t>(placed->size()));
  return placed;
}

void LogImpl::StartWrite(Write write) {
  in_flight_ = std::move(write);
  const SegmentNumber needed = OldestNeeded();
  const std::shared_ptr<const PlacedWrite> placed = Assemble(&in_flight_);
  state_.writing = true;
  state_.mark_due = false;
  stats_.bytes += placed->size();
  PutDown(placed, segments_.next_is_ready(), needed);
  if (QUORATE_BUG(wal_done_before_sync)) {
    std::vector<std::function<void()>> early;
    for (Write::Member& member : in_flight_.members) early.push_back(std::exchange(member.done, nullptr));
    executor_.Post(Guard([early = std::move(early)] {
      for (const auto& run : early) {
        if (run) run();
      }
    }));
  }
}

// Some file systems break their word about allocated room (copy-on-write, thin volumes, quotas, NFS). Nothing of such a
// write counts, so it is made again: the same bytes at the same place, which a sync then covers anew.
void LogImpl::PutDown(const std::shared_ptr<const PlacedWrite>& write, bool announces, SegmentNumber needed) {
  auto done = Guard([this, write, announces, needed](Status status, const std::string&) {
    if (status.code() == StatusCode::kResourceExhausted) {
      again_ = [this, write, announces, needed] { PutDown(write, announces, needed); };
      return NoSpace(status);
    }
    if (status.ok() && announces) state_.next_is_announced = true;
    if (status.ok() && std::exchange(state_.announced, needed) != needed) state_.look = true;
    OnWritten(std::move(status));
  });
  if (QUORATE_BUG(wal_sync_skipped)) {
    Status written = segments_.file().Write(write_offset_, write->Join());
    executor_.Post([done = std::move(done), written = std::move(written)]() mutable { done(written, ""); });
    return;
  }
  auto prepare = [write, write_durable_file = durable_file_.WriteJob(number_ - 1)] {
    if (write_durable_file) write_durable_file();
    return write->Join();
  };
  segments_.file().PrepareWriteAndSync(write_offset_, std::move(prepare), std::move(done));
}

void LogImpl::OnWritten(Status status) {
  state_.writing = false;
  if (!status.ok()) {
    Fail(std::move(status));
    return;
  }
  position_ = number_;
  durable_file_.SyncSoon();
  const Write written = std::move(in_flight_);
  in_flight_ = {};
  Apply(written);
  state_.unmarked = !written.members.empty() || !written.moved.empty();
  ++stats_.syncs;
  if (state_.low) NoteRoom();
  if (segments_.half_full() && !segments_.next_is_ready()) PrepareSegment();
  if (state_.look) LookForRemoval();
  MaybeStart();  // the disk works while the callbacks run
  const std::weak_ptr<bool> alive = alive_;
  for (const Write::Member& member : written.members) {
    if (member.done && Lives(member.group, member.life)) member.done();
    if (alive.expired()) return;
  }
  for (const std::function<void()>& done : written.on_synced) {
    done();
    if (alive.expired()) return;
  }
  for (const Write::Load& load : written.loads) {
    if (state_.failed) return;
    Answer(load);
    if (alive.expired()) return;
  }
}

void LogImpl::Apply(const Write& write) {
  for (const Write::Moved& moved : write.moved) {
    EntryIndex& index = groups_.at(moved.group).index;
    // Release may have dropped the entry while the write was in flight. Restoring it would leave a hole after it.
    if (index.size() == 0 || moved.index < index.first()) continue;
    index.Put(moved.index, {segments_.current(), moved.offset}, moved.bytes);
    NoteHeld(moved.group, index);
    ++stats_.rewritten;
    state_.look = true;
  }
  for (const Write::Member& member : write.members) {
    if (std::holds_alternative<Write::Gone>(member.what)) {
      groups_.erase(member.group);
      NoteHeld(member.group, {});
      state_.released = state_.look = true;
      continue;
    }
    GroupLog& group = groups_[member.group];
    if (const auto* batch = std::get_if<consensus::WriteBatch>(&member.what)) {
      ApplyBatch(group, *batch, member.offset);
    } else if (const auto* release = std::get_if<wal::Release>(&member.what)) {
      ApplyRelease(group, release->snapshot);
    } else {
      group.spec = std::get<Begins>(member.what).spec;
    }
    NoteHeld(member.group, group.index);
  }
}

void LogImpl::NoteHeld(GroupId group, const EntryIndex& index) {
  held_.Update(group, index.oldest());
  needed_.Update(group, index.oldest_needed());
}

void LogImpl::ApplyBatch(GroupLog& group, const consensus::WriteBatch& batch, std::uint32_t offset) {
  ++stats_.batches;
  if (batch.hard_state) group.hard_state = batch.hard_state;
  for (const consensus::LogOp& op : batch.ops) {
    if (const auto* put = std::get_if<consensus::PutEntry>(&op)) {
      if (!group.NotePut(put->entry.index)) continue;
      group.index.Put(put->entry.index, {segments_.current(), offset}, EntryBytes(put->entry));
    } else if (const auto* truncate = std::get_if<consensus::TruncateAfter>(&op)) {
      group.NoteTruncation(truncate->last_kept);
      group.index.TruncateAfter(truncate->last_kept);
      state_.look = true;
    } else {
      group.NoteInstall(std::get<consensus::InstallSnapshot>(op).meta);
      group.index.Clear();
      group.index.Release(group.snapshot.last);
      state_.look = true;
    }
  }
}

void LogImpl::ApplyRelease(GroupLog& group, const consensus::SnapshotMeta& meta) {
  if (!group.NoteRelease(meta)) return;
  group.index.Release(group.snapshot.last);
  group.index.DropBefore(std::min(group.keep_from, group.snapshot.last.Next()));
  state_.look = true;
}

// ---- Room: the next segment, the reserve, what can go

// Older segments go when a durable write says that a start does not need them and no entry in them can be asked for.
void LogImpl::LookForRemoval() {
  state_.look = false;
  if (!state_.released || state_.failed || state_.closed || segments_.removing()) return;
  const SegmentNumber limit = std::min(state_.announced, held_.oldest());
  if (segments_.oldest() < limit) {
    segments_.RemoveBelow(limit, Guard([this](const Status& status) {
                            if (!status.ok()) {
                              LogWarn("released log segments stay where they are: " + status.message());
                              return;
                            }
                            LookForRemoval();
                          }));
  }
  if (state_.low) return;
  rewriter_.Consider(
      groups_, held_, segments_.current(), [this](SegmentNumber segment) { return segments_.PathOf(segment); },
      Guard([this] { MaybeStart(); }));
}

void LogImpl::PrepareSegment() {
  if (segments_.next_is_ready() || segments_.preparing()) return;
  if (!state_.prepare_failed) {
    segments_.PrepareNext(/*from_reserve=*/false, Guard([this](const Status& status) { OnPrepared(status, false); }));
    return;
  }
  // Only when the present segment is full: the reserve is for what cannot be refused.
  if (segments_.has_reserve() && !segments_.making_reserve() &&
      !segments_.Fits(2 * kWriteHeaderBytes + queue_.front().size())) {
    segments_.PrepareNext(/*from_reserve=*/true, Guard([this](const Status& status) { OnPrepared(status, true); }));
  }
}

void LogImpl::OnPrepared(const Status& status, bool from_reserve) {
  if (status.ok()) {
    state_.prepare_failed = state_.prepare_warned = false;
    NoteRoom();
    if (!segments_.has_reserve() && state_.retry == 0) MakeReserve();
    return MaybeStart();
  }
  state_.prepare_failed = true;
  const bool reserve_left = segments_.has_reserve() && !from_reserve;
  if (status.code() == StatusCode::kResourceExhausted) {
    NoSpace(status);
  } else if (reserve_left || segments_.Fits(2 * kWriteHeaderBytes + queue_.front().size())) {
    if (!std::exchange(state_.prepare_warned, true)) {
      LogWarn("the log's next segment cannot be made yet: " + status.message());
    }
    TryLater();
  } else {
    return Fail(status);
  }
  if (reserve_left) MaybeStart();
}

void LogImpl::MakeReserve() {
  if (segments_.has_reserve() || segments_.making_reserve() || state_.failed) return;
  segments_.MakeReserve(Guard([this](const Status& status) {
    if (status.ok()) {
      NoteRoom();
    } else if (status.code() == StatusCode::kResourceExhausted) {
      NoSpace(status);
    } else {
      LogWarn("there is no reserve for a full disk: " + status.message());
    }
  }));
}

void LogImpl::NoSpace(const Status& status) {
  if (!state_.low) LogError("the log is short of room: " + status.message());
  SetLow(true);
  TryLater();
}

void LogImpl::TryLater() {
  if (state_.retry == 0) state_.retry = executor_.After(kRetryNs, Guard([this] { Retry(); }));
}

// There is room when the next segment and the reserve have theirs, and no write waits for its own.
void LogImpl::NoteRoom() {
  if (!again_ && !state_.prepare_failed && segments_.has_reserve()) SetLow(false);
}

void LogImpl::SetLow(bool low) {
  if (state_.low == low) return;
  state_.low = low;
  if (!low) LogInfo("the log has room again");
  if (!options_.on_room) return;
  executor_.Post(Guard([this, low] { options_.on_room(low); }));
}

void LogImpl::Retry() {
  state_.retry = 0;
  if (state_.failed || state_.closed) return;
  if (const std::function<void()> again = std::exchange(again_, nullptr)) again();
  if (segments_.next_is_ready() || segments_.preparing()) {
    MakeReserve();
  } else if (segments_.at_start() || (state_.writing && write_offset_ == kSegmentHeaderBytes)) {
    // The current segment has no durable write. If it had a successor, recovery would report its writes as lost.
    TryLater();
  } else {
    state_.prepare_failed = false;
    PrepareSegment();
  }
  MaybeStart();
}

// ---- The lone mark, and batches that may wait

void LogImpl::ArmTimer() {
  if (timer_ != 0) return;
  timer_ = executor_.After(options_.mark_delay_ns, Guard([this] { OnTimer(); }));
}

void LogImpl::CancelTimer() {
  if (timer_ != 0) executor_.Cancel(timer_);
  timer_ = 0;
}

void LogImpl::OnTimer() {
  timer_ = 0;
  if (!state_.unmarked && !state_.writing && queue_.front().members.empty()) return;
  state_.mark_due = true;
  MaybeStart();
}

// ---- Reading

void LogImpl::Load(GroupId group, consensus::LoadLog wanted, LoadDone done) {
  if (state_.failed) return;
  Write::Load load{group, wanted, std::move(done), LifeOf(group).number};
  if (Write& last = queue_.back(); !last.members.empty()) {
    last.wants_sync = true;
    last.loads.push_back(std::move(load));
    MaybeStart();
  } else if (state_.writing) {
    in_flight_.loads.push_back(std::move(load));
  } else {
    executor_.Post(Guard([this, load = std::move(load)] {
      if (!state_.failed) Answer(load);
    }));
  }
}

void LogImpl::Answer(const Write::Load& load) {
  if (!Lives(load.group, load.life)) return;
  Result<std::vector<consensus::Entry>> entries = Read(load.group, load.wanted);
  if (!entries.ok()) {
    Fail(entries.status());
    return;
  }
  load.done(std::move(*entries));
}

Result<std::vector<consensus::Entry>> LogImpl::Read(GroupId group, const consensus::LoadLog& wanted) {
  std::vector<consensus::Entry> entries;
  const auto found = groups_.find(group);
  if (found == groups_.end()) return entries;
  const EntryIndex& index = found->second.index;
  auto slot = index.From(wanted.first);
  if (slot == index.end() || slot->index != wanted.first) return entries;
  RecordReader reader([this](SegmentNumber segment, std::uint32_t offset, std::uint64_t length) {
    return segments_.Read(segment, offset, length);
  });
  RecordPlace place;
  std::map<LogIndex, consensus::Entry> record;
  std::uint64_t bytes = 0;
  for (; slot != index.end() && slot->index <= wanted.last; ++slot) {
    if (slot->place != place) {
      Result<std::map<LogIndex, consensus::Entry>> read = reader.Read(slot->place);
      if (read.status().code() == StatusCode::kDataLoss) {
        RETURN_IF_ERROR(OnUnreadable(found->second, *slot));
        NoteHeld(group, index);
        return entries;
      }
      if (!read.ok()) return read.status();
      place = slot->place;
      record = std::move(*read);
    }
    const auto entry = record.find(slot->index);
    CHECK(entry != record.end()) << "entry " << slot->index.value << " is not where the index says";
    bytes += entry->second.payload.size();
    if (!entries.empty() && bytes > wanted.bytes_max) break;
    entries.push_back(std::move(entry->second));
  }
  return entries;
}

// A released entry was for followers only: they get a snapshot instead.
Status LogImpl::OnUnreadable(GroupLog& group, EntryIndex::Slot slot) {
  const std::string what = segments_.PathOf(slot.place.segment) + ": offset " + std::to_string(slot.place.offset) +
                           ": a record that was good is not any more";
  if (slot.index > group.snapshot.last) return Damage(what, options_.directory, options_.alone);
  LogError(what + ". It was released already: a member that still needs it gets a snapshot");
  group.index.DropBefore(slot.index.Next());
  return Status::Ok();
}

LogIndex LogImpl::first(GroupId group) const {
  const auto found = groups_.find(group);
  if (found == groups_.end()) return LogIndex(1);
  const GroupLog& log = found->second;
  return log.index.size() > 0 ? log.index.first() : log.end().Next();
}

// ---- The end

void LogImpl::Fail(Status status) {
  if (state_.failed) return;
  state_.failed = true;
  CancelTimer();
  durable_file_.StopSyncing();
  LogError("the log has failed and takes no more: " + status.message());
  if (options_.on_failure) options_.on_failure(std::move(status));
}

Status LogImpl::Close() {
  if (state_.closed) return Status::Ok();
  state_.closed = true;
  CancelTimer();
  durable_file_.StopSyncing();
  // A write under way carries the mark of the one before it, and needs none itself: nobody was told of it.
  if (state_.failed || state_.writing) return Status::Ok();
  const bool needs_write = state_.unmarked || !queue_.back().members.empty();
  if (needs_write) {
    do {
      RETURN_IF_ERROR(WriteNow(TakeFirst()));
    } while (!queue_.front().members.empty());
  }
  if (needs_write || durable_file_.needs_sync()) durable_file_.WriteAndSyncNow(number_ - 1);
  return Status::Ok();
}

LogStats LogImpl::stats() const {
  LogStats stats = stats_;
  stats.segments = segments_.count();
  stats.released = segments_.removed();
  stats.disk_bytes = segments_.bytes();
  stats.low_on_room = state_.low;
  return stats;
}

}  // namespace

Result<std::unique_ptr<Log>> Log::Open(env::Disk& disk, env::Executor& executor, LogOptions options) {
  if (options.segment_bytes < kSegmentBytesMin || options.segment_bytes > kSegmentBytesMax) {
    return Status::InvalidArgument("segment_bytes is " + std::to_string(options.segment_bytes) + ": use " +
                                   std::to_string(kSegmentBytesMin) + " to " + std::to_string(kSegmentBytesMax));
  }
  if (options.retention_ns > 0 && options.clock == nullptr)
    return Status::InvalidArgument("retention_ns needs a clock");
  auto log = std::make_unique<LogImpl>(disk, executor, std::move(options));
  const Status started = log->Start(disk);
  if (started.code() == StatusCode::kResourceExhausted) {
    return Status::ResourceExhausted(started.message() +
                                     ". Nothing is lost: make room on the disk, and start it again");
  }
  RETURN_IF_ERROR(started);
  return std::unique_ptr<Log>(std::move(log));
}

}  // namespace quorate::wal
