// CrossSpaceService implements the methods of quorate.v1.Transactions that involve several spaces, on top of
// spaces::TransactionManager. The frontends forward these calls to it (frontend/etcd/transactions/cross_space_calls.h).
//
// Runs on the main thread. Invariants:
// 1. A token is presented to only one space: a part's token to the part's space, the call's token to the call's space.
// 2. A client that is bound to one space learns nothing about other spaces, not even whether they exist.
#pragma once

#include <memory>

#include "server/services/node_call_dispatcher.h"

namespace quorate::coord {
class SpaceProvider;
}
namespace quorate::spaces {
class SpaceManager;
class TransactionManager;
}  // namespace quorate::spaces
namespace quorate::frontend::etcd {
struct Options;
}
namespace quorate::server {
class Exposition;
}

namespace quorate::server {

class CrossSpaceService {
 public:
  // `frontend_options` supplies the request limits and the token type.
  CrossSpaceService(NodeCallDispatcher& calls, spaces::SpaceManager& manager, coord::SpaceProvider& spaces,
                    spaces::TransactionManager& transactions, const frontend::etcd::Options& frontend_options);
  ~CrossSpaceService();

  void AddMetrics(Exposition* out) const;

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace quorate::server
