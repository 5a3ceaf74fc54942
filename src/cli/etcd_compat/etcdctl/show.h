// A command's way to the server and back: the client that the flags and variables ask for, the calls, and the answer
// in the form that --write-out wants. Used by every command that asks a server. Thread rule: one thread.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "cli/common/output.h"
#include "cli/etcd_compat/etcdctl/errors.h"
#include "cli/etcd_compat/etcdctl/program.h"

namespace quorate::cli::etcdctl {

// Reads ETCDCTL_* and the flags into call.connection. 0, or the exit status of a refusal, which has been said.
int ReadConnectionFlags(Invocation& call);

// The exit status of `run`, or of why there is no client. `patience_seconds`: how long a call may take, in place of
// --command-timeout; a watch goes on when a member is back, however long there was none.
inline constexpr double kNoTimeoutSeconds = 1e6;
int WithClient(Invocation& call, const std::function<int(client::EtcdClient& client)>& run, double timeout_seconds = 0);

// What a call ended with; who is not let in at all ends with 2.
int ReportRpcError(const Status& status, int exit = kExitError, const std::string& error_prefix = {});
int FailUnsupportedFormat(const std::string& format);

// The answer is printed by `simple` or as a whole message; a failure with `exit`, behind `failed` if that is not empty.
template <class Response, class SimplePrinter>
int PrintResponse(const Invocation& call, const Result<Response>& response, SimplePrinter print_simple,
                  int exit = kExitError, const std::string& error_prefix = {}) {
  if (!response.ok()) return ReportRpcError(response.status(), exit, error_prefix);
  const std::string& format = call.connection.write_out;
  if (format == "table") return FailUnsupportedFormat(format);
  if (!PrintMessage(*response, call.connection)) print_simple(*response);
  return 0;
}

// In a box, numbers to the right.
void PrintTable(std::vector<std::string> header, const std::vector<std::vector<std::string>>& rows);

}  // namespace quorate::cli::etcdctl
