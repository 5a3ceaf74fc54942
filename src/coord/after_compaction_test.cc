// Tests that a compaction notifies every watch below the compact revision, and does not affect reads of current values.
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

#include "coord/machine_test_util.h"
#include "coord/watch.h"

namespace quorate::coord {
namespace {

class RecordingSink final : public WatchSink {
 public:
  void OnEvents(std::int64_t, Revision, std::vector<WatchEvent> batch) override { events += batch.size(); }
  void OnCompacted(std::int64_t watch, Revision) override { compacted.insert(watch); }
  bool CanTake() const override { return true; }
  std::size_t events = 0;
  std::set<std::int64_t> compacted;
};

TEST(AfterCompactionTest, EveryWatchBelowCompactRevisionIsNotified) {
  MachineHarness m;
  for (int i = 0; i < 10; ++i) m.Put("k", std::to_string(i));
  RecordingSink sink;
  const std::size_t watches = 2 * WatchLimits().group + 1;
  for (std::size_t i = 1; i <= watches; ++i) {
    WatchRequest request;
    request.key = "k";
    request.id = static_cast<std::int64_t>(i);
    request.start_revision = 2;
    m->watches().Add(request, &sink);
  }
  m.Apply(CompactRequest{8});
  for (int turn = 0; turn < 100; ++turn) {
    m->watches().Pump();
    m.Settle();
  }
  EXPECT_EQ(sink.compacted.size(), watches);
  EXPECT_EQ(sink.events, 0u);
  EXPECT_EQ(m->watches().size(), 0u);
}

TEST(AfterCompactionTest, TxnReadsLatestValue) {
  MachineHarness m;
  m.Put("k", "old");
  m.Apply(CompactRequest{m.Put("k", "new")});
  RangeRequest range;
  range.key = "k";
  TxnRequest txn;
  txn.success = {range};
  const CommandOutcome outcome = m.Apply(txn);
  ASSERT_TRUE(outcome.status.ok()) << outcome.status.message();
  const auto& response = std::get<TxnResponse>(outcome.body);
  EXPECT_EQ(std::get<RangeResponse>(response.responses.at(0)).kvs.at(0).value.view(), "new");
}

}  // namespace
}  // namespace quorate::coord
