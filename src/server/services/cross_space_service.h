// AcrossService: the methods of quorate.v1.Transactions that reach several spaces, over spaces::Transactions.
//
// Owned by FleetNode; asked by frontends (frontend/etcd/transactions/cross_space_calls.h). Thread rule: the home
// thread. Invariants:
//  1. A token is shown to one space: a part's to that part's, the call's to the call's.
//  2. Who asks at a port of a space learns nothing of another, not even whether there is one.
#pragma once

#include <memory>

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
  // `ports`: what the frontends are made with, for their limits and their kind of tokens.
  CrossSpaceService(spaces::SpaceManager& manager, coord::SpaceProvider& spaces,
                    spaces::TransactionManager& transactions, const frontend::etcd::Options& frontend_options);
  ~CrossSpaceService();

  void AddMetrics(Exposition* out) const;

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace quorate::server
