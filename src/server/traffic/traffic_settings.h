// TrafficSettings implements the calls of quorate.v1.Traffic that set rate limits and the log level. It stores the
// limits in the system group, and passes them from there to this node's AdmissionQueue. The frontend has authorized
// each call.
//
// Runs on the main thread.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "requests/admission_queue.h"
#include "server/services/node_call_dispatcher.h"
#include "spaces/manager/space_manager.h"

namespace quorate::server {

class TrafficSettings {
 public:
  TrafficSettings(NodeCallDispatcher& calls, const std::string& member_name, spaces::SpaceManager& manager,
                  requests::AdmissionQueue& queue);

  void Tick();  // Call about every 100 ms.

 private:
  std::string EncodeLimits(const std::string& space) const;

  spaces::SpaceManager& manager_;
  requests::AdmissionQueue& queue_;
  std::pair<std::uint64_t, std::uint64_t> table_read_at_;  // The table's change count, and the policy's version.
};

}  // namespace quorate::server
