#include "agent/server/embedded_agent.h"

#include <utility>

namespace quorate::cli::consul {

EmbeddedAgent::~EmbeddedAgent() {
  Set(&stopping_);
  if (thread_.joinable()) thread_.join();
}

Status EmbeddedAgent::Start(AgentArguments arguments) {
  AgentArguments::Embedding& embedding = arguments.embedding.emplace();
  embedding.ready = [this] { Set(&ready_); };
  embedding.stopping = [this] {
    const std::lock_guard lock(mutex_);
    return stopping_;
  };
  embedding.leave = [this] {
    std::unique_lock lock(mutex_);
    leave_requested_ = true;
    changed_.wait(lock, [this] { return stopping_; });
    return Status::Ok();
  };
  thread_ = std::thread([this, arguments = std::move(arguments)] {
    RunAgent(arguments);
    Set(&exited_);
  });
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [this] { return ready_ || exited_; });
  return ready_ ? Status::Ok() : Status::Unavailable("the agent did not start");
}

bool EmbeddedAgent::leave_requested() const {
  const std::lock_guard lock(mutex_);
  return leave_requested_;
}

bool EmbeddedAgent::exited() const {
  const std::lock_guard lock(mutex_);
  return exited_;
}

void EmbeddedAgent::Set(bool* flag) {
  const std::lock_guard lock(mutex_);
  *flag = true;
  changed_.notify_all();
}

}  // namespace quorate::cli::consul
