// Converts the values of --fence and --force-write to request metadata. Not thread-safe.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "client/etcd_client.h"

namespace quorate::cli {

struct FenceArguments {
  std::vector<std::string> tokens;  // Each is TOKEN or LOCK=TOKEN.
  std::string force_reason;
  std::string author;
};

// Appends the tokens, or the reason and author of a forced write, to `options->metadata`. Fails if a token is not a
// positive integer.
Status AddFenceMetadata(const FenceArguments& arguments, client::ClientOptions* options);

// Returns for example "ann@host", the default for lock owners and for the author of audit records.
std::string UserAtHost();

}  // namespace quorate::cli
