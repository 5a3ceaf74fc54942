// A state goes into an etcd database file and comes back; what is damaged is refused, or at least harms nobody.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <fstream>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "backup/etcd/buckets.h"
#include "backup/etcd/download.h"
#include "backup/etcd/key_history_hash.h"
#include "backup/etcd/pages.h"
#include "backup/etcd/state.h"
#include "base/codec.h"
#include "coord/auth/records.h"
#include "coord/machine_test_util.h"
#include "coord/time/cluster_time.h"
#include "store/write_buffer.h"

namespace quorate::server::etcd_file {
namespace {

using store::Table;
using Rows = std::vector<replica::SnapshotRow>;

// The rows that it is given, a few at a time.
class RowsSource final : public replica::SnapshotSource {
 public:
  RowsSource(Rows rows, const replica::SnapshotSource& like, env::Executor& executor)
      : rows_(std::move(rows)), applied_(like.applied()), executor_(executor) {}

  LogIndex applied() const override { return applied_; }
  Revision revision() const override { return 0; }
  std::uint64_t state_hash() const override { return 0; }
  std::uint64_t size_estimate_bytes() const override { return 0; }
  void Read(std::uint8_t table, std::string key, std::size_t, std::function<void(Result<Rows>)> done) override {
    const auto after = [&](const replica::SnapshotRow& row) {
      return std::tie(row.table, row.key) > std::tie(table, key);
    };
    const auto first = std::find_if(rows_.begin(), rows_.end(), after);
    Rows some(first, first + std::min<std::ptrdiff_t>(rows_.end() - first, 7));
    executor_.Post([done = std::move(done), some = std::move(some)] { done(some); });
  }

 private:
  const Rows rows_;
  const LogIndex applied_;
  env::Executor& executor_;
};

class EtcdFileTest : public ::testing::Test {
 protected:
  EtcdFileTest() { EXPECT_TRUE(machine_.Apply(coord::RaiseFeatureLevel{coord::kAuthLevel, {}}).status.ok()); }
  void Put(const std::string& key, const std::string& value, std::int64_t lease = 0) {
    coord::PutRequest put;
    put.key = key;
    put.value = Bytes(value);
    put.lease = lease;
    EXPECT_TRUE(machine_.Apply(std::move(put)).status.ok());
  }
  void Fill(int keys) {
    EXPECT_TRUE(machine_.Apply(coord::LeaseGrantRequest{7, 100}).status.ok());
    for (int i = 0; i < keys; ++i) Put(coord::Numbered("key", i), std::string(static_cast<std::size_t>(i % 400), 'x'));
    Put("leased", "value", 7);
    Put("leased once", "value", 7);
    Put("leased once", "value");
    EXPECT_TRUE(machine_.Apply(coord::AddRole{"reader"}).status.ok());
    EXPECT_TRUE(machine_.Apply(coord::AddUser{"ann", "hash", false}).status.ok());
    EXPECT_TRUE(machine_.Apply(coord::GrantRole{"ann", "reader"}).status.ok());
    EXPECT_TRUE(machine_.Apply(coord::DeleteRangeRequest{"key1", {}}).status.ok());
  }
  std::string Save() { return Save(machine_->OpenSnapshot()); }
  std::string Save(std::shared_ptr<replica::SnapshotSource> source) {
    EtcdFileDownload download(std::move(source), nullptr, &machine_.executor());
    std::string file;
    for (bool last = false; !last;) {
      bool answered = false;
      download.Next([&](const Result<coord::SnapshotDownload::Piece>& piece) {
        answered = true;
        ASSERT_TRUE(piece.ok()) << piece.status().message();
        file += piece->bytes.view();
        last = piece->last;
      });
      machine_.Settle();
      if (!answered || HasFailure()) return {};
    }
    EXPECT_EQ(file.size(), download.size_estimate_bytes());
    return file;
  }
  std::string Write(const std::string& content) const {
    std::string path = ::testing::TempDir() + "etcd_file_test.db";
    std::ofstream(path, std::ios::binary) << content;
    return path;
  }
  // The rows of a table, of the machine and of a file.
  Rows RowsOf(Table table) {
    Rows rows;
    const auto source = machine_->OpenSnapshot();
    for (std::string after;;) {
      Rows some;
      source->Read(static_cast<std::uint8_t>(table), after, 1 << 20,
                   [&](Result<Rows> read) { some = *std::move(read); });
      machine_.Settle();
      for (replica::SnapshotRow& row : some) {
        if (row.table != static_cast<std::uint8_t>(table)) return rows;
        after = row.key;
        rows.push_back(std::move(row));
      }
      if (some.empty()) return rows;
    }
  }
  static Rows RowsOf(Table table, EtcdState& state) {
    Rows rows;
    EXPECT_TRUE(state
                    .Walk([&](Rows some) {
                      for (replica::SnapshotRow& row : some) {
                        if (row.table == static_cast<std::uint8_t>(table)) rows.push_back(std::move(row));
                      }
                      return Status::Ok();
                    })
                    .ok());
    return rows;
  }

  coord::MachineHarness machine_;
};

TEST_F(EtcdFileTest, HistoryLeasesAndUsersComeBackAsTheyWere) {
  Fill(5'000);
  const Result<std::shared_ptr<EtcdState>> state = EtcdState::Open(Write(Save()));
  ASSERT_TRUE(state.ok()) << state.status().message();
  EXPECT_EQ((*state)->header().revision, machine_->revision());
  for (const Table table : {Table::kMeta, Table::kKv, Table::kValue, Table::kSessionKey, Table::kUser, Table::kRole}) {
    const Rows before = RowsOf(table);
    const Rows after = RowsOf(table, **state);
    ASSERT_EQ(after.size(), before.size());
    ASSERT_FALSE(before.empty());
    for (std::size_t i = 0; i < before.size(); ++i) {
      ASSERT_EQ(after[i].key, before[i].key);
      ASSERT_EQ(after[i].value, before[i].value);
    }
  }
  EXPECT_EQ(RowsOf(Table::kSession, **state).size(), 1u);
  const Rows local = RowsOf(Table::kLocal, **state);
  ASSERT_EQ(local.size(), 1u);
  const std::optional<store::LocalState> counted = store::LocalState::Decode(local[0].value.view());
  ASSERT_TRUE(counted.has_value());
  EXPECT_EQ(counted->records, RowsOf(Table::kKv).size()) << "a keyspace with another number does not open";
}

TEST_F(EtcdFileTest, RecordsOfOtherModelsStayOut) {
  Fill(300);
  const std::shared_ptr<replica::SnapshotSource> source = machine_->OpenSnapshot();
  Rows mixed;
  Rows values;
  for (replica::SnapshotRow& row : machine_.Rows(*source)) {
    if (row.table == static_cast<std::uint8_t>(Table::kKv)) {
      store::RecordKey place = store::DecodeRecordKey(row.key);
      place.sub += 100;
      const std::string value(place.revision % 2 == 0 ? 300 : 3, 'v');
      const Bytes lock =
          store::EncodePut("key1", value, place.revision, place.revision, 1, 0, {store::Model::kLock, "holder"});
      mixed.push_back(std::move(row));
      mixed.push_back({mixed.back().table, store::EncodeRecordKey(place), Bytes(store::EncodeRow(lock))});
      const Bytes apart = store::ApartValue(lock);
      if (!apart.empty()) values.push_back({static_cast<std::uint8_t>(Table::kValue), mixed.back().key, apart});
    } else {
      (row.table < static_cast<std::uint8_t>(Table::kKv) ? mixed : values).push_back(std::move(row));
    }
  }
  std::sort(values.begin(), values.end(), [](const auto& a, const auto& b) { return a.key < b.key; });
  mixed.insert(mixed.end(), values.begin(), values.end());
  EXPECT_TRUE(Save(std::make_shared<RowsSource>(mixed, *source, machine_.executor())) == Save(source));
}

TEST_F(EtcdFileTest, ARecordThatCannotBeReadIsNamedByItsKind) {
  EXPECT_TRUE(machine_.Apply(coord::AddUser{"annabel", "hash", false}).status.ok());
  EXPECT_TRUE(machine_.Apply(coord::AddRole{"auditor"}).status.ok());
  Put("kept key", "value");
  const std::string good = Save().substr(0, Save().size() - kDigestBytes);
  ASSERT_TRUE(EtcdState::Open(Write(good)).ok());
  const std::pair<const char*, const char*> cases[] = {
      {"annabel", "a user in"}, {"auditor", "a role in"}, {"kept key", "a record in"}};
  for (const auto& [name, what] : cases) {
    const std::string field = std::string("\x0a") + static_cast<char>(std::string_view(name).size()) + name;
    const std::size_t at = good.find(field);
    ASSERT_NE(at, std::string::npos) << name;
    std::string bad = good;
    bad[at + 1] = '\x7f';  // the name's length, past the end of the message
    const Status status = EtcdState::Open(Write(bad)).status();
    EXPECT_EQ(status.code(), StatusCode::kDataLoss) << what;
    EXPECT_NE(status.message().find(what), std::string::npos) << status.message();
  }
}

TEST_F(EtcdFileTest, DownloadFailsIfTheRowOfAUserIsDamaged) {
  Fill(3);
  const std::shared_ptr<replica::SnapshotSource> source = machine_->OpenSnapshot();
  Rows rows = machine_.Rows(*source);
  const auto user = std::ranges::find(rows, static_cast<std::uint8_t>(Table::kUser), &replica::SnapshotRow::table);
  ASSERT_NE(user, rows.end());
  user->value = Bytes("\xff\xff\xff");

  EtcdFileDownload download(std::make_shared<RowsSource>(rows, *source, machine_.executor()), nullptr);
  Status status;
  download.Next([&](const Result<coord::SnapshotDownload::Piece>& piece) { status = piece.status(); });
  machine_.Settle();

  EXPECT_EQ(status.code(), StatusCode::kDataLoss);
}

TEST_F(EtcdFileTest, FilesThatDifferInTheirLastWriteHaveDifferentHashes) {
  const auto hash_of_saved_file = [this] {
    const std::unique_ptr<EtcdFileReader> file = EtcdFileReader::Open(Write(Save())).value();
    return HashKeyHistory(*file, /*revision=*/0).value();
  };
  Put("key", "old");
  const KeyHistoryHash before = hash_of_saved_file();

  Put("key", "new");
  const KeyHistoryHash after = hash_of_saved_file();

  EXPECT_NE(after.hash, before.hash);
  EXPECT_EQ(after.revision, machine_->revision());
}

// As bbolt writes it: FNV-1a, of 64 bits, over the 56 bytes before it.
TEST(EtcdPagesTest, TheChecksumOfAMetaPageIsEtcds) {
  const std::string page = EncodeMeta(1, {.root = 5, .freelist = 2, .pages = 9});
  EXPECT_EQ(Reader(std::string_view(page).substr(kHeaderBytes + 56)).Get64(), 0xa075473f24fa9f44);
}

TEST(SmallBucketsTest, ARowThatCannotBeReadIsRefused) {
  const std::pair<Table, std::string_view> rows[] = {{Table::kLocal, store::LocalState::kKey},
                                                     {Table::kMeta, coord::kAuthStateKey},
                                                     {Table::kSession, "12345678"},
                                                     {Table::kTime, coord::ClusterTime::kTimeKey},
                                                     {Table::kUser, "ann"},
                                                     {Table::kRole, "reader"}};
  for (const auto& [table, key] : rows) {
    SmallBuckets buckets{LogIndex(1)};
    const Status status = buckets.Add({static_cast<std::uint8_t>(table), std::string(key), Bytes("\xff\xff\xff")});
    EXPECT_EQ(status.code(), StatusCode::kDataLoss) << key;
  }
}

TEST_F(EtcdFileTest, AFlippedByteIsFoundByTheDigest) {
  Fill(50);
  std::string file = Save();
  ASSERT_GT(file.size(), 4 * kPageBytes);
  file[file.size() / 2] = static_cast<char>(file[file.size() / 2] ^ 1);
  const std::string path = Write(file);
  ASSERT_TRUE(EtcdFileReader::Recognizes(path));
  EXPECT_NE(EtcdState::Open(path).status().message().find("digest"), std::string::npos);
}

TEST_F(EtcdFileTest, WithoutADigestDamageIsRefusedOrHarmsNobody) {
  Fill(50);
  std::string file = Save();
  file.resize(file.size() - kDigestBytes);
  ASSERT_TRUE(EtcdState::Open(Write(file)).ok());
  int refused = 0;
  for (std::size_t at = 0; at < file.size(); at += at % kPageBytes < 256 ? 1 : 61) {
    const char before = std::exchange(file[at], static_cast<char>(file[at] ^ 0x55));
    const std::string path = Write(file);
    const Result<std::shared_ptr<EtcdState>> state = EtcdState::Open(path);
    if (!state.ok() || !(*state)->Walk([](const Rows&) { return Status::Ok(); }).ok()) ++refused;
    file[at] = before;
  }
  EXPECT_GT(refused, 100);
  file.resize(2 * kPageBytes);
  EXPECT_FALSE(EtcdState::Open(Write(file)).ok());
  EXPECT_FALSE(EtcdState::Open(Write("neither meta page is there")).ok());
}

}  // namespace
}  // namespace quorate::server::etcd_file
