// Expands the address templates of HashiCorp's go-sockaddr, such as {{ GetInterfaceIP "eth0" }}. It supports pipelines
// of that library's functions, but not the variables and control structures of Go templates. Any thread.
#pragma once

#include <string>
#include <string_view>

#include "agent/config/interfaces.h"
#include "base/result.h"

namespace quorate::cli::consul {

// Text outside the double braces is copied. An INVALID_ARGUMENT error names what is not supported.
Result<std::string> ExpandAddressTemplate(std::string_view text, const InterfaceAddresses& interfaces);

}  // namespace quorate::cli::consul
