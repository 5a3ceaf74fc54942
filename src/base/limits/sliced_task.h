// SlicedTask runs a long function in slices, so that its thread can do other work between them.
//
// Problem: one request can concern a million keys. The loops over those keys lie deep inside ordinary functions, and a
// thread that stays in them for a second serves no other space.
//
// Rule: the function runs on a stack of its own. Each of its long loops calls CountWork, which returns to the caller of
// RunSlice when the slice is used up. Outside a task, CountWork does not suspend, so small requests use the same code.
// Slices are measured in work and not in time, so the simulator can repeat a run.
//
// Any other code may run during a call of CountWork. The owner of a task must keep that code from changing what the
// function holds pointers to, and from seeing a change that is half done.
//
// Not thread-safe, but successive slices may run on different threads.

#pragma once

#include <cstdint>
#include <functional>
#include <memory>

namespace quorate {

inline constexpr std::uint64_t kNsPerWork = 50;  // About.

// What some common steps cost, in the unit of CountWork.
inline constexpr std::uint64_t kVisitWork = 2;       // Looks at one entry of an index or a list.
inline constexpr std::uint64_t kCopyWork = 6;        // Copies, encodes or frees one key.
inline constexpr std::uint64_t kChangeWork = 40;     // Writes or deletes one key.
inline constexpr std::uint64_t kBytesPerWork = 64;   // Copying this many bytes costs one unit.
inline constexpr std::uint64_t kSliceWork = 60'000;  // About 3 ms.

class SlicedTask {
 public:
  // Keeps the calling code from being suspended for as long as this object lives.
  class Uninterrupted {
   public:
    Uninterrupted();
    ~Uninterrupted();
    Uninterrupted(const Uninterrupted&) = delete;
    Uninterrupted& operator=(const Uninterrupted&) = delete;

   private:
    SlicedTask* const task_;
  };

  SlicedTask(std::uint64_t slice_work, std::function<void()> body);
  ~SlicedTask();  // Calls Finish if the body has started.
  SlicedTask(const SlicedTask&) = delete;
  SlicedTask& operator=(const SlicedTask&) = delete;

  bool RunSlice();  // Returns whether the body has returned.
  void Finish();    // Runs the rest of the body in one step.

  std::uint64_t total_work() const { return earlier_work_ + used_work_; }

  static bool IsRunning();  // Whether the caller is inside the body of a task.
  static void CountWork(std::uint64_t work);
  // Ends the slice now, unless the task is being finished. REQUIRES IsRunning().
  static void Suspend();
  // Returns all the work that this thread has counted, also outside tasks.
  static std::uint64_t WorkOfThread();

 private:
  class Stack;

  static void Enter();
  static std::unique_ptr<Stack>& SpareStack();

  const std::uint64_t slice_work_;
  const std::function<void()> body_;
  std::unique_ptr<Stack> stack_;  // Null before the first slice and after the last one.
  std::uint64_t used_work_ = 0;   // In the latest slice.
  std::uint64_t earlier_work_ = 0;
  bool is_finishing_ = false;
  bool is_finished_ = false;
};

}  // namespace quorate
