// Helpers for the etcdctl commands that contact a server. They create a client from the flags and environment
// variables, and print responses and errors in the format that --write-out selects. Not thread-safe.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "cli/etcd_compat/etcdctl/errors.h"
#include "cli/etcd_compat/etcdctl/program.h"
#include "toolkit/output.h"

namespace quorate::cli::etcdctl {

// Reads the flags and the ETCDCTL_ variables into `call.connection`, and prompts for a password if one is needed.
// Returns 0, or prints an error and returns the exit status.
int ReadConnectionFlags(Invocation& call);

// A timeout for watches and keep-alives, which must resume after an outage of any length.
inline constexpr double kNoTimeoutSeconds = 1e6;
// Creates a client and returns the exit status of `run`, or reports why no client could be created. A positive
// `timeout_seconds` overrides --command-timeout.
int WithClient(Invocation& call, const std::function<int(client::EtcdClient& client)>& run, double timeout_seconds = 0);

// Prints the error in etcdctl's wording and returns `exit`. An authentication failure returns kExitBadConnection.
int ReportRpcError(const Status& status, int exit = kExitError, const std::string& error_prefix = {});
int FailUnsupportedFormat(const std::string& format);

// Prints the response in the selected format, using `print_simple` for the simple format, and returns the exit status.
// An error goes to ReportRpcError with `exit` and `error_prefix`.
template <class Response, class SimplePrinter>
int PrintResponse(const Invocation& call, const Result<Response>& response, SimplePrinter print_simple,
                  int exit = kExitError, const std::string& error_prefix = {}) {
  if (!response.ok()) return ReportRpcError(response.status(), exit, error_prefix);
  const std::string& format = call.connection.write_out;
  if (format == "table") return FailUnsupportedFormat(format);
  if (!PrintMessage(*response, call.connection)) print_simple(*response);
  return 0;
}

// Prints a table with ASCII borders, centered upper-case headings and right-aligned cells.
void PrintTable(std::vector<std::string> header, const std::vector<std::vector<std::string>>& rows);

}  // namespace quorate::cli::etcdctl
