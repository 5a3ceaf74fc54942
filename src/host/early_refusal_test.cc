// Tests the requests that a member refuses before it estimates their size or proposes them.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "coord/errors.h"
#include "host/member_testing.h"

namespace quorate::host {
namespace {

// Authentication is enabled. Ann has a role without permissions.
struct MemberWithUsers : TestMember {
  MemberWithUsers() {
    for (const coord::CommandBody& body : std::vector<coord::CommandBody>{
             Put("k", 100), coord::AddUser{"root", "hash"}, coord::GrantRole{"root", "root"},
             coord::AddUser{"ann", "hash"}, coord::AddRole{"writer"}, coord::GrantRole{"ann", "writer"},
             coord::AuthEnable{}}) {
      EXPECT_EQ(ProposeAndWait(body), "ok");
    }
    group.proposals = 0;
  }

  const coord::Credential ann = coord::UserCredential{"ann"};
};

TEST(EarlyRefusalTest, UnauthorizedCommandsDoNotEnterTheLog) {
  MemberWithUsers member;
  const std::vector<coord::CommandBody> commands = {TestMember::Put("k", 1),
                                                    coord::DeleteRangeRequest{"k", {}, false},
                                                    coord::TxnRequest{{}, {}, {TestMember::Put("k", 1)}},
                                                    coord::AcquireLock{.lock = "k", .owner = "o", .session = 1},
                                                    coord::AddGuard{"k", "k"},
                                                    coord::DeleteUser{"ann"}};
  for (const coord::CommandBody& command : commands) {
    EXPECT_EQ(member.ProposeAndWait(command, member.ann), coord::errors::PermissionDenied().message());
  }
  EXPECT_EQ(member.ProposeAndWait(coord::LeaseRenewRequest{1}, coord::Identity()),
            coord::errors::UserNameEmpty().message());
  EXPECT_EQ(member.group.proposals, 0);
}

TEST(EarlyRefusalTest, GrantAppliedBeforeTheReadBarrierAuthorizesTheWrite) {
  MemberWithUsers member;
  member.ProposeAsync(coord::GrantPermission{"writer", {coord::Permission::Type::kWrite, "k", {}}});
  EXPECT_EQ(member.ProposeAndWait(TestMember::Put("k", 1), member.ann), "ok");
}

TEST(EarlyRefusalTest, SizeQueryOfAnUnauthorizedReadReturnsZero) {
  MemberWithUsers member;
  const coord::RangeRequest range{.key = "a", .end = "z"};
  const auto txn = std::make_shared<const coord::CommandBody>(coord::TxnRequest{{}, {range}, {}});
  for (const coord::SizeQuery& query : {coord::SizeQuery{coord::RangeQuery{range, {}}}, coord::SizeQuery{txn}}) {
    std::vector<bool> has_size;
    for (const coord::Credential& credential : {member.ann, coord::Credential(coord::ServerIdentity())}) {
      member.backend.Read({.who = credential}, coord::Query(query), [&](const Result<coord::Answer>& answer) {
        has_size.push_back(std::get<std::uint64_t>(answer->body) > 0);
      });
    }
    EXPECT_EQ(has_size, std::vector({false, true}));
  }
}

TEST(EarlyRefusalTest, TooExpensiveTransactionDoesNotEnterTheLog) {
  MemberWithUsers member;
  coord::TxnRequest txn{{}, {TestMember::Put("k", 1 << 20)}, {}};
  txn.success.insert(txn.success.end(), 100, coord::RangeRequest{.key = "k", .end = {}});
  EXPECT_EQ(member.ProposeAndWait(txn), coord::errors::ReadsTooMuch().message());
  EXPECT_EQ(member.group.proposals, 0);
}

}  // namespace
}  // namespace quorate::host
