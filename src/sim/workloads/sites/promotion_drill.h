// PromotionDrill repeatedly promotes a copy of the standby's durable state, as if the first site were lost at that
// moment. It uses the server's code for that (spaces/standby/promotion.h, host/restore_rows.h), and checks the new
// state of each space (`promotion`):
// - No lease or session is left, and no key is locked by a transaction.
// - The first fencing token exceeds every token that the old cluster can have granted.
// - Each transaction of this class has written in all of its spaces, or in none, or is reported. The report says in
//   which spaces it has written. This holds as long as the spaces keep its outcome.
//
// Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "sim/workloads/txn/transaction_driver.h"
#include "spaces/standby/promotion.h"

namespace quorate::sim {

class PromotionDrill {
 public:
  PromotionDrill(std::uint64_t seed, bool runs_transactions, Cluster& cluster)
      : runs_transactions_(runs_transactions), cluster_(cluster), driver_(~seed, /*classic=*/false, cluster) {}

  void Start(const Member& standby);
  void Stop() { stopped_ = true; }

 private:
  using SpacesById = std::map<std::string, std::set<GroupId>>;  // The key is a transaction id.

  void RunTransaction();
  void Promote();
  void CheckSpace(host::OfflineMachine& promoted, SpacesById* written);
  void CheckTransactions(const SpacesById& written, const std::vector<spaces::IncompleteTransaction>& reported);
  Revision HighestRevision(GroupId group) const;
  void Report(const Status& status);

  const bool runs_transactions_;
  Cluster& cluster_;
  cross_space::TransactionDriver driver_;
  const Member* standby_ = nullptr;
  SpacesById participants_;
  bool stopped_ = false;
};

}  // namespace quorate::sim
