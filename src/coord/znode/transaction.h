// ZnodeTransaction applies the operations of one command to the znode tree, by ZooKeeper's rules and under one zxid.
// Each operation checks for errors in the same order as ZooKeeper 3.8, because applications depend on which error they
// get.
//
// A transaction must end with Commit or Rollback. Commit allocates a revision if anything changed. Rollback undoes all
// changes and discards the watch events. The class is deterministic and runs on the space's strand.
#pragma once

#include <cstdint>
#include <map>
#include <string_view>

#include "coord/execution.h"
#include "coord/znode/quotas.h"

namespace quorate::coord {

class ZnodeTransaction {
 public:
  explicit ZnodeTransaction(const Execution& run)
      : run_(run), tree_(run.state.znodes), quotas_(tree_), zxid_(run.state.timeline->revision() + 1) {}

  // Runs one client operation, including its ACL, quota and fencing checks.
  ZnodeCode Run(const WriteZnodes& write, const ZnodeOp& op, ZnodeResult* result);
  // The server's own changes. These two methods skip all checks.
  void Remove(std::string_view path);  // REQUIRES that the znode exists and has no children.
  void Overwrite(std::string_view path, Znode* node, std::string_view data);

  Revision zxid() const { return zxid_; }
  void Commit();
  void Rollback();

 private:
  ZnodeCode Create(const WriteZnodes& write, const ZnodeOp& op, ZnodeResult* result);
  ZnodeCode Delete(const WriteZnodes& write, const ZnodeOp& op);
  ZnodeCode DeleteTree(const WriteZnodes& write, const ZnodeOp& op);
  ZnodeCode SetData(const WriteZnodes& write, const ZnodeOp& op, ZnodeResult* result);
  ZnodeCode SetAcl(const WriteZnodes& write, const ZnodeOp& op, ZnodeResult* result);
  ZnodeCode Check(const WriteZnodes& write, const ZnodeOp& op, ZnodeResult* result);
  ZnodeCode CheckAbsent(const WriteZnodes& write, const ZnodeOp& op);
  ZnodeCode PresentToken(std::string_view digits);

  // Stores the znode at `path` in `node`. Returns kNoNode if it is missing, or kNoAuth if the caller lacks
  // `permission`.
  ZnodeCode FindAuthorized(const WriteZnodes& write, std::string_view path, std::uint32_t permission, Znode* node);
  bool IsFenced(std::string_view path);
  void StampModified(Znode* node) const;
  void RecordEvent(ZnodeEvent::Type type, std::string_view path, const Znode& node);

  const Execution& run_;
  ZnodeTree& tree_;
  ZnodeQuotas quotas_;
  const Revision zxid_;
  Fencing::Rights writer_;
  std::map<std::uint64_t, std::uint32_t> permissions_;  // Caches the caller's permissions by ACL number.
  bool changed_ = false;
};

}  // namespace quorate::coord
