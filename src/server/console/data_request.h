// DataRequest is a console request for znodes or Consul's data whose caller has been admitted. Only a node with a
// replica of the space can answer it, so it may travel to another node.
#pragma once

#include <functional>
#include <string>

#include "base/result.h"

namespace quorate::server::console {

struct DataRequest {
  std::string route;  // The path after /console/api/.
  std::string body;   // JSON.
  std::string peer;   // The caller's address, as HOST:PORT.
  bool root = false;  // The caller is root of the space, so the protocol's ACLs do not apply.
  std::string user = {};
};

using JsonCallback = std::function<void(Result<std::string> json)>;

}  // namespace quorate::server::console
