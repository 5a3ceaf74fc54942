// Tests the identity that IdentifyCall finds or writes, and the number of store requests that it needs.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <tuple>

#include "txn/sql/ledger.h"
#include "txn/sql/testing/model_store.h"

namespace quorate::txn {
namespace {

TEST(IdentifyCall, ReadsOnceAndWritesOnceOnlyIfIdentityIsMissingForeignOrFromAnotherCluster) {
  ModelStore store;
  // Returns the number of requests, the ledger's id and the restore revision.
  const auto identify = [&store](std::uint64_t random) {
    IdentifyCall call(random);
    int requests = 1;
    while (requests < 10 && call.OnResponse(store.Run(call.next_request()))) ++requests;
    EXPECT_EQ(call.identity().cluster, store.cluster);
    return std::tuple(requests, call.identity().service, call.identity().restore_revision);
  };
  EXPECT_EQ(identify(0xa), std::tuple(2, "000000000000000a", 0));
  EXPECT_EQ(identify(0xb), std::tuple(1, "000000000000000a", 0));
  StoreTransaction overwrite;
  overwrite.writes = {{std::string(kLedgerPrefix) + "service", "id=foreign"}};
  const Revision overwritten = store.Run(overwrite).revision;
  EXPECT_EQ(identify(0xc), std::tuple(2, "000000000000000c", 0));
  ++store.cluster;
  EXPECT_EQ(identify(0xd), std::tuple(2, "000000000000000c", overwritten + 1));
  EXPECT_EQ(identify(0xe), std::tuple(1, "000000000000000c", overwritten + 1));
}

TEST(IdentifyCall, CreatesANewIdentityIfTheKeyIsDeletedBeforeItsWrite) {
  ModelStore store;
  StoreTransaction other_client;
  other_client.writes = {{std::string(kLedgerPrefix) + "service", "id=foreign"}};
  store.Run(other_client);
  IdentifyCall call(0xa);
  ASSERT_TRUE(call.OnResponse(store.Run(call.next_request())));

  other_client.writes[0].value.reset();
  store.Run(other_client);
  ASSERT_TRUE(call.OnResponse(store.Run(call.next_request())));
  EXPECT_FALSE(call.OnResponse(store.Run(call.next_request())));
  EXPECT_EQ(call.identity().service, "000000000000000a");
}

}  // namespace
}  // namespace quorate::txn
