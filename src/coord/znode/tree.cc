#include "coord/znode/tree.h"

#include <algorithm>
#include <ranges>

#include "base/bug.h"
#include "base/limits/sliced_task.h"
#include "coord/znode/paths.h"

namespace quorate::coord {
namespace {

constexpr std::size_t kUndoLogCapacityMax = 256;  // The number of entries that stay allocated for the next command.

template <class UndoLog>
void ClearUndoLog(UndoLog* undo_log) {
  if (undo_log->size() > kUndoLogCapacityMax) {
    for (; !undo_log->empty(); undo_log->pop_back()) SlicedTask::CountWork(kVisitWork);
  }
  undo_log->clear();
  if (undo_log->capacity() > kUndoLogCapacityMax) undo_log->shrink_to_fit();
}

template <class Set>
void SetMembership(Set* set, typename Set::value_type value, bool member) {
  if (member) {
    set->insert(std::move(value));
  } else {
    set->erase(value);
  }
}

}  // namespace

const ZnodeTree::Directory& ZnodeTree::DirectoryOf(std::string_view path) const {
  const auto found = directories_.find(ChildPrefixOf(path));
  return found == directories_.end() ? empty_directory_ : *found->second;
}

// Calls visit(parent, children) for `path` and for each directory below it, parents first.
template <class Visit>
void ZnodeTree::ForEachDirectoryFrom(std::string_view path, Visit visit) const {
  visit(path, ChildrenOf(path));
  const std::string prefix = ChildOf(path, "");
  for (auto it = directories_.lower_bound(prefix); it != directories_.end() && it->first.starts_with(prefix); ++it) {
    visit(it->first, it->second->children);
  }
}

template <class Change>
void ZnodeTree::UpdateDirectory(std::string_view path, Change change) {
  auto found = directories_.find(ChildPrefixOf(path));
  if (found == directories_.end())
    found = directories_.emplace(ChildPrefixOf(path), std::make_unique<Directory>()).first;
  change(*found->second);
  if (!found->second->counts && found->second->children.empty()) directories_.erase(found);
}

ZnodeTree::ZnodeTree(Tables& tables) : tables_(tables), acls_(tables) {
  tables_.Scan(store::Table::kZnode, [this](std::string_view key, std::string_view row) {
    if (key.empty() || !Load(key, row)) tables_.Damaged("the table of znodes");
  });
  if (QUORATE_BUG(zk_ephemerals_orphaned_by_snapshot)) ephemerals_.clear();
}

bool ZnodeTree::Load(std::string_view key, std::string_view row) {
  const std::string_view rest = key.substr(1);
  switch (static_cast<ZnodeRow>(key[0])) {
    case ZnodeRow::kAcl:
      return acls_.Load(rest, row);
    case ZnodeRow::kImporting:
      importing_ = true;
      return rest.empty();
    case ZnodeRow::kNode: {
      const std::optional<Znode> node = DecodeZnode(row);
      if (!node || !acls_.Has(node->acl) || !IsValidPath(rest) || (rest != "/" && !Find(ParentOf(rest)))) return false;
      ExchangeInMemory(rest, PackedZnode(BaseNameOf(rest), row), &*node);
      return true;
    }
    case ZnodeRow::kParent: {
      const std::optional<ChildCounts> counts = DecodeFieldsRow<ChildCounts>(row);
      UpdateDirectory(rest, [&](Directory& directory) { directory.counts = counts; });
      return counts && Find(rest);
    }
    case ZnodeRow::kSession: {
      Reader id(rest);
      const std::optional<std::string> password = DecodeFieldsRow<std::string>(row);
      if (password) passwords_.emplace(SessionId(id.GetOrdered64()), *password);
      return password && id.Done();
    }
  }
  return false;
}

// ---- Reads

std::optional<Znode> ZnodeTree::Find(std::string_view path) const {
  if (ChildPrefixOf(path).empty()) return root_ ? std::optional(root_.Unpack()) : std::nullopt;
  if (!path.starts_with('/') || path.starts_with("//")) return std::nullopt;
  const Directory& directory = DirectoryOf(ParentOf(path));
  const auto found = directory.children.find(BaseNameOf(path));
  if (found == directory.children.end()) return std::nullopt;

  last_found_ = {&directory, &*found, found->Unpack()};
  return last_found_.unpacked;
}

ChildCounts ZnodeTree::CountsOf(std::string_view path, const Znode& node) const {
  return DirectoryOf(path).counts.value_or(ChildCounts{0, node.czxid});
}

ZnodeStat ZnodeTree::StatOf(std::string_view path, const Znode& node) const {
  const Directory& directory = DirectoryOf(path);
  const ChildCounts counts = directory.counts.value_or(ChildCounts{0, node.czxid});
  const auto children = static_cast<std::int32_t>(directory.children.size());
  return {.czxid = node.czxid,
          .mzxid = node.mzxid,
          .ctime = node.ctime,
          .mtime = node.mtime,
          .version = node.version,
          .cversion = static_cast<std::int32_t>(std::int64_t{2} * counts.created - children),  // Creations + deletions.
          .aversion = node.aversion,
          .ephemeral_owner = node.owner,
          .data_length = static_cast<std::int32_t>(node.data.size()),
          .children = children,
          .pzxid = counts.pzxid};
}

std::string_view ZnodeTree::NearestWithChild(std::string_view path, std::string_view name) const {
  // Looking up every prefix would be quadratic in the length of the path.
  std::vector<std::string_view> prefixes;
  for (std::size_t end = 0; end < path.size();) prefixes.push_back(path.substr(0, end = path.find('/', end + 1)));
  auto prefix = std::ranges::partition_point(
      prefixes, [this](std::string_view candidate) { return !ChildrenOf(candidate).empty(); });
  if (prefix == prefixes.begin()) return {};
  for (const Directory* directory = &DirectoryOf(*std::prev(prefix)); directory->parent != nullptr;
       directory = directory->parent) {
    --prefix;
    if (directory->children.contains(name)) return *prefix;
  }
  return {};
}

std::vector<std::string> ZnodeTree::Subtree(std::string_view path) const {
  if (path.empty() || !Find(path)) return {};
  std::vector<std::string> paths{std::string(path)};
  ForEachDirectoryFrom(path, [&](std::string_view parent, const Children& children) {
    for (const PackedZnode& child : children) {
      SlicedTask::CountWork(kCopyWork);
      paths.push_back(ChildOf(parent, child.name()));
    }
  });
  std::reverse(paths.begin(), paths.end());
  return paths;
}

void ZnodeTree::VisitSizes(std::string_view first, const store::SizeVisitor& visit) const {
  const std::string_view first_parent = first.substr(0, first.rfind('/'));
  for (auto directory = directories_.lower_bound(first_parent); directory != directories_.end(); ++directory) {
    const Children& children = directory->second->children;
    const bool resumes = !first.empty() && directory->first == first_parent;
    for (auto child = resumes ? children.lower_bound(BaseNameOf(first)) : children.begin(); child != children.end();
         ++child) {
      const std::string path = ChildOf(directory->first, child->name());
      if (!visit(path, path.size() + child->row().size(), 0)) return;
    }
  }
}

std::vector<std::string> ZnodeTree::EphemeralsOf(SessionId session) const {
  const auto owner = static_cast<std::int64_t>(session.value);
  std::vector<std::string> paths;
  for (auto it = ephemerals_.lower_bound({owner, ""}); it != ephemerals_.end() && it->first == owner; ++it) {
    SlicedTask::CountWork(kCopyWork);
    paths.push_back(it->second);
  }
  return paths;
}

// ---- Changes

void ZnodeTree::UpdateAccounting(std::string_view path, const PackedZnode& packed, const Znode* unpacked, int sign,
                                 Directory* siblings) {
  if (!packed) return;
  const Znode node = unpacked != nullptr ? *unpacked : packed.Unpack();
  size_ += sign;
  bytes_ += sign * (path.size() + packed.row().size());
  for (Directory* directory = siblings; directory != nullptr; directory = directory->parent) {
    directory->below.count += sign;
    directory->below.bytes += sign * std::ssize(node.data);
  }
  acls_.AdjustRefCount(node.acl, sign);
  if (node.lifetime == Lifetime::kTtl) ttl_nodes_ += sign;
  if (node.lifetime == Lifetime::kEphemeral) {
    SetMembership(&ephemerals_, {node.owner, std::string(path)}, sign > 0);
  } else if (node.lifetime != Lifetime::kPersistent) {
    SetMembership(&reapable_paths_, std::string(path), sign > 0);
  }
}

PackedZnode ZnodeTree::ExchangeInMemory(std::string_view path, PackedZnode node, const Znode* unpacked) {
  const Directory* const found_in = std::exchange(last_found_.directory, nullptr);
  const auto swap_with = [&](const PackedZnode& existing, const Znode* existing_unpacked, Directory* siblings) {
    UpdateAccounting(path, existing, existing_unpacked, -1, siblings);
    UpdateAccounting(path, node, unpacked, +1, siblings);
    existing.Swap(node);
  };
  if (path == "/") {
    swap_with(root_, nullptr, nullptr);
    return node;
  }
  const std::string_view parent = ParentOf(path);
  UpdateDirectory(parent, [&](Directory& directory) {
    if (directory.children.empty() && parent != "/")
      directory.parent = directories_.find(ChildPrefixOf(ParentOf(parent)))->second.get();
    const std::string_view name = BaseNameOf(path);
    if (node && found_in == &directory && last_found_.packed->HasName(name)) {
      swap_with(*last_found_.packed, &last_found_.unpacked, &directory);
      return;
    }

    const auto it = directory.children.lower_bound(name);
    if (it == directory.children.end() || PackedZnode::ByName()(name, *it)) {
      UpdateAccounting(path, node, unpacked, +1, &directory);
      directory.children.insert(it, std::exchange(node, {}));
      return;
    }
    swap_with(*it, nullptr, &directory);
    if (!*it) directory.children.erase(it);
  });
  return node;
}

void ZnodeTree::WriteRow(std::string_view key, std::string_view before, std::string_view after) {
  if (before == after) return;
  if (before.empty()) return tables_.Insert(store::Table::kZnode, key, Bytes::Copy(after));
  if (after.empty()) return tables_.Erase(store::Table::kZnode, key, before);
  tables_.Replace(store::Table::kZnode, key, before, Bytes::Copy(after));
}

PackedZnode ZnodeTree::Exchange(std::string_view path, PackedZnode node, const Znode* unpacked) {
  const std::string_view row = node ? node.row() : "";
  PackedZnode before = ExchangeInMemory(path, std::move(node), unpacked);
  WriteRow(RowKey(ZnodeRow::kNode, path), before ? before.row() : "", row);
  return before;
}

std::optional<ChildCounts> ZnodeTree::Exchange(std::string_view path, std::optional<ChildCounts> counts) {
  std::optional<ChildCounts> before;
  UpdateDirectory(path, [&](Directory& directory) { before = std::exchange(directory.counts, counts); });
  WriteRow(RowKey(ZnodeRow::kParent, path), before ? EncodeFieldsRow(*before) : "",
           counts ? EncodeFieldsRow(*counts) : "");
  return before;
}

void ZnodeTree::Put(std::string_view path, const Znode& node) {
  Writer row;
  EncodeZnode(node, &row);
  node_undo_log_.emplace_back(path, Exchange(path, PackedZnode(BaseNameOf(path), row.view()), &node));
}

void ZnodeTree::SetCounts(std::string_view path, ChildCounts counts) {
  counts_undo_log_.emplace_back(path, Exchange(path, counts));
}

void ZnodeTree::Erase(std::string_view path) {
  if (DirectoryOf(path).counts) counts_undo_log_.emplace_back(path, Exchange(path, std::nullopt));
  node_undo_log_.emplace_back(path, Exchange(path, PackedZnode()));
}

void ZnodeTree::DiscardUndoLog() {
  ClearUndoLog(&node_undo_log_);
  ClearUndoLog(&counts_undo_log_);
}

void ZnodeTree::Commit() {
  DiscardUndoLog();
  acls_.Sweep();
}

void ZnodeTree::Rollback() {
  for (auto& [path, node] : node_undo_log_ | std::views::reverse) {
    SlicedTask::CountWork(kChangeWork);
    Exchange(path, std::move(node));
  }
  for (const auto& [path, counts] : counts_undo_log_ | std::views::reverse) {
    SlicedTask::CountWork(kChangeWork);
    Exchange(path, counts);
  }
  Commit();
}

bool ZnodeTree::HasAcls() const {
  if (acls_.size() != 1) return acls_.size() > 1;
  const std::optional<Znode> config = Find(kConfigZnode);
  if (!config) return true;
  return AclOf(*config)->entries() != Acl{{AclEntry::kRead, {"world", "anyone"}}};
}

void ZnodeTree::CreateBuiltInZnodes() {
  if (root_) return;
  for (const std::string_view path : {std::string_view("/"), kSystemZnode, kQuotaZnode}) Put(path, {});
  Put(kConfigZnode, {.aversion = -1, .acl = Intern({{AclEntry::kRead, {"world", "anyone"}}})});
  Commit();
}

void ZnodeTree::AddSession(SessionId id, const std::string& password) {
  passwords_.emplace(id, password);
  WriteRow(RowKey(ZnodeRow::kSession, OrderedNumber(id.value)), "", EncodeFieldsRow(password));
}

void ZnodeTree::RemoveSession(SessionId id) {
  WriteRow(RowKey(ZnodeRow::kSession, OrderedNumber(id.value)), EncodeFieldsRow(passwords_.at(id)), "");
  passwords_.erase(id);
}

void ZnodeTree::SetImporting(bool importing) {
  if (std::exchange(importing_, importing) == importing) return;
  if (importing) return tables_.Insert(store::Table::kZnode, RowKey(ZnodeRow::kImporting), {});
  tables_.Erase(store::Table::kZnode, RowKey(ZnodeRow::kImporting), {});
}

}  // namespace quorate::coord
