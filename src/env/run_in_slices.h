// RunInSlices runs a function as a SlicedTask on an executor. Call it on that executor's thread.

#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "base/limits/sliced_task.h"
#include "env/executor.h"

namespace quorate::env {

// Runs one slice of `task` now and one in each later turn, and then calls `done`.
inline void RunInSlices(Executor& executor, const std::shared_ptr<SlicedTask>& task, std::function<void()> done) {
  if (task->RunSlice()) {
    done();
    return;
  }
  executor.Post([&executor, task, done = std::move(done)]() mutable { RunInSlices(executor, task, std::move(done)); });
}

// `body` must use only what it owns. If the executor stops first, it runs to its end, and `done` is not called.
inline void RunInSlices(Executor& executor, std::function<void()> body, std::function<void()> done) {
  RunInSlices(executor, std::make_shared<SlicedTask>(kSliceWork, std::move(body)), std::move(done));
}

}  // namespace quorate::env
