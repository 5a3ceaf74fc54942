// Identity holds the ids that one connection has authenticated as, and resolves the ACLs in its requests. The ids
// belong to the connection and not to the session, because clients authenticate again when they reconnect. Identity
// runs on the main thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "frontend/zookeeper/jute.h"
#include "frontend/zookeeper/options.h"

namespace quorate::frontend::zookeeper {

class Identity {
 public:
  explicit Identity(const Options& options) : options_(options), caller_{{}, options.skip_acls} {}

  // Returns false if the id is too long or there are too many. They are limited because each write logs all of them.
  bool Add(coord::AclId id);
  bool Authenticate(std::string_view scheme, std::string_view secret);
  bool HasRequiredScheme() const;  // True if no scheme is required, or the client has an id in one of them.

  // Returns the ACL to store: duplicates are removed, and `auth` entries are replaced by this connection's ids.
  // Subtracts the ACL's size from `*bytes_left`. Returns nullopt if the ACL is invalid or larger than that.
  std::optional<coord::Acl> ResolveAcl(const coord::Acl& requested, std::int64_t* bytes_left) const;
  void WriteWhoAmI(JuteWriter* out) const;  // Writes the response to whoAmI.
  const coord::ZnodeCaller& caller() const { return caller_; }
  // Names the first user that the client has authenticated as, such as "digest:alice". Empty if there is none.
  const std::string& name() const { return name_; }

 private:
  bool HasScheme(std::string_view scheme) const;
  bool IsSchemeEnabled(std::string_view scheme) const;
  std::vector<coord::AclId> ExpandId(const coord::AclId& acl_id) const;  // Returns no ids if `acl_id` is invalid.

  const Options& options_;
  coord::ZnodeCaller caller_;
  std::string name_;
};

}  // namespace quorate::frontend::zookeeper
