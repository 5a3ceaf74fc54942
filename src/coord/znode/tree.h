// ZnodeTree: all znodes as they are now, and the sessions that may own some. It keeps what it is given; ZooKeeper's
// rules are ZnodeTransaction's.
//
// Owned by State; frontend/zookeeper reads it. Thread rule: the owner's thread. A view of table kZnode, whole in
// memory, so that no read ever waits (docs/dev/design/007-znodes.md).
//
// Invariants:
//  1. It is empty, or has the built-in znodes and the parent of every other.
//  2. What Find gave stays valid until the next Commit or Rollback.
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

namespace quorate::coord {

class ZnodeTree {
 public:
  using Children = absl::btree_set<PackedZnode, PackedZnode::ByName>;
  using Ephemerals = absl::btree_set<std::pair<std::int64_t, std::string>>;  // owner and path
  using Paths = absl::btree_set<std::string, std::less<>>;
  using Passwords = absl::btree_map<SessionId, std::string>;

  struct Usage {
    std::int64_t count = 0, bytes = 0;  // of znodes, and of their data
  };

  explicit ZnodeTree(Tables& tables);  // reads kZnode

  // Any bytes may be asked for. "" is the root, too.
  std::optional<Znode> Find(std::string_view path) const;
  const Children& ChildrenOf(std::string_view path) const { return DirectoryOf(path).children; }
  ChildCounts CountsOf(std::string_view path, const Znode& node) const;
  ZnodeStat StatOf(std::string_view path, const Znode& node) const;
  const std::shared_ptr<const IndexedAcl>& AclOf(const Znode& node) const { return acls_.Get(node.acl); }
  Usage UsageBelow(std::string_view path) const { return DirectoryOf(path).below; }
  // The longest prefix of `path`, other than the root, that is a znode with a child `name`. Empty if there is none.
  std::string_view NearestWithChild(std::string_view path, std::string_view name) const;
  std::vector<std::string> Subtree(std::string_view path) const;  // children before parents, so `path` last
  std::vector<std::string> EphemeralsOf(SessionId session) const;

  // Returns true if a znode has an ACL, apart from the built-in one of /zookeeper/config. Takes constant time.
  bool HasAcls() const;
  const Ephemerals& ephemerals() const { return ephemerals_; }
  const Paths& reapable_paths() const { return reapable_paths_; }  // containers and TTL nodes
  bool has_ttl_nodes() const { return ttl_nodes_ > 0; }
  const Passwords& sessions() const { return passwords_; }
  std::uint64_t size() const { return size_; }
  std::uint64_t bytes() const { return bytes_ + acls_.bytes(); }  // of paths and rows
  bool importing() const { return importing_; }

  // Changes are seen at once, and end with Commit or Rollback.
  std::uint64_t Intern(const Acl& acl) { return acls_.Intern(acl); }  // for the next Put
  void Put(std::string_view path, const Znode& node);                 // REQUIRES a valid path, and its parent
  void SetCounts(std::string_view path, ChildCounts counts);
  void Erase(std::string_view path);  // REQUIRES that it is there, without children
  void Commit();
  void Rollback();

  // These cannot be taken back.
  void CreateBuiltInZnodes();  // the built-in znodes, unless they are there
  void AddSession(SessionId id, const std::string& password);
  void RemoveSession(SessionId id);
  void SetImporting(bool importing);

 private:
  struct Directory {
    std::optional<ChildCounts> counts;
    Children children;
    Usage below;                  // of all descendants
    Directory* parent = nullptr;  // Null for the root. Valid only while there are children.
  };
  using Directories =
      absl::btree_map<std::string, std::unique_ptr<Directory>, std::less<>>;  // by StemOf the parent; none is empty

  bool Load(std::string_view key, std::string_view row);
  const Directory& DirectoryOf(std::string_view path) const;
  template <class Visit>
  void ForEachDirectoryFrom(std::string_view path, Visit visit) const;
  template <class Change>
  void UpdateDirectory(std::string_view path, Change change);
  void UpdateAccounting(std::string_view path, const PackedZnode& packed, int sign, Directory* siblings);
  // Each returns what was there. The first changes memory alone.
  PackedZnode ExchangeInMemory(std::string_view path, PackedZnode node);
  PackedZnode Exchange(std::string_view path, PackedZnode node);
  std::optional<ChildCounts> Exchange(std::string_view path, std::optional<ChildCounts> counts);
  void WriteRow(std::string key, std::string_view before, std::string_view after);  // empty: no row

  Tables& tables_;
  Acls acls_;
  PackedZnode root_;
  Directories directories_;
  const Directory empty_directory_ = {};
  Ephemerals ephemerals_;
  Paths reapable_paths_;
  Passwords passwords_;
  std::uint64_t size_ = 0, bytes_ = 0, ttl_nodes_ = 0;
  bool importing_ = false;
  std::vector<std::pair<std::string, PackedZnode>> node_undo_log_;
  std::vector<std::pair<std::string, std::optional<ChildCounts>>> counts_undo_log_;
};

}  // namespace quorate::coord
