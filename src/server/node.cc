#include "server/node.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/log.h"
#include "base/version.h"
#include "node/directory/foreign_data.h"
#include "node/process/init_process.h"
#include "node/process/memory_limit.h"
#include "server/node_instance.h"

namespace quorate::server {
namespace {

// The buffers are sized by --memory, and unlike the caches they cannot shrink later.
void FitMemoryIntoLimit(ServeConfig* config) {
  constexpr std::uint64_t kMemoryBytesMin = 64 << 20;
  if (!config->memory_guard) return;

  config->memory_limit_bytes = MemoryLimitBytes();
  const std::uint64_t bytes_max = std::max(config->memory_limit_bytes / 2, kMemoryBytesMin);
  if (config->memory_bytes <= bytes_max) return;
  LogInfo("--memory is lowered to " + std::to_string(bytes_max >> 20) + " MiB, because of this process's memory limit");
  config->memory_bytes = bytes_max;
}

Status SetUpProcess(NodeProcess* process) {
  ServeConfig& config = process->config;
  SetUpSignalsIfPid1();
  const Status logs = process->options.log_is_set_up ? Status::Ok() : SetUpLog(config.log);
  if (!logs.ok()) return {logs.code(), "--log-outputs: " + logs.message()};
  LogInfo("quorate " + VersionAndCommit() + ", speaks as etcd " + config.etcd_version +
          ", knows feature levels up to " + std::to_string(coord::kFeatureLevelMax));
  RETURN_IF_ERROR(RefuseForeignData(config.data_dir, config.zookeeper.get()));
  FitMemoryIntoLimit(&config);
  return Status::Ok();
}

}  // namespace

class Node::Impl {
 public:
  Impl(ServeConfig config, NodeOptions options) : process_{std::move(config), std::move(options)} {
    if (const Status set_up = SetUpProcess(&process_); !set_up.ok()) Perform(process_.lifecycle.OnFailed(set_up));
  }

  bool Advance() {
    Lifecycle& lifecycle = process_.lifecycle;
    process_.events = {};
    if (instance_ == nullptr) {
      if (lifecycle.exit() != NodeExit::kRestart) return false;
      ReleaseUnusedMemory();  // That of the previous instance.
      instance_ = NodeInstance::Make(process_);
      Perform(lifecycle.Start());
    } else if (lifecycle.state() != NodeState::kClosed) {
      instance_->RunTurn();
    }
    if (lifecycle.state() != NodeState::kClosed) return true;

    instance_->Close();
    instance_.reset();
    // The caller sees a signal before the next start, which Stop then cancels.
    return lifecycle.exit() == NodeExit::kRestart || process_.events.signal != 0;
  }

  void Perform(NodeAction action) {
    CHECK(instance_ != nullptr || action == NodeAction::kNone);
    if (instance_ != nullptr) instance_->Perform(action);
  }

  NodeProcess& process() { return process_; }
  host::GroupHost* system_group() { return instance_ == nullptr ? nullptr : instance_->system_group(); }

 private:
  NodeProcess process_;
  std::unique_ptr<NodeInstance> instance_;  // Null before the start, and between restarts.
};

Node::Node(ServeConfig config, NodeOptions options)
    : impl_(std::make_unique<Impl>(std::move(config), std::move(options))) {}

Node::~Node() = default;

bool Node::Advance() {
  return impl_->Advance();
}

void Node::Stop() {
  impl_->process().manager.NotifyStopping();
  impl_->Perform(impl_->process().lifecycle.OnStopRequested());
}

void Node::SetSeenMembers(std::vector<Member> members) {
  impl_->process().seen_members = std::move(members);
}

const NodeEvents& Node::events() const {
  return impl_->process().events;
}

const Lifecycle& Node::lifecycle() const {
  return impl_->process().lifecycle;
}

host::GroupHost* Node::system_group() {
  return impl_->system_group();
}

Status RunNode(const ServeConfig& config, NodeOverrides overrides, int* signal) {
  Node node(config, {.overrides = std::move(overrides)});
  while (node.Advance()) {
    if (node.events().signal == 0) continue;
    if (signal != nullptr) *signal = node.events().signal;
    node.Stop();
  }
  return node.lifecycle().result();
}

}  // namespace quorate::server
