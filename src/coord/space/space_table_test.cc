// Tests that a name or a port leads to only one space, and that the rows of spaces survive a restart.
#include "coord/space/space_table.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>

#include "coord/machine_test_util.h"
#include "coord/space/rows.h"

namespace quorate::coord {
namespace {

class SpaceTableTest : public ::testing::Test {
 protected:
  SpaceTableTest() { machine_.Apply(RaiseFeatureLevel{kFeatureLevelMax, {}}); }

  static Space NewSpace(GroupId group, std::string name, std::uint32_t port) {
    Space space;
    space.group = group;
    space.version = 1;
    space.name = std::move(name);
    space.ports = {{SpacePort::Wire::kEtcd, "", port}};
    return space;
  }
  StatusCode Put(const Space& space) { return machine_.Apply(PutSpace{EncodeRow(space)}).status.code(); }

  MachineHarness machine_;
};

TEST_F(SpaceTableTest, SpaceWithTheNameOrPortOfAnotherSpaceIsRefused) {
  ASSERT_EQ(Put(NewSpace(GroupId(2), "shop", 3000)), StatusCode::kOk);

  EXPECT_EQ(Put(NewSpace(GroupId(3), "shop", 3001)), StatusCode::kAlreadyExists);
  EXPECT_EQ(Put(NewSpace(GroupId(4), "mail", 3000)), StatusCode::kAlreadyExists);

  EXPECT_EQ(machine_->spaces().all().size(), 1U);
}

TEST_F(SpaceTableTest, SpaceWithLeaderZonesSurvivesARestart) {
  Space space = NewSpace(GroupId(2), "shop", 3000);
  space.leader_zones = {"east"};
  ASSERT_EQ(Put(space), StatusCode::kOk);

  machine_.Reopen();

  const Space* loaded = machine_->spaces().FindByName("shop");
  ASSERT_NE(loaded, nullptr);
  EXPECT_EQ(loaded->leader_zones, space.leader_zones);
}

}  // namespace
}  // namespace quorate::coord
