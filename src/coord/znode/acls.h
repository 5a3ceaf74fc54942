// Acls stores each distinct ZooKeeper ACL once, under a number that znodes refer to. IndexedAcl evaluates an ACL for a
// caller.
//
// Number 0 is the empty ACL, which allows everything and has no row. ACLs are reference-counted. An unused ACL stays
// until the next Sweep, so that a rolled-back change still finds its number. Acls is an in-memory view of rows in
// Table::kZnode, and runs on the space's strand.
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
#include "absl/numeric/int128.h"
#include "coord/tables.h"
#include "coord/znode/types.h"

namespace quorate::coord {

// From this level on, apply matches the IPv6 ids of the scheme `ip`.
inline constexpr std::uint32_t kIpv6AclLevel = 13;

// An id of the scheme `ip`, such as "10.1.2.3", "10.0.0.0/8" or "fd00::/8".
struct Subnet {
  bool is_ipv6 = false;
  absl::uint128 address = 0, mask = 0;
  static std::optional<Subnet> Parse(std::string_view text);
};

// An ACL with an index, so that a permission check does not visit every entry. Immutable.
class IndexedAcl {
 public:
  explicit IndexedAcl(Acl entries);
  IndexedAcl(const IndexedAcl&) = delete;
  IndexedAcl& operator=(const IndexedAcl&) = delete;

  const Acl& entries() const { return entries_; }
  std::uint32_t PermissionsOf(const ZnodeCaller& caller, bool matches_ipv6 = true) const;
  // Returns true if `caller` has at least one of `permissions`.
  bool Allows(const ZnodeCaller& caller, std::uint32_t permissions) const {
    return (PermissionsOf(caller) & permissions) != 0;
  }

 private:
  std::uint32_t PermissionsOf(const AclId& caller_id, bool matches_ipv6) const;

  const Acl entries_;
  std::uint32_t anyone_permissions_ = 0;
  std::uint32_t sasl_permissions_ = 0;  // The SASL user "super" matches every entry of that scheme.
  // The keys point into entries_.
  absl::btree_map<std::pair<std::string_view, std::string_view>, std::uint32_t> by_id_;
  // By family and mask, then by address.
  absl::btree_map<std::pair<bool, absl::uint128>, absl::btree_map<absl::uint128, std::uint32_t>> by_subnet_;
};

class Acls {
 public:
  explicit Acls(Tables& tables) : tables_(tables) {}
  bool Load(std::string_view number, std::string_view row);  // Returns false if the row is damaged.

  // Returns the number of `acl`, and stores the ACL if it is new. Does not change the reference count.
  std::uint64_t Intern(const Acl& acl);
  bool Has(std::uint64_t number) const { return number == 0 || lists_.contains(number); }
  // Get and AdjustRefCount REQUIRE Has(number).
  const std::shared_ptr<const IndexedAcl>& Get(std::uint64_t number) const {
    return number == 0 ? open_acl_ : lists_.at(number).acl;
  }
  void AdjustRefCount(std::uint64_t number, int delta);

  // Deletes the ACLs whose reference count has dropped to zero.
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
  std::map<std::string, std::uint64_t> numbers_;  // Keyed by the encoded ACL.
  std::vector<std::uint64_t> sweep_candidates_;
  std::uint64_t bytes_ = 0;
};

}  // namespace quorate::coord
