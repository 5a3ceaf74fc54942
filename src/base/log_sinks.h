// These functions create the log sinks for files and the systemd journal. Call them before starting other threads. Any
// thread may then write to the sinks.
#pragma once

#include <spdlog/sinks/sink.h>

#include <string>

#include "base/log_setup.h"
#include "base/result.h"

namespace quorate {

// Returns a sink that appends each line to the file with a single write. SIGHUP reopens the path.
Result<spdlog::sink_ptr> OpenLogFile(const std::string& path, const LogRotation& rotation);

// Returns a sink that uses the journal's native protocol, which preserves the log level.
Result<spdlog::sink_ptr> OpenJournal(const std::string& socket);

}  // namespace quorate
