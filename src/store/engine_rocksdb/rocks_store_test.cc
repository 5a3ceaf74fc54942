// Many groups in one RocksStore.
#include <gmock/gmock.h>

#include <algorithm>
#include <filesystem>
#include <future>
#include <vector>

#include "env/disk_testing.h"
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
    options.on_damage = options.on_failure = [](const Status& why) { ADD_FAILURE() << why.message(); };
    store_ = *RocksStore::Open(std::move(options), executor_);
  }
  std::unique_ptr<Engine> Open(std::uint64_t group) { return *store_->Open(GroupId(group), LogIndex(1)); }
  std::function<void(Status)> Awaited() {
    ++awaited_;
    return [this](const Status& status) {
      EXPECT_TRUE(status.ok()) << status.message();
      --awaited_;
    };
  }
  void Await() {
    ASSERT_TRUE(executor_.RunUntil([this] { return awaited_ == 0; }));
  }

  const TemporaryDirectory directory_;
  env::QueueExecutor executor_;
  std::unique_ptr<RocksStore> store_;
  int awaited_ = 0;
};

TEST_F(RocksStoreTest, AThousandBatchesThatWaitTogetherGoInTogether) {
  constexpr std::uint64_t kScatter = 0x9e37'79b9'7f4a'7c15;
  std::vector<std::unique_ptr<Engine>> engines;
  for (std::uint64_t i = 1; i <= 1000; ++i) engines.push_back(Open(i * kScatter));
  EXPECT_THAT(store_->groups(), testing::IsEmpty());
  std::promise<void> all_wait;
  const auto build = [waits = all_wait.get_future().share()] {
    waits.wait();
    return BatchNumber(1);
  };
  for (const auto& engine : engines) engine->Write(build, Awaited());
  all_wait.set_value();
  Await();
  EXPECT_LE(store_->stats().writes, 2u);
  engines.clear();
  Restart();
  ASSERT_EQ(store_->groups().size(), 1000u);
  for (const GroupId group : store_->groups()) CheckWhole(*Open(group.value)->Pin(), 1);
}

TEST_F(RocksStoreTest, ADroppedGroupBeginsEmptyAndItsNeighboursStay) {
  for (std::uint64_t n = 1; n <= 5; ++n) {
    const std::unique_ptr<Engine> engines[] = {Open(1), Open(2), Open(3), Open(UINT64_MAX)};
    for (const auto& engine : engines) engine->Write([n] { return BatchNumber(n); }, Awaited());
    Await();
  }
  {
    const std::unique_ptr<Engine> engine = Open(2);
    const std::unique_ptr<EngineInstall> install = engine->BeginInstall(LogIndex(9));
    install->Finish(BatchNumber(9).writes, Awaited());
    Await();
  }
  store_->Drop(GroupId(2), Awaited());
  store_->Drop(GroupId(UINT64_MAX), Awaited());
  Await();
  EXPECT_THAT(store_->groups(), testing::ElementsAre(GroupId(1), GroupId(3)));
  {
    const std::unique_ptr<Engine> again = Open(2);
    again->Write([] { return BatchNumber(1); }, Awaited());
    Await();
  }
  Restart();
  EXPECT_THAT(store_->groups(), testing::ElementsAre(GroupId(1), GroupId(2), GroupId(3)));
  CheckWhole(*Open(1)->Pin(), 5);
  CheckWhole(*Open(2)->Pin(), 1);
  CheckWhole(*Open(3)->Pin(), 5);
}

// As when a young node teaches a copy, or is backed up.
TEST_F(RocksStoreTest, AViewOfTheFirstBatchOutlivesItsCompaction) {
  const std::unique_ptr<Engine> engine = Open(2);
  engine->Write([] { return BatchNumber(1); }, Awaited());
  Await();
  const std::shared_ptr<const EngineView> view = engine->Pin();
  std::filesystem::path newest;
  for (const auto& file : std::filesystem::directory_iterator(directory_.keyspace() + "/db")) {
    if (file.path().extension() == ".sst") newest = std::max(newest, file.path());
  }
  for (LogIndex applied(2); std::filesystem::exists(newest); applied = applied.Next()) {
    engine->Write([applied] { return EngineBatch{applied, {}, {}}; }, Awaited());
    Await();
  }
  CheckWhole(*view, 1);
  CheckWhole(*engine->Pin(), 1);
}

TEST_F(RocksStoreTest, AnEngineMayGoWhileItsWorkIsInThePool) {
  const auto never = [](const Status&) { ADD_FAILURE(); };
  std::shared_ptr<const EngineView> view;
  for (std::uint64_t n = 1; n <= 20; ++n) {
    const std::unique_ptr<Engine> engine = Open(7);
    ASSERT_EQ(engine->flushed(), LogIndex(n - 1));
    view = engine->Pin();
    engine->Write([n] { return BatchNumber(n); }, never);
    for (int i = 0; i < 8; ++i) {
      engine->Apart([&used = *engine] { return used.Pin()->Scan(Table::kKv, {}, {}, [](auto, auto) { return true; }); },
                    never);
    }
  }
  EXPECT_FALSE(view->Get(Table::kMeta, "n").ok());
  CheckWhole(*Open(7)->Pin(), 20);
  store_->Drop(GroupId(7), Awaited());
  Await();
}

}  // namespace
}  // namespace quorate::store
