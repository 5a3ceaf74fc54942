// Tests a RocksStore that holds many groups.
#include <gmock/gmock.h>

#include <algorithm>
#include <filesystem>
#include <future>
#include <vector>

#include "env/disk_testing.h"
#include "store/engine_rocksdb/group_rows.h"
#include "store/engine_rocksdb/rocks_engine_testing.h"

namespace quorate::store {
namespace {

class RocksStoreTest : public testing::Test {
 protected:
  RocksStoreTest() { Restart(); }
  void Restart() {
    store_.reset();
    RocksOptions options;
    options.directory = directory_.keyspace();
    options.on_damage = options.on_failure = [](const Status& status) { ADD_FAILURE() << status.message(); };
    store_ = *RocksStore::Open(std::move(options), executor_);
  }
  std::unique_ptr<Engine> Open(std::uint64_t group) { return *store_->Open(GroupId(group), LogIndex(1)); }
  std::function<void(Status)> ExpectSuccess() {
    ++pending_;
    return [this](const Status& status) {
      EXPECT_TRUE(status.ok()) << status.message();
      --pending_;
    };
  }
  void AwaitPending() {
    ASSERT_TRUE(executor_.RunUntil([this] { return pending_ == 0; }));
  }

  const TemporaryDirectory directory_;
  env::QueueExecutor executor_;
  std::unique_ptr<RocksStore> store_;
  int pending_ = 0;
};

TEST_F(RocksStoreTest, QueuedBatchesOfManyGroupsAreIngestedTogether) {
  constexpr std::uint64_t kIdMultiplier = 0x9e37'79b9'7f4a'7c15;
  std::vector<std::unique_ptr<Engine>> engines;
  for (std::uint64_t i = 1; i <= 1000; ++i) engines.push_back(Open(i * kIdMultiplier));
  EXPECT_THAT(store_->groups(), testing::IsEmpty());
  std::promise<void> all_queued;
  const auto build = [queued = all_queued.get_future().share()] {
    queued.wait();
    return NumberedBatch(1);
  };
  for (const auto& engine : engines) engine->Write(build, ExpectSuccess());
  all_queued.set_value();
  AwaitPending();
  EXPECT_LE(store_->stats().writes, 2u);
  engines.clear();
  Restart();
  ASSERT_EQ(store_->groups().size(), 1000u);
  for (const GroupId group : store_->groups()) ExpectStateAfterBatch(*Open(group.value)->Pin(), 1);
}

TEST_F(RocksStoreTest, DroppedGroupReopensEmptyAndOtherGroupsAreUnchanged) {
  for (std::uint64_t n = 1; n <= 5; ++n) {
    const std::unique_ptr<Engine> engines[] = {Open(1), Open(2), Open(3), Open(UINT64_MAX)};
    for (const auto& engine : engines) engine->Write([n] { return NumberedBatch(n); }, ExpectSuccess());
    AwaitPending();
  }
  {
    const std::unique_ptr<Engine> engine = Open(2);
    const std::unique_ptr<EngineInstall> install = engine->BeginInstall(LogIndex(9));
    install->Finish(NumberedBatch(9).writes, ExpectSuccess());
    AwaitPending();
  }
  store_->Drop(GroupId(2), ExpectSuccess());
  store_->Drop(GroupId(UINT64_MAX), ExpectSuccess());
  AwaitPending();
  EXPECT_THAT(store_->groups(), testing::ElementsAre(GroupId(1), GroupId(3)));
  {
    const std::unique_ptr<Engine> reopened = Open(2);
    reopened->Write([] { return NumberedBatch(1); }, ExpectSuccess());
    AwaitPending();
  }
  Restart();
  EXPECT_THAT(store_->groups(), testing::ElementsAre(GroupId(1), GroupId(2), GroupId(3)));
  ExpectStateAfterBatch(*Open(1)->Pin(), 5);
  ExpectStateAfterBatch(*Open(2)->Pin(), 1);
  ExpectStateAfterBatch(*Open(3)->Pin(), 5);
}

// This happens when a new node sends a snapshot or takes a backup.
TEST_F(RocksStoreTest, ViewOfFirstBatchStaysValidAfterCompaction) {
  const std::unique_ptr<Engine> engine = Open(2);
  engine->Write([] { return NumberedBatch(1); }, ExpectSuccess());
  AwaitPending();
  const std::shared_ptr<const EngineView> view = engine->Pin();
  std::filesystem::path newest;
  for (const auto& file : std::filesystem::directory_iterator(directory_.keyspace() + "/db")) {
    if (file.path().extension() == ".sst") newest = std::max(newest, file.path());
  }
  for (LogIndex applied(2); std::filesystem::exists(newest); applied = applied.Next()) {
    engine->Write([applied] { return EngineBatch{applied, {}, {}}; }, ExpectSuccess());
    AwaitPending();
  }
  ExpectStateAfterBatch(*view, 1);
  ExpectStateAfterBatch(*engine->Pin(), 1);
}

TEST_F(RocksStoreTest, FilesThatOverlapNothingDoNotPileUp) {
  const std::unique_ptr<Engine> engine = Open(1);
  std::uint64_t batches = 0;
  const auto append_record = [&] {
    const std::string key = Encode64(++batches);
    EngineBatch batch{LogIndex(batches), {}, {}};
    batch.writes.push_back({Table::kKv, key, Bytes(key)});
    batch.erased.push_back({Table::kValue, key, key + "!"});
    engine->Write([batch] { return batch; }, ExpectSuccess());
    AwaitPending();
  };
  const auto table_files = [this] {
    return std::ranges::count_if(std::filesystem::directory_iterator(directory_.keyspace() + "/db"),
                                 [](const auto& file) { return file.path().extension() == ".sst"; });
  };
  const auto records_in = [](const EngineView& view) {
    std::uint64_t records = 0;
    EXPECT_TRUE(view.Scan(Table::kKv, {}, {}, [&](auto key, auto) { return key == Encode64(++records); }).ok());
    return records;
  };
  while (batches < 50) append_record();
  const std::shared_ptr<const EngineView> earlier = engine->Pin();
  // The merges run in the background, so they may need further batches to catch up.
  while (batches < 100 || (batches < 2000 && table_files() > 40)) append_record();
  EXPECT_LT(batches, 2000u);
  EXPECT_EQ(records_in(*earlier), 50u);
  EXPECT_EQ(records_in(*engine->Pin()), batches);
}

TEST_F(RocksStoreTest, EngineCanBeDestroyedWithPendingBackgroundWork) {
  const auto fail_if_called = [](const Status&) { ADD_FAILURE(); };
  std::shared_ptr<const EngineView> view;
  for (std::uint64_t n = 1; n <= 20; ++n) {
    const std::unique_ptr<Engine> engine = Open(7);
    ASSERT_EQ(engine->flushed(), LogIndex(n - 1));
    view = engine->Pin();
    engine->Write([n] { return NumberedBatch(n); }, fail_if_called);
    for (int i = 0; i < 8; ++i) {
      engine->Apart([&used = *engine] { return used.Pin()->Scan(Table::kKv, {}, {}, [](auto, auto) { return true; }); },
                    fail_if_called);
    }
  }
  EXPECT_FALSE(view->Get(Table::kMeta, "n").ok());
  ExpectStateAfterBatch(*Open(7)->Pin(), 20);
  store_->Drop(GroupId(7), ExpectSuccess());
  AwaitPending();
}

}  // namespace
}  // namespace quorate::store
