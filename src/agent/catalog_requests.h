// Functions that turn the agent's entries into requests for the servers, and compare them with the catalog's. They may
// be called on any thread.
//
// A request omits the headers and body of an HTTP check and the command of a script, which the servers do not need.
#pragma once

#include <string>
#include <vector>

#include "coord/consul/records.h"
#include "frontend/consul/output.h"

namespace quorate::cli::consul {

struct CatalogRequest {
  std::string path, body;  // The path is relative to /v1/.
};

void WriteServiceWithoutName(frontend::consul::Output& out, const coord::consul::Service& service);

CatalogRequest MakeServiceRegistration(const coord::consul::Service& service,
                                       const std::vector<coord::consul::Check>& checks);
CatalogRequest MakeCheckRegistration(const coord::consul::Check& check);
CatalogRequest MakeForeignCheckRegistration(coord::consul::Check check, const std::string& node);

// These return true if registering `local` would not change `in_catalog`.
bool IsSameService(const coord::consul::Service& local, const coord::consul::Service& in_catalog);
bool IsSameCheck(const coord::consul::Check& local, const coord::consul::Check& in_catalog);

}  // namespace quorate::cli::consul
