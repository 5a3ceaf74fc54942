// Rights holds the merged ACL rules of one token and answers permission checks. AclResolver finds the token for a
// secret and caches its Rights. It parses each policy once, and tokens with the same grants share their Rights.
// AclResolver runs on the main thread. The Rights that it returns are immutable, and may be read on any thread.
//
// An exact rule takes precedence over the longest matching prefix rule, which takes precedence over the default policy.
// If two rules have the same target, deny wins; otherwise the higher access level wins.
#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/container/node_hash_map.h>

#include <cstdint>
#include <map>
#include <memory>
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
  bool CanReadAll(Resource resource) const;  // Takes constant time.
  // Returns true if every key that begins with `prefix` can be written.
  bool CanWriteTree(std::string_view prefix) const;
  bool CanSee(const Instance& instance) const;
  bool CanSeeAnyInstance() const { return CanReadAny(Resource::kNode) && CanReadAny(Resource::kService); }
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
    bool has_deny = false;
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
  struct ParsedRules {
    std::size_t number = 0;  // Identifies the text among the cached ones.
    std::vector<Rule> rules;
  };
  struct Sources;

  void ClearCachesIfLarge(const Store& store);
  const ParsedRules& Parse(const std::string& text, Syntax syntax);
  void AddGrants(const Store& store, const Grants& grants, Sources* sources);
  std::shared_ptr<const Rights> Merge(const Sources& sources);

  const Options& options_;
  const env::Clock& clock_;
  std::string default_token_;
  std::shared_ptr<Rights> full_rights_;

  // These caches are keyed by content, so no change of the ACLs outdates them.
  absl::node_hash_map<std::string, ParsedRules> policies_by_text_, legacy_rules_by_text_;
  absl::flat_hash_map<std::string, std::shared_ptr<const Rights>> rights_by_sources_;
  std::size_t cache_bytes_ = 0;

  absl::flat_hash_map<std::string, std::shared_ptr<const Rights>> rights_by_accessor_;  // As of acl_index_.
  Index acl_index_ = 0;
};

}  // namespace quorate::frontend::consul
