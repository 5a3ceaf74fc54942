#include "cli/bench/cas_keys.h"

#include <gtest/gtest.h>

#include <string>

namespace quorate::cli {
namespace {

std::string CasResponse(bool succeeded, Revision revision) {
  etcdserverpb::TxnResponse response;
  response.set_succeeded(succeeded);
  response.mutable_header()->set_revision(revision);
  if (!succeeded) response.add_responses()->mutable_response_range()->add_kvs()->set_mod_revision(revision);
  return response.SerializeAsString();
}

Revision ComparedRevision(CasKeys& keys, std::uint64_t key) {
  etcdserverpb::TxnRequest request;
  EXPECT_TRUE(request.ParseFromString(keys.Encode(key, "name", 1)));
  EXPECT_EQ(request.success(0).request_put().value().size(), 100u);
  return request.compare(0).mod_revision();
}

TEST(CasKeysTest, KeyIsNotTakenAgainBeforeItIsReleased) {
  CasKeys keys(2, 100);
  keys.Release(0);
  keys.Release(1);
  const std::uint64_t first = keys.Take(0);
  EXPECT_NE(keys.Take(0), first);
  keys.Release(first);
  EXPECT_EQ(keys.Take(7), first);
}

TEST(CasKeysTest, NextWriteComparesTheRevisionOfTheLastResponse) {
  CasKeys keys(1, 100);
  keys.SetRevision(0, 5);
  EXPECT_EQ(ComparedRevision(keys, 0), 5);
  EXPECT_EQ(keys.Check(0, CasResponse(true, 6), 5), "");
  EXPECT_EQ(ComparedRevision(keys, 0), 6);
  EXPECT_EQ(keys.Check(0, CasResponse(true, 6), 6), "revision not above an earlier one");
}

TEST(CasKeysTest, FailedCompareIsWrongUnlessAnEarlierWriteHadAnUnknownOutcome) {
  CasKeys keys(1, 100);
  EXPECT_EQ(keys.Check(0, CasResponse(false, 8), 5), "compare failed");
  keys.MarkUncertain(0);
  EXPECT_EQ(keys.Check(0, CasResponse(false, 9), 5), "");
  EXPECT_EQ(ComparedRevision(keys, 0), 9);
}

}  // namespace
}  // namespace quorate::cli
