// A crash report gives the version, the cause and a stack trace when the process dies of a fatal signal, a failed CHECK
// or an uncaught exception. It goes to standard error and to each output of the log, in that output's format.
//
// The crashing process writes nothing itself. A write to a frozen volume cannot be interrupted, not even by SIGKILL,
// and a process with such a thread keeps its sockets open, so its clients would not fail over. Abseil's handler has
// that problem, and only its symbolizer is used here. The handler forks one reporter for each output, waits for them
// for at most half a second, and dies of the original signal. A reporter first closes all other descriptors, so one
// that hangs holds no socket and no lock.
#pragma once

#include <string_view>

namespace quorate {

// If this variable names a file, crash reports are also appended to it.
inline constexpr char kCrashLogVariable[] = "QUORATE_CRASH_LOG";

// Call this at the start of main. `program` is the name and version for the report. Signals that already have a
// handler, such as a sanitizer's, are left alone.
void EnableCrashReports(std::string_view program);

// Gives the calling thread a separate stack for the handler, without which a stack overflow is not reported.
// EnableCrashReports does that for its own thread.
void ReportStackOverflowsOfThisThread();

}  // namespace quorate
