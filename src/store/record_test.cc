// Tests the record encoding byte by byte: existing data must stay readable, and records from a newer build must be
// rejected with a clear error.
#include "store/record.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "store/timeline_testing.h"

namespace quorate::store {
namespace {

using testing::HasSubstr;

std::string Raw(std::initializer_list<int> bytes) {
  std::string raw;
  for (const int byte : bytes) raw += static_cast<char>(byte);
  return raw;
}

TEST(RecordTest, EtcdRecordsUseFormatOne) {
  EXPECT_EQ(EncodePut("k", "v", 3, 5, 2, 1).view(), Raw({1, 0, 5, 1, 'k', 2, 2, 2, 'v'}));
  EXPECT_EQ(EncodeTombstone("k", 5).view(), Raw({1, 1, 5, 1, 'k'}));
  EXPECT_DEATH(EncodeTombstone("k", 5, {Model::kEtcd, "own"}), "no bytes of its own");
}

TEST(RecordTest, NonEtcdRecordsEncodeModelAndModelData) {
  const Bytes put = EncodePut("k", "v", 3, 5, 2, 1, {Model::kLock, "own"});
  EXPECT_EQ(put.view(), Raw({2, 0, 1, 5, 1, 'k', 3, 'o', 'w', 'n', 2, 2, 2, 'v'}));
  const std::optional<Record> record = DecodeRecord(put);
  ASSERT_TRUE(record.has_value());
  EXPECT_EQ(record->model, Model::kLock);
  EXPECT_EQ(record->kv.own.view(), "own");
  EXPECT_EQ(record->kv.value.view(), "v");
  const Bytes tombstone = EncodeTombstone("k", 5, {Model::kConsul, "o"});
  EXPECT_EQ(tombstone.view(), Raw({2, 1, 3, 5, 1, 'k', 1, 'o'}));
  EXPECT_EQ(DecodeRecord(tombstone)->kv.own.view(), "o");
}

TEST(RecordTest, LargeValueIsStoredSeparatelyInEveryModel) {
  const std::string large(kInlineValueMax + 1, 'x');
  for (const ModelPart& part : {ModelPart{}, ModelPart{Model::kZnode, "stat"}}) {
    const Bytes record = EncodePut("k", large, 3, 5, 2, 1, part);
    const std::string row = EncodeRow(record);
    EXPECT_LT(row.size(), 40u);
    EXPECT_EQ(ModelOf(row), part.model);
    EXPECT_EQ(DecodeRow(row)->own, part.own);
    EXPECT_EQ(DecodeRow(row)->record_size, record.size());
    EXPECT_EQ(ApartValue(record).view(), large);
    EXPECT_EQ(JoinRecord(row, ApartValue(record)).value(), record);
  }
}

TEST(RecordTest, TruncatedOrUnknownRecordDoesNotDecode) {
  const std::string good(EncodePut("k", "", 3, 5, 2, 1, {Model::kLock, "own"}).view());
  for (std::size_t size = 0; size < good.size(); ++size) {
    EXPECT_FALSE(DecodeRow(good.substr(0, size)).has_value()) << size;
    EXPECT_FALSE(DecodeRecord(Bytes::Copy(good.substr(0, size))).has_value()) << size;
  }
  for (const int model : {0, 4, 255}) EXPECT_FALSE(DecodeRow(Raw({2, 1, model, 5, 1, 'k', 0})).has_value()) << model;
  EXPECT_FALSE(DecodeRow(Raw({3, 1, 1, 5, 1, 'k', 0})).has_value());
}

TEST(RecordTest, UnknownModelIsReportedAsUnsupportedNotCorrupt) {
  Harness h;
  h.engine().Write(
      [] {
        return EngineBatch{
            LogIndex(1), {{Table::kKv, EncodeRecordKey({5, 0}), Bytes(Raw({2, 1, 9, 5, 1, 'k', 0}))}}, {}};
      },
      [](const Status&) {});
  h.executor().RunDue();
  const Status status = Timeline::Open(h.buffer()).status();
  EXPECT_EQ(status.code(), StatusCode::kFailedPrecondition);
  EXPECT_THAT(status.message(), HasSubstr("revision 5.0 is of data model 9, which this build does not know"));
}

TEST(RecordTest, UnknownKindOrFormatOrTrailingBytesAreDataLoss) {
  for (const std::string& row : {Raw({1, 3, 5, 1, 'k', 0, 1, 0}), Raw({3, 1, 1}), Raw({2, 1, 0}), Raw({2}),
                                 Raw({1, 1, 5, 1, 'k', 0}), Raw({1, 2, 5, 1, 'k', 0, 1, 0, 0, 0, 0, 0, 0, 0})}) {
    EXPECT_FALSE(DecodeRecord(Bytes(row)).has_value());
    EXPECT_EQ(JoinRecord(row, {}).status().code(), StatusCode::kDataLoss);
    EXPECT_EQ(WhyUnread({}, row).code(), StatusCode::kDataLoss);
  }
  EXPECT_EQ(WhyUnread({}, Raw({2, 1, kModels})).code(), StatusCode::kFailedPrecondition);
}

TEST(RecordTest, LongKeyDoesNotMakeARowDifferFromItsRecord) {
  const std::string key(200, 'k');
  for (const Bytes& record : {EncodeTombstone(key, 2), EncodePut(key, "v", 2, 2, 1, 0)}) {
    EXPECT_EQ(EncodeRow(record), record.view());
  }
}

}  // namespace
}  // namespace quorate::store
