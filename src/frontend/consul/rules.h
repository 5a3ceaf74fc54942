// The rules of an ACL policy, read from HCL or JSON. Thread rule: plain functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace quorate::frontend::consul {

// From kAcl on they have no names.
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

// In a legacy token's rules every name is a prefix. Rules about what is not here, as a mesh, are passed over.
enum class Syntax : std::uint8_t { kCurrent, kLegacy };
Result<std::vector<Rule>> ParseRules(std::string_view text, Syntax syntax);
std::string FormatRules(const std::vector<Rule>& rules);
std::vector<Rule> ManagementRules();

}  // namespace quorate::frontend::consul
