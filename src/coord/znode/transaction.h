// ZnodeTransaction: operations on the tree by ZooKeeper's rules, all under one zxid. Each looks for its errors in the
// order in which ZooKeeper 3.8 does, since programs go by which one they get.
//
// Made by the commands of this folder, for one of them. Thread rule: the state's. Deterministic. It ends with Commit,
// which takes a revision if something was changed, or with Rollback, which leaves nothing, not even an event.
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

  ZnodeCode Run(const WriteZnodes& write, const ZnodeOp& op, ZnodeResult* result);
  // In the server's name: nobody is asked.
  void Remove(std::string_view path);  // REQUIRES that it is there, without children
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

  // The znode, if the caller has that permission on it.
  ZnodeCode FindAuthorized(const WriteZnodes& write, std::string_view path, std::uint32_t permission, Znode* node);
  bool IsFenced(std::string_view path);
  void StampModified(Znode* node) const;
  void RecordEvent(ZnodeEvent::Type type, std::string_view path, const Znode& node);

  const Execution& run_;
  ZnodeTree& tree_;
  ZnodeQuotas quotas_;
  const Revision zxid_;
  Fencing::ZnodeWriter writer_;
  std::map<std::uint64_t, std::uint32_t> permissions_;  // of the caller, by the number of the ACL
  bool changed_ = false;
};

}  // namespace quorate::coord
