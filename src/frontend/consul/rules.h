// Functions that parse and format the rules of an ACL policy, written in HCL or JSON. They may be called on any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quorate::frontend::consul {

// Rules for kAcl and the resources after it have no name.
enum class Resource : std::uint8_t {
  kAgent,
  kEvent,
  kKey,
  kNode,
  kQuery,
  kService,
  kSession,
  kAcl,
  kKeyring,
  kOperator
};
enum class AccessLevel : std::uint8_t { kRead, kList, kWrite, kDeny };

struct Rule {
  Resource resource = Resource::kKey;
  std::string name;
  bool prefix = false;
  AccessLevel level = AccessLevel::kDeny;
};

// In the rules of a legacy token, every name is a prefix.
enum class Syntax : std::uint8_t { kCurrent, kLegacy };
// Skips rules for resources that Quorate does not have, such as the service mesh.
Result<std::vector<Rule>> ParseRules(std::string_view text, Syntax syntax);
std::string FormatRules(const std::vector<Rule>& rules);
// Returns rules that grant write access to everything.
std::vector<Rule> ManagementRules();

}  // namespace quorate::frontend::consul
