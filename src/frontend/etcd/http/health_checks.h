// HealthChecks: /livez and /readyz as of etcd 3.5.11: a list of named checks each, together or one by one.
//
// Used by HttpEndpoints. Thread rule: the reactor's thread. A probe that kills a process for want of a quorum, or keeps
// a full one from its clients, would do harm: livez asks this member alone, and an alarm for want of space is no matter
// of either.
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "frontend/etcd/common/wiring.h"
#include "net/http/http_server.h"

namespace quorate::frontend::etcd {

class HealthChecks {
 public:
  explicit HealthChecks(const Wiring& wiring) : wiring_(wiring) {}
  static bool IsPath(std::string_view path);
  // False if `path` is none of theirs; else `done` gets the answer.
  bool Handle(std::string_view path, std::string_view query, const std::function<void(net::HttpResponse)>& done);

 private:
  // `barrier`: of the linearizable read.
  net::HttpResponse Report(const std::vector<std::string_view>& checks, const Status& barrier,
                           const std::vector<coord::Alarm>& alarms, bool verbose) const;
  Status Look(std::string_view check, const std::vector<coord::Alarm>& alarms) const;

  const Wiring& wiring_;
};

}  // namespace quorate::frontend::etcd
