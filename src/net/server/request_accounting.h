// Fills in the parts of a request's description that HTTP provides. Runs on the connection's thread.
#pragma once

#include "base/result.h"
#include "net/http/http_server.h"
#include "requests/request.h"

namespace quorate::net {

void DescribeHttpRequest(const HttpRequest& http, requests::Request* request);
StatusCode OutcomeOfHttpStatus(int status);

}  // namespace quorate::net
