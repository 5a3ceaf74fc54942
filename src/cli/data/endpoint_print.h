// What a member says about itself, as etcdctl prints it. Shared by `quorate endpoint` and the program called etcdctl.
// Pure functions. `endpoint` is the member's address as it was written.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "etcd/rpc.pb.h"

namespace quorate::cli {

// The cells of etcdctl's table.
std::vector<std::string> StatusRow(const std::string& endpoint, const etcdserverpb::StatusResponse& status);
// Of `-w fields`, without the blank line behind it.
std::string StatusFields(const std::string& endpoint, const etcdserverpb::StatusResponse& status);
std::string FieldLine(const std::string& name, const std::string& value);

// "20 kB", in thousands.
std::string SizeText(std::uint64_t bytes);
std::string Joined(const std::vector<std::string>& parts, const std::string& separator);

}  // namespace quorate::cli
