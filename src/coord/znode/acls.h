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
#include <vector>

#include "coord/tables.h"
#include "coord/znode/types.h"

namespace quorate::coord {

// The id of scheme `ip`: "10.1.2.3" or "10.0.0.0/8".
struct Subnet {
  std::uint32_t address = 0, mask = 0;
  static std::optional<Subnet> Parse(std::string_view text);
};

// Whether `caller` has one of `permissions`.
bool Allows(const Acl& acl, const ZnodeCaller& caller, std::uint32_t permissions);

class Acls {
 public:
  explicit Acls(Tables& tables) : tables_(tables) {}
  bool Load(std::string_view number, std::string_view row);  // false: damaged

  std::uint64_t Intern(const Acl& acl);
  bool Has(std::uint64_t number) const { return number == 0 || lists_.contains(number); }
  // These REQUIRE that it has the number.
  const std::shared_ptr<const Acl>& Get(std::uint64_t number) const {
    return number == 0 ? open_ : lists_.at(number).acl;
  }
  void CountUse(std::uint64_t number, int change);

  void Sweep();
  std::size_t size() const { return lists_.size(); }
  std::uint64_t bytes() const { return bytes_; }

 private:
  struct List {
    std::shared_ptr<const Acl> acl;
    std::int64_t uses = 0;
  };

  void Add(std::uint64_t number, std::string row, Acl acl);

  Tables& tables_;
  const std::shared_ptr<const Acl> open_ = std::make_shared<const Acl>();
  std::map<std::uint64_t, List> lists_;
  std::map<std::string, std::uint64_t> numbers_;  // by row
  std::vector<std::uint64_t> perhaps_unused_;
  std::uint64_t bytes_ = 0;
};

}  // namespace quorate::coord
