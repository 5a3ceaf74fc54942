// PromotionDrill repeatedly promotes a copy of the standby's durable state, as if the first site were lost at that
// moment. It uses the server's code for that (spaces/standby/promotion.h, host/restore_rows.h), and checks the new
// state of each space (`promotion`):
// - No lease or session is left, and no key is locked by a transaction.
// - The first fencing token exceeds every token that the old cluster can have granted.
// - It also exceeds the tokens of every earlier promotion, whose cluster is taken to have worked until now. The same
//   holds one disaster later, for a rebuilt site that follows the first promoted cluster and is promoted in turn.
// - No transaction is finished at a revision that the old cluster can have used.
// - Each transaction of this class has written in all of its spaces, or in none, or is reported. The report says in
//   which spaces it has written. This holds as long as the spaces keep its outcome.
//
// Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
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
  struct Position {
    Revision revision = 0;
    std::int64_t wall_ns = 0;
  };
  struct Promotions {
    std::optional<Position> first, last, last_of_rebuilt_site;
  };

  void RunTransaction();
  void Promote();
  // Returns the bump for a state, and checks it against the last promotion of the same cluster, which it replaces.
  Revision ChooseBump(const Position& state, std::optional<Position>* last_promotion);
  void CheckFinishedWrites(host::OfflineMachine& finished, Revision standby_revision);
  void CheckSpace(host::OfflineMachine& promoted, SpacesById* written);
  void CheckTransactions(const SpacesById& written, const std::vector<spaces::IncompleteTransaction>& reported);
  Revision HighestRevision(GroupId group) const;
  void Report(const Status& status);

  const bool runs_transactions_;
  Cluster& cluster_;
  cross_space::TransactionDriver driver_;
  const Member* standby_ = nullptr;
  SpacesById participants_;
  std::map<GroupId, Promotions> promotions_;
  bool stopped_ = false;
};

}  // namespace quorate::sim
