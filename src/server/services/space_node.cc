#include "server/services/space_node.h"

#include <utility>

#include "base/log.h"
#include "base/time_units.h"

namespace quorate::server {
namespace {

// All spaces together get 1/4 of --memory for their caches and 1/8 for their backlogs.
constexpr std::uint64_t kSpacesCacheShare = 4;
constexpr std::uint64_t kSpacesBacklogShare = 8;

spaces::SpaceManagerOptions MakeManagerOptions(SpaceNode* node, const SpaceNode::Dependencies& deps,
                                               const host::HostOptions& system_options,
                                               host::OpenEtcdFile open_etcd_file) {
  spaces::SpaceManagerOptions options = spaces::OptionsForSpaces(system_options);
  options.machine.working_memory = system_options.working_memory;
  options.machine.reads.answer_bytes_max = deps.system_group.machine().answer_bytes_max();
  options.memory_limit_bytes = deps.config.memory_limit_bytes;
  options.cache_bytes = deps.config.memory_bytes / kSpacesCacheShare;
  options.backlog_bytes = deps.config.memory_bytes / kSpacesBacklogShare;
  options.system_cache_bytes = deps.config.memory_bytes;
  options.capacity = deps.capacity;
  options.machine.may_hold_both_states = deps.may_hold_both_states;
  options.has_workers = deps.has_reactors;
#if defined(__SANITIZE_THREAD__) || defined(__SANITIZE_ADDRESS__)
  // A sanitized server would never reach the load at which it offloads spaces, so that code would go unchecked.
  constexpr std::uint64_t kSanitizerSlowdown = 10;
  options.offload.node_load_min /= kSanitizerSlowdown;
  options.offload.space_load_min /= kSanitizerSlowdown / 2;
#endif
  options.close_link = [close = deps.close_link](NodeId peer) {
    close(MemberIdOf(peer), "its messages were dropped while this node's log waited for the disk");
  };
  options.open_etcd_file = std::move(open_etcd_file);
  options.save_final_snapshot = [node](spaces::Replica& replica, spaces::Done done) {
    node->backups().SaveFinalSnapshot(replica, std::move(done));
  };
  return options;
}

}  // namespace

SpaceNode::SpaceNode(const Dependencies& deps, const host::HostOptions& system_options,
                     host::OpenEtcdFile open_etcd_file)
    : deps_(deps),
      manager_(MakeManagerOptions(this, deps, system_options, std::move(open_etcd_file)), deps.node, deps.store,
               deps.random, deps.system_group) {}

void SpaceNode::Tick() {
  manager_.Tick();
  backups_->Tick();
  integrity_.Tick();
  ledgers_.Tick();
  site_seeder_.Tick();
}

Status SpaceNode::Open() {
  const std::uint64_t start_ns = deps_.node.clock.MonotonicNs();
  RETURN_IF_ERROR(manager_.replicas().Open());
  integrity_.RestoreQuarantines();
  manager_.capacity().Tick();  // A full node must know that before it takes a request.
  if (manager_.replicas().all().empty()) return Status::Ok();
  LogInfo("space replicas opened: " + std::to_string(manager_.replicas().all().size()) + ", in " +
          std::to_string(NsToMs(deps_.node.clock.MonotonicNs() - start_ns)) + " ms");
  return Status::Ok();
}

}  // namespace quorate::server
