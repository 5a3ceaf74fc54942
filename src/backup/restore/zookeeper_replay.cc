#include "backup/restore/zookeeper_replay.h"

#include <utility>

#include "coord/znode/digest.h"

namespace quorate::server {
namespace {

// Returns the size of the tree, or its digest if `step` asks for that.
Result<std::uint64_t> ApplyImportStep(ReplayMachine& machine, coord::ImportZnodes step) {
  ASSIGN_OR_RETURN(const coord::CommandOutcome outcome, machine.Execute({{}, std::move(step)}));
  return std::get<coord::ZnodesChanged>(outcome.body).count;
}

Status ImportTree(const zookeeper_file::Image& image, ReplayMachine& machine) {
  constexpr std::size_t kStepBytes = 256 << 10, kZnodeOverheadBytes = 100;
  coord::ImportZnodes step;
  step.is_first_step = true;
  std::size_t step_bytes = 0;
  std::uint64_t digest = 0;
  for (const auto& [path, node] : image.znodes()) {
    const auto parent = image.znodes().find(coord::ParentOf(path));
    if (path != "/" && (parent == image.znodes().end() || parent->second.lifetime == coord::Lifetime::kEphemeral))
      return Status::DataLoss("the files have no parent for znode " + path);

    if (step_bytes >= kStepBytes) {
      RETURN_IF_ERROR(ApplyImportStep(machine, std::exchange(step, {})).status());
      step_bytes = 0;
    }
    step.put.push_back(node);
    step_bytes += kZnodeOverheadBytes + path.size() + node.data.size();
    digest += coord::DigestOf(node);
  }

  // A snapshot of ZooKeeper 3.4 lacks this znode, which every tree here has.
  if (!image.znodes().contains(coord::kConfigZnode)) {
    coord::ImportedZnode& config = step.put.emplace_back();
    config.path = coord::kConfigZnode;
    config.acl = {{coord::AclEntry::kRead, {"world", "anyone"}}};
    digest += coord::DigestOf(config);
  }
  RETURN_IF_ERROR(ApplyImportStep(machine, std::move(step)).status());

  ASSIGN_OR_RETURN(const std::uint64_t stored_digest, ApplyImportStep(machine, {}));
  return stored_digest == digest ? Status::Ok() : Status::DataLoss("the converted tree differs from ZooKeeper's");
}

}  // namespace

Result<ReplayedZooKeeper> ReplayZooKeeperImage(const zookeeper_file::Image& image, Revision next_zxid,
                                               std::uint32_t level, const std::string& scratch) {
  ASSIGN_OR_RETURN(const std::shared_ptr<ReplayMachine> machine, ReplayMachine::Open(scratch));
  RETURN_IF_ERROR(machine->Execute({{}, coord::RaiseFeatureLevel{level, {}}}).status());
  RETURN_IF_ERROR(ImportTree(image, *machine));
  coord::ImportZnodes last_step;
  last_step.sessions = image.Sessions();
  last_step.final_zxid = next_zxid;
  RETURN_IF_ERROR(ApplyImportStep(*machine, std::move(last_step)).status());

  SourceState state;
  state.title = "ZooKeeper's data";
  state.header.revision = machine->machine().revision();
  state.header.state_hash = machine->machine().StateHash();
  state.header.feature_level = level;
  state.walk = [machine](const Visit& visit) { return machine->Walk(visit); };
  return ReplayedZooKeeper{std::move(state), machine};
}

}  // namespace quorate::server
