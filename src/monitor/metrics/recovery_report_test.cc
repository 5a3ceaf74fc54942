#include "monitor/metrics/recovery_report.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "coord/machine_test_util.h"
#include "txn/sql/ledger.h"
#include "txn/sql/names.h"

namespace quorate::server {
namespace {

TEST(RecoveryReportTest, DatabaseIsNamedIfNoRecoveryRunsOrItHoldsAnUnknownBranch) {
  coord::MachineHarness store;
  const auto find_database = [&] {
    std::string found = "(no result)";
    FindRecoveryProblem(store.machine(), "eu",
                        [&](const std::string& problem) { found = problem.substr(0, problem.find(':')); });
    store.Settle();
    return found;
  };
  EXPECT_EQ(find_database(), "");

  const txn::BeginCall begin(txn::LedgerIdentity(),
                             {txn::MakeTransactionId(1'000, 1), {"billing", "stock"}, 1'000, 31'000});
  for (const txn::Write& write : begin.next_request().writes) store.Put(write.key, write.value.value());
  EXPECT_EQ(find_database(), "billing");

  store.Put(std::string(txn::kReportKey), "a report");
  EXPECT_EQ(find_database(), "");

  store.Put(
      std::string(txn::kReportKey),
      txn::EncodeReport({"n1", {{.name = "stock", .problem = ""}}, {{txn::MakeTransactionId(1'000, 2), 1, "stock"}}}));
  EXPECT_EQ(find_database(), "stock");
}

}  // namespace
}  // namespace quorate::server
