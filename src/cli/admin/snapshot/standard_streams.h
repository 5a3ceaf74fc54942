// Passes snapshots through standard input and standard output. The functions block and are not thread-safe.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "base/result.h"

namespace quorate::cli {

inline constexpr std::string_view kStandardStream = "-";  // The file name that selects standard input or output.

// Fails if standard output is a terminal. Otherwise makes a closed pipe an error of WriteToStdout instead of a signal.
Status PrepareStdout();
Status WriteToStdout(std::string_view bytes);
// Lets `write_file` create a file in a private directory below `scratch`, and copies that file to standard output.
Status SpoolToStdout(const std::string& scratch, const std::function<Status(const std::string& path)>& write_file);

// Returns a path from which standard input can be read repeatedly. Unless the input is a regular file, it is first
// copied to a file below `scratch`. That file has no name, so it disappears however the process ends.
Result<std::string> SpoolStdin(const std::string& scratch);
// Returns `status` with each mention of SpoolStdin's `path` replaced by "standard input".
Status NameStdinIn(const Status& status, const std::string& path);

}  // namespace quorate::cli
