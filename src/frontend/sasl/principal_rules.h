// PrincipalRules implements ZooKeeper's security.auth_to_local, which shortens Kerberos principals to user names:
//
//   RULE:[2:$1@$0](kafka@OTHER.COM)s/@.*//DEFAULT
//
// A rule applies to principals with that number of components. It builds a text in which $0 is the realm and $1 and $2
// are the components. If the pattern matches that whole text, the substitution gives the name. DEFAULT gives the first
// component of a principal in the default realm. The class is immutable, and may be used on any thread.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace re2 {
class RE2;
}

namespace quorate::server::zookeeper {

class PrincipalRules {
 public:
  // Returns INVALID_ARGUMENT for a wrong rule, and for a pattern with a lookaround or a backreference.
  static Result<PrincipalRules> Parse(std::string_view text);

  // Returns the name that the first matching rule gives. Returns nullopt if there is none, or if that name has a '/' or
  // an '@'.
  std::optional<std::string> ShortName(const std::vector<std::string>& components, const std::string& realm,
                                       bool is_default_realm) const;

 private:
  struct Rule {
    std::size_t component_count = 0;                 // Zero for DEFAULT.
    std::string format;                              // In the syntax of RE2::Rewrite, like `replacement`.
    std::shared_ptr<const re2::RE2> filter, search;  // Each may be null.
    std::string replacement;
    bool replaces_all = false;
  };

  static Result<Rule> ConsumeRule(std::string_view* text);
  static std::optional<std::string> Apply(const Rule& rule, const std::vector<std::string>& components,
                                          const std::string& realm);

  std::vector<Rule> rules_{Rule()};
};

}  // namespace quorate::server::zookeeper
