// Tests which znodes and sessions remain when an import replays ZooKeeper's log.
#include "backup/zookeeper/image.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace quorate::server::zookeeper_file {
namespace {

using frontend::zookeeper::JuteWriter;
using frontend::zookeeper::Op;
using testing::ElementsAre;

std::string CreateBody(std::string_view path, bool ephemeral = false) {
  std::string body;
  JuteWriter(&body).Buffer(path).Buffer("data").Acl({}).Bool(ephemeral).Int(1);
  return body;
}

std::string IntBody(std::int32_t number) {
  std::string body;
  JuteWriter(&body).Int(number);
  return body;
}

class ImageTest : public testing::Test {
 protected:
  // Starts from a snapshot that has only the root.
  ImageTest() {
    std::string snapshot;
    JuteWriter out(&snapshot);
    out.Count(0).Count(0);                     // No sessions and no ACLs.
    out.Buffer("").Buffer("").Long(-1);        // The root's path, data and ACL.
    out.Long(0).Long(0).Long(0).Long(0);       // Its zxids and times.
    out.Int(0).Int(0).Int(0).Long(0).Long(0);  // Its versions, owner and pzxid.
    out.Buffer("/");
    frontend::zookeeper::JuteReader in(snapshot);
    image_.ReadSnapshot(in);
  }

  bool Apply(Op op, const std::string& body, std::int64_t session = 1) {
    return image_.Apply({.session = session, .zxid = ++zxid_, .op = op, .body = body});
  }
  std::vector<std::string> Paths() const {
    std::vector<std::string> paths;
    paths.reserve(image_.znodes().size());
    for (const auto& [path, node] : image_.znodes()) paths.push_back(path);
    return paths;
  }

  Image image_;
  Revision zxid_ = 0;
};

TEST_F(ImageTest, ClosedSessionLosesOnlyItsOwnEphemeralZnodes) {
  for (const std::int64_t session : {1, 2}) {
    ASSERT_TRUE(Apply(Op::kCreateSession, IntBody(30'000), session));
    ASSERT_TRUE(Apply(Op::kCreate, CreateBody("/ephemeral" + std::to_string(session), true), session));
  }
  ASSERT_TRUE(Apply(Op::kCreate, CreateBody("/lasting")));
  ASSERT_TRUE(Apply(Op::kCloseSession, ""));
  EXPECT_THAT(Paths(), ElementsAre("/", "/ephemeral2", "/lasting"));
  EXPECT_EQ(image_.Sessions().size(), 1u);
}

TEST_F(ImageTest, FailedMultiLeavesNothing) {
  for (const bool fails : {true, false}) {
    std::string multi;
    JuteWriter out(&multi);
    out.Count(2).Int(Op::kCreate).Buffer(CreateBody("/a")).Int(fails ? Op::kError : Op::kCheck).Buffer("");
    ASSERT_TRUE(Apply(Op::kMulti, multi));
    EXPECT_EQ(image_.znodes().contains("/a"), !fails);
  }
}

// A snapshot may already hold the effects of later transactions, which the log then repeats.
TEST_F(ImageTest, RepeatedCreateDropsTheChildrenButNotTheSiblings) {
  for (const char* path : {"/a", "/a/child", "/a-b", "/a0", "/a"}) ASSERT_TRUE(Apply(Op::kCreate, CreateBody(path)));
  EXPECT_THAT(Paths(), ElementsAre("/", "/a", "/a-b", "/a0"));
}

TEST_F(ImageTest, ZnodeWhoseParentIsGoneIsDropped) {
  ASSERT_TRUE(Apply(Op::kCreate, CreateBody("/gone/child")));
  EXPECT_THAT(Paths(), ElementsAre("/"));
  EXPECT_TRUE(image_.Finalize().ok());
}

TEST_F(ImageTest, UnknownOrTruncatedTransactionIsRefused) {
  EXPECT_FALSE(Apply(Op::kWhoAmI, ""));
  const std::string body = CreateBody("/a");
  EXPECT_FALSE(Apply(Op::kCreate, body.substr(0, body.size() - 1)));
}

}  // namespace
}  // namespace quorate::server::zookeeper_file
