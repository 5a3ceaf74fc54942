// SetUpLog configures the level, format and destinations of the process's log messages. A server calls it once, before
// it starts any other work. By default, messages of level info and above go to standard error.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/log.h"
#include "base/result.h"

namespace quorate {

inline constexpr std::string_view kJournalOutput = "systemd/journal";  // The same name as in etcd.

// When a log file would exceed `bytes_max`, it is renamed to NAME-TIME.EXTENSION, as etcd does.
struct LogRotation {
  std::uint64_t bytes_max = 0;     // Zero disables rotation.
  std::uint64_t files_max = 0;     // Limits the renamed files. Zero keeps all.
  std::uint64_t age_days_max = 0;  // Likewise.
};

struct LogSetup {
  LogLevel level = LogLevel::kInfo;
  // Each output is "stderr", "stdout", kJournalOutput or a file path. Files are appended to, and SIGHUP reopens them to
  // support log rotation. If there is no file output, SIGHUP terminates the process as usual.
  std::vector<std::string> outputs{"stderr"};
  bool json = false;  // If true, each log line is a JSON object in etcd's format.
  std::string journal_socket = "/run/systemd/journal/socket";
  LogRotation rotation = {};
};

// If an output cannot be opened, returns INVALID_ARGUMENT with its name and keeps the previous configuration.
// From then on, an output that blocks delays no caller for long (base/log_sinks.h).
Status SetUpLog(const LogSetup& setup);
// Waits up to two seconds for the lines that a slow output has not taken yet. It also runs when the process exits.
void FlushLog();
LogLevel CurrentLogLevel();

// One output of the log, for crash reports, which cannot use the logger.
struct LogDescriptor {
  enum Format : std::uint8_t { kText, kJson, kJournal };
  int fd = -1;
  Format format = kText;
};
// Returns the outputs that SetUpLog has opened. A signal handler may call this.
std::span<const LogDescriptor> LogDescriptors();

}  // namespace quorate
