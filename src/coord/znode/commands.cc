#include "coord/znode/commands.h"

#include <algorithm>
#include <string>

#include "base/bug.h"
#include "base/hex.h"
#include "base/limits/sliced_task.h"
#include "coord/errors.h"
#include "coord/znode/paths.h"
#include "coord/znode/periodic_tasks.h"
#include "coord/znode/transaction.h"

namespace quorate::coord {

// Each operation of a multi may notify thousands of watchers.
bool MayBeLong(const WriteZnodes& write) {
  constexpr std::size_t kShortMultiOpsMax = 8;
  return write.ops.size() > kShortMultiOpsMax ||
         std::ranges::contains(write.ops, ZnodeOp::Type::kDeleteTree, &ZnodeOp::type);
}

std::uint64_t AddsBytes(const WriteZnodes& write) {
  std::uint64_t bytes = 0;
  for (const ZnodeOp& op : write.ops) {
    const bool creates = op.type == ZnodeOp::Type::kCreate || op.type == ZnodeOp::Type::kCreateIfAbsent;
    bytes += (creates ? op.path.size() : 0) + op.data.size();
    for (const AclEntry& entry : op.acl) bytes += entry.id.scheme.size() + entry.id.id.size();
  }
  return bytes;
}

Result<ZnodesWritten> Execute(const WriteZnodes& write, const Execution& run) {
  if (!run.state.znodes.sessions().contains(run.envelope.session)) return errors::SessionNotFound(run.envelope.session);
  ZnodeTransaction transaction(run);
  ZnodesWritten written;
  for (const ZnodeOp& op : write.ops) {
    SlicedTask::CountWork(kChangeWork);
    if (QUORATE_BUG(zk_multi_fires_in_part)) run.znode_feed.DiscardEvents();
    written.code = transaction.Run(write, op, &written.results.emplace_back());
    if (written.code == ZnodeCode::kOk) continue;
    written.results.pop_back();
    transaction.Rollback();
    return written;
  }
  transaction.Commit();
  return written;
}

Result<ZnodeSessionAttached> Execute(const OpenZnodeSession& open, const Execution& run) {
  ZnodeTree& tree = run.state.znodes;
  if (tree.importing()) return Status::Unavailable("quorate: the znodes are being imported");
  RETURN_IF_ERROR(run.state.sessions.Open({open.id, open.ttl_ms}, run.now_ns()).status());
  tree.CreateBuiltInZnodes();
  tree.AddSession(open.id, open.password);
  return ZnodeSessionAttached{};
}

Result<ZnodeSessionAttached> Execute(const AttachZnodeSession& attach, const Execution& run) {
  if (!run.state.znodes.sessions().contains(attach.id)) return errors::SessionNotFound(attach.id);
  ASSIGN_OR_RETURN(const std::uint64_t sequence, run.state.sessions.Move(attach.id, attach.ttl_ms, run.now_ns()));
  run.znode_feed.RecordDetached(attach.id);
  return ZnodeSessionAttached{sequence};
}

Result<ZnodesChanged> Execute(const ReapZnodes& reap, const Execution& run) {
  ZnodeTransaction transaction(run);
  ZnodesChanged reaped;
  for (const std::string& path : reap.paths) {
    if (!IsReapable(run.state.znodes, path, run.now_ns())) continue;
    transaction.Remove(path);
    if (run.changes.wants_all_writes()) run.changes.Add({kZnodeKind, "expire", path, "container or TTL"});
    ++reaped.count;
  }
  transaction.Commit();
  return reaped;
}

Result<ZnodesChanged> Execute(const SetZnodeConfig& config, const Execution& run) {
  run.state.znodes.CreateBuiltInZnodes();
  std::optional<Znode> node = run.state.znodes.Find(kConfigZnode);
  if (!node || (config.if_mzxid != kAnyVersion && config.if_mzxid != node->mzxid)) return ZnodesChanged{0};
  ZnodeTransaction transaction(run);
  node->version = -1;  // As in ZooKeeper, the version of this znode stays -1.
  node->null_data = false;
  transaction.Overwrite(kConfigZnode, &*node, config.servers + "version=" + Hex(transaction.zxid()));
  transaction.Commit();
  return ZnodesChanged{1};
}

void EndZnodeSession(SessionId id, bool expired, const Execution& run) {
  ZnodeTree& tree = run.state.znodes;
  if (!tree.sessions().contains(id)) return;
  ZnodeTransaction transaction(run);
  for (std::string& listed : tree.EphemeralsOf(id)) {
    const std::string path = std::move(listed);  // A million paths must not be freed in one step.
    transaction.Remove(path);
    tree.DiscardUndoLog();
    if (expired && !run.changes.wants_all_writes()) continue;
    run.changes.Add(
        {kZnodeKind, expired ? "expire" : "delete", path, "session 0x" + Hex(id.value), transaction.zxid()});
  }
  transaction.Commit();
  tree.RemoveSession(id);
  run.znode_feed.RecordDetached(id);
}

}  // namespace quorate::coord
