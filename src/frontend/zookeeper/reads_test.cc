#include "frontend/zookeeper/reads.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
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

}  // namespace
}  // namespace quorate::frontend::zookeeper
