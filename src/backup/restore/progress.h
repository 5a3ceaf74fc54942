// ProgressDisplay and ProgressStep show the progress of a long backup or restore on standard error.
//
// A command creates one ProgressDisplay. The code that it calls marks each long loop with a ProgressStep, which does
// nothing if its thread has no display. A quick command prints nothing. On a terminal, one line is updated in place and
// erased when its step ends, so other output may follow. Elsewhere, a plain line is printed every few seconds.
//
// Not thread-safe. Steps must not be nested.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

namespace quorate::server {

class ProgressDisplay {
 public:
  ProgressDisplay();
  ~ProgressDisplay();
  ProgressDisplay(const ProgressDisplay&) = delete;
  ProgressDisplay& operator=(const ProgressDisplay&) = delete;

 private:
  friend class ProgressStep;

  const bool on_terminal_;
  const std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();
  std::chrono::steady_clock::time_point next_line_;
};

class ProgressStep {
 public:
  // `activity` is text such as "Checking space eu". A `total_bytes` of 0 means that the total is unknown.
  explicit ProgressStep(std::string activity, std::uint64_t total_bytes = 0);
  ~ProgressStep();
  ProgressStep(const ProgressStep&) = delete;
  ProgressStep& operator=(const ProgressStep&) = delete;

  // Adds finished work, and prints a line if one is due. A loop that only waits passes 0.
  void Advance(std::uint64_t bytes);
  void set_remaining_bytes(std::uint64_t bytes) { total_bytes_ = done_bytes_ + bytes; }

 private:
  const std::string activity_;
  std::uint64_t total_bytes_;
  std::uint64_t done_bytes_ = 0;
  bool line_visible_ = false;
};

}  // namespace quorate::server
