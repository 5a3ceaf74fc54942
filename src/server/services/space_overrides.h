// Converts coord::SpaceOverrides from and to the fields of a SpaceRequest, and validates a space's own CA. The
// functions may be called from any thread.
#pragma once

#include "base/result.h"
#include "coord/space/types.h"
#include "node/config/config.h"
#include "quorate/spaces.pb.h"

namespace quorate::server {

// Changes the settings that `request` has. Of `trusted_ca`, only the certificates are kept.
Status ApplyOverrides(const v1::SpaceRequest& request, coord::SpaceOverrides& overrides);
// Sets only the fields of the settings that the space has.
void DescribeOverrides(const coord::SpaceOverrides& overrides, v1::SpaceRequest* settings);

// Returns an error if this node could not confine the CA in `request` to one space: it has no TLS for clients, or its
// own CA files trust the CA already. Reads those files.
Status CheckSpaceCa(const ServeConfig& config, const v1::SpaceRequest& request);

}  // namespace quorate::server
