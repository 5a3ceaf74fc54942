// Implements `quorate zookeeper status` and `ruok`, which send a four-letter word to the server of a zoo.cfg. They
// print what zkServer.sh prints, and return the exit status. Not thread-safe.
#pragma once

#include <string>

namespace quorate::cli::zookeeper {

int RunServerStatus(const std::string& zoo_cfg);  // Succeeds if the server reports a mode.
int RunRuok(const std::string& zoo_cfg);          // Succeeds if the server runs, even without a quorum.

}  // namespace quorate::cli::zookeeper
