// Checks the record formats of several data models against the golden file tests/formats/record-2.snap. This build must
// write the same bytes, and must install the snapshot and export it unchanged.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "coord/cluster/feature_level.h"
#include "coord/machine_test_util.h"
#include "replica/snapshot_file.h"
#include "store/image_reader.h"
#include "store/timeline_testing.h"

namespace quorate::server {
namespace {

using replica::SnapshotRow;
using store::Model;
using testing::ElementsAre;

constexpr char kGolden[] = "tests/formats/record-2.snap";
constexpr std::uint32_t kGoldenLevel = 5;

void Fill(store::Harness& h) {
  const std::string large(300, 'x');
  h.buffer().Insert(store::Table::kMeta, std::string(coord::FeatureLevel::kKey),
                    Bytes(coord::FeatureLevel::Encode(kGoldenLevel)));
  const auto put = [&](Model model, std::string_view key, const std::string& value, std::string_view own = {}) {
    h.timeline().Begin();
    h.keyspace(model).Put(key, Bytes(value), 0, own);
    h.Commit();
  };
  h.Put("a", "etcd's");                       // Revision 2
  put(Model::kLock, "a", "a lock's", "own");  // Revision 3
  put(Model::kZnode, "/a", large, "stat");    // Revision 4
  h.timeline().Begin();                       // Revision 5
  h->Put("b", Bytes(large), 0);
  h.keyspace(Model::kLock).Delete("a", "released");
  h.keyspace(Model::kConsul).Put("a", Bytes(large), 0);
  h.Commit();
  put(Model::kLock, "a", "another's");  // Revision 6
  h.Put("a", "etcd's again");           // Revision 7
  h.keyspace(Model::kZnode).Compact(4);
  h.End();
}

std::string BuildSnapshot() {
  store::Harness h;
  Fill(h);
  store::ImageReader image(h.buffer().Pin());
  std::vector<SnapshotRow> rows = {{0, std::string(store::LocalState::kKey), Bytes(image.image().local.Encode())}};
  for (const store::Table table : store::kReplicatedTables) {
    const Status read = image.Scan(table, {}, {}, [&](std::string_view key, std::string_view value) {
      rows.push_back({static_cast<std::uint8_t>(table), std::string(key), Bytes::Copy(value)});
      return true;
    });
    EXPECT_TRUE(read.ok()) << read.message();
  }
  replica::SnapshotHeader header;
  header.cluster = ClusterId(7);
  header.meta.id = 1;
  header.meta.last = image.image().applied;
  header.meta.ballot = {1, ReplicaId(1)};
  header.meta.members.voters = {ReplicaId(1)};
  header.revision = h->revision();
  header.feature_level = kGoldenLevel;
  header.state_hash = image.image().local.hash;
  replica::SnapshotWriter writer;
  std::string file = writer.Header(header);
  file += writer.Rows(rows);
  return file += writer.End();
}

std::string ReadGoldenFile() {
  std::ifstream file(kGolden, std::ios::binary);
  return {std::istreambuf_iterator<char>(file), {}};
}

TEST(RecordFormats, MultiModelSnapshotMatchesGoldenFile) {
  if (std::getenv("QUORATE_WRITE_GOLDEN") != nullptr) std::ofstream(kGolden, std::ios::binary) << BuildSnapshot();
  EXPECT_TRUE(BuildSnapshot() == ReadGoldenFile()) << "what later builds must read has changed";
}

TEST(RecordFormats, InstalledMultiModelSnapshotIsExportedUnchanged) {
  replica::SnapshotReader reader;
  const Status added = reader.Add(ReadGoldenFile());
  ASSERT_TRUE(added.ok() && reader.Finish().ok()) << added.message();
  const std::vector<SnapshotRow> rows = reader.TakeRows();
  coord::MachineHarness m;
  const Status installed = m.Install(rows, reader.header()->meta.last, reader.header()->state_hash);
  ASSERT_TRUE(installed.ok()) << installed.message();
  for (int incarnation = 0; incarnation < 2; ++incarnation) {
    EXPECT_EQ(m->revision(), 7);
    EXPECT_EQ(m.Value("a"), "etcd's again");
    EXPECT_EQ(m.Value("/a"), "(none)") << "a znode is no key of etcd's";
    EXPECT_EQ(m.WalkedHash(), reader.header()->state_hash);
    const std::vector<SnapshotRow> exported = m.Rows(*m->OpenSnapshot());
    ASSERT_EQ(exported.size(), rows.size());
    for (std::size_t i = 0; i < rows.size(); ++i) {
      EXPECT_EQ(exported[i].key, rows[i].key);
      EXPECT_EQ(exported[i].value, rows[i].value) << "row " << i;
    }
    m.Reopen();
  }
  store::WriteBuffer buffer(m.engine());
  ASSERT_TRUE(buffer.Load().ok());
  const std::unique_ptr<store::Timeline> timeline = store::Timeline::Open(buffer).value();
  EXPECT_EQ(timeline->keyspace(Model::kLock).Get("a")->value.view(), "another's");
  EXPECT_EQ(timeline->keyspace(Model::kLock).Get("a", 4)->own.view(), "own");
  EXPECT_EQ(timeline->keyspace(Model::kZnode).compact_revision(), 4);
  std::vector<std::string> released;
  timeline->History(Model::kLock, 5, 5, 10,
                    [&](const store::Event& event) { released.push_back(event.kv.own.ToString()); });
  EXPECT_THAT(released, ElementsAre("released"));
}

}  // namespace
}  // namespace quorate::server
