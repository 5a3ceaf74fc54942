// Renewals: reports of TTL checks that say what was said before. While a check's time is far from over, such a report
// is answered at once and logged a moment later, with all others in one command.
//
// Owned by Api. Thread rule: the group's executor thread. If this member dies in that moment the report is lost, as
// with a Consul agent; the check then has the time of the report before. Sessions are never renewed this way.
#pragma once

#include <set>
#include <string>
#include <utility>

#include "frontend/consul/group.h"

namespace quorate::frontend::consul {

class Renewals {
 public:
  explicit Renewals(Group& group) : group_(group) {}

  bool Add(const Check& check);  // false: it cannot wait

 private:
  void SendSoon();
  void Send();

  Group& group_;
  std::set<std::pair<std::string, std::string>> waiting_;  // node and id
  bool busy_ = false;
};

}  // namespace quorate::frontend::consul
