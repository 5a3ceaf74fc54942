// Tests that a backup pins a replica only if the replica has all acknowledged writes.
#include "server/services/backup_pins.h"

#include <gtest/gtest.h>

#include "spaces/cluster_testing.h"

namespace quorate::server {
namespace {

using BackupPinsTest = spaces::ClusterTest;

TEST_F(BackupPinsTest, ReplicaThatMissedAWriteIsNotPinnedUntilItReachesItsLeader) {
  BackupPins pins(*node(3).manager);
  v1::BackupPart part;
  part.set_name("a");
  part.set_space_id(a_.value);
  part.set_pin(1);

  Disconnect(3, {1, 2});
  ASSERT_EQ(Put(1, a_, "key", "acknowledged"), "ok");
  EXPECT_EQ(Call(pins, &BackupPins::Pin, part).code(), StatusCode::kAborted);

  Connect(3, 1);
  Connect(3, 2);
  EXPECT_EQ(spaces::TextOf(Call(pins, &BackupPins::Pin, part)), "ok");
}

}  // namespace
}  // namespace quorate::server
