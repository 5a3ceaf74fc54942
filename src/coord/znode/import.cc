// Applies ImportZnodes. Imported znodes keep the zxids and counters that they had on the source server.
#include <string>
#include <utility>
#include <vector>

#include "base/time_units.h"
#include "coord/lock/errors.h"
#include "coord/znode/commands.h"
#include "coord/znode/digest.h"
#include "coord/znode/paths.h"
#include "coord/znode/transaction.h"

namespace quorate::coord {
namespace {

constexpr std::uint64_t kBuiltInZnodes = 4;
constexpr Revision kImportedRevisionMax = Revision{1} << 62;

Status CheckStep(const ImportZnodes& step, const ZnodeTree& tree) {
  if (step.final_zxid < 0 || step.final_zxid > kImportedRevisionMax ||
      (step.final_zxid == 0 && !step.sessions.empty())) {
    return Status::InvalidArgument("quorate: an import ends at a zxid below 2^62, and sessions come with its end");
  }
  if (tree.importing()) return {};
  if (!step.is_first_step) return Status::FailedPrecondition("quorate: no import of znodes is under way");
  if (tree.size() <= kBuiltInZnodes && tree.sessions().empty()) return {};
  return Status::FailedPrecondition("quorate: an import needs an empty tree, and this cluster has znodes or sessions");
}

void EraseSubtree(std::string_view top, ZnodeTree* tree) {
  for (const std::string& path : tree->Subtree(top)) {
    if (!IsBuiltIn(path)) tree->Erase(path);
  }
}

bool CanImport(const ImportedZnode& node, const ZnodeTree& tree) {
  if (!IsValidPath(node.path) || node.lifetime > Lifetime::kTtl) return false;
  if (IsBuiltIn(node.path)) return node.lifetime == Lifetime::kPersistent;
  const std::optional<Znode> parent = tree.Find(ParentOf(node.path));
  return parent && parent->lifetime != Lifetime::kEphemeral &&
         (node.lifetime != Lifetime::kEphemeral || tree.ChildrenOf(node.path).empty());
}

void PutImported(const ImportedZnode& imported, const Execution& run) {
  ZnodeTree& tree = run.state.znodes;
  const ZnodeStat& stat = imported.stat;
  if (imported.path == kConfigZnode) {  // Its data keeps listing this cluster's members.
    Znode config = tree.Find(kConfigZnode).value_or(Znode());
    config.acl = tree.Intern(imported.acl);
    config.aversion = stat.aversion;
    return tree.Put(kConfigZnode, config);
  }
  const Znode node{.lifetime = imported.lifetime,
                   .czxid = stat.czxid,
                   .mzxid = stat.mzxid,
                   .ctime = stat.ctime,
                   .mtime = stat.mtime,
                   .version = stat.version,
                   .aversion = stat.aversion,
                   .acl = tree.Intern(imported.acl),
                   .owner = stat.ephemeral_owner,
                   .ttl_ms = imported.ttl_ms,
                   .written_ms = run.now_ns() / kMillisecond,
                   .null_data = imported.null_data,
                   .data = imported.data};
  tree.Put(imported.path, node);
  const ChildCounts counts = tree.CountsOf(imported.path, node);
  if (counts.created != stat.cversion || counts.pzxid != stat.pzxid) {
    tree.SetCounts(imported.path, {stat.cversion, stat.pzxid});
  }
}

std::uint64_t DigestOfTree(const ZnodeTree& tree) {
  std::uint64_t sum = 0;
  ImportedZnode imported;
  for (std::string& path : tree.Subtree("/")) {
    const Znode node = tree.Find(path).value_or(Znode());
    imported.data = node.data;
    imported.null_data = node.null_data;
    imported.acl = tree.AclOf(node)->entries();
    imported.lifetime = node.lifetime;
    imported.ttl_ms = node.ttl_ms;
    imported.stat = tree.StatOf(path, node);
    imported.stat.cversion = tree.CountsOf(path, node).created;
    imported.path = std::move(path);
    sum += DigestOf(imported);
  }
  return sum;
}

// A session that cannot be opened is skipped, so its client sees it as expired.
void EndImport(const ImportZnodes& step, const Execution& run) {
  const ZnodeTree& tree = run.state.znodes;
  for (const OpenZnodeSession& session : step.sessions) (void)Execute(session, run);
  run.watches.OnApplied(run.state.timeline->AllocateRevisionAtLeast(step.final_zxid), {});
  std::vector<std::string> orphans;
  for (const auto& [owner, path] : tree.ephemerals()) {
    if (!tree.sessions().contains(SessionId(static_cast<std::uint64_t>(owner)))) orphans.push_back(path);
  }
  ZnodeTransaction transaction(run);
  for (const std::string& path : orphans) transaction.Remove(path);
  transaction.Commit();
}

}  // namespace

std::uint64_t AddsBytes(const ImportZnodes& step) {
  std::uint64_t bytes = 0;
  for (const ImportedZnode& node : step.put) bytes += node.path.size() + node.data.size();
  return bytes;
}

Result<ZnodesChanged> Execute(const ImportZnodes& step, const Execution& run) {
  ZnodeTree& tree = run.state.znodes;
  RETURN_IF_ERROR(CheckStep(step, tree));
  if (IsDigestRequest(step)) return ZnodesChanged{DigestOfTree(tree)};
  tree.CreateBuiltInZnodes();  // Stays if the step is refused, because all released builds behave that way.
  if (step.is_first_step) EraseSubtree("/", &tree);
  for (const std::string& path : step.erase) EraseSubtree(path, &tree);
  for (const ImportedZnode& node : step.put) {
    if (!CanImport(node, tree)) {
      tree.Rollback();
      return Status::InvalidArgument("quorate: the tree has no place for znode " + QuoteKey(node.path));
    }
    PutImported(node, run);
  }
  tree.Commit();
  tree.SetImporting(step.final_zxid == 0);
  if (step.final_zxid != 0) EndImport(step, run);
  return ZnodesChanged{tree.size()};
}

}  // namespace quorate::coord
