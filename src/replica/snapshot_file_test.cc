// The snapshot file's format, and what its reader says about every kind of damage.
#include "replica/snapshot_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/codec.h"
#include "base/crc32c.h"
#include "base/hex.h"
#include "base/time_units.h"
#include "env/memory_disk.h"
#include "replica/member_snapshots.h"
#include "replica/snapshot_directory.h"
#include "replica/snapshot_stream.h"
#include "replica/snapshot_testing.h"

namespace quorate::replica {
namespace {

using ::testing::HasSubstr;

std::string MakeFile(const Rows& rows, const SnapshotHeader& header = MakeHeader()) {
  SnapshotWriter writer;
  std::string file = writer.Header(header);
  if (!rows.empty()) file += writer.Rows(rows);
  file += writer.End();
  EXPECT_EQ(writer.size(), file.size());
  return file;
}

struct Parsed {
  Status status;
  Rows rows;
  std::optional<SnapshotHeader> header;
};
Parsed Parse(const std::string& file, std::size_t piece, SnapshotExpectation expected = {}) {
  SnapshotReader reader(expected);
  Parsed parsed;
  for (std::size_t at = 0; at < file.size() && parsed.status.ok(); at += piece) {
    parsed.status = reader.Add(std::string_view(file).substr(at, piece));
    for (SnapshotRow& row : reader.TakeRows()) parsed.rows.push_back(std::move(row));
  }
  if (parsed.status.ok()) parsed.status = reader.Finish();
  parsed.header = reader.header();
  return parsed;
}

class Xorshift {
 public:
  explicit Xorshift(std::uint64_t seed) : state_(seed * 0x9e3779b97f4a7c15 + 1) {}
  std::uint64_t Below(std::uint64_t bound) {
    state_ ^= state_ << 13;
    state_ ^= state_ >> 7;
    state_ ^= state_ << 17;
    return state_ % bound;
  }

 private:
  std::uint64_t state_;
};

TEST(SnapshotFileTest, WhatWasWrittenIsReadWhateverTheSplit) {
  const Rows rows = MakeRows(700, 900);
  const std::string file = MakeFile(rows);
  for (const std::size_t piece :
       {std::size_t{1}, std::size_t{7}, std::size_t{4096}, std::size_t{300'000}, file.size()}) {
    const Parsed parsed = Parse(file, piece, {ClusterId(0x1234), GroupId(1)});
    ASSERT_TRUE(parsed.status.ok()) << parsed.status.message();
    EXPECT_EQ(*parsed.header, MakeHeader());
    EXPECT_TRUE(SameRows(parsed.rows, rows));
  }
}

TEST(SnapshotFileTest, AStateWithoutRowsAndARowLargerThanAChunkAreFiles) {
  EXPECT_TRUE(Parse(MakeFile({}), 10).status.ok());
  const Rows rows = MakeRows(3, 3 * kSnapshotChunkBytes);
  const Parsed parsed = Parse(MakeFile(rows), 50'000);
  ASSERT_TRUE(parsed.status.ok()) << parsed.status.message();
  EXPECT_TRUE(SameRows(parsed.rows, rows));
}

TEST(SnapshotFileTest, TheLastBytesAreTheDigestOfWhatStandsBeforeAndTheLengthIsWhatEtcdsClientsExpect) {
  for (const std::size_t count : {0, 1, 10, 500}) {
    const std::string file = MakeFile(MakeRows(count, 100));
    EXPECT_EQ(file.size() % kSnapshotAlignment, kSnapshotDigestBytes);
    Sha256 sha;
    sha.Add(std::string_view(file).substr(0, file.size() - kSnapshotDigestBytes));
    EXPECT_EQ(sha.Digest(), file.substr(file.size() - kSnapshotDigestBytes));
  }
}

TEST(SnapshotFileTest, Sha256IsTheStandards) {
  Sha256 sha;
  sha.Add("a");
  sha.Add("bc");
  EXPECT_EQ(HexBytes(sha.Digest()), "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
}

TEST(SnapshotFileTest, NoChunkIsLargerThanItsBoundUnlessOneRowIs) {
  const std::string encoded = EncodeSnapshotRows(MakeRows(5000, 300));
  std::size_t chunks = 0;
  for (std::size_t at = 0; at < encoded.size(); ++chunks) {
    Reader length(std::string_view(encoded).substr(at + 4, 4));
    const std::size_t chunk = length.Get32() + 12;
    EXPECT_LE(chunk, kSnapshotChunkBytes);
    at += chunk;
  }
  EXPECT_GE(chunks, 6u);
}

TEST(SnapshotFileTest, AFileCutAnywhereIsRefusedAndSaysWhere) {
  const std::string file = MakeFile(MakeRows(40, 50));
  for (std::size_t length = 0; length < file.size(); ++length) {
    const Parsed parsed = Parse(file.substr(0, length), 1000);
    ASSERT_EQ(parsed.status.code(), StatusCode::kDataLoss) << length;
    if (length == 0) continue;
    EXPECT_THAT(parsed.status.message(), HasSubstr("cut off at offset " + std::to_string(length)));
  }
  EXPECT_EQ(Parse(file + "x", 1000).status.code(), StatusCode::kDataLoss);
}

TEST(SnapshotFileTest, AFlippedBitAnywhereIsRefused) {
  const std::string file = MakeFile(MakeRows(30, 40));
  for (std::size_t at = 0; at < file.size(); ++at) {
    std::string damaged = file;
    damaged[at] = static_cast<char>(damaged[at] ^ (1 << (at % 8)));
    const Parsed parsed = Parse(damaged, 512);
    ASSERT_FALSE(parsed.status.ok()) << "a bit of byte " << at << " changed nothing";
    if (at >= 12) {
      ASSERT_THAT(parsed.status.message(), HasSubstr("offset")) << at;
    }
  }
}

TEST(SnapshotFileTest, DamageIsNamedWithTheOffsetOfItsChunk) {
  const Rows rows = MakeRows(60, 100);
  SnapshotWriter writer;
  std::string file = writer.Header(MakeHeader());
  const std::size_t chunk = file.size();
  file += writer.Rows(rows);
  file += writer.End();
  file[chunk + 500] ^= 4;
  const Status status = Parse(file, 100).status;
  EXPECT_THAT(status.message(), HasSubstr("damaged at offset " + std::to_string(chunk)));
  EXPECT_THAT(status.message(), HasSubstr("wrong checksum"));
}

TEST(SnapshotFileTest, ChunksThatWereSwappedOrLeftOutAreFoundThoughEachIsRight) {
  const Rows rows = MakeRows(8, 60'000);
  const Rows first(rows.begin(), rows.begin() + 4);
  const Rows second(rows.begin() + 4, rows.end());
  SnapshotWriter writer;
  const std::string header = writer.Header(MakeHeader());
  const std::string a = writer.Rows(first);
  const std::string b = writer.Rows(second);
  const std::string end = writer.End();
  EXPECT_TRUE(Parse(header + a + b + end, 5000).status.ok());
  EXPECT_THAT(Parse(header + b + a + end, 5000).status.message(), HasSubstr("not in order"));
  EXPECT_THAT(Parse(header + a + end, 5000).status.message(), HasSubstr("rows"));
}

TEST(SnapshotFileTest, ANewerFormatAnotherClusterAndSomethingElseAreToldApart) {
  const std::string file = MakeFile(MakeRows(5, 5));
  std::string newer = file;
  newer[4] = 7;
  const std::size_t length = static_cast<unsigned char>(file[8]) + (static_cast<unsigned char>(file[9]) << 8);
  Writer checksum;
  checksum.Put32(Crc32c(std::string_view(newer).substr(0, length - 4)));
  newer.replace(length - 4, 4, checksum.str());
  const Status version = Parse(newer, 64).status;
  EXPECT_EQ(version.code(), StatusCode::kUnimplemented);
  EXPECT_THAT(version.message(), HasSubstr("version 7"));

  const Status cluster = Parse(file, 64, {ClusterId(5), std::nullopt}).status;
  EXPECT_EQ(cluster.code(), StatusCode::kFailedPrecondition);
  EXPECT_THAT(cluster.message(), HasSubstr("0000000000001234"));

  EXPECT_EQ(Parse("SQLite format 3", 64).status.code(), StatusCode::kInvalidArgument);
}

TEST(SnapshotFileTest, GarbageNeverCrashesTheReader) {
  const std::string file = MakeFile(MakeRows(50, 30));
  for (std::uint64_t seed = 1; seed <= 3000; ++seed) {
    Xorshift random(seed);
    std::string input = file;
    for (std::uint64_t changes = 1 + random.Below(4); changes > 0; --changes) {
      const std::size_t at = random.Below(input.size());
      switch (random.Below(3)) {
        case 0:
          input[at] = static_cast<char>(random.Below(256));
          break;
        case 1:
          input.erase(at, 1 + random.Below(20));
          break;
        default:
          input.insert(at, std::string(1 + random.Below(20), static_cast<char>(random.Below(256))));
      }
      if (input.empty()) break;
    }
    const Parsed parsed = Parse(input, 1 + random.Below(700));
    EXPECT_EQ(parsed.status.ok(), input == file);
  }
}

TEST(SnapshotFileTest, IdDependsOnEveryInputAndFitsASignedInteger) {
  std::set<std::uint64_t> ids;
  for (unsigned i = 0; i < 16; ++i)
    ids.insert(MakeSnapshotId(ClusterId(i & 1), ReplicaId(i & 2), Incarnation(i & 4), i & 8));
  EXPECT_EQ(ids.size(), 16u);
  EXPECT_EQ(*ids.rbegin() >> 63, 0u);
}

TEST(SnapshotFileTest, MalformedPartIsRefusedDespiteAValidChecksum) {
  const auto u32 = [](std::size_t value) {
    Writer w;
    w.Put32(static_cast<std::uint32_t>(value));
    return std::move(w).Take();
  };
  const std::string header = EncodeSnapshotHeader(MakeHeader()), preamble = header.substr(0, 8), zero(8, '\0');
  const auto chunk = [&](const std::string& kind, const std::string& body) {
    const std::string start = kind + u32(body.size());
    return header + start + u32(Crc32c(start + body)) + body;
  };
  const std::pair<std::string, const char*> cases[] = {
      {"", "is empty"},
      {preamble + u32(15), "offset 0: its header cannot be 15"},
      {preamble + u32(16) + u32(0), "offset 0: wrong checksum"},
      {preamble + u32(16) + u32(Crc32c(preamble + u32(16))), "offset 0: the header does not decode"},
      {preamble + u32(1 << 20), "cut off"},
      {preamble + u32((1 << 20) + 1), "header cannot be"},
      {header + "Qs\1\1" + u32(256 << 20) + u32(0), "cut off"},
      {header + "Qs\1\1" + u32((256 << 20) + 1) + u32(0), "chunk cannot be"},
      {chunk("Qx\1\1", ""), "offset 50: a chunk should begin"},
      {chunk("Qs\2\1", ""), "version 2"},
      {chunk("Qs\1\3", ""), "kind 3"},
      {chunk("Qs\1\1", "\1\1k\1v\1"), "rows do not decode"},
      {chunk("Qs\1\1", "\1\1k\1v\1\1k\1v"), "not in order"},
      {chunk("Qs\1\1", "\2\1k\1v\1\1l\1v"), "not in order"},
      {chunk("Qs\1\2", zero), "end does not decode"},
      {chunk("Qs\1\2", zero + zero + "x"), "not filled with zeros"},
      {chunk("Qs\1\2", zero + zero), "110 bytes long and should be 0"}};
  for (const auto& [file, error] : cases) EXPECT_THAT(Parse(file, 7).status.message(), HasSubstr(error));
  EXPECT_TRUE(Parse(MakeFile({{0, "", {}}, {0, "z", {}}, {1, "a", {}}}), 7).status.ok());
}

TEST(SnapshotFileTest, ReaderRepeatsItsFailureAndTakesNoMoreBytes) {
  SnapshotReader reader({.group = GroupId(2)});
  for (int i = 0; i < 2; ++i) EXPECT_EQ(reader.Add(MakeFile({})).code(), StatusCode::kFailedPrecondition);
  EXPECT_EQ(reader.Finish().code(), StatusCode::kFailedPrecondition);
  EXPECT_EQ(reader.offset(), MakeFile({}).size());
}

TEST(SnapshotFileTest, FirstContentErrorIsReportedUnlessTheFileIsDamaged) {
  class RejectEverything final : public SnapshotContentCheck {
    Status Add(std::uint8_t, std::string_view key, std::string_view) override {
      return Status::DataLoss(std::string(key));
    }
    Status Finish(std::uint64_t hash) const override { return Status::DataLoss(std::to_string(hash)); }
  };
  SnapshotExpectation expected;
  expected.content = []() -> std::unique_ptr<SnapshotContentCheck> { return std::make_unique<RejectEverything>(); };
  EXPECT_EQ(Parse(MakeFile({}), 64, expected).status.message(), "99");
  std::string file = MakeFile({{1, "a", {}}, {1, "b", {}}});
  EXPECT_EQ(Parse(file, 64, expected).status.message(), "a");
  file.back() ^= 1;
  EXPECT_THAT(Parse(file, 64, expected).status.message(), HasSubstr("SHA-256"));
}

TEST(SnapshotFileTest, LargeRowGetsAChunkOfItsOwn) {
  const Rows rows{{1, "a", {}}, {1, "b", Bytes(std::string(kSnapshotChunkBytes, 'x'))}};
  EXPECT_TRUE(EncodeSnapshotRows(rows).starts_with(EncodeSnapshotRows({rows[0]})));
}

TEST(SnapshotFileTest, ReaderThatKeepsNoRowsStillCountsThem) {
  SnapshotReader reader({}, /*keep_rows=*/false);
  EXPECT_TRUE(reader.Add(MakeFile(MakeRows(3, 1))).ok());
  EXPECT_EQ(reader.rows(), 3u);
  EXPECT_TRUE(reader.TakeRows().empty());
}

class SnapshotStreamTest : public ::testing::Test {
 protected:
  SnapshotStream::Piece Read(std::uint64_t offset) {
    std::optional<Result<SnapshotStream::Piece>> answer;
    stream_->Read(offset, [&](Result<SnapshotStream::Piece> piece) { answer = std::move(piece); });
    EXPECT_FALSE(answer.has_value()) << "answered from inside the call";
    EXPECT_TRUE(loop_.RunUntil([&] { return answer.has_value(); }));
    EXPECT_TRUE(answer->ok()) << answer->status().message();
    return answer->ok() ? **answer : SnapshotStream::Piece{};
  }

  VirtualLoop loop_;
  Rows rows_ = MakeRows(3000, 500);
  std::shared_ptr<SnapshotStream> stream_ =
      std::make_shared<SnapshotStream>(MakeHeader(), std::make_shared<RowsSource>(rows_, loop_), loop_);
};

TEST_F(SnapshotStreamTest, IsTheFileAndTheSameBytesFromAnyOffset) {
  std::string file;
  for (;;) {
    const SnapshotStream::Piece piece = Read(file.size());
    EXPECT_EQ(piece.offset, file.size());
    EXPECT_LE(piece.bytes.size(), kSnapshotChunkBytes + kSnapshotAlignment);
    file += piece.bytes.view();
    if (piece.last) break;
  }
  const Parsed parsed = Parse(file, 10'000);
  ASSERT_TRUE(parsed.status.ok()) << parsed.status.message();
  EXPECT_TRUE(SameRows(parsed.rows, rows_));
  Xorshift random(3);
  for (int i = 0; i < 50; ++i) {
    const std::uint64_t offset = random.Below(file.size());
    const SnapshotStream::Piece piece = Read(offset);
    ASSERT_FALSE(piece.bytes.empty());
    EXPECT_EQ(piece.bytes.view(), std::string_view(file).substr(offset, piece.bytes.size())) << offset;
    EXPECT_EQ(piece.last, offset + piece.bytes.size() == file.size());
  }
  EXPECT_TRUE(Read(file.size()).last);
}

TEST_F(SnapshotStreamTest, AnOffsetThatWasNeverReachedIsRefused) {
  std::optional<Result<SnapshotStream::Piece>> answer;
  stream_->Read(1 << 20, [&](Result<SnapshotStream::Piece> piece) { answer = std::move(piece); });
  ASSERT_TRUE(loop_.RunUntil([&] { return answer.has_value(); }));
  EXPECT_EQ(answer->status().code(), StatusCode::kOutOfRange);
}

TEST_F(SnapshotStreamTest, RepeatedReadFailsIfTheSourceChangedOrFails) {
  const auto source = std::make_shared<RowsSource>(MakeRows(2, 10), loop_);
  stream_ = std::make_shared<SnapshotStream>(MakeHeader(), source, loop_);
  std::vector<StatusCode> codes;
  const auto record = [&codes](const Result<SnapshotStream::Piece>& piece) { codes.push_back(piece.status().code()); };
  const auto read_twice = [&, offset = stream_->reached()] {
    for (int i = 0; i < 2; ++i) stream_->Read(offset, record);
    loop_.RunFor(kSecond);
    return std::exchange(codes, {});
  };
  EXPECT_EQ(read_twice(), std::vector(2, StatusCode::kOk));
  source->Replace(MakeRows(2, 10, /*seed=*/2));
  EXPECT_EQ(read_twice(), std::vector(2, StatusCode::kInternal));
  source->failure = Status::Unavailable("input/output error");
  EXPECT_EQ(read_twice(), std::vector(2, StatusCode::kUnavailable));
}

// Takes rows as coord::Machine would.
class RowsSink final : public SnapshotSink {
 public:
  RowsSink(VirtualLoop& loop, Rows* rows, std::uint64_t* hash, Status add_result, Status result)
      : loop_(loop), rows_(rows), hash_(hash), add_result_(std::move(add_result)), result_(std::move(result)) {}
  void Add(Rows rows, std::function<void(Status)> done) override {
    rows_->insert(rows_->end(), rows.begin(), rows.end());
    loop_.After(1000, [result = add_result_, done = std::move(done)] { done(result); });
  }
  void Finish(std::uint64_t state_hash, std::function<void(Status)> done) override {
    *hash_ = state_hash;
    loop_.After(1000, [result = result_, done = std::move(done)] { done(result); });
  }

 private:
  VirtualLoop& loop_;
  Rows* rows_;
  std::uint64_t* hash_;
  const Status add_result_;
  const Status result_;
};

class InstallingMachine final : public StateMachine {
 public:
  explicit InstallingMachine(VirtualLoop& loop) : loop_(loop) {}
  std::unique_ptr<Outcome> Apply(const consensus::Entry&) override { return nullptr; }
  bool Prepare(const consensus::Entry&, const std::function<void()>&) override { return true; }
  LogIndex applied() const override { return last; }
  LogIndex flushed() const override { return last; }
  std::shared_ptr<SnapshotSource> OpenSnapshot() override { return source; }
  std::unique_ptr<SnapshotSink> BeginInstall(LogIndex index) override {
    last = index;
    install_seconds.push_back(loop_.MonotonicNs() / kSecond);
    return std::make_unique<RowsSink>(loop_, &rows, &hash, add_result, install_result);
  }
  void Stamp(std::string&, std::uint64_t, std::int64_t) override {}
  void OnLeadership(const consensus::Leadership&, std::uint64_t) override {}
  std::uint64_t StateHash() const override { return hash; }

  LogIndex last;
  Rows rows;
  std::uint64_t hash = 0;
  std::shared_ptr<SnapshotSource> source;
  Status add_result;
  Status install_result;
  std::vector<std::uint64_t> install_seconds;  // When each install began.

 private:
  VirtualLoop& loop_;
};

class SnapshotDirectoryTest : public ::testing::Test {
 protected:
  SnapshotDirectoryTest() { EXPECT_TRUE(PrepareSnapshotDirectory(disk_).ok()); }
  Result<SnapshotHeader> LoadIt(std::uint64_t id) {
    std::optional<Result<SnapshotHeader>> answer;
    const auto load = LoadSnapshot(disk_, loop_, id, {ClusterId(0x1234), GroupId(1)}, machine_,
                                   [&](Result<SnapshotHeader> header) { answer = std::move(header); });
    EXPECT_TRUE(loop_.RunUntil([&] { return answer.has_value(); }));
    return *std::move(answer);
  }

  VirtualLoop loop_;
  env::MemoryDisk disk_{loop_, 1};
  InstallingMachine machine_{loop_};
};

TEST_F(SnapshotDirectoryTest, AFileIsLoadedIntoTheMachine) {
  const Rows rows = MakeRows(2000, 400);
  disk_.Install(SnapshotPath(77), MakeFile(rows));
  const Result<SnapshotHeader> header = LoadIt(77);
  ASSERT_TRUE(header.ok()) << header.status().message();
  EXPECT_EQ(*header, MakeHeader());
  EXPECT_TRUE(SameRows(machine_.rows, rows));
  EXPECT_EQ(machine_.hash, 99u);
  EXPECT_EQ(machine_.last, LogIndex(4711));
  EXPECT_EQ(*ReadSnapshotHeader(disk_, SnapshotPath(77)), MakeHeader());
}

TEST_F(SnapshotDirectoryTest, ADiskThatCannotHaveItSaysSo) {
  env::MemoryDisk disk(loop_, 2);
  disk.FailOperation(env::DiskOp::kCreateDirectory, 1, Status::Unavailable("input/output error"));
  EXPECT_EQ(PrepareSnapshotDirectory(disk).message(), "input/output error");
}

TEST_F(SnapshotDirectoryTest, AHeaderThatIsCutAnywhereIsRefused) {
  const std::string file = MakeFile(MakeRows(1, 10));
  for (std::size_t length = 0; length < 46; length += 5) {
    disk_.Install(SnapshotPath(77), file.substr(0, length));
    EXPECT_FALSE(ReadSnapshotHeader(disk_, SnapshotPath(77)).ok()) << length;
  }
}

TEST_F(SnapshotDirectoryTest, ADamagedCutOrMissingFileIsNamed) {
  std::string file = MakeFile(MakeRows(2000, 400));
  file[file.size() / 2] ^= 1;
  disk_.Install(SnapshotPath(77), file);
  const Status damaged = LoadIt(77).status();
  EXPECT_EQ(damaged.code(), StatusCode::kDataLoss);
  EXPECT_THAT(damaged.message(), HasSubstr(SnapshotPath(77)));
  disk_.Install(SnapshotPath(77), file.substr(0, 1000));
  EXPECT_EQ(LoadIt(77).status().code(), StatusCode::kDataLoss);
  EXPECT_EQ(LoadIt(78).status().code(), StatusCode::kNotFound);
}

TEST_F(SnapshotDirectoryTest, ALargeFileLosesItsNameAtOnceAndItsBytesInTheBackground) {
  const std::string part = SnapshotPartPath(7);
  disk_.Install(part, std::string(33 << 20, 'x'));
  ASSERT_TRUE(RemoveSnapshotFile(disk_, part).ok());
  EXPECT_FALSE(disk_.Exists(part));
  EXPECT_TRUE(disk_.Exists(part + ".gone"));
  disk_.Install(part, "another");
  loop_.RunFor(1'000'000'000);
  EXPECT_TRUE(disk_.Exists(part)) << "one that came later went with it";
  EXPECT_FALSE(disk_.Exists(part + ".gone"));
  ASSERT_TRUE(RemoveSnapshotFile(disk_, part).ok());
  EXPECT_FALSE(disk_.Exists(part));
}

TEST_F(SnapshotDirectoryTest, FileWithWrongDigestIsNotInstalled) {
  std::string file = MakeFile(MakeRows(2000, 400));
  file.back() ^= 1;
  disk_.Install(SnapshotPath(77), file);
  EXPECT_THAT(LoadIt(77).status().message(), HasSubstr("SHA-256"));
  EXPECT_NE(machine_.hash, MakeHeader().state_hash);
}

TEST_F(SnapshotDirectoryTest, RemovingAFileTwiceSucceeds) {
  disk_.Install(SnapshotPath(7), "rows");
  ASSERT_TRUE(RemoveSnapshotFile(disk_, SnapshotPath(7)).ok());
  EXPECT_TRUE(RemoveSnapshotFile(disk_, SnapshotPath(7)).ok());
}

TEST_F(SnapshotDirectoryTest, WhatACrashLeftHalfReceivedGoesAndWhatIsNotKeptToo) {
  disk_.Install(SnapshotPath(4) + ".gone", "e");
  disk_.Install(SnapshotPath(5), "a");
  disk_.Install(SnapshotPath(0xabc), "b");
  disk_.Install(SnapshotPartPath(6), "c");
  disk_.Install("snapshots/notes.txt", "d");
  ASSERT_TRUE(PrepareSnapshotDirectory(disk_).ok());
  EXPECT_EQ(ListSnapshots(disk_), (std::vector<std::uint64_t>{5, 0xabc}));
  EXPECT_FALSE(disk_.Exists(SnapshotPartPath(6)));
  EXPECT_FALSE(disk_.Exists(SnapshotPath(4) + ".gone"));
  ASSERT_TRUE(RemoveSnapshotsExcept(disk_, 5).ok());
  EXPECT_EQ(ListSnapshots(disk_), (std::vector<std::uint64_t>{5}));
  EXPECT_TRUE(disk_.Exists("snapshots/notes.txt"));
}

TEST_F(SnapshotDirectoryTest, GroupsHaveFilesOfTheirOwn) {
  for (const GroupId group : {GroupId(1), GroupId(2), GroupId(0xab)}) disk_.Install(SnapshotPath(5, group), "a");
  disk_.Install(SnapshotPartPath(6, GroupId(2)), "b");
  EXPECT_THAT(ListSnapshots(disk_, GroupId(2)), testing::ElementsAre(5));
  RemoveSnapshots(disk_, GroupId(2));
  EXPECT_THAT(*disk_.List(kSnapshotDirectory),
              testing::ElementsAre("0000000000000005.snap", "00000000000000ab-0000000000000005.snap"));
}

TEST_F(SnapshotDirectoryTest, MalformedNamesAreNotListed) {
  for (const std::string name : {"000000000000001x.snap", "00000000000000011.snap", "0000000000000001.part"}) {
    disk_.Install("snapshots/" + name, "");
  }
  EXPECT_TRUE(ListSnapshots(disk_).empty());
}

TEST_F(SnapshotDirectoryTest, RemovalsReportErrorsAndSurviveACrash) {
  disk_.Install(SnapshotPartPath(4), "");
  for (const GroupId group : {GroupId(1), GroupId(2)}) disk_.Install(SnapshotPath(5, group), "");
  disk_.FailOperation(env::DiskOp::kRemove, 1, Status::Unavailable("input/output error"));
  EXPECT_FALSE(PrepareSnapshotDirectory(disk_).ok());
  disk_.FailOperation(env::DiskOp::kRemove, 1, Status::Unavailable("input/output error"));
  EXPECT_FALSE(RemoveSnapshotsExcept(disk_, 0).ok());
  EXPECT_TRUE(RemoveSnapshotsExcept(disk_, 0).ok());
  disk_.Crash(env::Survival::kNothing);
  RemoveSnapshots(disk_, GroupId(2));
  disk_.Crash(env::Survival::kNothing);
  EXPECT_EQ(*disk_.List(kSnapshotDirectory), std::vector<std::string>{"0000000000000004.part"});
}

TEST_F(SnapshotDirectoryTest, HeaderIsReadableDespiteDamageBehindIt) {
  EXPECT_EQ(ReadSnapshotHeader(disk_, SnapshotPath(77)).status().code(), StatusCode::kNotFound);
  disk_.Install(SnapshotPath(77), EncodeSnapshotHeader(MakeHeader()) + "this is not a chunk");
  EXPECT_TRUE(ReadSnapshotHeader(disk_, SnapshotPath(77)).ok());
}

TEST_F(SnapshotDirectoryTest, LoadDoesNotFinishIfTheMachineRejectsRows) {
  disk_.Install(SnapshotPath(77), MakeFile(MakeRows(1, 10)));
  machine_.add_result = Status::Internal("rejected");
  EXPECT_EQ(LoadIt(77).status().message(), "rejected");
  EXPECT_EQ(machine_.hash, 0u);
}

TEST_F(SnapshotDirectoryTest, MissingDirectoryHasNoSnapshots) {
  env::MemoryDisk disk(loop_, 2);
  RemoveSnapshots(disk, GroupId(2));
  EXPECT_TRUE(ListSnapshots(disk).empty());
  EXPECT_TRUE(RemoveSnapshotsExcept(disk, 0).ok());
}

TEST_F(SnapshotDirectoryTest, FileOfExactly32MiBIsRemovedInTheBackgroundUnlessItsRenameFails) {
  ASSERT_TRUE((*disk_.Create(SnapshotPath(7)))->Truncate(32 << 20).ok());
  disk_.FailOperation(env::DiskOp::kRename, 1, Status::Unavailable("input/output error"));
  EXPECT_FALSE(RemoveSnapshotFile(disk_, SnapshotPath(7)).ok());
  EXPECT_TRUE(RemoveSnapshotFile(disk_, SnapshotPath(7)).ok());
  loop_.RunFor(0);
  EXPECT_TRUE(disk_.List(kSnapshotDirectory)->empty());
}

TEST_F(SnapshotDirectoryTest, LoadFailsIfTheFileShrinksOrTheDiskFailsBetweenPieces) {
  for (const bool shrinks : {true, false}) {
    disk_.Install(SnapshotPath(77), MakeFile(MakeRows(1, kSnapshotChunkBytes)));
    Status status;
    const auto load =
        LoadSnapshot(disk_, loop_, 77, {}, machine_, [&](const auto& header) { status = header.status(); });
    ASSERT_TRUE(loop_.RunUntil([&] { return load->bytes_done() > 0; }));
    ASSERT_TRUE((*disk_.Open(SnapshotPath(77)))->Truncate(10).ok());
    if (!shrinks) disk_.Crash(env::Survival::kNothing);
    loop_.RunFor(kSecond);
    EXPECT_EQ(status.code(), shrinks ? StatusCode::kDataLoss : StatusCode::kUnavailable);
  }
}

class MemberSnapshotsTest : public SnapshotDirectoryTest {
 protected:
  static constexpr ReplicaId kSelf{1}, kPeer{2};

  std::unique_ptr<Snapshots> OpenSnapshots() {
    MemberSnapshotsOptions options;
    options.maker = maker_;
    return MakeMemberSnapshots(options, disk_, loop_, loop_, host_, machine_);
  }
  static void SetLeader(Snapshots& snapshots, ReplicaId leader) {
    snapshots.OnLeadership(
        {leader == kSelf ? consensus::Role::kLeader : consensus::Role::kFollower, {9, leader}, leader});
  }
  // These return the calls that the host gets within a second.
  std::string Wait() {
    loop_.RunFor(kSecond);
    return host_.trace.Take();
  }
  std::string Deliver(Snapshots& snapshots, const SnapshotMessage& message) {
    EXPECT_TRUE(snapshots.OnFrame(kPeer, EncodeSnapshotMessage(message)));
    return Wait();
  }

  SnapshotMaker maker_{MakeHeader().cluster, MakeHeader().group, kSelf, Incarnation(1), {}};
  TracingSnapshotHost host_;
};

TEST_F(MemberSnapshotsTest, AFileGoesWhenTheStateOnTheDiskCoversIt) {
  disk_.Install(SnapshotPath(77), MakeFile(MakeRows(1, 10)));
  const auto snapshots = OpenSnapshots();
  snapshots->RemoveUpTo(MakeHeader().meta.last.Prev());
  EXPECT_TRUE(disk_.Exists(SnapshotPath(77)));
  snapshots->RemoveUpTo(MakeHeader().meta.last);
  EXPECT_FALSE(disk_.Exists(SnapshotPath(77)));
}

TEST_F(MemberSnapshotsTest, LoadOnAFullDiskIsRetriedWithADelayThatDoublesUpToAMinute) {
  disk_.Install(SnapshotPath(77), MakeFile(MakeRows(3, 10)));
  const auto snapshots = OpenSnapshots();
  std::optional<Status> status;
  machine_.install_result = Status::ResourceExhausted("the disk is full");
  snapshots->Load(MakeHeader().meta, [&status](const Status& result) { status = result; });
  EXPECT_FALSE(snapshots->waits_for_space());
  loop_.RunFor(150 * kSecond);
  EXPECT_TRUE(snapshots->waits_for_space());
  machine_.install_result = Status::Ok();
  ASSERT_TRUE(loop_.RunUntil([&status] { return status.has_value(); }));
  EXPECT_TRUE(status->ok());
  EXPECT_FALSE(snapshots->waits_for_space());
  EXPECT_THAT(machine_.install_seconds, testing::ElementsAre(1, 2, 4, 8, 16, 32, 64, 124, 184));
}

// The log may know what it installed by its last entry alone.
TEST_F(MemberSnapshotsTest, AFileIsFoundByItsIdOrByWhatItReaches) {
  disk_.Install(SnapshotPath(77), MakeFile(MakeRows(3, 10)));
  const auto snapshots = OpenSnapshots();
  const auto load = [&](std::uint64_t id, LogIndex last) {
    std::optional<Status> status;
    snapshots->Load({id, last, {}, {}}, [&status](const Status& done) { status = done; });
    EXPECT_TRUE(loop_.RunUntil([&status] { return status.has_value(); }));
    return status->code();
  };
  const LogIndex last = MakeHeader().meta.last;
  EXPECT_EQ(load(77, last), StatusCode::kOk);
  EXPECT_EQ(load(0, last), StatusCode::kOk);
  EXPECT_EQ(load(0, last.Prev()), StatusCode::kNotFound) << "another one was taken for it";
}

TEST_F(MemberSnapshotsTest, FindReturnsTheOldestSufficientFileOfThisClusterAndGroup) {
  for (std::uint64_t id = 1; id <= 5; ++id) {
    SnapshotHeader header = MakeHeader(id);
    header.meta.last = LogIndex(id == 3 ? 20 : 10 - id);
    if (id == 4) header.cluster = ClusterId(7);
    if (id == 5) header.group = GroupId(7);
    disk_.Install(SnapshotPath(id), MakeFile({}, header));
  }
  disk_.Install(SnapshotPath(6), "garbage");
  const auto snapshots = OpenSnapshots();
  EXPECT_EQ(snapshots->Find(LogIndex(1)).value().id, 2u);
  EXPECT_EQ(snapshots->Find(LogIndex(9)).value().id, 1u);
  EXPECT_FALSE(snapshots->Find(LogIndex(21)));
  snapshots->RemoveUpTo(LogIndex(9));
  EXPECT_EQ(snapshots->Find(LogIndex(1)).value().id, 3u);
}

TEST_F(MemberSnapshotsTest, FileIsForgottenIfItIsDamagedOrMissingButNotIfItsRemovalFails) {
  for (const bool missing : {false, true}) {
    disk_.Install(SnapshotPath(77), MakeFile({}) + "x");
    const auto snapshots = OpenSnapshots();
    disk_.FailOperation(env::DiskOp::kRemove, 1, Status::Unavailable("input/output error"));
    snapshots->RemoveUpTo(MakeHeader().meta.last);
    EXPECT_TRUE(snapshots->Find(LogIndex(1)));
    if (missing) RemoveSnapshots(disk_, GroupId(1));
    snapshots->Load(MakeHeader().meta, [](const Status& status) { EXPECT_FALSE(status.ok()); });
    Wait();
    EXPECT_FALSE(snapshots->Find(LogIndex(1)));
    disk_.Crash(env::Survival::kNothing);
    EXPECT_FALSE(disk_.Exists(SnapshotPath(77)));
  }
}

TEST_F(MemberSnapshotsTest, SnapshotIsRequestedFromAnotherLeaderUntilOneArrives) {
  SnapshotHeader header = MakeHeader();
  header.group = maker_.group = GroupId(2);
  const auto snapshots = OpenSnapshots();
  SetLeader(*snapshots, kPeer);
  snapshots->Want();
  SetLeader(*snapshots, kSelf);
  EXPECT_EQ(Wait(), "2 wanted");
  EXPECT_EQ(Deliver(*snapshots, SnapshotOffer{header.meta}), "2 accept 0");
  EXPECT_EQ(Deliver(*snapshots, SnapshotData{77, 0, true, Bytes(MakeFile({}, header))}), "2 done 544, 2 arrived");
  EXPECT_EQ(snapshots->Find(LogIndex(1)), header.meta);
  EXPECT_EQ(snapshots->traffic().bytes_received, 544u);
  EXPECT_EQ(Deliver(*snapshots, SnapshotOffer{.meta = header.meta, .wanted = true}), "2 refused 77");
}

TEST_F(MemberSnapshotsTest, ReceivedSnapshotThatFailsToLoadIsRequestedAndAcceptedAgainAtOnce) {
  const auto snapshots = OpenSnapshots();
  SetLeader(*snapshots, kPeer);
  const SnapshotData data{77, 0, true, Bytes(MakeFile({}))};
  Deliver(*snapshots, SnapshotOffer{MakeHeader().meta});
  Deliver(*snapshots, data);
  disk_.FlipBit(SnapshotPath(77), 100, 1);
  snapshots->Load(MakeHeader().meta, [](const Status& status) { EXPECT_EQ(status.code(), StatusCode::kDataLoss); });
  Wait();
  snapshots->Want();
  EXPECT_EQ(host_.trace.Take(), "2 wanted");
  snapshots->OnFrame(kPeer, EncodeSnapshotMessage(SnapshotOffer{.meta = MakeHeader().meta, .wanted = true}));
  EXPECT_EQ(Deliver(*snapshots, data), "2 accept 0, 2 done 544, 2 arrived");
  EXPECT_TRUE(disk_.Exists(SnapshotPath(77)));
}

TEST_F(MemberSnapshotsTest, RequestIsDelayedLongerWithEachFailedLoadUntilOneSucceeds) {
  const auto snapshots = OpenSnapshots();
  SetLeader(*snapshots, kPeer);
  for (const auto& [intact, expected_seconds] : {std::pair(false, 0), {false, 4}, {false, 8}, {true, 0}, {false, 0}}) {
    disk_.Install(SnapshotPath(77), MakeFile({}) + (intact ? "" : "x"));
    snapshots->Load(MakeHeader().meta, [](const Status&) {});
    Wait();
    snapshots->Want();
    int seconds = 0;
    for (std::string sent = host_.trace.Take(); sent.empty() && seconds < 20; ++seconds) sent = Wait();
    EXPECT_EQ(seconds, expected_seconds);
  }
}

TEST_F(MemberSnapshotsTest, UnknownFeatureLevelStopsTheNode) {
  maker_.check_feature_level = [](std::uint64_t level) { return level < 2 ? Status() : Status::Internal("too new"); };
  const auto snapshots = OpenSnapshots();
  SnapshotHeader header = MakeHeader();
  for (const bool known : {true, false}) {
    ++header.feature_level;
    EXPECT_EQ(Deliver(*snapshots, SnapshotOffer{header.meta}), "2 accept 0");
    const SnapshotData data{77, 0, false, Bytes(EncodeSnapshotHeader(header))};
    EXPECT_EQ(Deliver(*snapshots, data), known ? "2 kept 50" : "2 refused 77");
    EXPECT_EQ(host_.failure.ok(), known);
    Deliver(*snapshots, SnapshotStopped{77, ""});
  }
}

TEST_F(MemberSnapshotsTest, MalformedFramesAndUselessOffersAreRejected) {
  const auto snapshots = OpenSnapshots();
  for (const char* frame : {"\x08", "\5\1", "\1\1"}) EXPECT_FALSE(snapshots->OnFrame(kPeer, Bytes::Copy(frame)));
  host_.why_not = "it is not needed";
  EXPECT_EQ(Deliver(*snapshots, SnapshotOffer{MakeHeader().meta}), "2 refused 77");
}

TEST_F(MemberSnapshotsTest, OnlyALeaderSendsAndTheHeaderDescribesItsState) {
  SnapshotHeader header = MakeHeader(MakeSnapshotId(maker_.cluster, kSelf, maker_.incarnation, 1));
  header.group = maker_.group = GroupId(2);
  header.feature_level = 3;
  maker_.feature_level = [] { return 3; };
  host_.meta = MakeHeader(0).meta;
  machine_.source = std::make_shared<RowsSource>(Rows{}, loop_);
  const auto snapshots = OpenSnapshots();
  EXPECT_EQ(Deliver(*snapshots, SnapshotWanted{}), "");
  SetLeader(*snapshots, kSelf);
  header.created_wall_ns = loop_.WallNs();
  Deliver(*snapshots, SnapshotWanted{});
  Deliver(*snapshots, SnapshotAccept{header.meta.id, 0});
  EXPECT_EQ(std::get<SnapshotOffer>(host_.messages.at(0)).ballot, 9u);
  EXPECT_EQ(std::get<SnapshotData>(host_.messages.at(1)).bytes.view(), EncodeSnapshotHeader(header));
  EXPECT_EQ(snapshots->traffic().bytes_sent, 544u);
  snapshots->Send(kPeer);
  EXPECT_EQ(Deliver(*snapshots, SnapshotProgress{header.meta.id, 544, true}), "2 delivered");
  snapshots->Send(kPeer);
  Wait();
  EXPECT_EQ(Deliver(*snapshots, SnapshotRefused{header.meta.id, "no"}), "2 failed");
  snapshots->Send(kPeer);
  snapshots->OnLinkDown(kPeer);
  EXPECT_EQ(Wait(), "2 failed");
  snapshots->Send(kPeer);
  SetLeader(*snapshots, kPeer);
  EXPECT_EQ(Deliver(*snapshots, SnapshotWanted{}), "2 stopped 0, 2 failed");
}

TEST_F(MemberSnapshotsTest, SendFailsWhileTheStateIsUnavailable) {
  const auto snapshots = OpenSnapshots();
  for (const bool installing : {true, false}) {
    if (!installing) host_.meta = MakeHeader(0).meta;
    machine_.source = installing ? std::make_shared<RowsSource>(Rows{}, loop_) : nullptr;
    snapshots->Send(kPeer);
    EXPECT_EQ(Wait(), "2 failed");
  }
}

TEST_F(MemberSnapshotsTest, TransferContinuesIfLeadershipIsConfirmed) {
  host_.meta = MakeHeader(0).meta;
  machine_.source = std::make_shared<RowsSource>(Rows{}, loop_);
  const auto snapshots = OpenSnapshots();
  snapshots->Send(kPeer);
  Wait();
  SetLeader(*snapshots, kSelf);
  EXPECT_EQ(Wait(), "");
  EXPECT_TRUE(snapshots->under_way());
}

TEST_F(MemberSnapshotsTest, NoCallbackRunsAfterDestruction) {
  auto snapshots = OpenSnapshots();
  snapshots->Load(MakeHeader().meta, [](const Status&) { ADD_FAILURE(); });
  snapshots->Send(kPeer);
  snapshots->OnLinkDown(kPeer);
  snapshots.reset();
  EXPECT_EQ(Wait(), "");
}

}  // namespace
}  // namespace quorate::replica
