#include "host/peers/peer_status.h"

#include <gtest/gtest.h>

#include <string>

namespace quorate::host {
namespace {

TEST(PeerStatusTest, DecodesWithLaterFieldsButNotTruncated) {
  const PeerStatus status{
      .sequence = 300,
      .reach = {NodeId(2), NodeId(coord::NodeTag::kMask)},
      .disk = {.degraded = true, .working = false, .needs_file_probe = true, .fault_number = 7, .echo = 9},
      .lacks_memory = false,
      .lacks_disk_space = true};
  Writer out;
  PutPeerStatus(status, out);
  const std::string bytes = std::move(out).Take();

  EXPECT_EQ(DecodePeerStatus(bytes), status);
  EXPECT_EQ(DecodePeerStatus(bytes + "later"), status);
  for (std::size_t size = 0; size < bytes.size(); ++size) EXPECT_FALSE(DecodePeerStatus(bytes.substr(0, size))) << size;
}

}  // namespace
}  // namespace quorate::host
