// Registers the flags that the commands for a running cluster share. Not thread-safe.
#pragma once

#include <string>

#include "toolkit/connection.h"

namespace CLI {
class App;
}

namespace quorate::cli {

// The environment variable that may say what a flag does not: QUORATE_NAME, or ETCDCTL_NAME where only that is set.
std::string Variable(const std::string& name);

// Registers the flags for TLS and for a user: --cacert and so on, --dest-cacert when `of` is "dest-". If `of` is
// empty, the flags for TLS also read their QUORATE_* variables.
void AddSecurityOptions(CLI::App& command, const std::string& of, ConnectionArguments* arguments);
// Makes the command's --cacert, --cert and --key read their environment variables, and registers --profile.
void UseTlsVariables(CLI::App& command);
// Registers --space, or --dest-space when `of` is "dest-".
void AddSpaceOption(CLI::App& command, const std::string& of, ConnectionArguments* arguments);
// Registers --endpoints, those flags and --json, and --timeout with its default.
void AddEndpointOptions(CLI::App& command, ConnectionArguments* arguments);
void AddConnectionOptions(CLI::App& command, ConnectionArguments* arguments);
// Registers only --timeout and --json, for a command that names its servers in another way.
void AddTimeoutAndJsonOptions(CLI::App& command, ConnectionArguments* arguments);
// Registers --data-dir, which calls UseAdminSocket. Call it after AddEndpointOptions or AddConnectionOptions.
void AddDataDirOption(CLI::App& command, ConnectionArguments* arguments);
// Registers -w and --hex.
void AddOutputOptions(CLI::App& command, ConnectionArguments* arguments);
// Registers --fence and --force-write, for the commands that write keys.
void AddFenceOptions(CLI::App& command, FenceArguments* arguments);

// The type name of an option that holds a time or a number of revisions. The server parses such a value.
inline constexpr char kRetentionType[] = "RETENTION";
inline constexpr char kMomentType[] = "WHEN";  // The same for a point in time.

// Returns true if `user`, which is NAME or NAME:PASSWORD, names somebody other than root.
bool IsOrdinaryUser(const std::string& user);
bool IsRootsCertificate(const std::string& path);

}  // namespace quorate::cli
