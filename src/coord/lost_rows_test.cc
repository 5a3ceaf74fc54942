// Tests that a row which the engine silently loses is detected when the state is opened, and by every later scan.
#include <gtest/gtest.h>

#include <optional>

#include "coord/consul/operations.h"
#include "coord/machine_test_util.h"
#include "coord/txn/participant.h"

namespace quorate::coord {
namespace {

class LostRowsTest : public testing::Test {
 protected:
  static constexpr SessionId kZnodeSession{7};
  static constexpr std::uint64_t kOutcomes = 4;

  LostRowsTest() {
    m_.Apply(RaiseFeatureLevel{kFeatureLevelMax, {}});
    m_.Put("small", "value");
    m_.Put("large", std::string(5'000, 'x'));
    m_.Apply(OpenZnodeSession{kZnodeSession, 10'000, "password"});
    m_.ApplyIn(kZnodeSession, 1, WriteZnodes{{{.type = ZnodeOp::Type::kCreate, .path = "/znode"}}, {{}, true}});
    m_.Apply(consul::EncodeOperations({Op(consul::Verb::kSet, consul::Entry{.key = "consul", .value = "value"})}));
    for (std::uint64_t i = 1; i <= kOutcomes; ++i) {
      const cross_space::AttemptSpec terms{{NodeId(1), Incarnation(1), i},
                                           cross_space::CommitMode::kSingleSpace,
                                           {GroupId(1)},
                                           Numbered("id", i),
                                           i * 1'000};
      const TxnRequest request{{}, {MachineHarness::MakePut("transaction", "value")}, {}};
      EXPECT_TRUE(m_.Apply(PreparePart{Encode(terms), std::make_shared<const TxnRequest>(request)}).status.ok());
    }
    m_.Reopen();
    rows_ = m_.Rows(*m_->OpenSnapshot());
    rows_.erase(rows_.begin());  // The first row is bookkeeping and belongs to no replicated table.
  }

  // Writes directly to the engine, bypassing the machine.
  void WriteToEngine(const replica::SnapshotRow& row, std::optional<Bytes> value) {
    store::EngineBatch batch{m_->applied(), {{static_cast<store::Table>(row.table), row.key, std::move(value)}}, {}};
    m_.engine().Write([batch] { return batch; }, [](const Status&) {});
    m_.Settle();
  }

  Status ReadSnapshot() {
    const std::shared_ptr<replica::SnapshotSource> source = m_->OpenSnapshot();
    for (replica::SnapshotRow last;;) {
      Result<std::vector<replica::SnapshotRow>> rows = Status::Internal("never answered");
      source->Read(last.table, last.key, 100, [&rows](auto read) { rows = std::move(read); });
      m_.Settle();
      if (!rows.ok() || rows->empty()) return rows.status();
      last = rows->back();
    }
  }

  MachineHarness m_;
  std::vector<replica::SnapshotRow> rows_;
};

TEST_F(LostRowsTest, MissingRowFailsOpenAndSnapshot) {
  ASSERT_GT(rows_.size(), 15U);
  for (const replica::SnapshotRow& row : rows_) {
    SCOPED_TRACE("table " + std::to_string(row.table) + ", key " + row.key);
    WriteToEngine(row, std::nullopt);
    EXPECT_EQ(ReadSnapshot().code(), StatusCode::kDataLoss);
    if (row.table != static_cast<std::uint8_t>(store::Table::kValue)) {  // Large values are checked when they are read.
      EXPECT_EQ(Machine::Open({}, m_.engine()).status().code(), StatusCode::kDataLoss);
    }
    WriteToEngine(row, row.value);
    EXPECT_TRUE(ReadSnapshot().ok());
  }
}

TEST_F(LostRowsTest, ForgetOutcomesDoesNotRunIfScanMissesRow) {
  consensus::Entry entry;
  entry.index = m_->applied().Next();
  entry.kind = consensus::EntryKind::kCommand;
  entry.payload = Bytes(EncodeCommand({{}, ForgetOutcomes{10'000}}));
  const auto is_prepared = [&] {
    m_->Prepare(entry, [] {});
    m_.Settle();
    return m_->Prepare(entry, [] {});
  };
  std::erase_if(rows_, [](const replica::SnapshotRow& row) {
    return row.table != static_cast<std::uint8_t>(store::Table::kDedup) || !row.key.starts_with('o');
  });
  ASSERT_EQ(rows_.size(), kOutcomes);
  for (const replica::SnapshotRow& row : rows_) {
    WriteToEngine(row, std::nullopt);
    EXPECT_FALSE(is_prepared());
    WriteToEngine(row, row.value);
  }
  EXPECT_TRUE(is_prepared());
}

}  // namespace
}  // namespace quorate::coord
