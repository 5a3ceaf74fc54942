// Tests the increment of a key: the values that it accepts, and what it shares with a put.
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "coord/lock/locks_testing.h"

namespace quorate::coord {
namespace {

class IncrementTest : public LockFixture {
 protected:
  IncrementTest() { Apply(RaiseFeatureLevel{kIncrementLevel, {}}); }
};

TEST_F(IncrementTest, AddsToDecimalIntegersAndChangesNothingElse) {
  struct Case {
    std::optional<std::string> before;
    std::int64_t by;
    std::optional<std::int64_t> after;  // Unset if the increment is refused.
  };
  const std::vector<Case> cases{{std::nullopt, 1, 1},
                                {std::nullopt, INT64_MIN, INT64_MIN},
                                {"41", 1, 42},
                                {"3", -5, -2},
                                {"-1", 1, 0},
                                {"7", 0, 7},
                                {"007", 1, 8},
                                {" 5\r\n", 1, 6},
                                {"9223372036854775806", 1, INT64_MAX},
                                {"9223372036854775807", 1, std::nullopt},
                                {"-9223372036854775808", -1, std::nullopt},
                                {"9223372036854775808", -1, std::nullopt},
                                {"", 1, std::nullopt},
                                {"1.5", 1, std::nullopt},
                                {"0x10", 1, std::nullopt},
                                {"1 2", 1, std::nullopt},
                                {std::string("1\0", 2), 1, std::nullopt}};
  for (const Case& one : cases) {
    SCOPED_TRACE(one.before.value_or("(none)"));
    m_.Delete("k");
    if (one.before) m_.Put("k", *one.before);
    m_.Reopen();  // The value must then be read from the disk.
    const Revision revision = m_->revision();

    const CommandOutcome outcome = Apply(IncrementRequest{"k", one.by});
    if (one.after) {
      EXPECT_EQ(std::get<IncrementResponse>(outcome.body).value, *one.after);
      EXPECT_EQ(m_.Value("k"), std::to_string(*one.after));
      EXPECT_EQ(m_->revision(), revision + 1);
    } else {
      EXPECT_EQ(outcome.status.code(), StatusCode::kFailedPrecondition);
      EXPECT_EQ(m_->revision(), revision);
    }
  }
}

TEST_F(IncrementTest, KeyKeepsItsLease) {
  m_.Put("k", "1", /*lease=*/1);
  Apply(IncrementRequest{"k", 1});
  EXPECT_EQ(m_.Value("k"), "2");
  Apply(LeaseRevokeRequest{1});
  EXPECT_EQ(m_.Value("k"), "(none)");
}

TEST_F(IncrementTest, GuardedKeyNeedsTheToken) {
  Apply(AddGuard{"l", "g/"});
  Envelope fenced;
  fenced.fences = {{0, "l", Acquire("l", 1).token}};
  EXPECT_EQ(Refusal(IncrementRequest{"g/k", 1}), Reason::kFenced);
  EXPECT_TRUE(Apply(IncrementRequest{"g/k", 1}, fenced).status.ok());
  EXPECT_EQ(m_.Value("g/k"), "1");
}

TEST_F(IncrementTest, NeedsPermissionToReadAndToWrite) {
  Apply(AddRole{"r"});
  Apply(GrantPermission{"r", {Permission::Type::kRead, "read", ""}});
  Apply(GrantPermission{"r", {Permission::Type::kWrite, "write", ""}});
  Apply(GrantPermission{"r", {Permission::Type::kReadWrite, "both", ""}});
  for (const std::string name : {"root", "ann"}) {
    Apply(AddUser{name, "hash", false});
    Apply(GrantRole{name, name == "root" ? name : "r"});
  }
  Apply(AuthEnable{});

  user_ = "ann";
  EXPECT_EQ(Refusal(IncrementRequest{"read", 1}), Reason::kPermissionDenied);
  EXPECT_EQ(Refusal(IncrementRequest{"write", 1}), Reason::kPermissionDenied);
  EXPECT_TRUE(Apply(IncrementRequest{"both", 1}).status.ok());
}

}  // namespace
}  // namespace quorate::coord
