// Rights holds the merged ACL rules of one token and answers permission checks. AclResolver finds the token for a
// secret and caches its Rights. AclResolver runs on the main thread. The Rights that it returns are immutable, and may
// be read on any thread.
//
// An exact rule takes precedence over the longest matching prefix rule, which takes precedence over the default policy.
// If two rules have the same target, deny wins; otherwise the higher access level wins.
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
inline constexpr char kReadOnlyPolicy[] = "00000000-0000-0000-0000-000000000002";
inline constexpr char kReadOnlyPolicyName[] = "builtin/global-read-only";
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
  // Returns false if no name that begins with `prefix` can be read. A list request can then skip reading the state.
  bool CanReadAny(Resource resource, std::string_view prefix = {}) const;
  // Returns true if every key that begins with `prefix` can be written.
  bool CanWriteTree(std::string_view prefix) const;
  bool CanSee(const Instance& instance) const;
  bool CanSeeAnyInstance() const { return CanReadAny(Resource::kNode) && CanReadAny(Resource::kService); }
  bool CanSee(const Check& check) const;
  // For a service check, requires only the right to read the service.
  bool CanSeeIgnoringNode(const Check& check) const;
  // These return true if the token may write both the given record and any stored record that it would replace.
  bool CanChange(const Store& store, const Node& node) const;
  bool CanChange(const Store& store, const Service& service) const;
  bool CanChange(const Store& store, const Check& check) const;

  // These describe the rights, so that an agent can rebuild them.
  bool default_allow() const { return default_allow_; }
  std::vector<Rule> RulesFor(Resource resource) const;

  std::size_t bytes() const { return bytes_; }  // Estimates the memory in use.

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

  // Returns the rights of the token with this secret, or AclNotFound. An empty secret means the default token if there
  // is one, and otherwise the anonymous token. If ACLs are disabled, everything is allowed.
  Result<std::shared_ptr<const Rights>> RightsOf(const Store& store, std::string_view secret);
  std::shared_ptr<const Rights> full_rights() const { return full_rights_; }
  const Token* TokenOf(const Store& store, std::string_view secret) const;  // Returns null if unknown or expired.
  bool IsExpired(const Token& token) const;
  void SetDefaultToken(std::string secret) { default_token_ = std::move(secret); }

 private:
  // `granted` has the ids of the policies that were already added, so that each is parsed once.
  void AddGrants(const Store& store, const Grants& grants, std::set<std::string>* granted, Rights* rights) const;

  const Options& options_;
  const env::Clock& clock_;
  std::string default_token_;
  std::shared_ptr<Rights> full_rights_;
  std::map<std::string, std::shared_ptr<const Rights>> cache_;  // Keyed by accessor id.
  std::size_t cache_bytes_ = 0;
  Index cache_index_ = 0;
};

}  // namespace quorate::frontend::consul
