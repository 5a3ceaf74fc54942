// After a fatal signal, the heap may be corrupt and any lock may be held. So the handler and the reporters neither
// allocate nor lock.
#include "base/crash/crash_report.h"

#include <absl/debugging/symbolize.h>
#include <fcntl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include <unwind.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <memory>
#include <span>
#include <string>

#include "base/check_hook.h"
#include "base/log_setup.h"

// The linker defines these at the start of the program and at the end of its code.
extern "C" const char __executable_start, etext;  // NOLINT(bugprone-reserved-identifier,readability-identifier-naming)

namespace quorate {
namespace {

struct FatalSignal {
  int number;
  const char* name;
};
constexpr std::array<FatalSignal, 7> kFatalSignals{{{SIGSEGV, "SIGSEGV"},
                                                    {SIGBUS, "SIGBUS"},
                                                    {SIGILL, "SIGILL"},
                                                    {SIGFPE, "SIGFPE"},
                                                    {SIGABRT, "SIGABRT"},
                                                    {SIGTRAP, "SIGTRAP"},
                                                    {SIGSYS, "SIGSYS"}}};

constexpr std::chrono::milliseconds kReporterWaitMax(500);
constexpr unsigned kReporterSecondsMax = 10;
constexpr std::size_t kFramesMax = 64;
constexpr std::size_t kReportLineBytesMax = 2048;
constexpr std::size_t kSignalStackBytes = 128 << 10;

using ReportText = std::array<char, kReportLineBytesMax>;

ReportText reported_program;
const char* crash_log_path = nullptr;
std::atomic<bool> crashing = false;
thread_local const char* abort_reason = nullptr;  // Why this thread calls abort.

// Returns the current time as the log prints it. gmtime_r would take a lock.
std::array<char, 96> ReportTime() {
  const auto now = std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now());
  const auto midnight = std::chrono::floor<std::chrono::days>(now);
  const std::chrono::year_month_day date(midnight);
  const std::chrono::hh_mm_ss time(now - midnight);

  std::array<char, 96> text{};
  std::snprintf(text.data(), text.size(), "%04d-%02u-%02uT%02d:%02d:%02d.%03dZ", static_cast<int>(date.year()),
                static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()),
                static_cast<int>(time.hours().count()), static_cast<int>(time.minutes().count()),
                static_cast<int>(time.seconds().count()), static_cast<int>(time.subseconds().count()));
  return text;
}

// Writes `pieces` as one line of the log. A long line is cut.
void WriteReportLine(LogDescriptor output, std::initializer_list<std::string_view> pieces) {
  // The text of a CHECK may hold a client's key, which must not end the line or the JSON string.
  ReportText text{};
  std::size_t size = 0;
  for (const std::string_view piece : pieces) {
    for (const char c : piece) {
      if (size + 2 >= text.size()) break;
      if (output.format == LogDescriptor::kJson && (c == '"' || c == '\\')) text[size++] = '\\';
      const bool printable = c >= ' ' && c <= '~';
      text[size++] = printable ? c : '?';
    }
  }

  std::array<char, 2 * kReportLineBytesMax> line{};
  int length = 0;
  if (output.format == LogDescriptor::kJournal) {
    length =
        std::snprintf(line.data(), line.size(), "SYSLOG_IDENTIFIER=quorate\nPRIORITY=2\nMESSAGE=%s\n", text.data());
  } else if (output.format == LogDescriptor::kJson) {
    // Not the level "fatal", on which the start script of Bitnami's image deletes the member's data.
    length = std::snprintf(line.data(), line.size(), "{\"level\":\"panic\",\"ts\":\"%s\",\"msg\":\"%s\"}\n",
                           ReportTime().data(), text.data());
  } else {
    length = std::snprintf(line.data(), line.size(), "%s F %s\n", ReportTime().data(), text.data());
  }
  [[maybe_unused]] const ssize_t written = ::write(output.fd, line.data(), static_cast<std::size_t>(length));
}

struct StackTrace {
  std::array<std::uintptr_t, kFramesMax> addresses{};
  std::size_t size = 0;
};

_Unwind_Reason_Code AddStackFrame(_Unwind_Context* frame, void* argument) {
  StackTrace& trace = *static_cast<StackTrace*>(argument);
  int interrupted = 0;
  const std::uintptr_t address = _Unwind_GetIPInfo(frame, &interrupted);
  const bool in_handler = trace.size == 0 && interrupted == 0;
  if (in_handler || address == 0) return _URC_NO_REASON;

  // A return address may already belong to the next function.
  trace.addresses[trace.size++] = interrupted != 0 ? address : address - 1;
  return trace.size < kFramesMax ? _URC_NO_REASON : _URC_END_OF_STACK;
}

// The program is loaded at a random address, so its frames are given as offsets, which addr2line can look up.
std::array<char, 24> FormatCodeAddress(std::uintptr_t address) {
  const auto start = reinterpret_cast<std::uintptr_t>(&__executable_start);
  const bool in_program = address >= start && address < reinterpret_cast<std::uintptr_t>(&etext);
  std::array<char, 24> text{};
  std::snprintf(text.data(), text.size(), " %s0x%zx", in_program ? "+" : "", in_program ? address - start : address);
  return text;
}

void WriteStackTrace(LogDescriptor output) {
  // The unwind tables also cover libraries that have no frame pointers, such as libc and RocksDB.
  StackTrace trace;
  _Unwind_Backtrace(AddStackFrame, &trace);
  const std::span addresses(trace.addresses.data(), trace.size);

  // Finding a name takes milliseconds, and a busy container may end before the last. So all addresses come first.
  ReportText list{};
  std::size_t size = 0;
  for (const std::uintptr_t address : addresses)
    size += std::string_view(FormatCodeAddress(address).data()).copy(&list[size], list.size() - 1 - size);
  WriteReportLine(output, {"stack:", list.data()});

  for (const std::uintptr_t address : addresses) {
    ReportText function{};
    // NOLINTNEXTLINE(performance-no-int-to-ptr): The unwinder gives addresses as integers.
    const bool named = absl::Symbolize(reinterpret_cast<const void*>(address), function.data(), kReportLineBytesMax);
    WriteReportLine(output, {"  at", FormatCodeAddress(address).data(), " ", named ? function.data() : "(unknown)"});
  }
}

// A negative descriptor stands for the file that kCrashLogVariable names.
void WriteCrashReport(LogDescriptor output, const char* cause) {
  if (output.fd < 0) output.fd = ::open(crash_log_path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);
  WriteReportLine(output, {reported_program.data(), " crashed: ", cause});
  if (abort_reason != nullptr) WriteReportLine(output, {abort_reason});
  WriteStackTrace(output);
  WriteReportLine(output, {"to report this crash, see docs/guide/troubleshoot.md"});
}

void ExitAfter(unsigned seconds) {
  std::signal(SIGALRM, [](int) { ::_exit(128 + SIGABRT); });
  sigset_t alarm_only;
  ::sigemptyset(&alarm_only);
  ::sigaddset(&alarm_only, SIGALRM);
  ::pthread_sigmask(SIG_UNBLOCK, &alarm_only, nullptr);
  ::alarm(seconds);
}

void StartReporter(LogDescriptor output, const char* cause) {
  // fork would run the allocator's hooks, which take locks. Without an exit signal among the flags, the child is a
  // "clone" child, so AwaitReporters can tell it from the process's other children.
  const auto child = ::syscall(SYS_clone, 0L, 0L, 0L, 0L, 0L);
  if (child > 0) return;
  if (child < 0) {  // Memory or processes have run out. A report is worth the small risk of a frozen volume.
    ExitAfter(1);
    WriteCrashReport(output, cause);
    return;
  }

  if (output.fd >= 0) {
    ::dup2(output.fd, 0);
    output.fd = 0;
  }
  ::closefrom(1);
  ExitAfter(kReporterSecondsMax);
  WriteCrashReport(output, cause);
  ::_exit(0);
}

// A container or a systemd unit ends with its main process, which would cut the reports short.
void AwaitReporters() {
  const auto deadline = std::chrono::steady_clock::now() + kReporterWaitMax;
  while (::waitpid(-1, nullptr, static_cast<int>(WNOHANG | __WCLONE)) >= 0) {
    if (std::chrono::steady_clock::now() >= deadline) return;
    const timespec millisecond{0, 1'000'000};
    ::nanosleep(&millisecond, nullptr);
  }
}

void OnFatalSignal(int number, siginfo_t* info, void* /*context*/) {
  // If several threads crash, the first one reports and ends the process.
  while (crashing.exchange(true)) ::pause();

  const char* const name = std::ranges::find(kFatalSignals, number, &FatalSignal::number)->name;
  const bool from_kernel = info->si_code > 0;
  std::array<char, 128> cause{};
  if (from_kernel) {
    std::snprintf(cause.data(), cause.size(), "%s in process %d, at address %p", name, ::getpid(), info->si_addr);
  } else if (info->si_pid != ::getpid()) {
    std::snprintf(cause.data(), cause.size(), "%s in process %d, sent by process %d", name, ::getpid(), info->si_pid);
  } else {
    std::snprintf(cause.data(), cause.size(), "%s in process %d", name, ::getpid());
  }

  if (crash_log_path != nullptr) StartReporter({-1, LogDescriptor::kText}, cause.data());
  const std::span<const LogDescriptor> outputs = LogDescriptors();
  for (const LogDescriptor output : outputs) StartReporter(output, cause.data());
  if (std::ranges::count(outputs, STDERR_FILENO, &LogDescriptor::fd) == 0)
    StartReporter({STDERR_FILENO, LogDescriptor::kText}, cause.data());
  AwaitReporters();

  // The signal is delivered when the handler returns. The kernel drops it for PID 1, but a faulting instruction then
  // runs again, and that does end the process with a core dump.
  std::signal(number, SIG_DFL);
  const bool faults_again = from_kernel && number != SIGTRAP && number != SIGSYS;
  if (::getpid() == 1 && !faults_again) ::_exit(128 + number);
  ::raise(number);
}

// The default handler would write to standard error from the crashing process.
[[noreturn]] void OnTerminate() {
  ReportText reason{};
  abort_reason = "std::terminate was called";
  try {
    if (std::current_exception() != nullptr) throw;
  } catch (const std::exception& error) {
    std::snprintf(reason.data(), reason.size(), "uncaught exception: %s", error.what());
    abort_reason = reason.data();
  } catch (...) {
    abort_reason = "uncaught exception of an unknown type";
  }
  std::abort();
}

// SignalStack is the alternate signal stack of one thread. Its pages cost no memory until a handler uses them.
class SignalStack {
 public:
  SignalStack() {
    const stack_t stack{.ss_sp = memory_.get(), .ss_flags = 0, .ss_size = kSignalStackBytes};
    ::sigaltstack(&stack, &previous_);
  }
  ~SignalStack() { ::sigaltstack(&previous_, nullptr); }

 private:
  using Memory = std::array<char, kSignalStackBytes>;
  const std::unique_ptr<Memory> memory_ = std::make_unique_for_overwrite<Memory>();
  stack_t previous_{};
};

}  // namespace

void EnableCrashReports(std::string_view program) {
  program.copy(reported_program.data(), reported_program.size() - 1);
  crash_log_path = std::getenv(kCrashLogVariable);
  ReportStackOverflowsOfThisThread();
  std::set_terminate(OnTerminate);

  struct sigaction action {};
  action.sa_sigaction = OnFatalSignal;
  action.sa_flags = SA_SIGINFO | SA_ONSTACK;
  ::sigfillset(&action.sa_mask);
  for (const FatalSignal& fatal : kFatalSignals) {
    struct sigaction current {};
    ::sigaction(fatal.number, nullptr, &current);
    if (current.sa_handler != SIG_DFL) continue;
    ::sigaction(fatal.number, &action, nullptr);
    if (fatal.number == SIGABRT) SetCheckFailurePrinter([](const char* text) { abort_reason = text; });
  }
}

void ReportStackOverflowsOfThisThread() {
  thread_local const SignalStack stack;
}

}  // namespace quorate
