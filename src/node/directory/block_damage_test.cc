// Corrupts each block of a keyspace in turn, with several files per level. The keyspace must then serve all of its data
// or report DATA_LOSS, which makes the node rebuild it (keyspace_test.cc, tests/process/damage_matrix_test.py).
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <optional>
#include <random>

#include "base/time_units.h"
#include "coord/consul/operations.h"
#include "coord/machine.h"
#include "env/posix/asio_executor.h"
#include "store/engine_rocksdb/rocks_engine_testing.h"

namespace quorate::server {
namespace {

constexpr std::uint64_t kBlockTestTimeoutNs = 2 * kMinute;
constexpr SessionId kZnodeWriter(7);

class OpenKeyspace {
 public:
  explicit OpenKeyspace(const std::string& directory) {
    store::RocksOptions options;
    options.directory = directory;
    options.file_bytes = 12 << 10;
    Result<std::unique_ptr<store::RocksEngine>> engine = store::RocksEngine::Open(std::move(options), executor_);
    status_ = engine.status();
    if (!engine.ok()) return;
    engine_ = *std::move(engine);
    Result<std::unique_ptr<coord::Machine>> machine = coord::Machine::Open({}, *engine_);
    status_ = machine.status();
    if (machine.ok()) machine_ = *std::move(machine);
  }
  const Status& status() const { return status_; }
  coord::Machine& machine() { return *machine_; }

  void Apply(coord::CommandBody body) {
    coord::Command command{{}, std::move(body)};
    if (std::holds_alternative<coord::WriteZnodes>(command.body)) {
      command.envelope.session = kZnodeWriter;
      command.envelope.sequence = *machine_->LastSequence(kZnodeWriter) + 1;
    }
    consensus::Entry entry;
    entry.index = machine_->applied().Next();
    entry.kind = consensus::EntryKind::kCommand;
    entry.payload = Bytes(coord::EncodeCommand(command));
    ASSERT_TRUE(machine_->Prepare(entry, [] {}));
    ASSERT_TRUE(static_cast<coord::CommandOutcome&>(*machine_->Apply(entry)).status.ok());
  }
  void Flush() {
    bool flushed = false;
    machine_->FlushAll([&flushed](const Status& status) { flushed = status.ok(); });
    ASSERT_TRUE(executor_.RunUntil([&flushed] { return flushed; }, kBlockTestTimeoutNs));
  }
  // Reads the state as a snapshot does, and returns the number of its rows.
  Result<std::size_t> CountRows() {
    const std::shared_ptr<replica::SnapshotSource> source = machine_->OpenSnapshot();
    replica::SnapshotRow last;
    for (std::size_t count = 0;;) {
      std::optional<Result<std::vector<replica::SnapshotRow>>> rows;
      source->Read(last.table, last.key, 1 << 20, [&rows](auto read) { rows.emplace(std::move(read)); });
      EXPECT_TRUE(executor_.RunUntil([&rows] { return rows.has_value(); }, kBlockTestTimeoutNs));
      if (!rows->ok()) return rows->status();
      if ((*rows)->empty()) return count;
      count += (*rows)->size();
      last = (*rows)->back();
    }
  }
  bool RunUntil(const std::function<bool()>& done) {
    for (int turn = 0; turn < 12'000 && !done(); ++turn) executor_.RunUntil(done, 10 * kMillisecond);
    return done();
  }

 private:
  env::AsioExecutor executor_;
  Status status_;
  std::unique_ptr<store::RocksEngine> engine_;
  std::unique_ptr<coord::Machine> machine_;
};

std::vector<std::filesystem::path> TableFiles(const std::string& keyspace) {
  std::vector<std::filesystem::path> files;
  for (const auto& entry : std::filesystem::directory_iterator(keyspace + "/db")) {
    if (entry.path().extension() == ".sst") files.push_back(entry.path().filename());
  }
  return files;
}

// Data blocks are 8 KiB. The index, the properties and the footer are in roughly the last 1.5 KiB.
std::vector<std::uint64_t> OffsetsInEveryBlock(std::uint64_t size) {
  std::vector<std::uint64_t> offsets;
  for (std::uint64_t offset = 40; offset + 1'500 < size; offset += 8 << 10) offsets.push_back(offset);
  for (const std::uint64_t from_end : {3, 70, 600, 1'100, 1'400}) {
    if (from_end < size) offsets.push_back(size - from_end);
  }
  return offsets;
}

void FlipBit(const std::filesystem::path& path, std::uint64_t offset) {
  std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
  const int byte = file.seekg(static_cast<std::streamoff>(offset)).get();
  file.seekp(static_cast<std::streamoff>(offset)).put(static_cast<char>(byte ^ 0x10));
}

struct DataModel {
  const char* name;
  std::size_t value_bytes;
  coord::CommandBody (*write)(const std::string& key, const std::string& value);
};

coord::CommandBody PutKey(const std::string& key, const std::string& value) {
  coord::PutRequest put;
  put.key = key;
  put.value = Bytes(value);
  return put;
}
coord::CommandBody CreateZnode(const std::string& key, const std::string& value) {
  return coord::WriteZnodes{{{.type = coord::ZnodeOp::Type::kCreate, .path = "/" + key, .data = value}}, {{}, true}};
}
coord::CommandBody PutConsulKey(const std::string& key, const std::string& value) {
  return coord::consul::EncodeOperations(
      {Op(coord::consul::Verb::kSet, coord::consul::Entry{.key = key, .value = value})});
}

class BlockDamageTest : public testing::TestWithParam<DataModel> {
 protected:
  static constexpr int kBatches = 5;

  // The batches overlap, so RocksDB merges them into a level of several files.
  void SetUp() override {
    OpenKeyspace keyspace(good_.keyspace());
    ASSERT_TRUE(keyspace.status().ok());
    keyspace.Apply(coord::RaiseFeatureLevel{coord::kFeatureLevelMax, {}});
    keyspace.Apply(coord::OpenZnodeSession{kZnodeWriter, 10'000, "password"});
    std::mt19937 random(1);
    std::vector<std::filesystem::path> early;
    for (int batch = 0; batch < kBatches; ++batch) {
      for (std::size_t i = 0; i < 12'000 / GetParam().value_bytes; ++i) {
        std::string value(GetParam().value_bytes, 0);
        for (char& byte : value) byte = static_cast<char>(random());
        keyspace.Apply(GetParam().write(std::to_string(random()), value));
      }
      keyspace.Flush();
      if (batch == 1) early = TableFiles(good_.keyspace());
    }
    const auto merged = [&](const std::filesystem::path& file) { return !exists(good_.keyspace() / ("db" / file)); };
    ASSERT_TRUE(keyspace.RunUntil([&] { return std::ranges::any_of(early, merged); }));
    size_bytes_ = keyspace.machine().size_bytes();
    rows_ = *keyspace.CountRows();
  }

  store::TemporaryDirectory good_;
  std::uint64_t size_bytes_ = 0;
  std::size_t rows_ = 0;
};

TEST_P(BlockDamageTest, EverythingIsServedOrTheDamageIsReported) {
  int reported = 0;
  for (const std::filesystem::path& file : TableFiles(good_.keyspace())) {
    for (const std::uint64_t offset : OffsetsInEveryBlock(file_size(good_.keyspace() / ("db" / file)))) {
      SCOPED_TRACE(file.string() + " at " + std::to_string(offset));
      const store::TemporaryDirectory damaged;
      std::filesystem::copy(good_.keyspace(), damaged.keyspace(), std::filesystem::copy_options::recursive);
      FlipBit(damaged.keyspace() / ("db" / file), offset);
      OpenKeyspace keyspace(damaged.keyspace());
      if (keyspace.status().ok()) {
        ASSERT_EQ(keyspace.machine().size_bytes(), size_bytes_);
      }
      const Result<std::size_t> rows = keyspace.status().ok() ? keyspace.CountRows() : keyspace.status();
      if (rows.ok()) {
        ASSERT_EQ(*rows, rows_);
      } else {
        ASSERT_EQ(rows.status().code(), StatusCode::kDataLoss) << rows.status().message();
        ++reported;
      }
    }
  }
  EXPECT_GT(reported, 10);
}

INSTANTIATE_TEST_SUITE_P(EachModel, BlockDamageTest,
                         testing::Values(DataModel{"etcd", 200, PutKey}, DataModel{"etcd_large_values", 3'000, PutKey},
                                         DataModel{"znodes", 1'000, CreateZnode},
                                         DataModel{"consul", 1'000, PutConsulKey}),
                         [](const auto& model) { return model.param.name; });

}  // namespace
}  // namespace quorate::server
