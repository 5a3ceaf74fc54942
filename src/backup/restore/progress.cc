#include "backup/restore/progress.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <utility>

namespace quorate::server {
namespace {

constexpr std::chrono::seconds kFirstProgressDelay(2);
constexpr std::chrono::milliseconds kTerminalProgressInterval(200);
constexpr std::chrono::milliseconds kPlainProgressInterval(5'000);
constexpr const char* kEraseLine = "\r\033[K";

thread_local ProgressDisplay* current_display = nullptr;

std::string DescribeAmount(std::uint64_t done_bytes, std::uint64_t total_bytes) {
  const auto mebibytes = [](std::uint64_t bytes) { return std::to_string((bytes + (1 << 20) - 1) >> 20); };
  if (total_bytes == 0) return done_bytes == 0 ? "" : mebibytes(done_bytes) + " MiB, ";
  return mebibytes(done_bytes) + " of " + mebibytes(std::max(done_bytes, total_bytes)) + " MiB, ";
}

// A line that wraps cannot be erased.
std::string FitToTerminal(const std::string& line) {
  winsize size{};
  return ::ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? line.substr(0, size.ws_col - 1) : line;
}

}  // namespace

ProgressDisplay::ProgressDisplay()
    : on_terminal_(::isatty(STDERR_FILENO) != 0), next_line_(start_ + kFirstProgressDelay) {
  current_display = this;
}

ProgressDisplay::~ProgressDisplay() {
  current_display = nullptr;
}

ProgressStep::ProgressStep(std::string activity, std::uint64_t total_bytes)
    : activity_(std::move(activity)), total_bytes_(total_bytes) {
  Advance(0);
}

ProgressStep::~ProgressStep() {
  if (line_visible_) std::fputs(kEraseLine, stderr);
}

void ProgressStep::Advance(std::uint64_t bytes) {
  done_bytes_ += bytes;
  ProgressDisplay* const display = current_display;
  const auto now = std::chrono::steady_clock::now();
  if (display == nullptr || now < display->next_line_) return;
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(now - display->start_).count();
  const std::string line =
      activity_ + ": " + DescribeAmount(done_bytes_, total_bytes_) + std::to_string(seconds) + " s so far";
  line_visible_ = display->on_terminal_;
  display->next_line_ = now + (display->on_terminal_ ? kTerminalProgressInterval : kPlainProgressInterval);
  std::fputs((display->on_terminal_ ? kEraseLine + FitToTerminal(line) : line + "\n").c_str(), stderr);
}

}  // namespace quorate::server
