// Tests which outcomes stay in memory, how the others are read, and how outcomes are forgotten.
#include "coord/txn/outcomes.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "coord/txn/table_view_testing.h"

namespace quorate::coord::cross_space {
namespace {

class OutcomesTest : public TableViewTest {
 protected:
  // With its overhead, a row with responses of this size costs exactly an eighth of a batch.
  static constexpr std::size_t kLarge = (64 << 10) - 256 - 8;

  static AttemptSpec At(std::uint64_t second) { return {.id = "x", .id_time_ms = second * 1'000}; }
  void Add(std::uint64_t first, std::uint64_t last, std::size_t bytes = 0) {
    for (; first <= last; ++first) outcomes_->Add(At(first), {0, true, true, 1, std::string(bytes, 'r')});
    EndEntry();
  }
  void Restart() {
    Flush();
    outcomes_.emplace(reopened_.emplace(buffer_), buffer_);
  }
  void Overwrite(std::uint64_t second, std::optional<Bytes> row) {
    storage_.Apply(
        {buffer_.applied(), {{store::Table::kDedup, Outcomes::KeyOf(second * 1'000, "x"), std::move(row)}}, {}});
  }
  bool IsKnown(std::uint64_t second) {
    std::optional<bool> known;
    outcomes_->CheckKnown(At(second), [&known](bool answer) { known = answer; });
    executor_.RunDue();
    return known.value();
  }
  // Returns a letter for each second from 1 on: found, new or expired. A capital means that it took a disk read.
  std::string Lookups(std::uint64_t last) {
    std::string letters;
    for (std::uint64_t second = 1; second <= last; ++second, EndEntry()) {
      const bool cached = outcomes_->CanFind(At(second), on_loaded_);
      executor_.RunDue();
      EXPECT_TRUE(outcomes_->CanFind(At(second), on_loaded_));
      const auto stored = outcomes_->Find(At(second));
      letters += (!stored.ok() ? "Ee" : stored->has_value() ? "Ff" : "Nn")[cached ? 1 : 0];
      EXPECT_EQ(IsKnown(second), !stored.ok() || stored->has_value()) << second;
    }
    return letters;
  }
  // Returns the second of the oldest remaining row, or the error.
  std::string Forget(std::uint64_t before_second) {
    EXPECT_FALSE(outcomes_->CanForget(on_loaded_));
    executor_.RunDue();
    if (!outcomes_->CanForget(on_loaded_)) return loaded_.message();
    outcomes_->Forget(before_second * 1'000);
    EndEntry();
    return std::to_string(outcomes_->oldest_ms() / 1'000);
  }

  std::optional<Tables> reopened_;
  std::optional<Outcomes> outcomes_{std::in_place, tables_, buffer_};
  Status loaded_;
  const Outcomes::LoadCallback on_loaded_ = [this](const Status& status) { loaded_ = status; };
};

TEST_F(OutcomesTest, KeyYieldsItsIdUnlessItNamesTheBounds) {
  for (const char* id : {"", "id"}) EXPECT_EQ(Outcomes::IdOfKey(Outcomes::KeyOf(5, id)), id);
  EXPECT_FALSE(Outcomes::IdOfKey("b"));
}

TEST_F(OutcomesTest, UnflushedRowsAndTheNewestBatchStayInMemory) {
  Add(3, 12, kLarge);
  Flush();
  Add(2, 2);
  EXPECT_EQ(outcomes_->oldest_ms(), 2'000U);
  EXPECT_EQ(Lookups(13), "NfFFffffffffn");
  outcomes_->EvictFlushed();
  EXPECT_EQ(Lookups(13), "NfFFFFFFFFFFn");
  Flush();
  outcomes_->EvictFlushed();
  EXPECT_EQ(Lookups(13), "NFFFFFFFFFFFn");
  Restart();
  EXPECT_EQ(Lookups(13), "NFFFFFFFFFFFn");
}

TEST_F(OutcomesTest, ForgetDeletesOneBatchOfTheOldestRowsWhereverTheyAre) {
  Add(1, 11, kLarge);
  Restart();
  Add(12, 19, kLarge);
  EXPECT_EQ(Forget(1), "1");
  EXPECT_EQ(Forget(99), "9");
  EXPECT_EQ(Lookups(12), "eeeeeeeeFFFf");
  EXPECT_EQ(Forget(99), "17");
  EXPECT_EQ(Forget(18), "18");
  EXPECT_EQ(Forget(99), "0");
  Restart();
  EXPECT_TRUE(reopened_->Opened(0).ok());
  Add(18, 19);
  EXPECT_EQ(outcomes_->bytes(), 0U) << "expired ids get no row";
}

TEST_F(OutcomesTest, ForgetOfManySmallRowsInMemoryStopsAfterOneBatch) {
  Add(1, 2'100);
  EXPECT_EQ(outcomes_->oldest_ms(), 1'000U);
  EXPECT_EQ(Forget(9'999), "2003");  // Each row costs 262 bytes of 512 KiB.
}

TEST_F(OutcomesTest, IdWithoutATimeIsNeitherStoredNorLookedUp) {
  Add(0, 0);
  EXPECT_EQ(Forget(1), "0");
  EXPECT_EQ(buffer_.local().hash, 0U);
  Add(1, 1);
  Restart();
  EXPECT_TRUE(outcomes_->CanFind(At(0), on_loaded_));
  EXPECT_EQ(Forget(2), "0");
  EXPECT_FALSE(outcomes_->Find(At(0))->has_value());
}

TEST_F(OutcomesTest, LostRowStopsTheFirstForgetThatScansPastIt) {
  Add(1, 12, kLarge);
  Flush();
  outcomes_->EvictFlushed();
  Add(13, 20, kLarge);
  Flush();  // These rows are also in memory, and must not make up for the lost one.
  Overwrite(10, std::nullopt);
  EXPECT_EQ(Forget(99), "9");
  for (int round = 0; round < 2; ++round) EXPECT_EQ(Forget(99), "a scan has missed outcomes of transactions");
}

TEST_F(OutcomesTest, RowsFlushedAfterAPrefetchAreNotEvictedBeforeItsEntry) {
  Add(1, 2);
  EXPECT_FALSE(outcomes_->CanForget(on_loaded_));
  executor_.RunDue();
  Flush();
  outcomes_->EvictFlushed();
  EXPECT_TRUE(outcomes_->CanForget(on_loaded_));
  outcomes_->Forget(2'000);
  EXPECT_EQ(outcomes_->oldest_ms(), 2'000U);
}

TEST_F(OutcomesTest, UnreadableRowIsNeverTakenForANewId) {
  Add(2, 2);
  Restart();
  Overwrite(2, Bytes::Copy("damaged"));
  EXPECT_EQ(outcomes_->Find(At(2)).status().code(), StatusCode::kDataLoss);
  read_status_ = Status::Unavailable("disk");
  for (int round = 0; round < 2; ++round) {
    EXPECT_FALSE(outcomes_->CanFind(At(1), on_loaded_));
    EXPECT_TRUE(IsKnown(1));
    EXPECT_EQ(loaded_, read_status_);
  }
}

TEST_F(OutcomesTest, DamagedBoundsFailTheOpen) {
  tables_.Insert(store::Table::kDedup, "b", Bytes::Copy("damaged"));
  EndEntry();
  Restart();
  EXPECT_EQ(reopened_->Opened(0).code(), StatusCode::kDataLoss);
}

}  // namespace
}  // namespace quorate::coord::cross_space
