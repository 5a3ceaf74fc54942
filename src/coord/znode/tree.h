// ZnodeTree stores the current version of every znode, and the ZooKeeper sessions that may own ephemeral znodes. It
// only stores data; ZnodeTransaction enforces ZooKeeper's rules.
//
// The tree is a complete in-memory view of Table::kZnode, so a read never waits for the disk
// (docs/dev/design/007-znodes.md). It runs on the space's strand.
//
// Invariants:
// 1. The tree is either empty, or has all built-in znodes and the parent of every znode.
// 2. The data of a Znode that Find returns stays valid until the next Commit or Rollback.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "coord/znode/acls.h"
#include "coord/znode/packed_znode.h"
#include "store/keyspace.h"

namespace quorate::coord {

class ZnodeTree {
 public:
  using Children = absl::btree_set<PackedZnode, PackedZnode::ByName>;
  using Ephemerals = absl::btree_set<std::pair<std::int64_t, std::string>>;  // {owner, path}
  using Paths = absl::btree_set<std::string, std::less<>>;
  using Passwords = absl::btree_map<SessionId, std::string>;

  struct Usage {
    std::int64_t count = 0, bytes = 0;  // The number of znodes, and the size of their data.
  };

  explicit ZnodeTree(Tables& tables);  // Loads Table::kZnode.

  // `path` need not be valid. An empty path means the root.
  std::optional<Znode> Find(std::string_view path) const;
  const Children& ChildrenOf(std::string_view path) const { return DirectoryOf(path).children; }
  ChildCounts CountsOf(std::string_view path, const Znode& node) const;
  ZnodeStat StatOf(std::string_view path, const Znode& node) const;
  const std::shared_ptr<const IndexedAcl>& AclOf(const Znode& node) const { return acls_.Get(node.acl); }
  Usage UsageBelow(std::string_view path) const { return DirectoryOf(path).below; }
  // Returns the longest prefix of `path`, other than the root, that is a znode with a child `name`, or "" if none is.
  std::string_view NearestWithChild(std::string_view path, std::string_view name) const;
  std::vector<std::string> Subtree(std::string_view path) const;  // Children precede parents, so `path` is last.
  std::vector<std::string> EphemeralsOf(SessionId session) const;
  // Visits the znodes, ordered by parent and then by name. Starts at the path `first`, unless that is empty.
  void VisitSizes(std::string_view first, const store::SizeVisitor& visit) const;

  // Returns true if a znode has an ACL, apart from the built-in one of /zookeeper/config. Takes constant time.
  bool HasAcls() const;
  const Ephemerals& ephemerals() const { return ephemerals_; }
  const Paths& reapable_paths() const { return reapable_paths_; }  // Containers and TTL znodes.
  bool has_ttl_nodes() const { return ttl_nodes_ > 0; }
  const Passwords& sessions() const { return passwords_; }
  std::uint64_t size() const { return size_; }
  std::uint64_t bytes() const { return bytes_ + acls_.bytes(); }  // The size of the paths and rows.
  bool importing() const { return importing_; }

  // These changes are visible at once, and must be followed by Commit or Rollback.
  std::uint64_t Intern(const Acl& acl) { return acls_.Intern(acl); }  // Returns the ACL number for the next Put.
  void Put(std::string_view path, const Znode& node);                 // REQUIRES a valid path whose parent exists.
  void SetCounts(std::string_view path, ChildCounts counts);
  void Erase(std::string_view path);  // REQUIRES that the znode exists and has no children.
  void Commit();
  void Rollback();
  void DiscardUndoLog();  // The changes so far can no longer be rolled back. Commit must still follow.

  // These changes cannot be rolled back.
  void CreateBuiltInZnodes();  // Does nothing if they already exist.
  void AddSession(SessionId id, const std::string& password);
  void RemoveSession(SessionId id);
  void SetImporting(bool importing);

 private:
  struct Directory {
    std::optional<ChildCounts> counts;
    Children children;
    Usage below;                  // Summed over all descendants.
    Directory* parent = nullptr;  // Null for the root. Valid only while there are children.
  };
  // Keyed by ChildPrefixOf the parent's path. A Directory with neither counts nor children is removed.
  using Directories = absl::btree_map<std::string, std::unique_ptr<Directory>, std::less<>>;

  // The result of the last Find. An update usually follows it, and need not search for the znode or decode it again.
  struct Found {
    const Directory* directory = nullptr;  // Null if a znode has changed since then.
    const PackedZnode* packed = nullptr;
    Znode unpacked;
  };

  bool Load(std::string_view key, std::string_view row);
  const Directory& DirectoryOf(std::string_view path) const;
  template <class Visit>
  void ForEachDirectoryFrom(std::string_view path, Visit visit) const;
  template <class Change>
  void UpdateDirectory(std::string_view path, Change change);
  // `unpacked`, here and below, saves decoding the znode. It may be null.
  void UpdateAccounting(std::string_view path, const PackedZnode& packed, const Znode* unpacked, int sign,
                        Directory* siblings);
  // Each of these replaces a value and returns the old one. ExchangeInMemory does not write to the table.
  PackedZnode ExchangeInMemory(std::string_view path, PackedZnode node, const Znode* unpacked = nullptr);
  PackedZnode Exchange(std::string_view path, PackedZnode node, const Znode* unpacked = nullptr);
  std::optional<ChildCounts> Exchange(std::string_view path, std::optional<ChildCounts> counts);
  void WriteRow(std::string_view key, std::string_view before, std::string_view after);  // An empty value means no row.

  Tables& tables_;
  Acls acls_;
  PackedZnode root_;
  Directories directories_;
  const Directory empty_directory_ = {};
  mutable Found last_found_;
  Ephemerals ephemerals_;
  Paths reapable_paths_;
  Passwords passwords_;
  std::uint64_t size_ = 0, bytes_ = 0, ttl_nodes_ = 0;
  bool importing_ = false;
  std::vector<std::pair<std::string, PackedZnode>> node_undo_log_;
  std::vector<std::pair<std::string, std::optional<ChildCounts>>> counts_undo_log_;
};

}  // namespace quorate::coord
