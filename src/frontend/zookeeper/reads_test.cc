#include "frontend/zookeeper/reads.h"

#include <gtest/gtest.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "frontend/zookeeper/port_testing.h"

namespace quorate::frontend::zookeeper {
namespace {

TEST(ZooKeeperReadsTest, CheckWatchesFindsOnlyOwnWatchesOfTheGivenTypeAndRemovesNone) {
  // The types are Children, Data, Any, Persistent and PersistentRecursive. The code -121 is NOWATCHER.
  std::string checks;
  for (int type = 1; type <= 5; ++type) checks += RequestFrame(Op::kCheckWatches, "/", type);
  const std::vector<std::pair<std::string, std::string>> cases = {
      {ReadFrame(Op::kGetChildren, "/", true), "0 -121 0 -121 -121 "},
      {ReadFrame(Op::kGetData, "/", true), "-121 0 0 -121 -121 "},
      {RequestFrame(Op::kAddWatch, "/", 0), "-121 -121 0 0 -121 "},
      {RequestFrame(Op::kAddWatch, "/", 1), "-121 -121 0 -121 0 "},
      {ReadFrame(Op::kExists, "/other", true), Repeat(5, "-121 ")},
  };
  for (const auto& [set_watch, codes] : cases) {
    TestPort port;
    TestClient client(port), bystander(port);
    client.Exchange(set_watch);
    EXPECT_EQ(ResponseCodes(client.Exchange(checks + checks)), codes + codes);
    EXPECT_EQ(ResponseCodes(bystander.Exchange(checks)), Repeat(5, "-121 "));
  }
}

TEST(ZooKeeperReadsTest, SetWatchesReportsChangesAfterTheLastZxidAndRestoresTheOtherWatches) {
  using Type = coord::ZnodeEvent::Type;
  const auto event = [](Type type, std::string_view path, Revision zxid = -1) {
    return JuteBytes(JuteBytes(kEventXid, zxid, Code::kOk, static_cast<std::int32_t>(type), /*SyncConnected*/ 3, path));
  };
  TestPort port;
  TestClient writer(port), client(port);
  writer.Exchange(CreateFrame("/set") + CreateFrame("/parent") + CreateFrame("/same"));
  const Revision seen = port.machine->revision();
  writer.Exchange(RequestFrame(Op::kSetData, "/set", "x", -1) + CreateFrame("/parent/child") + CreateFrame("/new"));
  // The lists hold the data watches, the watches on absent znodes, and the child watches.
  EXPECT_EQ(client.Exchange(RequestFrame(Op::kSetWatches, seen, 4, "/same", "/set", "/parent", "/gone", 2, "/new",
                                         "/absent", 4, "/same", "/set", "/parent", "/gone")),
            event(Type::kDataChanged, "/set") + event(Type::kDeleted, "/gone") + event(Type::kCreated, "/new") +
                event(Type::kChildrenChanged, "/parent") + event(Type::kDeleted, "/gone") +
                JuteBytes(JuteBytes(1, seen + 3, Code::kOk)));
  writer.Exchange(CreateFrame("/absent") + CreateFrame("/set/child") + DeleteFrame("/same") + CreateFrame("/gone"));
  EXPECT_EQ(client.Exchange({}), event(Type::kCreated, "/absent", seen + 4) +
                                     event(Type::kChildrenChanged, "/set", seen + 5) +
                                     event(Type::kDeleted, "/same", seen + 6));
}

TEST(ZooKeeperReadsTest, ResponseAtTheSizeLimitIsServedAndOneByteMoreIsRefused) {
  TestPort port;
  TestClient client(port);
  client.Exchange(CreateFrame("/a", "value") + CreateFrame("/a/ephemeral", "", 1));
  const std::string parts = JuteBytes(Op::kGetData, false, 0, "/a", false, Op::kGetChildren, false, 0, "/a", false);
  const std::vector<std::pair<Op, std::string>> reads = {
      {Op::kGetData, JuteBytes("/a", false)},
      {Op::kGetChildren2, JuteBytes("/a", false)},
      {Op::kGetAcl, JuteBytes("/a")},
      {Op::kGetEphemerals, JuteBytes("/")},
      {Op::kMultiRead, parts + parts + JuteBytes(-1, true, -1)},
  };
  for (const auto& [op, body] : reads) {
    SCOPED_TRACE(static_cast<int>(op));
    Options options;
    Watches watches;
    bool is_clickhouse = false;
    const ReadContext context{options,
                              port.machine->znodes().tree(),
                              watches,
                              1,
                              client.connection->session(),
                              client.connection->identity(),
                              is_clickhouse};
    std::string response;
    JuteWriter out(&response);
    std::size_t work = 0;
    ASSERT_EQ(ExecuteRead(context, op, body, /*may_be_long=*/false, &out, &work), Code::kOk);
    options.response_bytes_max = response.size();
    const std::string twice = response + response;
    EXPECT_EQ(ExecuteRead(context, op, body, /*may_be_long=*/true, &out, &work), Code::kOk);
    EXPECT_EQ(response, twice);
    EXPECT_EQ(work, twice.size());
    --options.response_bytes_max;
    EXPECT_EQ(ExecuteRead(context, op, body, /*may_be_long=*/true, &out, &work), Code::kMarshalling);
    EXPECT_GT(work, twice.size() + options.response_bytes_max) << "a refused read also counts as work";
  }
}

// Reads with an identity and watch tables of its own. The identity may read /a and its children, but not /secret.
struct ZooKeeperTreeReadsTest : testing::Test {
  ZooKeeperTreeReadsTest() {
    client.Exchange(CreateFrame("/a", "value") + CreateFrame("/a/e", "", 1) + CreateFrame("/a/p") +
                    RequestFrame(Op::kCreate, "/secret", "", coord::Acl{{31, {"ip", "10.0.0.1"}}}, 0));
  }
  // Returns the body of the response, "error CODE", or "waits".
  std::string Run(Op op, const std::string& body) {
    EXPECT_TRUE(IsRead(op));
    written.clear();
    work = 0;
    JuteWriter out(&written);
    const std::optional<Code> code = ExecuteRead(context, op, body, may_be_long, &out, &work);
    if (!code) return "waits";
    return code == Code::kOk ? written : "error " + std::to_string(static_cast<int>(*code));
  }
  template <class... Fields>
  std::string Read(Op op, const Fields&... fields) {
    return Run(op, JuteBytes(fields...));
  }
  std::string MultiRead(const std::string& parts) { return Run(Op::kMultiRead, MultiBody(parts)); }
  // Removes all watches, and lists them with their modes: first the data watches, then the child watches.
  std::string TakeWatches() {
    std::string text;
    for (WatchTable* table : {&watches.data, &watches.children}) {
      for (const auto& [path, modes] : table->by_path()) text.append(path).append(":") += std::to_string(modes.at(1));
      if (table == &watches.data) text += "|";
      table->RemoveAll(1);
    }
    return text;
  }

  static constexpr int kNull = -1;
  TestPort port;
  TestClient client{port};
  Options options;
  Identity identity{options};
  Watches watches;
  bool is_clickhouse = false, may_be_long = true;
  const ReadContext context{
      options, port.machine->znodes().tree(), watches, 1, client.connection->session(), identity, is_clickhouse};
  std::string written;
  std::size_t work = 0;
};

TEST_F(ZooKeeperTreeReadsTest, ReadSetsTheRequestedWatchOnlyIfItSucceedsOrAwaitsTheZnodesCreation) {
  client.Exchange(RequestFrame(Op::kSetData, "/a/p", kNull, -1));
  const std::vector<std::tuple<Op, std::string_view, std::string, const char*>> cases = {
      {Op::kExists, "/a", JuteBytes(port.StatOf("/a")), "/a:1|"},
      {Op::kExists, "/none", "error -101", "/none:1|"},
      {Op::kExists, "/secret", JuteBytes(port.StatOf("/secret")), "/secret:1|"},
      {Op::kExists, std::string_view("/\0", 2), "error -8", "|"},
      {Op::kGetData, "/a", JuteBytes("value", port.StatOf("/a")), "/a:1|"},
      {Op::kGetData, "/a/p", JuteBytes(kNull, port.StatOf("/a/p")), "/a/p:1|"},
      {Op::kGetData, "/none", "error -101", "|"},
      {Op::kGetData, "/secret", "error -102", "|"},
      {Op::kGetChildren, "/a", JuteBytes(2, "e", "p"), "|/a:1"},
      {Op::kGetChildren2, "/a", JuteBytes(2, "e", "p", port.StatOf("/a")), "|/a:1"},
      {Op::kGetChildren, "/none", "error -101", "|"},
      {Op::kGetChildren, "/secret", "error -102", "|"},
  };
  for (const auto& [op, path, response, watched] : cases) {
    SCOPED_TRACE(testing::Message() << static_cast<int>(op) << " " << path);
    EXPECT_EQ(Read(op, path), "error -5");
    EXPECT_EQ(Read(op, path, false), response);
    EXPECT_FALSE(IsLongRead(context, op, JuteBytes(path, true)));
    EXPECT_EQ(TakeWatches(), "|");
    EXPECT_EQ(Read(op, path, true), response);
    EXPECT_EQ(TakeWatches(), watched);
  }
}

TEST_F(ZooKeeperTreeReadsTest, ExistsNeedsReadPermissionIfConfigured) {
  options.exists_checks_acl = true;
  EXPECT_EQ(Read(Op::kExists, "/secret", true), "error -102");
  EXPECT_EQ(Read(Op::kExists, "/a", true), JuteBytes(port.StatOf("/a")));
  EXPECT_EQ(TakeWatches(), "/a:1|");
}

TEST_F(ZooKeeperTreeReadsTest, GetAclShowsPasswordHashesOnlyToAdministrators) {
  const coord::AclId admin{"digest", "bob:hash"}, reader{"ip", "10.0.0.2"};
  client.Exchange(RequestFrame(Op::kSetAcl, "/a", coord::Acl{{16, admin}, {1, reader}}, -1));
  EXPECT_EQ(Read(Op::kGetAcl, "/"), JuteBytes(1, 31, "world", "anyone", port.StatOf("/")));
  EXPECT_EQ(Read(Op::kGetAcl, "/a"), "error -102");
  for (const auto& [id, shown] : {std::pair(reader, "bob:x"), std::pair(admin, "bob:hash")}) {
    identity.Add(id);
    EXPECT_EQ(Read(Op::kGetAcl, "/a"), JuteBytes(2, 16, "digest", shown, 1, "ip", reader.id, port.StatOf("/a")));
  }
}

TEST_F(ZooKeeperTreeReadsTest, WhoAmIListsTheIdsWithoutPasswordHashes) {
  identity.Add({"ip", "fd00::1"});
  identity.Authenticate("digest", "bob:secret");
  EXPECT_EQ(Read(Op::kWhoAmI, ""), JuteBytes(2, "ip", "fd00::1", "digest", "bob"));
}

TEST_F(ZooKeeperTreeReadsTest, GetAllChildrenNumberCountsAllDescendants) {
  for (const auto& [path, count] : {std::pair("/a", 2), std::pair("/", 7), std::pair("", 8)})
    EXPECT_EQ(Read(Op::kGetAllChildrenNumber, path), JuteBytes(count)) << path;
  EXPECT_EQ(Read(Op::kGetAllChildrenNumber, "/secret"), "error -102");
}

TEST_F(ZooKeeperTreeReadsTest, GetEphemeralsListsOnlyTheSessionsOwnZnodesWithThePrefix) {
  client.Exchange(CreateFrame("/b", "", 1) + CreateFrame("/bb", "", 1) + CreateFrame("/c", "", 1));
  TestClient(port).Exchange(CreateFrame("/b2", "", 1));
  EXPECT_EQ(Read(Op::kGetEphemerals, "/b"), JuteBytes(2, "/b", "/bb"));
  for (const std::string& all : {JuteBytes(kNull), JuteBytes(" "), JuteBytes(" / ")})
    EXPECT_EQ(Run(Op::kGetEphemerals, all), JuteBytes(4, "/a/e", "/b", "/bb", "/c"));
}

TEST_F(ZooKeeperTreeReadsTest, FilteredListSelectsChildrenByLifetimeAndCountsOmittedOnesAsWork) {
  const std::string request = JuteBytes("/a", false);
  EXPECT_EQ(Run(Op::kFilteredList, request + '\0'), JuteBytes(2, "e", "p", port.StatOf("/a")));
  EXPECT_EQ(Run(Op::kFilteredList, request + '\1'), JuteBytes(1, "p", port.StatOf("/a")));
  EXPECT_EQ(Run(Op::kFilteredList, request + '\2'), JuteBytes(1, "e", port.StatOf("/a")));
  EXPECT_GT(work, written.size());
  EXPECT_EQ(Run(Op::kFilteredList, request + '\3'), "error -8");
}

TEST_F(ZooKeeperTreeReadsTest, MultiReadAnswersEachPartSeparatelyAndSetsNoWatch) {
  EXPECT_EQ(MultiRead(Repeat(2, MultiPart(Op::kGetChildren, "/a", true) + MultiPart(Op::kGetData, "/none", true) +
                                    MultiPart(Op::kGetData, "/a", true))),
            MultiBody(Repeat(2, MultiPart(Op::kGetChildren, 2, "e", "p") + JuteBytes(-1, false, -101, -101) +
                                    MultiPart(Op::kGetData, "value", port.StatOf("/a")))));
  EXPECT_EQ(TakeWatches(), "|");
}

TEST_F(ZooKeeperTreeReadsTest, MultiReadAcceptsClickHousesPartsOnlyIfEnabled) {
  for (const Op op : {Op::kExists, Op::kGetChildren2, Op::kFilteredList}) {
    const std::string body = op == Op::kFilteredList ? JuteBytes("/a", false) + '\1' : JuteBytes("/a", false);
    const std::string response = Run(op, body);
    options.clickhouse_operations = false;
    EXPECT_EQ(MultiRead(MultiPart(op) + body), "error -5");
    options.clickhouse_operations = true;
    EXPECT_EQ(MultiRead(MultiPart(op) + body), MultiBody(MultiPart(op) + response));
  }
  EXPECT_EQ(MultiRead(MultiPart(Op::kGetAcl, "/a")), "error -5");
}

TEST_F(ZooKeeperTreeReadsTest, ReadingTheFeatureFlagsSelectsClickHousesEncodingOfFailedParts) {
  const std::string flags = JuteBytes("/keeper/feature_flags", false), part = MultiPart(Op::kGetData, "/none", false);
  EXPECT_EQ(Run(Op::kGetData, flags), "error -101");
  options.clickhouse_operations = true;
  EXPECT_FALSE(IsLongRead(context, Op::kGetData, flags));
  EXPECT_EQ(MultiRead(part), MultiBody(JuteBytes(-1, false, -101, -101)));
  EXPECT_EQ(Run(Op::kGetData, flags), JuteBytes("\xf8", coord::ZnodeStat{.data_length = 1}));
  EXPECT_EQ(MultiRead(part), MultiBody(JuteBytes(Op::kGetData, false, -101)));
}

TEST_F(ZooKeeperTreeReadsTest, AddWatchWithAnInvalidPathOrModeSetsNoWatch) {
  for (const std::string& body : {JuteBytes("/a", -1), JuteBytes("/a", 2), JuteBytes("/a"), JuteBytes(kNull, 0)})
    EXPECT_EQ(Run(Op::kAddWatch, body), "error -5");
  EXPECT_FALSE(IsLongRead(context, Op::kAddWatch, JuteBytes("/a", 0)));
  EXPECT_EQ(TakeWatches(), "|");
}

TEST_F(ZooKeeperTreeReadsTest, RemoveWatchesRemovesOnlyTheModesOfItsType) {
  const std::array left = {"/a:7|/a:3", "/a:7|/a:2", "/a:6|/a:3", "|", "/a:5|/a:1", "/a:3|/a:3", "/a:7|/a:3"};
  for (int type = 0; type <= 6; ++type) {
    for (const Op op : {Op::kGetData, Op::kGetChildren}) Read(op, "/a", true);
    for (const int mode : {0, 1}) EXPECT_EQ(Read(Op::kAddWatch, "/a", mode), JuteBytes(Code::kOk));
    EXPECT_EQ(Read(Op::kRemoveWatches, "/a", type), type == 0 || type == 6 ? "error -5" : "");
    EXPECT_EQ(TakeWatches(), left.at(static_cast<std::size_t>(type))) << type;
  }
}

TEST_F(ZooKeeperTreeReadsTest, SetWatches2RestoresPersistentWatchesUnlessItIsTruncated) {
  std::vector<coord::ZnodeEvent> missed;
  const std::string truncated = JuteBytes(Revision{0}, 0, 1, "/n", 0, 1, "/p");
  EXPECT_EQ(RestoreWatches(context, Op::kSetWatches2, truncated, &missed), Code::kMarshalling);
  EXPECT_EQ(TakeWatches(), "|");
  EXPECT_EQ(RestoreWatches(context, Op::kSetWatches2, truncated + JuteBytes(1, "/r"), &missed), Code::kOk);
  EXPECT_EQ(TakeWatches(), "/n:1/p:2/r:4|/p:2");
  EXPECT_EQ(ResponseCodes(client.Exchange(RequestFrame(Op::kSetWatches2, Revision{0}, 1, "/a", 0, 0, 0, 0))),
            "event 0 ");
}

TEST_F(ZooKeeperTreeReadsTest, ResponseAboveEightKibibytesWaitsAndSetsNoWatch) {
  may_be_long = false;
  for (const bool is_long : {false, true}) {
    // The length and the stat take 72 bytes.
    client.Exchange(RequestFrame(Op::kSetData, "/a", std::string(8'192 - 72 + (is_long ? 1 : 0), 'v'), -1));
    EXPECT_EQ(IsLongRead(context, Op::kGetData, JuteBytes("/a", true)), is_long);
    EXPECT_EQ(Read(Op::kGetData, "/a", true) == "waits", is_long);
    EXPECT_EQ(TakeWatches(), is_long ? "|" : "/a:1|");
  }
}

TEST_F(ZooKeeperTreeReadsTest, LongReadThatMustWaitStopsEarly) {
  coord::Acl acl = {{31, {"world", "anyone"}}};
  for (char letter = 'a'; letter <= 't'; ++letter) {
    const std::string name(1'000, letter);
    client.Exchange(CreateFrame("/a/" + name, "", 1));
    acl.push_back({1, {"digest", name + ":hash"}});
  }
  client.Exchange(RequestFrame(Op::kCreate, "/b", std::string(20'000, 'v'), acl, 0) +
                  CreateFrame("/b/" + std::string(7'000, 'c')));
  const std::vector<std::pair<Op, std::string>> reads = {
      {Op::kGetData, JuteBytes("/b", false)},
      {Op::kGetAcl, JuteBytes("/b")},
      {Op::kGetChildren, JuteBytes("/a", false)},
      {Op::kGetChildren2, JuteBytes("/a", false)},
      {Op::kFilteredList, JuteBytes("/a", false) + '\2'},
      {Op::kGetEphemerals, JuteBytes("/a")},
      {Op::kMultiRead, MultiBody(Repeat(2, MultiPart(Op::kGetChildren, "/b", false)))},
      {Op::kMultiRead, MultiBody(Repeat(1'000, MultiPart(Op::kGetData, "/none", false)))},
  };
  may_be_long = false;
  for (const auto& [op, body] : reads) {
    SCOPED_TRACE(static_cast<int>(op));
    EXPECT_TRUE(IsLongRead(context, op, body));
    EXPECT_EQ(Run(op, body), "waits");
    EXPECT_LT(written.size(), kShortResponseBytes + 1'100);
  }
}

TEST_F(ZooKeeperTreeReadsTest, LongMultiReadIsAllocatedOnceOrRefusedBeforeAnythingIsWritten) {
  const std::string parts =
      Repeat(100, MultiPart(Op::kGetData, "/a", false) + MultiPart(Op::kGetChildren, "/a", false));
  options.response_bytes_max = MultiRead(parts).size() - 1;
  EXPECT_LT(written.capacity(), written.size() + 32);
  EXPECT_EQ(MultiRead(parts), "error -5");
  EXPECT_EQ(written, "");
}

}  // namespace
}  // namespace quorate::frontend::zookeeper
