// Rights: what a token may do, by the rules of its policies. Authority: whose token a secret is.
//
// Asked by the API and by DNS. Thread rule: the group's executor thread.
//
// An exact rule goes before the longest prefix, and that before the default. Of two rules about the same, deny wins,
// else the wider.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "base/result.h"
#include "coord/consul/instances.h"
#include "env/clock.h"
#include "frontend/consul/options.h"
#include "frontend/consul/rules.h"

namespace quorate::frontend::consul {

inline constexpr char kManagementPolicy[] = "00000000-0000-0000-0000-000000000001";
inline constexpr char kAnonymousToken[] = "00000000-0000-0000-0000-000000000002";
inline constexpr char kAnonymousSecret[] = "anonymous";
inline constexpr char kBootstrapNote[] = "bootstrap";
inline constexpr char kHiddenSecret[] = "<hidden>";

Status Denied(const std::string& reason = {});
Status AclNotFound();

class Rights {
 public:
  explicit Rights(bool default_allow) : default_allow_(default_allow) {}
  void Add(const Rule& rule);

  bool Allows(AccessLevel level, Resource resource, std::string_view name = {}) const;
  bool CanRead(Resource resource, std::string_view name = {}) const {
    return Allows(AccessLevel::kRead, resource, name);
  }
  bool CanWrite(Resource resource, std::string_view name = {}) const {
    return Allows(AccessLevel::kWrite, resource, name);
  }
  // Returns false if no name that begins with `prefix` can be read. A list then need not look at the state.
  bool CanReadAny(Resource resource, std::string_view prefix = {}) const;
  bool CanWriteTree(std::string_view prefix) const;
  bool CanSee(const Instance& instance) const;
  bool CanSeeAnyInstance() const { return CanReadAny(Resource::kNode) && CanReadAny(Resource::kService); }
  bool CanSee(const Check& check) const;
  bool CanSeeIgnoringNode(const Check& check) const;  // that of a service without its node
  // It, and whatever it would take the place of.
  bool CanChange(const Store& store, const Node& node) const;
  bool CanChange(const Store& store, const Service& service) const;
  bool CanChange(const Store& store, const Check& check) const;

  std::size_t bytes() const { return bytes_; }  // an estimate of its memory

 private:
  using Levels = std::map<std::string, AccessLevel, std::less<>>;
  struct Rules {
    Levels exact, prefixes;
  };

  bool default_allow_;
  std::map<Resource, Rules> rules_;
  std::size_t bytes_ = 0;
};

class AclResolver {
 public:
  AclResolver(const Options& options, const env::Clock& clock);

  // The empty secret is the default token, or the anonymous one. Without ACLs everybody may do everything.
  Result<std::shared_ptr<const Rights>> RightsOf(const Store& store, std::string_view secret);
  const Token* TokenOf(const Store& store, std::string_view secret) const;  // null: none, or expired
  bool IsExpired(const Token& token) const;
  void SetDefaultToken(std::string secret) { default_token_ = std::move(secret); }

 private:
  // `granted` has the ids of the policies that were already added, so that each is parsed once.
  void AddGrants(const Store& store, const Grants& grants, std::set<std::string>* granted, Rights* rights) const;

  const Options& options_;
  const env::Clock& clock_;
  std::string default_token_;
  std::shared_ptr<Rights> full_rights_;
  std::map<std::string, std::shared_ptr<const Rights>> cache_;  // by accessor
  std::size_t cache_bytes_ = 0;
  Index cache_index_ = 0;
};

}  // namespace quorate::frontend::consul
