#include "store/engine_rocksdb/compaction_rate.h"

#include <gtest/gtest.h>
#include <rocksdb/rate_limiter.h>

#include <random>

#include "store/engine_rocksdb/incoming_files.h"
#include "store/engine_rocksdb/rocks_engine_testing.h"

namespace quorate::store {
namespace {

constexpr std::uint64_t kRateMin = 64 << 20;

// Ingests ten batches a second for half a minute, and returns the last limit.
std::uint64_t IngestSteadily(CompactionRate& rate, std::uint64_t bytes_per_second, std::uint64_t* now_ns) {
  std::uint64_t limit = 0;
  for (int batch = 0; batch < 300; ++batch) {
    *now_ns += kSecond / 10;
    limit = rate.OnIngested(bytes_per_second / 10, *now_ns);
  }
  return limit;
}

TEST(CompactionRateTest, CompactionsMayWriteMoreThanAnyLastingLoad) {
  for (const std::uint64_t load : {kRateMin / 100, kRateMin, 3 * kRateMin, 30 * kRateMin}) {
    CompactionRate rate(kRateMin);
    std::uint64_t now_ns = 0;
    const std::uint64_t limit = IngestSteadily(rate, load, &now_ns);
    EXPECT_GT(limit, load);
    EXPECT_LE(limit, std::max(kRateMin, 3 * load));
  }
}

TEST(CompactionRateTest, LimitReturnsToItsMinimumAfterTheLoad) {
  CompactionRate rate(kRateMin);
  std::uint64_t now_ns = 0;
  IngestSteadily(rate, 10 * kRateMin, &now_ns);
  EXPECT_EQ(IngestSteadily(rate, kRateMin / 100, &now_ns), kRateMin);
}

TEST(CompactionRateTest, IngestionRaisesTheLimitOfRocksDb) {
  const TemporaryDirectory directory;
  RocksOptions options;
  options.directory = directory.keyspace();
  options.compaction_bytes_per_second = 100'000;
  const std::unique_ptr<RocksFiles> files = *RocksFiles::Open(options);
  std::string incompressible(1'000'000, '\0');
  std::mt19937 random(1);
  std::ranges::generate(incompressible, [&random] { return static_cast<char>(random()); });

  IncomingFiles incoming(*files);
  incoming.TurnTo(RowPrefix(GroupId(1), 1));
  const Bytes value(incompressible);
  incoming.Add(Table::kValue, "row", &value);
  ASSERT_TRUE(incoming.TakeIn().ok());

  EXPECT_GT(files->options().rate_limiter->GetBytesPerSecond(), 500'000);
}

}  // namespace
}  // namespace quorate::store
