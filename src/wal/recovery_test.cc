// Tests recovery and ArchiveReader on segments that are built write by write, including ones that no log would write.
#include "wal/recovery.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/crc32c.h"
#include "wal/archive.h"
#include "wal/log_testing.h"
#include "wal/segment_scan.h"

namespace quorate::wal {
namespace {

using testing::HasSubstr;

const std::string kUnusedSpace(kWriteHeaderBytes, '\0');

class RecoveryTest : public testing::Test {
 protected:
  static constexpr GroupId kId{1};
  static constexpr Incarnation kFirst{1};

  static consensus::SnapshotMeta Meta(std::uint64_t last) { return {0, LogIndex(last), {}, {}}; }
  static consensus::LogOp Put(std::uint64_t index) { return consensus::PutEntry{MakeEntry(index, "x")}; }
  template <class T>
  static std::string Encode(void (*append)(const T&, Writer*), const T& record) {
    Writer out;
    append(record, &out);
    return out.str();
  }
  static std::string State(std::uint64_t snapshot, std::uint64_t last) {
    return Encode(AppendGroupState, {kId, kFirst, {}, Meta(snapshot), {}, LogIndex(last)});
  }
  std::string Ops(std::vector<consensus::LogOp> ops) {
    Writer out;
    AppendBatch(kId, kFirst, MakeBatch(++seq_, std::move(ops)), &out);
    return out.str();
  }
  // Replaces a segment. Each element of `writes` holds the records of one write, and they are numbered from `first`.
  void Segment(SegmentNumber number, std::uint64_t first, const std::vector<std::string>& writes,
               const std::string& tail = "") {
    std::string content = EncodeSegmentHeader({identity_.cluster, identity_.self, number});
    for (const std::string& body : writes) {
      const auto offset = static_cast<std::uint32_t>(content.size());
      content.append(kWriteHeaderBytes, '\0').append(body);
      EncodeWriteHeader({version_, static_cast<std::uint32_t>(body.size()), first, first - 1, kFirst, oldest_, number},
                        {identity_.cluster, identity_.self, number, offset}, content.data() + offset);
      ++first;
    }
    disk_.Install("wal/" + SegmentName(number), content + tail);
    disk_.Install("wal/identity", EncodeIdentityFile({identity_, kFirst}));
  }
  static std::string Indexes(const std::vector<consensus::Entry>& entries) {
    std::string text;
    for (const consensus::Entry& entry : entries) text += std::to_string(entry.index.value);
    return text;
  }
  // These two return "snapshot:indexes", or the error.
  std::string Recovered(const std::vector<SegmentNumber>& numbers) {
    Result<RecoveredLog> log = Recover(disk_, {"wal", identity_, kFirst}, numbers);
    if (!log.ok()) return log.status().message();
    return std::to_string(log->groups[kId].snapshot.last.value) + ":" + Indexes(log->groups[kId].entries);
  }
  std::string Archived() {
    const Result<std::unique_ptr<ArchiveReader>> reader = ArchiveReader::Open(disk_);
    if (!reader.ok()) return reader.status().message();
    const ArchiveRange range = (*reader)->ranges()[kId];
    const std::string& gap = (*reader)->gap();
    return std::to_string(range.snapshot.last.value) + ":" + Indexes(*(*reader)->Read(kId, range.first, 99)) +
           (gap.empty() ? "" : " after " + gap);
  }

  ManualExecutor executor_;
  env::MemoryDisk disk_{executor_, 1};
  const Identity identity_ = TestOptions().identity;
  std::uint64_t seq_ = 0;
  std::uint32_t version_ = kFormatVersion;
  SegmentNumber oldest_ = 1;
};

TEST_F(RecoveryTest, PutsBelowTheSnapshotAndReleasesBeyondTheLogAreIgnored) {
  Segment(1, 1,
          {Ops({Put(2), consensus::InstallSnapshot{Meta(2)}, Put(2), Put(3), Put(4),
                consensus::TruncateAfter{LogIndex(3)}}),
           Encode(AppendRelease, {kId, kFirst, Meta(4)})});
  EXPECT_EQ(Recovered({1}), "2:3");
  EXPECT_EQ(Archived(), "2:3");
}

TEST_F(RecoveryTest, RewrittenEntriesAreRecoveredOnlyBetweenTheSnapshotAndTheEndOfTheLog) {
  Rewritten copies{kId, kFirst, {MakeEntry(2, "x"), MakeEntry(3, "x")}};
  Segment(1, 1, {State(1, 3), Encode(AppendRelease, {kId, kFirst, Meta(2)}), Encode(AppendRewritten, copies)});
  EXPECT_EQ(Archived(), "2:23");
  copies.entries.push_back(MakeEntry(4, "x"));
  Segment(1, 1, {State(2, 3), Encode(AppendRewritten, copies)});
  EXPECT_EQ(Recovered({1}), "2:3");
}

TEST_F(RecoveryTest, RepeatedBatchIsDamageUnlessTheGroupBeganAgain) {
  const std::string batch = Ops({Put(1)});
  Segment(1, 1, {batch, batch});
  EXPECT_THAT(Recovered({1}), HasSubstr("batch 1 of group 1 follows batch 1"));
  Segment(1, 1, {batch, Encode(AppendBegins, {kId, {}}), batch});
  EXPECT_EQ(Recovered({1}), "0:1");
}

TEST_F(RecoveryTest, SegmentThatDoesNotContinueThePreviousOneIsDamage) {
  Segment(1, 2, {""});
  EXPECT_THAT(Recovered({1}), HasSubstr("write 2 stands where write 1 is expected"));
  Segment(1, 1, {Ops({Put(1)})});
  for (const std::string& state : {State(0, 2), State(1, 1)}) {
    Segment(2, 2, {state});
    EXPECT_THAT(Recovered({1, 2}), HasSubstr("the segments before it end at entry 1 and snapshot 0"));
  }
  Segment(2, 2, {});
  Segment(3, 2, {});
  EXPECT_THAT(Recovered({1, 2, 3}),
              HasSubstr("2.segment: offset 64: the segment is empty, although it has a successor"));
}

TEST_F(RecoveryTest, GarbageAfterASegmentIsBlamedOnlyIfTheNextWriteIsMissing) {
  Segment(1, 1, {""}, "garbage");
  Segment(2, 3, {"", ""});
  const auto blames_garbage = HasSubstr("1.segment: offset 112: no write header");
  EXPECT_THAT(Recovered({1, 2}), blames_garbage);
  EXPECT_THAT(Archived(), blames_garbage);
  Segment(2, 2, {"not a record", ""});
  EXPECT_THAT(Recovered({1, 2}), blames_garbage);
  Segment(2, 2, {Ops({Put(1)})});
  EXPECT_TRUE(Recover(disk_, {"wal", identity_, kFirst}, {1, 2})->cuts.empty());
  Segment(3, 4, {State(1, 1), Ops({Put(2)})});
  EXPECT_THAT(Recovered({1, 2, 3}), HasSubstr("3.segment: offset 64: write 4 stands where write 3 is expected"));
  EXPECT_EQ(Archived(), "1:2 after wal/0000000003.segment: offset 64: writes are missing before it");
}

TEST_F(RecoveryTest, SegmentWithAWrongHeaderEndsTheArchiveAndStopsOnlyAStartThatNeedsIt) {
  Segment(1, 1, {Ops({Put(1)})});
  Segment(4, 4, {});
  const std::pair<std::string, const char*> cases[] = {
      {EncodeSegmentHeader({ClusterId(5), identity_.self, 2}), "member 3 of cluster 5"},
      {EncodeSegmentHeader({identity_.cluster, ReplicaId(5), 2}), "member 5 of cluster 77"},
      {EncodeSegmentHeader({identity_.cluster, identity_.self, 5}), "segment 5 under another name"},
      {EncodeSegmentHeader({}).substr(0, 63), "the segment header is cut short"},
      {"garbage", "does not begin with a segment header"}};
  for (const auto& [header, error] : cases) {
    disk_.Install("wal/" + SegmentName(2), header);
    for (const SegmentNumber oldest : {2, 3}) {
      oldest_ = oldest;
      Segment(3, 2, {State(1, 1), Ops({Put(2)})});
      EXPECT_THAT(Recovered({1, 2, 3, 4}), HasSubstr(oldest == 2 ? error : "1:2"));
    }
    const std::string reason = header.size() == kSegmentHeaderBytes ? "this is another log's segment" : error;
    EXPECT_EQ(Archived(), "1:2 after wal/0000000002.segment: offset 0: " + reason);
  }
}

TEST_F(RecoveryTest, RecordWithAGoodChecksumThatDoesNotDecodeIsRefused) {
  const std::string body(40, '\0');  // Too long for every type.
  for (std::uint8_t type = 0; type <= 7; ++type) {
    Writer record;
    record.PutRaw("Qr\1");
    record.Put8(type);
    record.Put32(static_cast<std::uint32_t>(body.size()));
    record.Put32(Crc32c(record.str() + body));
    record.PutRaw(body);
    Segment(1, 1, {record.str()});
    EXPECT_THAT(Recovered({1}), HasSubstr(type == 0 || type == 7 ? "newer build" : "does not decode"));
    EXPECT_THAT(Archived(), HasSubstr("newer build"));
    RecordReader reader([&](SegmentNumber, std::uint32_t, std::uint64_t) { return record.str(); });
    EXPECT_EQ(reader.Read({1, 0}).status().code(), StatusCode::kDataLoss);
  }
}

TEST_F(RecoveryTest, WriteOfANewerFormatIsNotTakenForATornOne) {
  version_ = 2;
  Segment(1, 1, {"not a record"});
  EXPECT_THAT(Recovered({1}), HasSubstr("newer build"));
  EXPECT_THAT(Archived(), HasSubstr("newer build"));
}

TEST_F(RecoveryTest, HeadersWhoseChecksumEndsInAZeroByteAreRead) {
  SegmentHeader header{identity_.cluster, identity_.self, 1};
  while (EncodeSegmentHeader(header).back() != '\0') ++header.number;
  disk_.Install("header", EncodeSegmentHeader(header));
  EXPECT_TRUE(HeaderOf(*ReadSegment(disk_, "header", 1)).ok());
  std::string mark(kWriteHeaderBytes, 'x');
  for (WriteHeader write; mark.back() != '\0'; ++write.number) EncodeWriteHeader(write, {}, mark.data());
  disk_.Install("mark", mark);
  SegmentContent segment = *ReadSegment(disk_, "mark", 1);
  EXPECT_EQ(ParseWrite(segment, {}).kind, ParsedWrite::Kind::kGood);
}

TEST_F(RecoveryTest, EntryWithMegabytesOfZerosIsRead) {
  Segment(1, 1, {Ops({consensus::PutEntry{MakeEntry(1, std::string(2 << 20, '\0'))}, Put(2)})});
  EXPECT_EQ(Archived(), "0:1");
}

TEST_F(RecoveryTest, ArchiveReadsStopAtHolesAndAtTheByteLimit) {
  Segment(1, 1, {Ops({Put(1), Put(2), Put(4), Put(5), Put(6)})});
  const std::unique_ptr<ArchiveReader> reader = *ArchiveReader::Open(disk_);
  EXPECT_EQ(Indexes(*reader->ReadRun(kId, LogIndex(1), 99)), "12");
  EXPECT_EQ(Indexes(*reader->ReadRun(kId, LogIndex(3), 99)), "");
  EXPECT_EQ(Indexes(*reader->Read(kId, LogIndex(4), 2)), "45");
  EXPECT_EQ(Indexes(*reader->Read(GroupId(2), LogIndex(1), 99)), "");
  EXPECT_TRUE(reader->Read(kId, LogIndex(3), 99).status().message().ends_with("entries 4 to 6 are"));
}

TEST_F(RecoveryTest, ArchiveWarnsOfDamageInTheNewestSegmentButNotOfATornTail) {
  for (const bool torn : {false, true}) {
    std::vector<std::string> writes{Ops({Put(1)}), "not a record"};
    if (!torn) writes.push_back(Ops({Put(3)}));
    Segment(1, 1, writes);
    testing::internal::CaptureStderr();
    EXPECT_EQ(Archived(), "0:1");
    const std::string log = testing::internal::GetCapturedStderr();
    EXPECT_EQ(log.find("may hold acknowledged writes") == std::string::npos, torn) << log;
    EXPECT_EQ((*ArchiveReader::Open(disk_))->damage().empty(), torn);
  }
}

TEST_F(RecoveryTest, DamageInAnOlderSegmentIsOnlyAGapOfTheArchive) {
  Segment(1, 1, {Ops({Put(1)}), "not a record", ""});
  Segment(2, 4, {State(1, 1), Ops({Put(2)})}, kUnusedSpace);
  EXPECT_EQ(Indexes(*(*ArchiveReader::Open(disk_))->ReadBeforeGap(kId, LogIndex(1), 99)), "1");
  EXPECT_THAT(Archived(), HasSubstr("1:2 after wal/0000000001.segment"));
  EXPECT_EQ((*ArchiveReader::Open(disk_))->damage(), "");
}

TEST_F(RecoveryTest, ArchiveReportsEachSignThatItsLastWritesAreMissing) {
  const auto damage = [this] { return (*ArchiveReader::Open(disk_))->damage(); };
  Segment(1, 1, {Ops({Put(1)})});
  EXPECT_THAT(damage(), HasSubstr("cut short"));
  Segment(1, 1, {Ops({Put(1)})}, kUnusedSpace);
  EXPECT_EQ(damage(), "");
  disk_.Install("wal/identity", EncodeIdentityFile({identity_, kFirst.Next()}));
  EXPECT_THAT(damage(), HasSubstr("before the member's last start"));
  Segment(2, 2, {}, kUnusedSpace);
  EXPECT_EQ(damage(), "");
  Segment(3, 2, {}, kUnusedSpace);
  EXPECT_THAT(damage(), HasSubstr("2.segment: the segment's writes are missing"));
  disk_.Install("wal/" + SegmentName(2), "garbage");
  EXPECT_THAT(damage(), HasSubstr("2.segment: offset 0"));
  EXPECT_EQ(Archived(), "0:1");
}

TEST_F(RecoveryTest, ArchiveWithoutReadableWritesDoesNotOpen) {
  EXPECT_EQ(ArchiveReader::Open(disk_).status().code(), StatusCode::kNotFound);
  Segment(1, 1, {});
  EXPECT_EQ(ArchiveReader::Open(disk_).status(), Status::DataLoss("wal: no write in the log can be read"));
  ASSERT_TRUE(disk_.Remove("wal/" + SegmentName(1)).ok());
  EXPECT_EQ(ArchiveReader::Open(disk_).status().code(), StatusCode::kNotFound);
}

TEST_F(RecoveryTest, LogWithoutIdentityStartsOverOnlyIfItHoldsNothingButItsFirstMark) {
  const auto open = [this](const std::vector<std::string>& writes) {
    Segment(1, 1, writes);
    EXPECT_TRUE(disk_.Remove("wal/identity").ok());
    return Log::Open(disk_, executor_, TestOptions()).status().code();
  };
  EXPECT_EQ(open({Ops({Put(1)})}), StatusCode::kDataLoss);
  EXPECT_EQ(open({"", ""}), StatusCode::kDataLoss);
  EXPECT_EQ(open({""}), StatusCode::kOk);
  EXPECT_EQ(open({}), StatusCode::kOk);
  Segment(2, 2, {});
  EXPECT_EQ(open({""}), StatusCode::kDataLoss);
}

}  // namespace
}  // namespace quorate::wal
