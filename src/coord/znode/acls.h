// Acls: each list that znodes have, once, by number; and what a list allows.
//
// Owned by ZnodeTree. Thread rule: the owner's thread. A view of rows of kZnode. Number 0 is the empty list, which has
// no row. A list stays until the Sweep after its last use, so a change that is taken back finds its number again.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "coord/tables.h"
#include "coord/znode/types.h"

namespace quorate::coord {

// The id of scheme `ip`: "10.1.2.3" or "10.0.0.0/8".
struct Subnet {
  std::uint32_t address = 0, mask = 0;
  static std::optional<Subnet> Parse(std::string_view text);
};

// An ACL with an index, so that a permission check does not visit every entry. Immutable.
class IndexedAcl {
 public:
  explicit IndexedAcl(Acl entries);
  IndexedAcl(const IndexedAcl&) = delete;
  IndexedAcl& operator=(const IndexedAcl&) = delete;

  const Acl& entries() const { return entries_; }
  std::uint32_t PermissionsOf(const ZnodeCaller& caller) const;
  // Whether `caller` has at least one of `permissions`.
  bool Allows(const ZnodeCaller& caller, std::uint32_t permissions) const {
    return (PermissionsOf(caller) & permissions) != 0;
  }

 private:
  std::uint32_t PermissionsOf(const AclId& caller_id) const;

  const Acl entries_;
  std::uint32_t anyone_permissions_ = 0;
  std::uint32_t sasl_permissions_ = 0;  // The SASL user "super" matches every entry of that scheme.
  absl::btree_map<std::pair<std::string_view, std::string_view>, std::uint32_t> by_id_;  // scheme and id, in entries_
  absl::btree_map<std::uint32_t, absl::btree_map<std::uint32_t, std::uint32_t>> by_subnet_;  // mask, then address
};

class Acls {
 public:
  explicit Acls(Tables& tables) : tables_(tables) {}
  bool Load(std::string_view number, std::string_view row);  // false: damaged

  std::uint64_t Intern(const Acl& acl);
  bool Has(std::uint64_t number) const { return number == 0 || lists_.contains(number); }
  // These REQUIRE that it has the number.
  const std::shared_ptr<const IndexedAcl>& Get(std::uint64_t number) const {
    return number == 0 ? open_acl_ : lists_.at(number).acl;
  }
  void AdjustRefCount(std::uint64_t number, int delta);

  void Sweep();
  std::size_t size() const { return lists_.size(); }
  std::uint64_t bytes() const { return bytes_; }

 private:
  struct List {
    std::shared_ptr<const IndexedAcl> acl;
    std::int64_t ref_count = 0;
  };

  void Add(std::uint64_t number, std::string row, Acl acl);

  Tables& tables_;
  const std::shared_ptr<const IndexedAcl> open_acl_ = std::make_shared<const IndexedAcl>(Acl());
  std::map<std::uint64_t, List> lists_;
  std::map<std::string, std::uint64_t> numbers_;  // by row
  std::vector<std::uint64_t> sweep_candidates_;
  std::uint64_t bytes_ = 0;
};

}  // namespace quorate::coord
