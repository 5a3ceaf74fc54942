// Formats a member's status as etcdctl does. `endpoint` is the member's address as the user wrote it. The functions may
// run on any thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "etcd/rpc.pb.h"

namespace quorate::cli {

// Returns the cells of one row of etcdctl's status table.
std::vector<std::string> StatusRow(const std::string& endpoint, const etcdserverpb::StatusResponse& status);
// Returns the output of `-w fields`, without the trailing blank line.
std::string StatusFields(const std::string& endpoint, const etcdserverpb::StatusResponse& status);
std::string FieldLine(const std::string& name, const std::string& value);

// Formats a size with decimal units, for example "20 kB".
std::string SizeText(std::uint64_t bytes);

}  // namespace quorate::cli
