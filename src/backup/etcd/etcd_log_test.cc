// Tests reading etcd's log: overwritten entries, snapshots, torn records, corruption, and the decoding of requests. A
// small encoder writes the files in etcd's format.
#include "backup/etcd/etcd_log.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "backup/etcd/buckets.h"
#include "backup/etcd/etcd_directory.h"
#include "backup/etcd/etcd_requests.h"
#include "backup/etcd/pages.h"
#include "base/codec.h"
#include "base/crc32c.h"
#include "etcd/stored_request.pb.h"

namespace quorate::server::etcd_file {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kSpareBytes = 4096;  // Zeros after the records of the last file.

class LogWriter {
 public:
  explicit LogWriter(std::uint64_t cluster = 7) : cluster_(cluster) { Cut(1); }

  LogWriter& Entry(std::uint64_t index, std::uint64_t term, const std::string& data = "request") {
    walpb::Entry entry;
    entry.set_index(index);
    entry.set_term(term);
    entry.set_data(data);
    return Record(kEntryRecord, entry.SerializeAsString());
  }
  LogWriter& Snapshot(std::uint64_t index, std::uint64_t term) {
    walpb::Snapshot snapshot;
    snapshot.set_index(index);
    snapshot.set_term(term);
    return Record(kSnapshotRecord, snapshot.SerializeAsString());
  }
  // Starts a new file, whose first entry will be `index`.
  LogWriter& Cut(std::uint64_t index) {
    char name[48];
    std::snprintf(name, sizeof name, "%016zx-%016llx.wal", files_.size(), static_cast<unsigned long long>(index));
    files_.emplace_back(name, "");
    Record(kCrcRecord, "");
    walpb::Metadata metadata;
    metadata.set_cluster_id(cluster_);
    return Record(kMetadataRecord, metadata.SerializeAsString());
  }
  std::string& last() { return files_.back().second; }
  std::vector<std::pair<std::string, std::string>>& files() { return files_; }

  // Writes the files to a new directory, and returns its path.
  std::string Write() const {
    static int count = 0;
    std::string directory = ::testing::TempDir() + "etcd_log_" + std::to_string(count++);
    fs::remove_all(directory);
    fs::create_directories(directory);
    for (const auto& [name, records] : files_) {
      std::ofstream(fs::path(directory) / name, std::ios::binary)
          << records << std::string(&records == &files_.back().second ? kSpareBytes : 0, '\0');
    }
    std::ofstream(directory + "/1.tmp") << "the next file, while it is made";
    return directory;
  }

 private:
  LogWriter& Record(std::int64_t type, const std::string& data) {
    if (type != kCrcRecord) crc_ = ExtendCrc32c(crc_, data);
    walpb::Record record;
    record.set_type(type);
    record.set_crc(crc_);
    record.set_data(data);
    std::string bytes = record.SerializeAsString();
    const std::uint64_t padding = (8 - bytes.size() % 8) % 8;
    Writer w;
    w.Put64(bytes.size() | (padding == 0 ? 0 : (0x80 | padding) << 56));
    last() += w.str() + bytes + std::string(padding, '\0');
    return *this;
  }

  const std::uint64_t cluster_;
  std::uint32_t crc_ = 0;
  std::vector<std::pair<std::string, std::string>> files_;
};

std::map<std::uint64_t, std::string> Entries(EtcdLog& log) {
  std::map<std::uint64_t, std::string> entries;
  EXPECT_TRUE(log.Read(log.begin(),
                       [&](std::uint64_t index, std::string_view request) {
                         entries[index] = request;
                         return Status::Ok();
                       })
                  .ok());
  return entries;
}

using EntryMap = std::map<std::uint64_t, std::string>;

TEST(EtcdLogTest, EntriesOfLaterTermReplaceConflictingTail) {
  LogWriter writer;
  writer.Entry(1, 1, "a").Entry(2, 1, "b").Entry(3, 1, "lost").Entry(4, 1, "lost too").Entry(3, 2, "c");
  const Result<std::unique_ptr<EtcdLog>> log = EtcdLog::Open(writer.Write());
  ASSERT_TRUE(log.ok()) << log.status().message();
  EXPECT_EQ((*log)->cluster(), 7u);
  EXPECT_EQ((*log)->end(), (LogEnd{2, 3}));
  EXPECT_EQ(Entries(**log), (EntryMap{{1, "a"}, {2, "b"}, {3, "c"}}));
}

TEST(EtcdLogTest, ReadsAcrossFilesEvenIfOldestFileWasDeleted) {
  LogWriter writer;
  writer.Entry(1, 1, "a").Entry(2, 1, "b").Cut(3).Entry(3, 1, "c").Snapshot(2, 1).Entry(2, 2, "d").Cut(3).Entry(3, 2,
                                                                                                                "e");
  EXPECT_EQ(Entries(**EtcdLog::Open(writer.Write())), (EntryMap{{1, "a"}, {2, "d"}, {3, "e"}}));
  writer.files().erase(writer.files().begin());
  const Result<std::unique_ptr<EtcdLog>> log = EtcdLog::Open(writer.Write());
  ASSERT_TRUE(log.ok()) << log.status().message();
  EXPECT_EQ((*log)->begin(), 1u);
  EXPECT_EQ(Entries(**log), (EntryMap{{2, "d"}, {3, "e"}}));
}

TEST(EtcdLogTest, MissingMiddleFileIsNamedInError) {
  LogWriter writer;
  writer.Entry(1, 1).Cut(2).Entry(2, 1).Cut(3).Entry(3, 1);
  writer.files().erase(writer.files().begin() + 1);
  EXPECT_NE(EtcdLog::Open(writer.Write()).status().message().find("0000000000000002-0000000000000003.wal is missing"),
            std::string::npos);
}

TEST(EtcdLogTest, SnapshotFromLeaderDiscardsEarlierEntries) {
  LogWriter writer;
  writer.Entry(1, 1).Entry(2, 1).Snapshot(2, 1);
  EXPECT_EQ((*EtcdLog::Open(writer.Write()))->begin(), 0u) << "its own snapshot";
  writer.Snapshot(50, 3);
  EXPECT_EQ((*EtcdLog::Open(writer.Write()))->end(), (LogEnd{3, 50}));
  const Result<std::unique_ptr<EtcdLog>> log = EtcdLog::Open(writer.Entry(51, 3, "a").Write());
  EXPECT_EQ((*log)->begin(), 50u);
  EXPECT_EQ(Entries(**log), (EntryMap{{51, "a"}}));
  writer.Entry(52, 3).Snapshot(52, 4);  // The snapshot's term differs from that of entry 52.
  EXPECT_EQ((*EtcdLog::Open(writer.Write()))->begin(), 52u);
}

TEST(EtcdLogTest, TornRecordIsIgnoredOnlyInLastFile) {
  LogWriter writer;
  writer.Entry(1, 1, "a");
  const std::size_t before = writer.last().size();
  writer.Entry(2, 1, std::string(3000, 'x'));
  const std::string intact = writer.last();
  writer.last().resize(before + 1024);
  const Result<std::unique_ptr<EtcdLog>> log = EtcdLog::Open(writer.Write());
  ASSERT_TRUE(log.ok()) << log.status().message();
  EXPECT_EQ((*log)->end(), (LogEnd{1, 1}));
  EXPECT_NE((*log)->torn_location().find("offset " + std::to_string(before)), std::string::npos)
      << (*log)->torn_location();
  writer.last() = intact.substr(0, before + 1024);
  writer.Cut(2).Entry(2, 1);  // Only the last file may be torn.
  EXPECT_FALSE(EtcdLog::Open(writer.Write()).ok());
}

TEST(EtcdLogTest, CorruptRecordReturnsDataLossWithOffset) {
  LogWriter writer;
  writer.Entry(1, 1, "a");
  const std::size_t at = writer.last().size();
  writer.Entry(2, 1, std::string(100, 'b')).Entry(3, 1, "c");
  const std::string intact = writer.last();
  // Skip the length field. As in etcd, damage there cannot be told apart from the end of the log.
  for (std::size_t i = at + 8; i < at + 100; ++i) {
    writer.last() = intact;
    writer.last()[i] = static_cast<char>(writer.last()[i] ^ 2);
    const Status status = EtcdLog::Open(writer.Write()).status();
    ASSERT_EQ(status.code(), StatusCode::kDataLoss) << i;
    EXPECT_NE(status.message().find(".wal: damaged at offset " + std::to_string(at)), std::string::npos)
        << status.message();
  }
  LogWriter gap;
  EXPECT_FALSE(EtcdLog::Open(gap.Entry(1, 1).Entry(3, 1).Write()).ok());
}

// Creates a directory whose log continues after a snapshot at index 50 that was received from the leader. `indices`
// maps the name of each database file to its applied index.
std::string MakeMember(const std::map<std::string, std::uint64_t>& indices) {
  std::string path = LogWriter().Entry(1, 1).Snapshot(50, 3).Entry(51, 3).Write();
  fs::create_directories(path + "/member/snap");
  for (const auto& [name, index] : indices) {
    std::string pages;
    std::vector<Element> names;
    WriteBuckets({{"meta", {{"consistent_index", Ordered(index)}}}, {"members", {{"a", "{}"}, {"b", "{}"}}}}, 4, &names,
                 &pages);
    const Meta meta{3, 2, 4 + pages.size() / kPageBytes};
    std::ofstream(fs::path(path) / "member/snap" / name, std::ios::binary)
        << EncodeMeta(0, meta) << EncodeMeta(1, meta) << EncodeFreelist(2) << EncodeLeaf(3, names) << pages;
  }
  return path;
}

TEST(EtcdDirectoryTest, ReceivedSnapshotIsUsedWhenDatabaseIsOlderThanLog) {
  const std::string received = "0000000000000032.snap.db";
  const std::string path = MakeMember({{"db", 1}, {received, 50}});
  const Result<std::unique_ptr<EtcdDirectory>> directory = EtcdDirectory::Open(path, path);
  ASSERT_TRUE(directory.ok()) << directory.status().message();
  EXPECT_EQ((*directory)->database(), path + "/member/snap/" + received);
  EXPECT_EQ((*directory)->applied(), 50u);
  EXPECT_EQ((*directory)->end(), (LogEnd{3, 51}));
  EXPECT_EQ((*directory)->membership()->Voters().size(), 2u);
  const std::string later = MakeMember({{"db", 60}, {received, 50}});
  EXPECT_EQ((*EtcdDirectory::Open(later, later))->database(), later + "/member/snap/db");
  EXPECT_EQ((*EtcdDirectory::Open(later, later))->end(), (LogEnd{3, 60})) << "the log lost what the database has";
  const std::string missing_snapshot = MakeMember({{"db", 1}});
  EXPECT_NE(EtcdDirectory::Open(missing_snapshot, missing_snapshot).status().message().find("begins after entry 50"),
            std::string::npos);
}

class RequestTest : public ::testing::Test {
 protected:
  static std::string HashOf(const std::string& password) { return "hash of " + password; }
  LoggedRequest Decode() {
    const Result<LoggedRequest> logged = DecodeRequest(request_.SerializeAsString(), HashOf);
    EXPECT_TRUE(logged.ok()) << logged.status().message();
    return logged.ok() ? *logged : LoggedRequest();
  }
  void ResetRequest(const std::string& user, std::uint64_t revision) {
    request_.Clear();
    request_.mutable_header()->set_username(user);
    request_.mutable_header()->set_auth_revision(revision);
  }

  etcdserverpb::InternalRaftRequest request_;
};

TEST_F(RequestTest, PutKeepsRequestingUserAndCompactionRunsAsServer) {
  ResetRequest("ann", 5);
  request_.mutable_put()->set_key("k");
  request_.mutable_put()->set_prev_kv(true);
  const LoggedRequest put = Decode();
  EXPECT_EQ(put.command->envelope.principal, "ann");
  EXPECT_EQ(put.command->envelope.auth_revision, 5u);
  EXPECT_TRUE(std::get<coord::PutRequest>(put.command->body).prev_kv) << "she may lack the right to read it";
  ResetRequest("", 0);
  request_.mutable_compaction()->set_revision(9);
  EXPECT_EQ(Decode().command->envelope.auth_revision, coord::kServerAuthRevision) << "etcd compacts by itself";
}

TEST_F(RequestTest, PlainPasswordIsHashedAndHashedPasswordIsKept) {
  ResetRequest("", 0);
  request_.mutable_auth_user_add()->set_name("ann");
  request_.mutable_auth_user_add()->set_password("word");
  EXPECT_EQ(std::get<coord::AddUser>(Decode().command->body).password_hash, "hash of word");
  request_.mutable_auth_user_add()->clear_password();
  request_.mutable_auth_user_add()->set_hashedpassword("JDJhJDEw");
  EXPECT_EQ(std::get<coord::AddUser>(Decode().command->body).password_hash, "$2a$10");
}

TEST_F(RequestTest, NoOpRequestYieldsNoCommandAndUnknownRequestIsRejected) {
  EXPECT_FALSE(DecodeRequest("", HashOf)->command) << "a leader's first entry";
  EXPECT_FALSE(DecodeRequest("\x08\x01\x12\x03PUT\x1a\x02/0\x22\x02{}", HashOf)->command) << "of the v2 store";
  ResetRequest("", 0);
  request_.set_cluster_member_attr_set("n1");
  EXPECT_FALSE(Decode().command);
  request_.GetReflection()->MutableUnknownFields(&request_)->AddLengthDelimited(1400, "new");
  EXPECT_EQ(DecodeRequest(request_.SerializeAsString(), HashOf).status().code(), StatusCode::kDataLoss);
}

TEST_F(RequestTest, LeaseCheckpointYieldsRemainingTtlAndNoCommand) {
  ResetRequest("", 0);
  etcdserverpb::LeaseCheckpoint* lease = request_.mutable_lease_checkpoint()->add_checkpoints();
  lease->set_id(5);
  lease->set_remaining_ttl(60);
  const LoggedRequest logged = Decode();
  ASSERT_EQ(logged.leases.size(), 1u);
  EXPECT_EQ(logged.leases.front().seconds, 60);
  EXPECT_FALSE(logged.command);
}

TEST_F(RequestTest, DamagedBodyAfterAValidHeaderIsDataLoss) {
  ResetRequest("", 0);
  // Field 4 is the put. Its key claims to have five bytes, but has only one.
  const std::string damaged = request_.SerializeAsString() + "\x22\x03\x0a\x05k";
  const Status status = DecodeRequest(damaged, HashOf).status();
  EXPECT_EQ(status.code(), StatusCode::kDataLoss);
  EXPECT_NE(status.message().find("damaged"), std::string::npos) << status.message();
}

}  // namespace
}  // namespace quorate::server::etcd_file
