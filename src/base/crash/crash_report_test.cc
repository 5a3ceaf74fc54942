#include "base/crash/crash_report.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <stdexcept>
#include <string>
#include <thread>

#include "base/check.h"

namespace quorate {
namespace {

struct CrashOutcome {
  int signal = 0;
  std::string report;
};

// Runs `crash` in a child process. The pipe closes only when the reporter has finished too.
CrashOutcome RunUntilCrash(void (*crash)()) {
  std::array<int, 2> pipe{};
  CHECK(::pipe(pipe.data()) == 0);
  const pid_t child = ::fork();
  if (child == 0) {
    ::dup2(pipe[1], STDERR_FILENO);
    std::signal(SIGSEGV, SIG_DFL);  // Removes a sanitizer's handler.
    EnableCrashReports("program 1.2.3");
    crash();
    ::_exit(0);
  }
  ::close(pipe[1]);

  CrashOutcome outcome;
  for (char c = 0; ::read(pipe[0], &c, 1) == 1;) outcome.report += c;
  ::close(pipe[0]);
  int status = 0;
  ::waitpid(child, &status, 0);
  if (WIFSIGNALED(status)) outcome.signal = WTERMSIG(status);
  return outcome;
}

[[gnu::noinline]] void FailCheckWithKey() {
  CHECK(::getpid() == 0) << "key \"a\nb\"";
}

[[gnu::noinline]] void ThrowUncaught() {
  throw std::runtime_error("out of range");
}

[[gnu::noinline]] int OverflowStack(int depth) {  // NOLINT(misc-no-recursion)
  // With small frames, ThreadSanitizer's own record of the calls would overflow before the stack does.
  std::array<volatile int, 256> frame{};
  frame[0] = depth;
  return depth < 0 ? 0 : OverflowStack(depth + 1) + frame[0];
}

TEST(CrashReportTest, FailedCheckIsReportedOnOneLineWithVersionAndStack) {
  const CrashOutcome outcome = RunUntilCrash(FailCheckWithKey);
  EXPECT_EQ(outcome.signal, SIGABRT);
  EXPECT_THAT(outcome.report, testing::HasSubstr("program 1.2.3 crashed: SIGABRT"));
  EXPECT_THAT(outcome.report, testing::ContainsRegex("CHECK failed: .* key .*a\\?b"));
  EXPECT_THAT(outcome.report, testing::HasSubstr("FailCheckWithKey"));
}

TEST(CrashReportTest, UncaughtExceptionOfAThreadIsReportedWithItsMessageAndOrigin) {
  const CrashOutcome outcome = RunUntilCrash([] { std::thread(ThrowUncaught).join(); });
  EXPECT_EQ(outcome.signal, SIGABRT);
  EXPECT_THAT(outcome.report, testing::HasSubstr("uncaught exception: out of range"));
  EXPECT_THAT(outcome.report, testing::HasSubstr("ThrowUncaught"));
}

TEST(CrashReportTest, StackOverflowIsReported) {
  const CrashOutcome outcome = RunUntilCrash([] {
    std::thread([] {
      ReportStackOverflowsOfThisThread();
      OverflowStack(0);
    }).join();
  });
  EXPECT_EQ(outcome.signal, SIGSEGV);
  EXPECT_THAT(outcome.report, testing::HasSubstr("crashed: SIGSEGV"));
  EXPECT_THAT(outcome.report, testing::HasSubstr("OverflowStack"));
}

}  // namespace
}  // namespace quorate
