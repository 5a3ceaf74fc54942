// Asks a space for the id of its history. The id is random, and changes when the space is restored, recovered or
// founded again. Revisions of different histories have nothing to do with each other. The function blocks.
#pragma once

#include <cstdint>
#include <optional>

#include "base/result.h"
#include "client/etcd_client.h"
#include "undo/options.h"

namespace quorate::cli::undo {

// Returns zero for etcd, and below feature level 13. Returns nullopt if the caller may not watch the key of `options`.
Result<std::optional<std::uint64_t>> ReadHistoryId(client::EtcdClient& client, const Options& options);

}  // namespace quorate::cli::undo
