// Parses the gRPC metadata with which any etcd write presents the fencing tokens of locks, or an operator's reason to
// write without them. The gateway and local calls forward this metadata too. Call these functions on the RPC's thread.
#pragma once

#include <array>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "coord/command.h"
#include "net/http/grpc_server.h"

namespace quorate::frontend::etcd {

inline constexpr std::string_view kFenceHeader = "quorate-fence";  // Comma-separated: TOKEN or NAME=TOKEN.
inline constexpr std::string_view kForceHeader = "quorate-force";
inline constexpr std::string_view kForceByHeader = "quorate-force-by";
inline constexpr std::array kFenceMetadata = {kFenceHeader, kForceHeader, kForceByHeader};

// Copies the call's fences and force reason into `envelope`. Malformed metadata is an error, because ignoring it would
// let through a write that was meant to be fenced.
Status ReadFences(const net::ServerCall& call, coord::Envelope* envelope);
Status ParseFences(std::string_view list, std::vector<coord::Fence>* fences);  // `list` is as in kFenceHeader.

}  // namespace quorate::frontend::etcd
