// The metadata by which any of etcd's writes shows tokens of locks, or an operator's reason to write without.
//
// Read when a call proposes (unary_call.h); handed on by the gateway and by local calls. Thread rule: that of the call.
#pragma once

#include <array>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "coord/command.h"
#include "net/http/grpc_server.h"

namespace quorate::frontend::etcd {

inline constexpr std::string_view kFenceHeader = "quorate-fence";  // TOKEN or NAME=TOKEN, with commas between
inline constexpr std::string_view kForceHeader = "quorate-force";
inline constexpr std::string_view kForceByHeader = "quorate-force-by";
inline constexpr std::array kFenceMetadata = {kFenceHeader, kForceHeader, kForceByHeader};

// What cannot be read is refused: passed over, it would let a write through that was meant to be fenced.
Status ReadFences(const net::ServerCall& call, coord::Envelope* envelope);
Status ParseFences(std::string_view list, std::vector<coord::Fence>* fences);  // as kFenceName has them

}  // namespace quorate::frontend::etcd
