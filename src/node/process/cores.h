// How many cores this process may use, and how many reactors suit them.
//
// Called by server/node.cc at the start. Thread rule: plain functions.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

namespace quorate::server {

// The least quota of the process's control group and those above it (v1 and v2), in cores, rounded; nothing: it has
// none. /proc and /sys are looked for below `root`.
std::optional<std::size_t> QuotaCores(const std::string& root = "");
// By affinity and quota; at least one.
std::size_t UsableCores();
// Beside the home reactor.
std::size_t WorkerThreadsFor(std::size_t cores);

}  // namespace quorate::server
