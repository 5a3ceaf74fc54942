// The headers of HTTP/1.1 whose value is a list: "Connection: keep-alive, Upgrade" (RFC 9110, section 5.6.1). Private
// to net/; plain functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "net/http/http_server.h"

namespace quorate::net {

std::string_view TrimWhitespace(std::string_view text);  // spaces and tabs at both ends
std::string LowerCase(std::string_view text);            // of ASCII

// The elements of all lines of that name, in lower case; empty ones are passed over.
std::vector<std::string> ListElements(const HttpHeaders& headers, std::string_view lower_case_name);
bool HasElement(const HttpHeaders& headers, std::string_view lower_case_name, std::string_view lower_case_element);

}  // namespace quorate::net
