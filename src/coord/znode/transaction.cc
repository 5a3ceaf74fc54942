#include "coord/znode/transaction.h"

#include <array>
#include <cstdio>
#include <string>
#include <utility>

#include "base/bug.h"
#include "base/limits/sliced_task.h"
#include "base/quantities.h"
#include "base/time_units.h"
#include "coord/znode/czxid_check.h"
#include "coord/znode/paths.h"

namespace quorate::coord {
namespace {

// Counters wrap around, as Java's int does in ZooKeeper.
std::int32_t WrappingIncrement(std::int32_t counter) {
  return static_cast<std::int32_t>(static_cast<std::uint32_t>(counter) + 1);
}

std::string SequenceSuffix(std::int32_t number) {
  std::array<char, sizeof "-2147483648"> text{};
  (void)std::snprintf(text.data(), text.size(), "%010d", number);
  return text.data();
}

bool VersionMatches(const ZnodeOp& op, std::int32_t version) {
  return op.version == kAnyVersion || op.version == version;
}

}  // namespace

ZnodeCode ZnodeTransaction::Run(const WriteZnodes& write, const ZnodeOp& op, ZnodeResult* result) {
  if (op.refusal != ZnodeCode::kOk) return op.refusal;
  switch (op.type) {
    case ZnodeOp::Type::kCreate:
    case ZnodeOp::Type::kCreateIfAbsent:
      return Create(write, op, result);
    case ZnodeOp::Type::kDelete:
      run_.changes.Add({kZnodeKind, "delete", op.path});  // After a failure, Rollback removes it.
      return Delete(write, op);
    case ZnodeOp::Type::kDeleteTree:
      return DeleteTree(write, op);
    case ZnodeOp::Type::kSetData:
      return SetData(write, op, result);
    case ZnodeOp::Type::kSetAcl:
      return SetAcl(write, op, result);
    case ZnodeOp::Type::kCheck:
      return Check(write, op, result);
    case ZnodeOp::Type::kCheckAbsent:
      return CheckAbsent(write, op);
  }
  return ZnodeCode::kUnimplemented;
}

ZnodeCode ZnodeTransaction::Create(const WriteZnodes& write, const ZnodeOp& op, ZnodeResult* result) {
  if (!HasParentPath(op.path) || op.lifetime > Lifetime::kTtl) return ZnodeCode::kBadArguments;
  const std::string_view parent_path = ParentOf(op.path);
  Znode parent;
  if (const ZnodeCode code = FindAuthorized(write, parent_path, AclEntry::kCreate, &parent); code != ZnodeCode::kOk)
    return code;
  const std::int32_t created = tree_.CountsOf(parent_path, parent).created;
  const std::string& path = result->path = op.sequential ? op.path + SequenceSuffix(created) : op.path;
  if (!IsValidPath(path)) return ZnodeCode::kBadArguments;
  if (tree_.Find(path)) return op.type == ZnodeOp::Type::kCreate ? ZnodeCode::kNodeExists : ZnodeCode::kOk;
  if (parent.lifetime == Lifetime::kEphemeral) return ZnodeCode::kNoChildrenForEphemerals;
  const ZnodeQuotas::Usage delta{1, std::ssize(op.data)};
  if (write.enforce_quotas && quotas_.WouldExceed(path, delta)) return ZnodeCode::kQuotaExceeded;
  if (IsFenced(path)) return ZnodeCode::kNoAuth;

  Znode node{.lifetime = op.lifetime,
             .czxid = zxid_,
             .acl = tree_.Intern(op.acl),
             .ttl_ms = op.limit,
             .null_data = op.null_data,
             .data = op.data};
  if (op.lifetime == Lifetime::kEphemeral) node.owner = static_cast<std::int64_t>(run_.envelope.session.value);
  StampModified(&node);
  node.ctime = node.mtime;
  tree_.Put(path, node);
  tree_.SetCounts(parent_path, {WrappingIncrement(created), zxid_});
  result->stat = tree_.StatOf(path, node);
  quotas_.OnCreated(path);
  quotas_.AddUsage(path, delta);
  if (run_.changes.wants_all_writes()) run_.changes.Add({kZnodeKind, "create", path});
  RecordEvent(ZnodeEvent::Type::kCreated, path, node);
  RecordEvent(ZnodeEvent::Type::kChildrenChanged, parent_path, parent);
  return ZnodeCode::kOk;
}

ZnodeCode ZnodeTransaction::Delete(const WriteZnodes& write, const ZnodeOp& op) {
  if (!HasParentPath(op.path) || IsBuiltIn(op.path)) return ZnodeCode::kBadArguments;
  Znode parent;
  const ZnodeCode code = FindAuthorized(write, ParentOf(op.path), AclEntry::kDelete, &parent);
  if (code != ZnodeCode::kOk) return code;
  const std::optional<Znode> node = tree_.Find(op.path);
  if (!node) return ZnodeCode::kNoNode;
  if (!VersionMatches(op, node->version)) return ZnodeCode::kBadVersion;
  if (!tree_.ChildrenOf(op.path).empty()) return ZnodeCode::kNotEmpty;
  if (IsFenced(op.path)) return ZnodeCode::kNoAuth;
  Remove(op.path);
  return ZnodeCode::kOk;
}

ZnodeCode ZnodeTransaction::DeleteTree(const WriteZnodes& write, const ZnodeOp& op) {
  if (!IsValidPath(op.path) || IsBuiltIn(op.path)) return ZnodeCode::kBadArguments;
  if (tree_.Find(op.path) && std::cmp_greater_equal(tree_.UsageBelow(op.path).count, op.limit))
    return ZnodeCode::kNotEmpty;
  const std::vector<std::string> paths = tree_.Subtree(op.path);
  if (!paths.empty()) {
    run_.changes.Add({.kind = kZnodeKind,
                      .operation = "delete",
                      .key = op.path,
                      .end = SubtreeEnd(op.path),
                      .count = std::ssize(paths)});
  }
  for (const std::string& path : paths) {
    if (const ZnodeCode code = Delete(write, {.path = path}); code != ZnodeCode::kOk) return code;
  }
  return ZnodeCode::kOk;
}

void ZnodeTransaction::Remove(std::string_view path) {
  SlicedTask::CountWork(kChangeWork);
  const std::string_view parent_path = ParentOf(path);
  const Znode node = tree_.Find(path).value_or(Znode());
  const Znode parent = tree_.Find(parent_path).value_or(Znode());
  tree_.Erase(path);
  if (!QUORATE_BUG(zk_deletion_leaves_pzxid))
    tree_.SetCounts(parent_path, {tree_.CountsOf(parent_path, parent).created, zxid_});
  quotas_.AddUsage(path, {-1, -std::ssize(node.data)});
  RecordEvent(ZnodeEvent::Type::kDeleted, path, node);
  RecordEvent(ZnodeEvent::Type::kChildrenChanged, parent_path, parent);
}

ZnodeCode ZnodeTransaction::SetData(const WriteZnodes& write, const ZnodeOp& op, ZnodeResult* result) {
  if (!IsValidPath(op.path)) return ZnodeCode::kBadArguments;
  Znode node;
  if (const ZnodeCode code = FindAuthorized(write, op.path, AclEntry::kWrite, &node); code != ZnodeCode::kOk)
    return code;
  if (write.enforce_quotas && quotas_.WouldExceed(op.path, {0, std::ssize(op.data) - std::ssize(node.data)})) {
    return ZnodeCode::kQuotaExceeded;
  }
  if (!VersionMatches(op, node.version)) return ZnodeCode::kBadVersion;
  if (IsFenced(op.path)) return ZnodeCode::kNoAuth;
  node.version = WrappingIncrement(node.version);
  node.null_data = op.null_data;
  Overwrite(op.path, &node, op.data);
  if (run_.changes.wants_all_writes()) run_.changes.Add({kZnodeKind, "put", op.path});
  result->stat = tree_.StatOf(op.path, node);
  return ZnodeCode::kOk;
}

void ZnodeTransaction::Overwrite(std::string_view path, Znode* node, std::string_view data) {
  quotas_.AddUsage(path, {0, std::ssize(data) - std::ssize(node->data)});
  node->data = data;
  StampModified(node);
  tree_.Put(path, *node);
  RecordEvent(ZnodeEvent::Type::kDataChanged, path, *node);
}

ZnodeCode ZnodeTransaction::SetAcl(const WriteZnodes& write, const ZnodeOp& op, ZnodeResult* result) {
  if (!IsValidPath(op.path)) return ZnodeCode::kBadArguments;
  Znode node;
  if (const ZnodeCode code = FindAuthorized(write, op.path, AclEntry::kAdmin, &node); code != ZnodeCode::kOk)
    return code;
  if (!VersionMatches(op, node.aversion)) return ZnodeCode::kBadVersion;
  if (IsFenced(op.path)) return ZnodeCode::kNoAuth;
  node.aversion = WrappingIncrement(node.aversion);
  node.acl = tree_.Intern(op.acl);
  tree_.Put(op.path, node);
  run_.changes.Add({kZnodeKind, "set-acl", op.path});
  changed_ = true;
  result->stat = tree_.StatOf(op.path, node);
  return ZnodeCode::kOk;
}

ZnodeCode ZnodeTransaction::Check(const WriteZnodes& write, const ZnodeOp& op, ZnodeResult* result) {
  if (!IsValidPath(op.path)) return ZnodeCode::kBadArguments;
  const std::string_view name = BaseNameOf(op.path);
  if (name.starts_with(kFenceZnodePrefix)) return PresentToken(name.substr(kFenceZnodePrefix.size()));
  if (IsCzxidCheckPath(op.path) && run_.state.level.now() >= kCzxidCheckLevel) {
    const std::string_view checked_path = ParentOf(op.path);
    const std::optional<Znode> checked = tree_.Find(checked_path);
    return checked && op.path == CzxidCheckPath(checked_path, checked->czxid) ? ZnodeCode::kOk : ZnodeCode::kBadVersion;
  }

  Znode node;
  if (const ZnodeCode code = FindAuthorized(write, op.path, AclEntry::kRead, &node); code != ZnodeCode::kOk)
    return code;
  result->stat = tree_.StatOf(op.path, node);
  return VersionMatches(op, node.version) ? ZnodeCode::kOk : ZnodeCode::kBadVersion;
}

ZnodeCode ZnodeTransaction::CheckAbsent(const WriteZnodes& write, const ZnodeOp& op) {
  if (!IsValidPath(op.path)) return ZnodeCode::kBadArguments;
  Znode parent;
  if (FindAuthorized(write, ParentOf(op.path), AclEntry::kRead, &parent) == ZnodeCode::kNoAuth)
    return ZnodeCode::kNoAuth;
  const std::optional<Znode> node = tree_.Find(op.path);
  return node && VersionMatches(op, node->version) ? ZnodeCode::kNodeExists : ZnodeCode::kOk;
}

ZnodeCode ZnodeTransaction::PresentToken(std::string_view digits) {
  const auto token = ParseLeadingInteger<Revision>(digits);
  if (std::to_string(token) != digits) return ZnodeCode::kBadArguments;
  const bool is_valid = run_.state.fencing.Present({.lock = {}, .granted = token}, &writer_);
  return is_valid ? ZnodeCode::kOk : ZnodeCode::kBadVersion;
}

ZnodeCode ZnodeTransaction::FindAuthorized(const WriteZnodes& write, std::string_view path, std::uint32_t permission,
                                           Znode* node) {
  const std::optional<Znode> found = tree_.Find(path);
  if (!found) return ZnodeCode::kNoNode;
  *node = *found;
  if (node->acl == 0) return ZnodeCode::kOk;
  const auto [cached, inserted] = permissions_.try_emplace(node->acl);
  const bool matches_ipv6 = run_.state.level.now() >= kIpv6AclLevel;
  if (inserted) cached->second = tree_.AclOf(*node)->PermissionsOf(write.caller, matches_ipv6);
  return (cached->second & permission) != 0 ? ZnodeCode::kOk : ZnodeCode::kNoAuth;
}

bool ZnodeTransaction::IsFenced(std::string_view path) {
  return !run_.state.guards.empty() && !run_.state.fencing.AdmitsZnode(path, &writer_);
}

void ZnodeTransaction::StampModified(Znode* node) const {
  node->mzxid = zxid_;
  node->mtime = NsToMs(run_.envelope.wall_time_ns);
  node->written_ms = NsToMs(run_.now_ns());
}

void ZnodeTransaction::RecordEvent(ZnodeEvent::Type type, std::string_view path, const Znode& node) {
  changed_ = true;
  run_.znode_feed.RecordEvent(type, path, tree_.AclOf(node), zxid_);
}

void ZnodeTransaction::Commit() {
  quotas_.Commit();
  tree_.Commit();
  if (changed_) run_.watches.OnApplied(run_.state.timeline->AllocateRevision(), {});
}

void ZnodeTransaction::Rollback() {
  tree_.Rollback();
  run_.changes.Clear();
  if (!QUORATE_BUG(zk_failed_multi_fires)) run_.znode_feed.DiscardEvents();
}

}  // namespace quorate::coord
