// Parses the flags for clusters that span sites: --zone, --role and --max-staleness. Any thread.
#pragma once

#include "node/config/config.h"

namespace quorate::server {

Status SetSiteSettings(const ServeFlags& flags, ServeConfig* config);

}  // namespace quorate::server
