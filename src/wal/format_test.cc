// Format version 1, byte for byte: what a build wrote once, every later build must read. A change of these strings is a
// change of the format.
#include "wal/format.h"

#include <gtest/gtest.h>

#include <fstream>
#include <iterator>

#include "base/hex.h"
#include "wal/log_testing.h"

namespace quorate::wal {
namespace {

TEST(Format, IdentityFile) {
  const std::string bytes =
      EncodeIdentityFile({{ClusterId(0x1122334455667788), ReplicaId(3), consensus::Protocol::kPaxos}, Incarnation(9)});
  EXPECT_EQ(HexBytes(bytes),
            "51554f52415445490100000040000000"
            "88776655443322110300000000000000"
            "02090000000000000000000000000000"
            "00000000000000000000000080dc9b06");
}

TEST(Format, DurableRecord) {
  std::ifstream file("tests/formats/durable-1", std::ios::binary);
  const std::string golden(std::istreambuf_iterator<char>(file), {});

  EXPECT_EQ(HexBytes(EncodeDurableRecord({ClusterId(0x1122334455667788), ReplicaId(3), 1000})), HexBytes(golden));
  const Result<DurableRecord> record = DecodeDurableRecord(golden);
  ASSERT_TRUE(record.ok()) << record.status().message();
  EXPECT_EQ(record->cluster, ClusterId(0x1122334455667788));
  EXPECT_EQ(record->self, ReplicaId(3));
  EXPECT_EQ(record->number, 1000u);
}

TEST(Format, SegmentHeader) {
  const std::string bytes = EncodeSegmentHeader({ClusterId(0x1122334455667788), ReplicaId(3), 7});
  EXPECT_EQ(HexBytes(bytes),
            "51554f52415445530100000040000000"
            "88776655443322110300000000000000"
            "07000000000000000000000000000000"
            "0000000000000000000000007b1beee8");
  EXPECT_EQ(SegmentName(7), "0000000007.segment");
  EXPECT_EQ(ParseSegmentName("0000000007.segment"), SegmentNumber{7});
  for (const char* name : {"0000000000.segment", "7.segment", "0000000007.segment.new", "9999999999.segment", "lock"}) {
    EXPECT_EQ(ParseSegmentName(name), std::nullopt) << name;
  }
}

TEST(Format, WriteHeader) {
  WriteHeader header;
  header.body_bytes = 0x20;
  header.number = 5;
  header.durable = 4;
  header.incarnation = Incarnation(2);
  header.oldest_segment = 1;
  header.newest_segment = 3;
  const WritePlace place{ClusterId(1), ReplicaId(2), 3, 64};
  std::string bytes(kWriteHeaderBytes, '\0');
  EncodeWriteHeader(header, place, bytes.data());
  EXPECT_EQ(HexBytes(bytes),
            "517772540100000020000000"
            "05000000000000000400000000000000"
            "0200000000000000"
            "01000000030000002fd5e139");
  EXPECT_TRUE(DecodeWriteHeader(bytes, place).has_value());
  for (const WritePlace& other :
       {WritePlace{ClusterId(9), ReplicaId(2), 3, 64}, WritePlace{ClusterId(1), ReplicaId(9), 3, 64},
        WritePlace{ClusterId(1), ReplicaId(2), 9, 64}, WritePlace{ClusterId(1), ReplicaId(2), 3, 65}}) {
    EXPECT_FALSE(DecodeWriteHeader(bytes, other).has_value());
  }
}

TEST(Format, BatchRecord) {
  Writer out;
  AppendBatch(GroupId(1), Incarnation(2),
              MakeBatch(3, {consensus::TruncateAfter{LogIndex(4)}, consensus::PutEntry{MakeEntry(5, "value")}}, "hs"),
              &out);
  EXPECT_EQ(HexBytes(out.str()), "517201011d0000000fabdbd90102030102687302020401050d000000010001010101050576616c7565");
  const std::optional<Record> record = DecodeRecord(out.str());
  ASSERT_TRUE(record.has_value());
  EXPECT_EQ(record->size(), out.size());
  const std::optional<Batch> batch = DecodeBatch(Bytes::Copy(record->body));
  ASSERT_TRUE(batch.has_value());
  EXPECT_EQ(batch->group, GroupId(1));
  EXPECT_EQ(batch->batch.hard_state->view(), "hs");
  EXPECT_EQ(std::get<consensus::PutEntry>(batch->batch.ops.at(1)).entry, MakeEntry(5, "value"));
}

TEST(Format, ReleaseRecord) {
  Writer out;
  AppendRelease({GroupId(1),
                 Incarnation(2),
                 {7, LogIndex(300), {4, ReplicaId(5)}, {{ReplicaId(1), ReplicaId(2)}, {}, {ReplicaId(3)}}}},
                &out);
  EXPECT_EQ(HexBytes(out.str()), "517201030d0000002253f9cf010207ac020405020102000103");
  const std::optional<Record> record = DecodeRecord(out.str());
  ASSERT_TRUE(record.has_value());
  const std::optional<Release> release = DecodeRelease(Bytes::Copy(record->body));
  ASSERT_TRUE(release.has_value());
  EXPECT_EQ(release->snapshot.last, LogIndex(300));
  EXPECT_EQ(release->snapshot.members.learners, std::vector<ReplicaId>{ReplicaId(3)});
}

TEST(Format, RewrittenRecord) {
  Writer out;
  AppendRewritten({GroupId(1), Incarnation(2), {MakeEntry(5, "value")}}, &out);
  EXPECT_EQ(HexBytes(out.str()), "5172010416000000c69414ed01020101050d000000010001010101050576616c7565");
  const std::optional<Record> record = DecodeRecord(out.str());
  ASSERT_TRUE(record.has_value());
  EXPECT_EQ(DecodeEntries(*record)->at(LogIndex(5)), MakeEntry(5, "value"));
}

TEST(Format, ArchivedSegmentName) {
  EXPECT_EQ(ArchivedSegmentName({7, 1'764'028'800}), "0000000007-1764028800.segment");
  const std::optional<ArchivedName> name = ParseArchivedSegmentName("0000000007-1764028800.segment");
  ASSERT_TRUE(name.has_value());
  EXPECT_EQ(name->number, 7u);
  EXPECT_EQ(name->seconds, 1'764'028'800u);
  for (const char* other :
       {"0000000007.segment", "0000000007-.segment", "0000000007-1", "7-1.segment", "0000000000-1.segment"}) {
    EXPECT_FALSE(ParseArchivedSegmentName(other).has_value()) << other;
  }
}

TEST(Format, NamesWithOtherCharactersOrTooManyDigitsAreNotSegments) {
  for (const char* name : {"000000001/.segment", "000000001:.segment", "0000000001.segmenx", "00000000011.segment",
                           "0000000001_1.segment", "0000000001-1234567890123456789.segment"}) {
    EXPECT_FALSE(ParseSegmentName(name) || ParseArchivedSegmentName(name)) << name;
  }
  EXPECT_TRUE(ParseArchivedSegmentName("4294967295-123456789012345678.segment"));
}

TEST(Format, IdentityFileDecodesOnlyWithAKnownProtocol) {
  for (int protocol = 0; protocol <= 4; ++protocol) {
    const Identity identity{ClusterId(1), ReplicaId(2), static_cast<consensus::Protocol>(protocol)};
    const Result<IdentityFile> file = DecodeIdentityFile(EncodeIdentityFile({identity, Incarnation(1)}));
    EXPECT_EQ(file.ok() && file->identity == identity, protocol >= 1 && protocol <= 3) << protocol;
  }
}

TEST(Format, BatchKeepsItsSyncFlag) {
  for (const bool sync : {false, true}) {
    Writer out;
    AppendBatch(GroupId(1), Incarnation(2), MakeBatch(3, {}, std::nullopt, sync), &out);
    EXPECT_EQ(DecodeBatch(Bytes(out.str().substr(kRecordHeaderBytes))).value().batch.sync, sync);
  }
}

}  // namespace
}  // namespace quorate::wal
