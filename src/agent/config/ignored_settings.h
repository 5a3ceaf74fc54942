// Explains the settings of Consul that have no effect in Quorate. Any thread.
#pragma once

#include <string>
#include <vector>

#include "agent/config/merged_settings.h"

namespace quorate::cli::consul {

// Adds a warning for each unread setting whose absence a user could notice, and one warning for all the others, which
// tune mechanisms that Quorate does not have.
void WarnOfIgnoredSettings(const MergedSettings& settings, std::vector<std::string>* warnings);

}  // namespace quorate::cli::consul
