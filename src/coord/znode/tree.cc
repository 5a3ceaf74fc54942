#include "coord/znode/tree.h"

#include <algorithm>

#include "base/bug.h"
#include "coord/znode/paths.h"

namespace quorate::coord {
namespace {

constexpr std::size_t kUndoLogCapacityMax = 256;  // places, for the next command

template <class Journal>
void ClearJournal(Journal* journal) {
  journal->clear();
  if (journal->capacity() > kUndoLogCapacityMax) journal->shrink_to_fit();
}

template <class Set>
void SetMember(Set* set, typename Set::value_type value, bool member) {
  if (member) {
    set->insert(std::move(value));
  } else {
    set->erase(value);
  }
}

}  // namespace

const ZnodeTree::Family& ZnodeTree::FamilyOf(std::string_view path) const {
  const auto found = families_.find(StemOf(path));
  return found == families_.end() ? no_family_ : *found->second;
}

// That of `path` and all below it, parents first.
template <class Visit>
void ZnodeTree::ForEachFamilyFrom(std::string_view path, Visit visit) const {
  visit(path, ChildrenOf(path));
  const std::string prefix = ChildOf(path, "");
  for (auto at = families_.lower_bound(prefix); at != families_.end() && at->first.starts_with(prefix); ++at) {
    visit(at->first, at->second->children);
  }
}

template <class Change>
void ZnodeTree::ChangeFamily(std::string_view path, Change change) {
  auto found = families_.find(StemOf(path));
  if (found == families_.end()) found = families_.emplace(StemOf(path), std::make_unique<Family>()).first;
  change(*found->second);
  if (!found->second->counts && found->second->children.empty()) families_.erase(found);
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
      Place(rest, PackedZnode(LastPartOf(rest), row));
      return true;
    }
    case ZnodeRow::kParent: {
      const std::optional<ChildCounts> counts = DecodeFieldsRow<ChildCounts>(row);
      ChangeFamily(rest, [&](Family& family) { family.counts = counts; });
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

// ---- reading

std::optional<Znode> ZnodeTree::Find(std::string_view path) const {
  if (StemOf(path).empty()) return root_ ? std::optional(root_.Unpack()) : std::nullopt;
  if (!path.starts_with('/') || path.starts_with("//")) return std::nullopt;
  const Children& siblings = ChildrenOf(ParentOf(path));
  const auto found = siblings.find(LastPartOf(path));
  return found == siblings.end() ? std::nullopt : std::optional(found->Unpack());
}

ChildCounts ZnodeTree::CountsOf(std::string_view path, const Znode& node) const {
  return FamilyOf(path).counts.value_or(ChildCounts{0, node.czxid});
}

ZnodeStat ZnodeTree::StatOf(std::string_view path, const Znode& node) const {
  const Family& family = FamilyOf(path);
  const ChildCounts counts = family.counts.value_or(ChildCounts{0, node.czxid});
  const auto children = static_cast<std::int32_t>(family.children.size());
  return {.czxid = node.czxid,
          .mzxid = node.mzxid,
          .ctime = node.ctime,
          .mtime = node.mtime,
          .version = node.version,
          .cversion = static_cast<std::int32_t>(std::int64_t{2} * counts.created - children),  // deletions count, too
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
  auto prefix =
      std::ranges::partition_point(prefixes, [this](std::string_view one) { return !ChildrenOf(one).empty(); });
  if (prefix == prefixes.begin()) return {};
  for (const Family* family = &FamilyOf(*std::prev(prefix)); family->parent != nullptr; family = family->parent) {
    --prefix;
    if (family->children.contains(name)) return *prefix;
  }
  return {};
}

std::vector<std::string> ZnodeTree::Subtree(std::string_view path) const {
  if (path.empty() || !Find(path)) return {};
  std::vector<std::string> paths{std::string(path)};
  ForEachFamilyFrom(path, [&](std::string_view parent, const Children& children) {
    for (const PackedZnode& child : children) paths.push_back(ChildOf(parent, child.name()));
  });
  std::reverse(paths.begin(), paths.end());
  return paths;
}

std::vector<std::string> ZnodeTree::EphemeralsOf(SessionId session) const {
  const auto owner = static_cast<std::int64_t>(session.value);
  std::vector<std::string> paths;
  for (auto at = ephemerals_.lower_bound({owner, ""}); at != ephemerals_.end() && at->first == owner; ++at) {
    paths.push_back(at->second);
  }
  return paths;
}

// ---- changing

void ZnodeTree::Account(std::string_view path, const PackedZnode& packed, int change, Family* siblings) {
  if (!packed) return;
  const Znode node = packed.Unpack();
  size_ += change;
  bytes_ += change * (path.size() + packed.row().size());
  for (Family* family = siblings; family != nullptr; family = family->parent) {
    family->below.count += change;
    family->below.bytes += change * std::ssize(node.data);
  }
  acls_.CountUse(node.acl, change);
  if (node.lifetime == Lifetime::kTtl) ttl_nodes_ += change;
  if (node.lifetime == Lifetime::kEphemeral) {
    SetMember(&ephemerals_, {node.owner, std::string(path)}, change > 0);
  } else if (node.lifetime != Lifetime::kPersistent) {
    SetMember(&mortals_, std::string(path), change > 0);
  }
}

PackedZnode ZnodeTree::Place(std::string_view path, PackedZnode node) {
  const auto swap_with = [&](const PackedZnode& there, Family* siblings) {
    Account(path, there, -1, siblings);
    Account(path, node, +1, siblings);
    there.Swap(node);
  };
  if (path == "/") {
    swap_with(root_, nullptr);
    return node;
  }
  const std::string_view parent = ParentOf(path);
  ChangeFamily(parent, [&](Family& family) {
    if (family.children.empty() && parent != "/")
      family.parent = families_.find(StemOf(ParentOf(parent)))->second.get();
    const std::string_view name = LastPartOf(path);
    const auto at = family.children.lower_bound(name);
    if (at == family.children.end() || PackedZnode::ByName()(name, *at)) {
      Account(path, node, +1, &family);
      family.children.insert(at, std::exchange(node, {}));
      return;
    }
    swap_with(*at, &family);
    if (!*at) family.children.erase(at);
  });
  return node;
}

void ZnodeTree::WriteRow(std::string key, std::string_view before, std::string_view after) {
  if (before == after) return;
  if (before.empty()) return tables_.Insert(store::Table::kZnode, std::move(key), Bytes::Copy(after));
  if (after.empty()) return tables_.Erase(store::Table::kZnode, std::move(key), before);
  tables_.Replace(store::Table::kZnode, std::move(key), before, Bytes::Copy(after));
}

PackedZnode ZnodeTree::Exchange(std::string_view path, PackedZnode node) {
  const std::string_view row = node ? node.row() : "";
  PackedZnode before = Place(path, std::move(node));
  WriteRow(RowKey(ZnodeRow::kNode, path), before ? before.row() : "", row);
  return before;
}

std::optional<ChildCounts> ZnodeTree::Exchange(std::string_view path, std::optional<ChildCounts> counts) {
  std::optional<ChildCounts> before;
  ChangeFamily(path, [&](Family& family) { before = std::exchange(family.counts, counts); });
  WriteRow(RowKey(ZnodeRow::kParent, path), before ? EncodeFieldsRow(*before) : "",
           counts ? EncodeFieldsRow(*counts) : "");
  return before;
}

void ZnodeTree::Put(std::string_view path, const Znode& node) {
  nodes_before_.emplace_back(path, Exchange(path, PackedZnode(LastPartOf(path), EncodeZnode(node))));
}

void ZnodeTree::SetCounts(std::string_view path, ChildCounts counts) {
  counts_before_.emplace_back(path, Exchange(path, counts));
}

void ZnodeTree::Erase(std::string_view path) {
  if (FamilyOf(path).counts) counts_before_.emplace_back(path, Exchange(path, std::nullopt));
  nodes_before_.emplace_back(path, Exchange(path, PackedZnode()));
}

void ZnodeTree::Commit() {
  ClearJournal(&nodes_before_);
  ClearJournal(&counts_before_);
  acls_.Sweep();
}

void ZnodeTree::Rollback() {
  for (auto at = nodes_before_.rbegin(); at != nodes_before_.rend(); ++at) Exchange(at->first, std::move(at->second));
  for (auto at = counts_before_.rbegin(); at != counts_before_.rend(); ++at) Exchange(at->first, at->second);
  Commit();
}

bool ZnodeTree::HasAcls() const {
  if (acls_.size() != 1) return acls_.size() > 1;
  const std::optional<Znode> config = Find(kConfigZnode);
  return !config || AclOf(*config)->entries() != Acl{{AclEntry::kRead, {"world", "anyone"}}};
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
