// Tests the estimate of how many bytes a command reads. The estimate is used to budget memory for the response.
#include <gtest/gtest.h>

#include <string>

#include "coord/machine_test_util.h"

namespace quorate::coord {
namespace {

TEST(ReadBytesTest, EstimateCountsValuesThatEachCommandReturns) {
  MachineHarness m;
  for (const char* key : {"a", "b", "c"}) m.Put(key, std::string(1'000, 'v'));
  PutRequest put = MachineHarness::MakePut("a", "new");
  DeleteRangeRequest erase{"a", "c", false};
  EXPECT_EQ(m->ReadBytes(CommandBody(put)), 0u);
  EXPECT_EQ(m->ReadBytes(CommandBody(erase)), 0u);
  put.prev_kv = erase.prev_kv = true;
  const std::uint64_t one_key_bytes = m->ReadBytes(CommandBody(put)), two_keys_bytes = m->ReadBytes(CommandBody(erase));
  EXPECT_GE(one_key_bytes, 1'000u);
  EXPECT_EQ(two_keys_bytes, 2 * one_key_bytes);
  TxnRequest txn;
  txn.success = {put, erase};
  EXPECT_EQ(m->ReadBytes(CommandBody(txn)), one_key_bytes + two_keys_bytes);
  EXPECT_EQ(m->ReadBytes(CommandBody(CompactRequest{2})), 0u);
}

}  // namespace
}  // namespace quorate::coord
