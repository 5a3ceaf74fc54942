// StatusJson: what a member says of itself to its status page, as one JSON object. 64-bit ids are strings.
//
// Called by Admin for each GET of /status.json. Thread rule: the reactor's thread.
#pragma once

#include <cstdint>
#include <string>

#include "host/group_backend.h"
#include "node/config/config.h"
#include "server/databases/recovery_report.h"
#include "server/health/pulse.h"
#include "server/metrics/meter.h"
#include "server/reactors/reactors.h"
#include "server/spaces/overview.h"

namespace quorate::server {

struct StatusSources {
  const ServeConfig& config;
  host::GroupBackend& backend;
  Meter& meter;
  const health::Pulse& pulse;
  RecoveryReport& recovery;
  spaces::Overview& overview;
  std::uint64_t began_ns = 0;  // monotonic, of the process
};

std::string StatusJson(const StatusSources& sources, const Reactors& reactors, std::uint64_t now_ns);

}  // namespace quorate::server
