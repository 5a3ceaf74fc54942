// Reads and prints a range of keys in pages, so that its size is limited neither by memory nor by the largest
// response. All pages are read at the revision of the first. Not thread-safe.
#pragma once

#include <functional>

#include "cli/data/kv_print.h"
#include "etcd/rpc.pb.h"
#include "toolkit/connection.h"

namespace quorate::cli::etcdctl {

using RangeReader = std::function<Result<etcdserverpb::RangeResponse>(const etcdserverpb::RangeRequest&)>;

// Returns false for a single key, and for a request with which the server would read the whole range for each page.
bool CanReadInPages(const etcdserverpb::RangeRequest& request);

// Prints what one response to `request` would print. If a later page fails, as after a compaction, the output so far
// is incomplete. REQUIRES: CanReadInPages(request).
Status PrintInPages(const RangeReader& read, etcdserverpb::RangeRequest request, const ConnectionArguments& connection,
                    const PrintStyle& style);

}  // namespace quorate::cli::etcdctl
