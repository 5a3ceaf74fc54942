// StandbyService implements the calls of quorate.v1.Spaces that describe and promote a standby node. A promotion
// replaces the node's data, so the service only records it and has the node restart. The next start carries it out.
//
// Runs on the main thread.
#pragma once

#include <functional>
#include <optional>

#include "backup/restore/promote.h"
#include "base/lifetime_guard.h"
#include "node/config/config.h"
#include "server/services/node_call_dispatcher.h"
#include "spaces/manager/space_manager.h"

namespace quorate::server {

// What lasts from one start of a node to the next, within a process.
struct PromotionState {
  // Carries out the pending promotion, and logs the result. After a failure the node is still a standby. Blocks.
  void RunPending();

  std::optional<PromoteOptions> pending;
  std::optional<v1::PromotionReport> last;
};

class StandbyService {
 public:
  StandbyService(NodeCallDispatcher& calls, const ServeConfig& config, spaces::SpaceManager& manager,
                 PromotionState& state, std::function<void()> restart);

 private:
  void Describe(const v1::DescribeStandbyRequest& request, const CallReply& reply);
  void StartPromotion(const v1::PromoteStandbyRequest& request, const CallReply& reply);
  Status CheckPromotion(const v1::PromoteStandbyRequest& request) const;
  v1::StandbyStatus MakeStatus(const spaces::Reports& reports) const;
  CommittedIndexes UsableReplicas() const;
  std::string ReachableLeader() const;  // Returns its name, or an empty string.

  const ServeConfig& config_;
  spaces::SpaceManager& manager_;
  spaces::SpaceContext& context_ = manager_.context();
  PromotionState& state_;
  const std::function<void()> restart_;
  LifetimeGuard lifetime_;
};

}  // namespace quorate::server
