// Tests that requests on many keys take bounded steps, load only what they return, and stay atomic.

#include <gtest/gtest.h>

#include "base/limits/sliced_task.h"
#include "base/testing/cost.h"
#include "coord/kv/range.h"
#include "coord/machine_test_util.h"
#include "coord/tree_reads.h"

namespace quorate::coord {
namespace {

constexpr int kManyKeys = 600;
using Order = RangeRequest::SortOrder;
using Target = RangeRequest::SortTarget;

MachineOptions SmallSteps() {
  MachineOptions options;
  options.reads = {.short_read_visits = 20, .slice_work = 50};
  options.rows.range_step = 7;
  options.rows.revision_events = 50;
  options.watches.pump_events = 16;
  return options;
}

std::vector<store::KeyValue> KeysOf(const Result<Answer>& answer) {
  return std::get<RangeAnswer>(answer->body).range.kvs;
}

class RecordingSink final : public WatchSink {
 public:
  void OnEvents(std::int64_t, Revision, std::vector<WatchEvent> events) override { sizes.push_back(events.size()); }
  void OnCompacted(std::int64_t, Revision revision) override { compacted_at = revision; }
  bool CanTake() const override { return sizes.size() < deliveries_max; }

  std::size_t deliveries_max = SIZE_MAX;
  std::vector<std::size_t> sizes;
  Revision compacted_at = 0;
};

class LongRequestsTest : public testing::Test {
 protected:
  void Fill(std::size_t value_bytes) {
    for (int i = 0; i < kManyKeys; ++i) {
      const int number = 1'000 + i * 277 % kManyKeys;
      m_.Put(Numbered("k", number), Numbered(std::string(value_bytes, 'v'), number % 50));
    }
    m_.Reopen();
  }

  void PumpWatches() {
    for (int round = 0; round < 2 * kManyKeys; ++round) {
      m_->watches().Pump();
      m_.executor().RunFor(kMillisecond);
    }
  }

  const MachineOptions options_ = SmallSteps();
  MachineHarness m_{options_};
};

TEST_F(LongRequestsTest, LongReadShowsTheRevisionOfItsArrivalInEveryOrder) {
  Fill(200);
  for (const Target target : {Target::kKey, Target::kVersion, Target::kCreate, Target::kMod, Target::kValue}) {
    for (const Order order : {Order::kAscend, Order::kDescend}) {
      for (const std::int64_t limit : {0, 3, 100}) {
        m_.Reopen();
        const RangeRequest request{.key = "k", .end = "l", .limit = limit, .order = order, .target = target};
        const RangeResponse all = *m_->Range({.key = "k", .end = "l"});
        const RangeResponse expected = ShapeRange(request, {all.kvs, all.count});
        const Revision revision = m_->revision();

        Result<Answer> answer = Status::Internal("never answered");
        m_->ReadRange({}, request, [&answer](Result<Answer> read) { answer = std::move(read); });
        m_.settle = false;
        m_.Put(all.kvs.back().key.ToString(), Numbered("new", revision));
        m_.settle = true;
        m_.Apply(CompactRequest{m_->revision()});

        ASSERT_TRUE(answer.ok()) << answer.status().message();
        if (limit != 3 || target != Target::kKey) {
          EXPECT_EQ(answer->revision, revision);
          EXPECT_EQ(KeysOf(answer), expected.kvs);
        }
        EXPECT_EQ(std::get<RangeAnswer>(answer->body).range.count, kManyKeys);
        EXPECT_EQ(std::get<RangeAnswer>(answer->body).range.more, expected.more);
      }
    }
  }
}

TEST_F(LongRequestsTest, LastKeyOfAPrefixLoadsOneValueAndVisitsFewKeys) {
  Fill(200);
  const std::uint64_t work_before = SlicedTask::WorkOfThread();
  Result<Answer> answer = Status::Internal("never answered");
  m_->ReadRange({}, {.key = "k", .end = "l", .limit = 1, .order = Order::kDescend},
                [&answer](Result<Answer> read) { answer = std::move(read); });
  m_.Settle();

  ASSERT_TRUE(answer.ok());
  EXPECT_EQ(KeysOf(answer).at(0).key.view(), "k1599");
  EXPECT_LT(SlicedTask::WorkOfThread() - work_before, kManyKeys / 10);
  EXPECT_LT(m_->stats().keyspace.cache_bytes, 2 * 200);
}

TEST_F(LongRequestsTest, HalfAppliedDeletionIsInvisibleToReadsSnapshotsAndCrashes) {
  Fill(10);
  m_.Put("unflushed", "value");
  const std::uint64_t hash = m_->StateHash();
  consensus::Entry entry;
  entry.index = m_->applied().Next();
  entry.kind = consensus::EntryKind::kCommand;
  entry.payload = Bytes(EncodeCommand({{}, DeleteRangeRequest{"k", "l"}}));
  ASSERT_TRUE(m_->SliceWorkFor(entry));

  SlicedTask apply(100 * kChangeWork, [&] { m_->Apply(entry); });
  ASSERT_FALSE(apply.RunSlice());
  Result<Answer> answer = Status::Internal("never answered");
  m_->ReadRange({}, {.key = "k", .end = "l"}, [&answer](Result<Answer> read) { answer = std::move(read); });
  m_.Flush();
  EXPECT_FALSE(answer.ok());
  EXPECT_EQ(m_->StateHash(), hash);
  EXPECT_EQ(m_.WalkedHash(), hash);

  apply.Finish();
  m_.Settle();
  ASSERT_TRUE(answer.ok());
  EXPECT_TRUE(KeysOf(answer).empty());
  m_.Crash();
  EXPECT_EQ(m_->StateHash(), hash);
}

TEST_F(LongRequestsTest, ApplyWaitsWhileTheKeysOfALeaseAreReadAndGoesOnBeforeTheNextRead) {
  ASSERT_TRUE(m_.Apply(LeaseGrantRequest{1, 1'000}).status.ok());
  for (int i = 0; i < kManyKeys; ++i) m_.Put(Numbered("k", i), "v", 1);
  consensus::Entry entry;
  entry.index = m_->applied().Next();
  entry.kind = consensus::EntryKind::kCommand;
  entry.payload = Bytes(EncodeCommand({{}, DeleteRangeRequest{"k0", ""}}));

  std::vector<std::size_t> key_counts;
  for (int read = 0; read < 2; ++read) {
    m_->tree_reads().Run([&] { key_counts.push_back(m_->Lease(1, /*with_keys=*/true)->keys.size()); },
                         [](const Status& status) { EXPECT_TRUE(status.ok()); });
  }
  EXPECT_FALSE(m_->Prepare(entry, [&] {
    m_.executor().Post([&] {
      ASSERT_TRUE(m_->Prepare(entry, [] {}));
      m_->Apply(entry);
    });
  }));
  m_.Settle();

  EXPECT_EQ(key_counts, (std::vector<std::size_t>{kManyKeys, kManyKeys - 1}));
}

TEST_F(LongRequestsTest, WatchGetsALargeRevisionWholeOrIsCancelledIfThatCannotFit) {
  Fill(10'000);
  options_.working_memory->SetFreeBytes(0);
  RecordingSink keys_only;
  RecordingSink with_values;
  m_->watches().Add({.key = "k", .end = "l", .prev_kv = true}, &with_values);
  m_->watches().Add({.key = "k", .end = "l"}, &keys_only);
  m_.Apply(DeleteRangeRequest{"k", "l"});
  const Revision deleted_at = m_->revision();
  PumpWatches();
  EXPECT_EQ(keys_only.sizes, std::vector<std::size_t>{kManyKeys});
  EXPECT_TRUE(with_values.sizes.empty());
  EXPECT_EQ(with_values.compacted_at, deleted_at + 1);

  m_.Reopen();
  options_.working_memory->SetFreeBytes(1 << 30);
  m_->watches().Add({.key = "k", .end = "l", .start_revision = deleted_at, .prev_kv = true}, &with_values);
  PumpWatches();
  EXPECT_EQ(with_values.sizes, std::vector<std::size_t>{kManyKeys});
}

TEST_F(LongRequestsTest, PreviousValuesOfALargeRevisionAreLoadedTogether) {
  Fill(200);
  const Revision deleted_at = m_.Delete("k", "l").revision;
  m_.Reopen();
  const auto loads_of_watch = [&](bool prev_kv) {
    RecordingSink sink;
    const std::uint64_t loads_before = m_->stats().keyspace.cold_loads;
    const WatchHandle watch =
        m_->watches().Add({.key = "k", .end = "l", .start_revision = deleted_at, .prev_kv = prev_kv}, &sink);
    PumpWatches();
    m_->watches().Cancel(watch);
    EXPECT_EQ(sink.sizes, std::vector<std::size_t>{kManyKeys});
    return m_->stats().keyspace.cold_loads - loads_before;
  };

  EXPECT_EQ(loads_of_watch(true), loads_of_watch(false) + 1);
}

TEST_F(LongRequestsTest, SlowSinkDoesNotMakeAllItsWatchesCollectALargeRevisionAgainAndAgain) {
  const auto scenario = [](std::size_t watches) {
    MachineOptions options = SmallSteps();
    options.watches.pump_events = kManyKeys;
    MachineHarness machine(options);
    for (int i = 0; i < kManyKeys; ++i) machine.Put(Numbered("k", i), "v");
    RecordingSink sink;
    for (std::size_t i = 0; i < watches; ++i) machine->watches().Add({.key = "k", .end = "l"}, &sink);
    machine.Delete("k", "l");

    return MeasureCost([&] {
      for (sink.deliveries_max = 1; sink.deliveries_max <= watches; ++sink.deliveries_max) {
        for (int round = 0; round < 1'000 && sink.CanTake(); ++round) {
          machine->watches().Pump();
          machine.executor().RunFor(kMillisecond);
        }
        for (int round = 0; round < 10; ++round) machine->watches().Pump();
      }
      EXPECT_EQ(sink.sizes, std::vector<std::size_t>(watches, kManyKeys));
    });
  };

  EXPECT_TRUE(CostGrowsLinearly(8, scenario));
}

}  // namespace
}  // namespace quorate::coord
