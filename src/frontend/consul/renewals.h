// Renewals: reports of TTL checks that say what was said before. While a check's time is far from over, such a report
// may wait a few milliseconds, so that many share one command and one sync.
//
// Owned by Api. Thread rule: the group's executor thread. Nobody is answered before that command is committed.
#pragma once

#include <cstddef>
#include <functional>
#include <vector>

#include "frontend/consul/group.h"

namespace quorate::frontend::consul {

class Renewals {
 public:
  using Done = std::function<void(const Status&)>;

  explicit Renewals(Group& group) : group_(group) {}

  bool Add(const Check& check, Done done);  // false: it cannot wait, and `done` is not called

 private:
  void Send();

  Group& group_;
  Operations reports_;
  std::vector<Done> waiting_;
  std::size_t bytes_ = 0;  // of their checks, which the outcome holds whole
  bool busy_ = false;      // Send will be called again
};

}  // namespace quorate::frontend::consul
