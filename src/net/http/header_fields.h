// Helpers for HTTP/1.1 headers whose value is a list, such as "Connection: keep-alive, Upgrade" (RFC 9110, section
// 5.6.1). Internal to net/.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "net/http/http_server.h"

namespace quorate::net {

std::string_view TrimWhitespace(std::string_view text);  // Removes spaces and tabs at both ends.
std::string LowerCase(std::string_view text);            // Converts only ASCII letters.

// Returns the non-empty elements of all headers with the given name, in lower case.
std::vector<std::string> ListElements(const HttpHeaders& headers, std::string_view lower_case_name);
bool HasElement(const HttpHeaders& headers, std::string_view lower_case_name, std::string_view lower_case_element);

// Returns true if a browser made the request for a page that does not come from https://`host`.
bool IsCrossOrigin(const HttpHeaders& headers, std::string_view host);

}  // namespace quorate::net
