// Visibility records which nodes and services a token was found to be allowed to read while one list was built.
//
// The code that builds a shared list learns about its caller's rights only through VisibilityRecorder. If another token
// gives the same answer to each recorded question, that code would take the same steps for it, and build the same list.
// The list can then be sent to that token, however its rules are written. Both classes run on the main thread.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "frontend/consul/rights.h"

namespace quorate::frontend::consul {

class Visibility {
 public:
  // Returns true if `rights` give the recorded answers. It may return false for rights that would see the same list.
  bool HoldsFor(const Rights& rights) const { return nodes_.HoldFor(rights) && services_.HoldFor(rights); }
  std::size_t bytes() const { return nodes_.bytes + services_.bytes; }  // Estimates the memory in use.

 private:
  friend class VisibilityRecorder;

  struct Decisions {
    Resource resource;
    bool reads_all = false;  // If set, `by_name` stays empty.
    std::vector<std::pair<std::string, bool>> by_name = {};
    std::size_t bytes = 0;

    bool Decide(const Rights& rights, std::string_view name);
    bool HoldFor(const Rights& rights) const;
  };

  Decisions nodes_{Resource::kNode}, services_{Resource::kService};
};

class VisibilityRecorder {
 public:
  explicit VisibilityRecorder(const Rights& rights) : rights_(rights) {}

  bool CanSeeNode(std::string_view name) { return visibility_.nodes_.Decide(rights_, name); }
  bool CanSeeService(std::string_view name) { return visibility_.services_.Decide(rights_, name); }
  Visibility Take() { return std::move(visibility_); }

 private:
  const Rights& rights_;
  Visibility visibility_;
};

}  // namespace quorate::frontend::consul
