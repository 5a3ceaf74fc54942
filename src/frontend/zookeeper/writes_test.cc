#include "frontend/zookeeper/writes.h"

#include <gtest/gtest.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "frontend/zookeeper/port_testing.h"

namespace quorate::frontend::zookeeper {
namespace {

struct ZooKeeperWritesTest : testing::Test {
  ZooKeeperWritesTest() { options.ttl_nodes = options.clickhouse_operations = true; }

  // Lists the fields that differ from their defaults.
  static std::string Describe(const coord::ZnodeOp& op) {
    constexpr std::array kTypes{"", "create ", "delete ", "set ", "setAcl ", "check ", "absent ", "ensure ", "purge "};
    constexpr std::array kLifetimes{"", " ephemeral", " container", " ttl"};
    if (op.refusal != Code::kOk) return "refused " + std::to_string(static_cast<int>(op.refusal));
    std::string text = kTypes.at(static_cast<std::size_t>(op.type)) + op.path;
    if (op.null_data) text += " null";
    if (!op.data.empty()) text += "=" + op.data;
    if (op.sequential) text += " sequential";
    text += kLifetimes.at(static_cast<std::size_t>(op.lifetime));
    if (op.limit != 0) text += " " + std::to_string(op.limit);
    if (op.version != coord::kAnyVersion) text += " v" + std::to_string(op.version);
    for (const coord::AclEntry& entry : op.acl) text += " for " + entry.id.id;
    return text;
  }
  // In a multi, each operation is followed by the op type of its result.
  std::string Parse(Op op, const std::string& body) const {
    EXPECT_TRUE(IsWrite(op));
    const std::optional<ParsedWrite> write = ParseWrite(op, body, Identity(options), options);
    if (!write) return "malformed";
    std::string text;
    for (std::size_t i = 0; i < write->command.ops.size(); ++i) {
      text += Describe(write->command.ops[i]);
      if (op == Op::kMulti) text.append(" -> ").append(std::to_string(static_cast<int>(write->multi_ops.at(i)))) += ";";
    }
    return text;
  }
  static std::string CreateBody(int flags) { return JuteBytes("/a", "", coord::Acl(), flags); }
  static std::string TtlBody(int flags, std::int64_t ttl_ms) { return CreateBody(flags) + JuteBytes(ttl_ms); }
  // Returns the code, followed by the body.
  static std::string Encode(Op op, const std::vector<Op>& multi_ops, const coord::ZnodesWritten& written) {
    std::string body;
    JuteWriter out(&body);
    const Code code = EncodeWriteResponse(op, multi_ops, written, &out);
    return JuteBytes(code) + body;
  }

  using Cases = std::vector<std::tuple<Op, std::string, const char*>>;
  static constexpr int kNull = -1;
  Options options;
  const coord::Acl local = {{1, {"ip", "10.0.0.1"}}}, invalid = {{1, {"ip", "host"}}};
};

TEST_F(ZooKeeperWritesTest, ValidRequestBecomesOneOperationAndIsMalformedIfTruncated) {
  const Cases cases = {
      {Op::kCreate, JuteBytes("/a", "x", local, 0), "create /a=x for 10.0.0.1"},
      {Op::kCreate, CreateBody(1), "create /a ephemeral"},
      {Op::kCreate2, CreateBody(2), "create /a sequential"},
      {Op::kCreate2, CreateBody(3), "create /a sequential ephemeral"},
      {Op::kCreate, CreateBody(4), "create /a"},
      {Op::kCreateContainer, CreateBody(4), "create /a container"},
      {Op::kCreateTtl, TtlBody(5, 1), "create /a ttl 1"},
      {Op::kCreateTtl, TtlBody(6, 0xff'ffff'ffff), "create /a sequential ttl 1099511627775"},
      {Op::kCreateIfNotExists, CreateBody(0), "ensure /a"},
      {Op::kSetData, JuteBytes("/a", "x", 3), "set /a=x v3"},
      {Op::kSetData, JuteBytes("/a", kNull, -1), "set /a null"},
      {Op::kSetAcl, JuteBytes("/a", local, 3), "setAcl /a v3 for 10.0.0.1"},
      {Op::kDelete, JuteBytes("/a", 3), "delete /a v3"},
      {Op::kCheck, JuteBytes("/a", 3), "check /a v3"},
      {Op::kCheckNotExists, JuteBytes("/a", 3), "absent /a v3"},
      {Op::kRemoveRecursive, JuteBytes("/a", 30), "purge /a 30"},
  };
  for (const auto& [op, body, expected] : cases) {
    EXPECT_EQ(Parse(op, body), expected);
    EXPECT_EQ(Parse(op, body.substr(0, body.size() - 1)), "malformed") << expected;
  }
}

TEST_F(ZooKeeperWritesTest, InvalidArgumentIsMarkedForRefusalAndTakesPrecedenceOverAnInvalidAcl) {
  const Cases cases = {
      {Op::kCreate, CreateBody(-1), "refused -8"},
      {Op::kCreate, CreateBody(7), "refused -8"},
      {Op::kCreate, CreateBody(5), "refused -8"},
      {Op::kCreateTtl, TtlBody(0, 1), "refused -8"},
      {Op::kCreateTtl, TtlBody(5, 0), "refused -8"},
      {Op::kCreateTtl, TtlBody(5, 0x100'0000'0000), "refused -8"},
      {Op::kCreate, JuteBytes("a", "", invalid, 0), "refused -8"},
      {Op::kCreate, JuteBytes("/a", "", invalid, 0), "refused -114"},
      {Op::kSetAcl, JuteBytes("/a/", invalid, 0), "refused -8"},
      {Op::kSetAcl, JuteBytes("/a", invalid, 0), "refused -114"},
  };
  for (const auto& [op, body, expected] : cases) EXPECT_EQ(Parse(op, body), expected) << testing::PrintToString(body);
}

TEST_F(ZooKeeperWritesTest, NullPathIsMalformedExceptInSetDataSetAclAndCheck) {
  EXPECT_EQ(Parse(Op::kDelete, JuteBytes(kNull, -1)), "malformed");
  EXPECT_EQ(Parse(Op::kSetData, JuteBytes(kNull, "", -1)), "set ");
  EXPECT_EQ(Parse(Op::kSetAcl, JuteBytes(kNull, local, -1)), "refused -8");
  EXPECT_EQ(Parse(Op::kCheck, JuteBytes(kNull, -1)), "check ");
}

TEST_F(ZooKeeperWritesTest, InAMultiTheFlagsDecideTheKindOfCreateAndSetAclIsNotAllowed) {
  const Cases cases = {
      {Op::kCreate, CreateBody(0), "create /a -> 1;"},
      {Op::kCreate2, CreateBody(0), "create /a -> 15;"},
      {Op::kCreate, CreateBody(4), "create /a container -> 15;"},
      {Op::kCreateTtl, TtlBody(5, 9), "create /a ttl 9 -> 15;"},
      {Op::kCreateTtl, TtlBody(0, 9), "create /a -> 1;"},
      {Op::kCreateIfNotExists, CreateBody(0), "ensure /a -> 502;"},
      {Op::kSetAcl, JuteBytes("/a", local, 0), "malformed"},
      {Op::kGetData, JuteBytes("/a", 0), "malformed"},
  };
  for (const auto& [op, body, expected] : cases)
    EXPECT_EQ(Parse(Op::kMulti, MultiBody(MultiPart(op) + body)), expected);
}

TEST_F(ZooKeeperWritesTest, ExtensionsAreRefusedByDefault) {
  options = {};
  EXPECT_EQ(Parse(Op::kCreateTtl, TtlBody(5, 1)), "refused -6");
  EXPECT_EQ(Parse(Op::kMulti, MultiBody(MultiPart(Op::kCheckNotExists, "/a", -1))), "malformed");
  EXPECT_EQ(Parse(Op::kMulti, MultiBody(MultiPart(Op::kCheck, "/a", -1))), "check /a -> 13;");
}

TEST_F(ZooKeeperWritesTest, AclsOfAMultiShareTheRequestSizeLimit) {
  options.request_bytes_max = 19;
  EXPECT_EQ(Parse(Op::kMulti, MultiBody(Repeat(2, MultiPart(Op::kCreate, "/a", "", local, 0)))),
            "create /a for 10.0.0.1 -> 1;refused -114 -> 1;");
}

TEST_F(ZooKeeperWritesTest, ResponseHasThePathAndStatThatItsOpTypeDefines) {
  const coord::ZnodeResult result{"/a", {.czxid = 7}};
  const std::string path = JuteBytes(result.path), stat = JuteBytes(result.stat), both = path + stat;
  const std::vector<std::pair<Op, std::string>> cases = {
      {Op::kCreate, path},    {Op::kCreateIfNotExists, path}, {Op::kCreate2, both}, {Op::kCreateContainer, both},
      {Op::kCreateTtl, both}, {Op::kSetData, stat},           {Op::kSetAcl, stat},  {Op::kDelete, ""}};
  for (const auto& [op, body] : cases) {
    EXPECT_EQ(Encode(op, {}, {{result}}), JuteBytes(Code::kOk) + body) << static_cast<int>(op);
    EXPECT_EQ(Encode(op, {}, {{}, Code::kNoNode}), JuteBytes(Code::kNoNode));
  }
  EXPECT_EQ(Encode(Op::kMulti, {Op::kCreate, Op::kSetData}, {{result, result}}),
            JuteBytes(Code::kOk) + MultiBody(MultiPart(Op::kCreate, "/a") + MultiPart(Op::kSetData, result.stat)));
}

TEST_F(ZooKeeperWritesTest, FailedMultiReportsOkBeforeTheFailureAndNotAttemptedAfterIt) {
  std::string expected = JuteBytes(Code::kOk);
  for (const Code code : {Code::kOk, Code::kNoNode, Code::kNotAttempted}) expected += JuteBytes(-1, false, code, code);
  EXPECT_EQ(Encode(Op::kMulti, std::vector(3, Op::kCreate), {{coord::ZnodeResult()}, Code::kNoNode}),
            MultiBody(expected));
}

}  // namespace
}  // namespace quorate::frontend::zookeeper
