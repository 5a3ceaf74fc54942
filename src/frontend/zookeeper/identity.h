// Identity: whom one connection has shown itself to be, and what its ACLs mean therefore. It is the connection's and
// not the session's: clients show everything again when they come back.
//
// Owned by Connection. Thread rule: the port's thread.
#pragma once

#include <optional>
#include <string_view>

#include "frontend/zookeeper/jute.h"
#include "frontend/zookeeper/options.h"

namespace quorate::frontend::zookeeper {

class Identity {
 public:
  explicit Identity(const Options& options) : options_(options), caller_{{}, options.skip_acls} {}

  // False: it has too many. They go into the log with each write.
  bool Add(coord::AclId id);
  bool Authenticate(std::string_view scheme, std::string_view secret);
  bool HasRequiredScheme() const;  // for the schemes that are required

  // As it is stored: without duplicates, and with who this is in place of `auth`. Nothing: it is invalid, or needs
  // more than `*bytes_left`, which it is taken from.
  std::optional<coord::Acl> ResolveAcl(const coord::Acl& requested, std::int64_t* bytes_left) const;
  void WriteWhoAmI(JuteWriter* out) const;  // whoAmI's answer
  const coord::ZnodeCaller& caller() const { return caller_; }

 private:
  bool HasScheme(std::string_view scheme) const;
  bool IsSchemeEnabled(std::string_view scheme) const;
  std::vector<coord::AclId> ExpandId(const coord::AclId& acl_id) const;  // nobody: it is invalid

  const Options& options_;
  coord::ZnodeCaller caller_;
};

}  // namespace quorate::frontend::zookeeper
