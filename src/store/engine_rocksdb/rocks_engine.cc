#include "store/engine_rocksdb/rocks_engine.h"

#include <rocksdb/iostats_context.h>
#include <rocksdb/perf_level.h>

#include <algorithm>
#include <chrono>
#include <mutex>
#include <shared_mutex>
#include <span>
#include <utility>
#include <vector>

#include "base/log.h"
#include "store/engine_rocksdb/batch_writer.h"
#include "store/engine_rocksdb/disk_failure_tracker.h"
#include "store/engine_rocksdb/rocks_files.h"
#include "store/engine_rocksdb/work_pool.h"

namespace quorate::store {
namespace {

constexpr std::size_t kMultiGetKeys = 32;  // Each key pins its block until the batch ends.
constexpr std::size_t kInstallFileBytes = 16 << 20;
constexpr std::uint64_t kLargeGroupBytes = 8 << 20;  // Scans and values of a larger group bypass the block cache.

using WriterJob = BatchWriter::Job;

// What an engine leaves to its views and to its work in the pool, which may outlive it.
struct Tenancy {
  std::shared_ptr<RocksFiles> files;
  std::atomic<int> views{0};
  std::atomic<bool> over{false};
  std::shared_mutex working;  // shared by work that runs; the engine's end waits for it

  // Asked after reading: the files of a group that is dropped go under its views.
  Status Check() const { return over ? Status::Unavailable("keyspace: the group has left this node") : Status(); }
};

class RocksView final : public EngineView {
 public:
  RocksView(std::shared_ptr<Tenancy> tenancy, std::string prefix, bool large)
      : tenancy_(std::move(tenancy)), prefix_(std::move(prefix)), large_(large), snapshot_(db().GetSnapshot()) {
    ++tenancy_->views;
  }
  ~RocksView() override {
    db().ReleaseSnapshot(snapshot_);
    --tenancy_->views;
  }
  RocksView(const RocksView&) = delete;
  RocksView& operator=(const RocksView&) = delete;

  Result<std::optional<Bytes>> Get(Table table, std::string_view key) const override {
    std::string value;
    (void)TakeFailedRead();
    const rocksdb::Status status = db().Get(Options(), RowKey(prefix_, table, key), &value);
    RETURN_IF_ERROR(tenancy_->Check());
    if (status.IsNotFound()) return std::optional<Bytes>();
    if (!status.ok()) return FromRocksStatus(status);
    return std::optional<Bytes>(Bytes(std::move(value)));
  }

  Result<std::vector<std::optional<Bytes>>> MultiGet(Table table, const std::vector<std::string>& keys) const override {
    std::vector<std::optional<Bytes>> values;
    values.reserve(keys.size());
    (void)TakeFailedRead();
    for (std::size_t at = 0; at < keys.size(); at += kMultiGetKeys) {
      const Status read =
          GetBatch(table, std::span(keys).subspan(at, std::min(kMultiGetKeys, keys.size() - at)), &values);
      RETURN_IF_ERROR(tenancy_->Check());
      RETURN_IF_ERROR(read);
    }
    return values;
  }

  Status Scan(Table table, std::string_view begin, std::string_view end,
              const std::function<bool(std::string_view, std::string_view)>& visit) const override {
    const std::string upper =
        end.empty() ? prefix_ + static_cast<char>(static_cast<int>(table) + 1) : RowKey(prefix_, table, end);
    const rocksdb::Slice upper_slice(upper);
    rocksdb::ReadOptions options = Options();
    options.iterate_upper_bound = &upper_slice;
    options.fill_cache = !large_;
    const std::unique_ptr<rocksdb::Iterator> at(db().NewIterator(options));
    (void)TakeFailedRead();
    for (at->Seek(RowKey(prefix_, table, begin)); at->Valid() && !tenancy_->over; at->Next()) {
      const std::string_view key(at->key().data() + prefix_.size() + 1, at->key().size() - prefix_.size() - 1);
      if (!visit(key, {at->value().data(), at->value().size()})) break;
    }
    RETURN_IF_ERROR(tenancy_->Check());
    // An iterator may go on after a table that it could not read, and say nothing.
    return FromRocksStatus(at->status().ok() ? TakeFailedRead() : at->status());
  }

 private:
  // Appends one answer per key. A block is read once for all the keys in it.
  Status GetBatch(Table table, std::span<const std::string> keys, std::vector<std::optional<Bytes>>* values) const {
    std::vector<std::string> rows;
    for (const std::string& key : keys) rows.push_back(RowKey(prefix_, table, key));
    const std::vector<rocksdb::Slice> slices(rows.begin(), rows.end());
    std::vector<rocksdb::PinnableSlice> found(keys.size());
    std::vector<rocksdb::Status> statuses(keys.size());
    rocksdb::ReadOptions options = Options();
    // Large values have a cache of their own. Here they would evict the indexes and rows that every read needs.
    options.fill_cache = !large_ || table != Table::kValue;
    db().MultiGet(options, db().DefaultColumnFamily(), keys.size(), slices.data(), found.data(), statuses.data());
    for (std::size_t i = 0; i < keys.size(); ++i) {
      if (!statuses[i].ok() && !statuses[i].IsNotFound()) return FromRocksStatus(statuses[i]);
      values->push_back(statuses[i].ok() ? std::optional(Bytes::Copy(found[i].ToStringView())) : std::nullopt);
    }
    return {};
  }

  rocksdb::DB& db() const { return tenancy_->files->db(); }
  rocksdb::ReadOptions Options() const {
    rocksdb::ReadOptions options;
    options.snapshot = snapshot_;
    return options;
  }

  std::shared_ptr<Tenancy> tenancy_;
  const std::string prefix_;
  const bool large_;
  const rocksdb::Snapshot* snapshot_;
};

class RocksStoreImpl final : public RocksStore {
 public:
  using Done = std::function<void(Status)>;

  RocksStoreImpl(RocksOptions options, env::Executor& executor, std::shared_ptr<RocksFiles> files)
      : options_(std::move(options)),
        executor_(executor),
        files_(std::move(files)),
        trouble_(options_.patience_ns),
        writer_(*files_),
        readers_(options_.read_threads, 0) {}
  ~RocksStoreImpl() override { files_->GiveUp(); }

  // Learns where it stands. Blocks.
  Status Load() {
    RETURN_IF_ERROR(writer_.Load());
    files_->Wait([this](const Status& status) { Complete(&DiskFailureTracker::OnWritten, status, nullptr); });
    return {};
  }

  Result<std::unique_ptr<Engine>> Open(GroupId group, LogIndex log_begins) override {
    return OpenOn(executor_, group, log_begins);
  }
  Result<std::unique_ptr<Engine>> OpenOn(env::Executor& executor, GroupId group, LogIndex log_begins) override;
  void Drop(GroupId group, Done done) override { Write({WriterJob::Kind::kDrop, group}, std::move(done)); }
  std::vector<GroupId> groups() const override { return writer_.groups(); }
  bool out_of_room() const override { return trouble_.disk_full(); }
  EngineStats stats() const override {
    EngineStats stats = writer_.stats();
    stats.read_bytes = read_bytes_;
    stats.reads = reads_;
    stats.failures += failed_reads_;
    return stats;
  }

  // ---- For its engines
  BatchWriter& writer() { return writer_; }
  const std::shared_ptr<RocksFiles>& files() const { return files_; }

  void Write(WriterJob job, Done done) {
    job.done = [this, done = std::move(done)](Status status) mutable {
      Complete(&DiskFailureTracker::OnWritten, std::move(status), std::move(done));
    };
    writer_.Add(std::move(job));
  }

  void InPool(std::shared_ptr<Tenancy> tenancy, std::function<Status()> work, Done done) {
    readers_.Post([this, tenancy = std::move(tenancy), work = std::move(work), done = std::move(done)]() mutable {
      Status status;
      if (const std::shared_lock lock(tenancy->working); !tenancy->over) status = work();
      work = nullptr;                  // what it holds goes here, not on the executor
      if (tenancy->over) status = {};  // says nothing of the disk
      if (!status.ok()) ++failed_reads_;
      Complete(&DiskFailureTracker::OnRead, std::move(status), std::move(done));
    });
  }

  // In the pool.
  Status Counted(const Engine::Work& work, const EngineView& view) {
    const std::uint64_t before = rocksdb::get_iostats_context()->bytes_read;
    (void)TakeFailedRead();
    Status status = work(view);
    read_bytes_ += rocksdb::get_iostats_context()->bytes_read - before;
    ++reads_;
    return status;
  }

 private:
  using Trouble = Status (DiskFailureTracker::*)(const Status&, std::uint64_t);

  // From any thread.
  void Complete(Trouble note, Status status, Done done) {
    executor_.Post([this, alive = std::weak_ptr(alive_), note, status = std::move(status), done = std::move(done)] {
      if (alive.expired()) return;
      Report(note, status);
      if (done) done(status);
    });
  }

  // Damage, or a disk that does not come back: either is told once.
  void Report(Trouble note, const Status& status) {
    const std::chrono::nanoseconds now = std::chrono::steady_clock::now().time_since_epoch();
    const bool damaged = status.code() == StatusCode::kDataLoss;
    const Status lasting = damaged ? status : (trouble_.*note)(status, static_cast<std::uint64_t>(now.count()));
    if (lasting.ok() || std::exchange(failed_, true)) return;
    const auto& tell = damaged ? options_.on_damage : options_.on_failure;
    if (tell) tell(lasting);
  }

  const RocksOptions options_;
  env::Executor& executor_;
  const std::shared_ptr<RocksFiles> files_;
  bool failed_ = false;  // and told
  DiskFailureTracker trouble_;
  std::atomic<std::uint64_t> read_bytes_{0};
  std::atomic<std::uint64_t> reads_{0};
  std::atomic<std::uint64_t> failed_reads_{0};
  const std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
  BatchWriter writer_;  // the threads last: they end first
  WorkPool readers_;
};

class RocksEngineImpl final : public RocksEngine {
 public:
  using Done = std::function<void(Status)>;

  RocksEngineImpl(RocksStoreImpl& store, env::Executor& executor, GroupId group, const GroupState& place)
      : store_(store), executor_(executor), group_(group), incarnation_(place.incarnation), flushed_(place.applied) {
    tenancy_->files = store.files();
  }
  ~RocksEngineImpl() override {
    if (own_ != nullptr) tenancy_->files->GiveUp();
    if (installs_ > 0) store_.writer().Add({WriterJob::Kind::kAbortInstall, group_});
    tenancy_->over = true;
    const std::lock_guard wait(tenancy_->working);  // briefly: its scans end at their next row
  }
  void Own(std::unique_ptr<RocksStore> store) { own_ = std::move(store); }

  env::Executor& executor() override { return executor_; }
  LogIndex flushed() const override { return flushed_; }
  std::shared_ptr<const EngineView> Pin() override { return PinOf(incarnation_); }

  void Write(std::function<EngineBatch()> build, Done done) override {
    auto applied = std::make_shared<LogIndex>();
    auto noting = [build = std::move(build), applied] {
      EngineBatch batch = build();
      *applied = batch.applied;
      return batch;
    };
    store_.Write({WriterJob::Kind::kBatch, group_, std::move(noting)},
                 Guarded([this, applied, done = std::move(done)](const Status& status) {
                   if (status.ok()) flushed_ = *applied;
                   done(status);
                 }));
  }

  void Read(std::shared_ptr<const EngineView> view, Work work, Done done) override {
    auto read = [this, incarnation = incarnation_, view = std::move(view), work = std::move(work)] {
      return store_.Counted(work, *(view != nullptr ? view : PinOf(incarnation)));
    };
    Apart(std::move(read), std::move(done));
  }

  void Apart(std::function<Status()> work, Done done) override {
    store_.InPool(tenancy_, std::move(work), Guarded(std::move(done)));
  }

  std::unique_ptr<EngineInstall> BeginInstall(LogIndex last) override;
  bool out_of_room() const override { return store_.out_of_room(); }
  void ReclaimSpace() override { tenancy_->files->ReclaimSpace(); }
  bool is_reclaiming_space() const override { return tenancy_->files->is_reclaiming_space(); }

  EngineStats stats() const override {
    EngineStats stats = store_.stats();
    stats.disk_bytes = store_.writer().disk_bytes(group_);
    return stats;
  }

 private:
  class Install;

  std::shared_ptr<const EngineView> PinOf(std::uint64_t incarnation) const {
    const bool large = group_ == GroupId(1) || store_.writer().disk_bytes(group_) >= kLargeGroupBytes;
    return std::make_shared<RocksView>(tenancy_, RowPrefix(group_, incarnation), large);
  }
  Done Guarded(Done done) const {
    return [alive = life(), &executor = executor_, done = std::move(done)](Status status) mutable {
      if (alive.expired()) return;
      executor.Dispatch([alive, done = std::move(done), status = std::move(status)] {
        if (!alive.expired()) done(status);
      });
    };
  }
  void Flipped(LogIndex last) {
    ++incarnation_;
    flushed_ = last;
    // Files are dropped whole only when no view can still want them; otherwise the next start does it.
    if (tenancy_->views == 0) store_.writer().Add({WriterJob::Kind::kSweep, group_});
  }

  std::unique_ptr<RocksStore> own_;  // may be null
  RocksStoreImpl& store_;
  env::Executor& executor_;
  const GroupId group_;
  const std::shared_ptr<Tenancy> tenancy_ = std::make_shared<Tenancy>();
  std::uint64_t incarnation_;
  LogIndex flushed_;
  int installs_ = 0;
};

// Rows go down under the next incarnation, in files of a bounded size; the last step names it as the one in use.
class RocksEngineImpl::Install final : public EngineInstall {
 public:
  Install(RocksEngineImpl& engine, LogIndex last)
      : engine_(engine), engine_alive_(engine.life()), last_(last), replaces_(engine.incarnation_) {
    ++engine_.installs_;
  }
  ~Install() override {
    if (engine_alive_.expired()) return;
    --engine_.installs_;
    if (engine_.incarnation_ == replaces_)
      engine_.store_.writer().Add({WriterJob::Kind::kAbortInstall, engine_.group_});
  }

  void Add(std::vector<TableWrite> rows, Done done) override {
    for (TableWrite& row : rows) {
      bytes_ += row.key.size() + (row.value ? row.value->size() : 0);
      rows_.push_back(std::move(row));
    }
    if (bytes_ < kInstallFileBytes) {
      PostResult(std::move(done));
      return;
    }
    // The caller reads the rows of the next file while this one is written.
    AfterFile([this, done = std::move(done)] {
      WriteFile();
      PostResult(done);
    });
  }

  void Finish(std::vector<TableWrite> rows, Done done) override {
    auto flipped = [&engine = engine_, last = last_, done](const Status& status) {
      if (status.ok()) engine.Flipped(last);
      done(status);
    };
    auto finish = [this, rows = std::move(rows), done = std::move(done), flipped]() mutable {
      if (!status_.ok()) {
        PostResult(done);
        return;
      }
      rows_ = std::move(rows);
      WriteRows(WriterJob::Kind::kFinishInstall, flipped);
    };
    AfterFile([this, finish = std::move(finish)] {
      WriteFile();
      AfterFile(finish);
    });
  }

 private:
  void PostResult(Done done) {
    engine_.executor().Post([done = engine_.Guarded(std::move(done)), status = status_] { done(status); });
  }

  void WriteFile() {
    if (!status_.ok()) return;
    writing_ = true;
    WriteRows(WriterJob::Kind::kInstallRows, [this, alive = std::weak_ptr(alive_)](const Status& status) {
      if (alive.expired()) return;
      status_ = status;
      writing_ = false;
      if (after_file_) std::exchange(after_file_, nullptr)();
    });
  }

  void AfterFile(std::function<void()> then) {
    if (writing_) {
      after_file_ = std::move(then);
    } else {
      then();
    }
  }

  void WriteRows(WriterJob::Kind kind, Done done) {
    EngineBatch batch{last_, std::exchange(rows_, {}), {}, nullptr, std::exchange(bytes_, 0)};
    engine_.store_.Write({kind, engine_.group_, [batch = std::move(batch)]() mutable { return std::move(batch); }},
                         engine_.Guarded(std::move(done)));
  }

  RocksEngineImpl& engine_;
  const std::weak_ptr<const bool> engine_alive_;
  const LogIndex last_;
  const std::uint64_t replaces_;
  std::vector<TableWrite> rows_;
  std::uint64_t bytes_ = 0;
  bool writing_ = false;
  Status status_;  // The first failure of a file.
  std::function<void()> after_file_;
  const std::shared_ptr<const bool> alive_ = std::make_shared<const bool>(true);
};

std::unique_ptr<EngineInstall> RocksEngineImpl::BeginInstall(LogIndex last) {
  return std::make_unique<Install>(*this, last);
}

Result<std::unique_ptr<Engine>> RocksStoreImpl::OpenOn(env::Executor& executor, GroupId group, LogIndex log_begins) {
  const Result<GroupState> place = writer_.AwaitIdle(group);
  if (!place.ok()) return place.status();
  if (files_->set_back() && place->applied.Next() < log_begins) {
    LogWarn(options_.directory + " has group " + std::to_string(group.value) + " up to entry " +
            std::to_string(place->applied.value) + ", and the log begins later: it needs another member's state");
  }
  return std::unique_ptr<Engine>(std::make_unique<RocksEngineImpl>(*this, executor, group, *place));
}

// Says what to do where nothing is damaged.
Status Advised(const std::string& directory, const Status& status) {
  if (status.code() != StatusCode::kUnavailable && status.code() != StatusCode::kResourceExhausted) return status;
  return {status.code(),
          directory + " does not open: " + status.message() +
              ". The keyspace is not damaged, and nothing of it was touched: remove the cause (the disk, its "
              "mount, permissions, limits) and start this member again"};
}

Result<std::unique_ptr<RocksStoreImpl>> OpenStore(RocksOptions options, env::Executor& executor) {
  const std::string directory = options.directory;
  Result<std::unique_ptr<RocksFiles>> files = RocksFiles::Open(options);
  if (!files.ok()) return Advised(directory, files.status());
  auto store = std::make_unique<RocksStoreImpl>(std::move(options), executor, *std::move(files));
  RETURN_IF_ERROR(Advised(directory, store->Load()));
  return store;
}

}  // namespace

Result<std::unique_ptr<RocksStore>> RocksStore::Open(RocksOptions options, env::Executor& executor) {
  Result<std::unique_ptr<RocksStoreImpl>> store = OpenStore(std::move(options), executor);
  if (!store.ok()) return store.status();
  return std::unique_ptr<RocksStore>(*std::move(store));
}

Result<std::unique_ptr<RocksEngine>> RocksEngine::Open(RocksOptions options, env::Executor& executor) {
  const GroupId group = options.group;
  Result<std::unique_ptr<RocksStoreImpl>> store = OpenStore(std::move(options), executor);
  if (!store.ok()) return store.status();
  const Result<GroupState> place = (*store)->writer().AwaitIdle(group);
  if (!place.ok()) return place.status();
  auto engine = std::make_unique<RocksEngineImpl>(**store, executor, group, *place);
  engine->Own(*std::move(store));
  return std::unique_ptr<RocksEngine>(std::move(engine));
}

}  // namespace quorate::store
