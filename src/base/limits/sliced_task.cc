#include "base/limits/sliced_task.h"

#include <sys/mman.h>
#include <ucontext.h>

#include <cstddef>
#include <utility>

#include "base/check.h"

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#endif
#ifdef __SANITIZE_THREAD__
#include <sanitizer/tsan_interface.h>
#endif

// clang lacks gnu::noipa. Its builds do not need it: they are unoptimized, or fuzzers that run tasks on one thread.
#ifdef __clang__
#pragma clang diagnostic ignored "-Wunknown-attributes"
#endif

namespace quorate {
namespace {

constexpr std::size_t kTaskStackBytes = 2 << 20;    // Only the pages that are used take memory.
constexpr std::size_t kStackGuardBytes = 64 << 10;  // At least a page on every architecture.

// A function that may be suspended must not use these afterwards, because it may have changed threads. For the same
// reason, such a function is never inlined: the compiler may keep the address of a thread's variable.
thread_local SlicedTask* running_task = nullptr;
thread_local std::uint64_t work_of_thread = 0;

}  // namespace

// A stack, and the switches to it and from it. The sanitizers must be told of each switch.
class SlicedTask::Stack {
 public:
  Stack()
      : memory_(::mmap(nullptr, kTaskStackBytes, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK | MAP_NORESERVE, -1, 0)) {
    CHECK(memory_ != MAP_FAILED) << "there is no memory for a stack";
    CHECK(::mprotect(memory_, kStackGuardBytes, PROT_NONE) == 0);

    CHECK(::getcontext(&own_context_) == 0);
    own_context_.uc_stack = {.ss_sp = memory_, .ss_flags = 0, .ss_size = kTaskStackBytes};
    ::makecontext(&own_context_, &SlicedTask::Enter, 0);  // NOLINT(*-vararg)
  }

  ~Stack() {
#ifdef __SANITIZE_THREAD__
    __tsan_destroy_fiber(own_fiber_);
#endif
#ifdef __SANITIZE_ADDRESS__
    __asan_unpoison_memory_region(memory_, kTaskStackBytes);
#endif
    ::munmap(memory_, kTaskStackBytes);
  }

  Stack(const Stack&) = delete;
  Stack& operator=(const Stack&) = delete;

  void SwitchIn() {
#ifdef __SANITIZE_THREAD__
    caller_fiber_ = __tsan_get_current_fiber();
    __tsan_switch_to_fiber(own_fiber_, 0);
#endif
#ifdef __SANITIZE_ADDRESS__
    void* fake_stack = nullptr;
    __sanitizer_start_switch_fiber(&fake_stack, memory_, kTaskStackBytes);
#endif
    Switch(&caller_context_, &own_context_);
#ifdef __SANITIZE_ADDRESS__
    __sanitizer_finish_switch_fiber(fake_stack, nullptr, nullptr);
#endif
  }

  void SwitchOut() {
#ifdef __SANITIZE_THREAD__
    __tsan_switch_to_fiber(caller_fiber_, 0);
#endif
#ifdef __SANITIZE_ADDRESS__
    __sanitizer_start_switch_fiber(&own_fake_stack_, caller_stack_, caller_stack_bytes_);
#endif
    Switch(&own_context_, &caller_context_);
    OnSwitchedIn();
  }

  void OnSwitchedIn() {  // NOLINT(readability-convert-member-functions-to-static)
#ifdef __SANITIZE_ADDRESS__
    __sanitizer_finish_switch_fiber(own_fake_stack_, &caller_stack_, &caller_stack_bytes_);
#endif
  }

 private:
  // swapcontext would also restore the signal mask of the thread that ran the previous slice, and AddressSanitizer
  // warns of it.
  [[gnu::noipa, gnu::no_sanitize_thread]] static void Switch(ucontext_t* from, ucontext_t* to) {
    volatile bool has_returned = false;
    ::getcontext(from);
    if (has_returned) return;

    has_returned = true;
    to->uc_sigmask = from->uc_sigmask;
    ::setcontext(to);
  }

  void* const memory_;
  ucontext_t own_context_{};
  ucontext_t caller_context_{};
#ifdef __SANITIZE_THREAD__
  void* const own_fiber_ = __tsan_create_fiber(0);
  void* caller_fiber_ = nullptr;
#endif
#ifdef __SANITIZE_ADDRESS__
  void* own_fake_stack_ = nullptr;
  const void* caller_stack_ = nullptr;
  std::size_t caller_stack_bytes_ = 0;
#endif
};

SlicedTask::Uninterrupted::Uninterrupted() : task_(std::exchange(running_task, nullptr)) {}

SlicedTask::Uninterrupted::~Uninterrupted() {
  running_task = task_;
}

SlicedTask::SlicedTask(std::uint64_t slice_work, std::function<void()> body)
    : slice_work_(slice_work), body_(std::move(body)) {}

SlicedTask::~SlicedTask() {
  if (stack_ != nullptr) Finish();
}

// Most tasks end within their first slice, so each thread keeps one stack for the next task.
[[gnu::noipa]] std::unique_ptr<SlicedTask::Stack>& SlicedTask::SpareStack() {
  thread_local std::unique_ptr<Stack> spare;
  return spare;
}

// Runs the bodies of all tasks that get this stack, one after the other.
void SlicedTask::Enter() {
  static constexpr auto kRunningTask = [] [[gnu::noipa]] () { return running_task; };
  Stack& stack = *kRunningTask()->stack_;
  stack.OnSwitchedIn();
  for (;;) {
    SlicedTask& task = *kRunningTask();
    task.body_();
    task.is_finished_ = true;
    stack.SwitchOut();
  }
}

bool SlicedTask::RunSlice() {
  if (is_finished_) return true;
  if (stack_ == nullptr) stack_ = SpareStack() != nullptr ? std::move(SpareStack()) : std::make_unique<Stack>();

  earlier_work_ += std::exchange(used_work_, 0);
  SlicedTask* const outer_task = std::exchange(running_task, this);
  stack_->SwitchIn();
  running_task = outer_task;

  if (is_finished_) SpareStack() = std::move(stack_);
  return is_finished_;
}

void SlicedTask::Finish() {
  is_finishing_ = true;
  CHECK(RunSlice());
}

[[gnu::noipa]] bool SlicedTask::IsRunning() {
  return running_task != nullptr;
}

[[gnu::noipa]] void SlicedTask::CountWork(std::uint64_t work) {
  work_of_thread += work;
  SlicedTask* const task = running_task;
  if (task == nullptr) return;

  task->used_work_ += work;
  if (task->used_work_ >= task->slice_work_) Suspend();
}

[[gnu::noipa]] void SlicedTask::Suspend() {
  SlicedTask* const task = running_task;
  CHECK(task != nullptr);
  if (!task->is_finishing_) task->stack_->SwitchOut();
}

std::uint64_t SlicedTask::WorkOfThread() {
  return work_of_thread;
}

}  // namespace quorate
