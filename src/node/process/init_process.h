// What a server owes when it is the first process of a container, where no init is above it.
//
// Called by RunNode before anything else. Does nothing in any other process.
#pragma once

namespace quorate::server {

void SetUpSignalsIfPid1();

}  // namespace quorate::server
