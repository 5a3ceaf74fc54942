// Helpers for the bodies of commands. They create the client, and print responses and errors in the manner of the
// program that was called. Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "cli/etcd_commands/command.h"
#include "toolkit/json.h"
#include "toolkit/output.h"

namespace quorate::cli::etcdctl {

// etcdctl's exit statuses. Those of `quorate` are in toolkit/connection.h.
inline constexpr int kExitError = 1;
inline constexpr int kExitBadConnection = 2;
inline constexpr int kExitInvalidInput = 3;
inline constexpr int kExitBadFeature = 4;
inline constexpr int kExitInterrupted = 5;
inline constexpr int kExitBadArguments = 128;

// These two are for etcdctl alone. They print "Error: ..." to standard error, and return `exit`. For an authentication
// failure, ReportRpcError returns kExitBadConnection.
int ReportError(int exit, const std::string& reason);
int ReportRpcError(const Status& status, int exit = kExitError, const std::string& error_prefix = {});

// These print an error of either program, and return its exit status. `exit` and `error_prefix` apply to etcdctl.
int FailUsage(const Invocation& call, const std::string& reason, int exit = kExitBadArguments);
// etcdctl's exit status is kExitBadFeature for UNIMPLEMENTED, and kExitInvalidInput for OUT_OF_RANGE.
int FailUsage(const Invocation& call, const Status& status);
int FailUnsupportedFormat(const Invocation& call);
int FailRequest(const Invocation& call, const Status& status, int exit = kExitError,
                const std::string& error_prefix = {});

// Completes `call.connection`, which may prompt for a password. Returns 0, or prints an error and returns the exit
// status. A body checks its arguments first, because etcdctl reports their errors first.
int PrepareConnection(Invocation& call);
// Calls PrepareConnection, creates a client, and returns the exit status of `run`.
int WithClient(Invocation& call, const std::function<int(client::EtcdClient& client)>& run);

// etcdctl's timeout for watches and keep-alives, which must resume after an outage of any length.
inline constexpr double kNoTimeoutSeconds = 1e6;

// Prints the whole message if --write-out asks for that, and otherwise calls `print`. Returns the exit status. An error
// goes to FailRequest.
template <class Response, class Printer>
int PrintResponse(const Invocation& call, const Result<Response>& response, Printer print, int exit = kExitError,
                  const std::string& error_prefix = {}) {
  if (!response.ok()) return FailRequest(call, response.status(), exit, error_prefix);
  if (call.as_etcdctl && call.connection.write_out == "table") return FailUnsupportedFormat(call);
  if (!PrintMessage(*response, call.connection)) print(*response);
  return 0;
}

// Prints `json` if --json is set, and otherwise `text`.
void PrintResult(const Invocation& call, const JsonObject& json, const std::string& text);
// Flushes standard output first, so that the lines keep their order on a terminal.
void PrintErrorLine(const std::string& text);

// Prints a table with ASCII borders, centered upper-case headings and right-aligned cells.
void PrintTable(std::vector<std::string> header, const std::vector<std::vector<std::string>>& rows);
// Returns one line of `-w fields`.
std::string FieldLine(const std::string& name, const std::string& value);
// Formats a size with decimal units, for example "20 kB".
std::string SizeText(std::uint64_t bytes);

}  // namespace quorate::cli::etcdctl
